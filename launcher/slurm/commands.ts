/** Runs `sbatch`, `squeue` and `scancel`, and parses their output. */

import { DistributedError, messageOf } from "../../internal/errors.ts";
import { printableLines } from "../../internal/escape_for_display.ts";
import { spawnCommand } from "../../runtime/processes/deno_command.ts";

/** The programs that a cluster runs. */
export const SLURM_PROGRAMS = ["sbatch", "squeue", "scancel"] as const;

/** A job, as `squeue` lists it. */
export interface ListedJob {
  /** Such as `"PENDING"`, `"RUNNING"` or `"FAILED"`. */
  readonly state: string;
  /** Milliseconds until the time limit; undefined if Slurm does not know them. */
  readonly leftMs: number | undefined;
  /** Why the job waits or has ended, such as `"Priority"`; `"None"` if there is no reason. */
  readonly reason: string;
}

/** Slurm's commands. Each throws a `DistributedError` with the code `"SLURM"` if it fails. */
export interface Slurm {
  /** Asks whether a script would be accepted. */
  check(script: string, signal?: AbortSignal): Promise<void>;
  /** Submits a script, and returns the job's id. It can't be aborted, because the id would be lost. */
  submit(script: string): Promise<string>;
  /** Returns this user's jobs by id, including those that ended in the last minutes. */
  list(signal: AbortSignal): Promise<ReadonlyMap<string, ListedJob>>;
  /** Cancels jobs. Those that have ended are ignored. */
  cancel(ids: readonly string[]): Promise<void>;
}

/** The Slurm whose commands are in the `PATH`. Scripts go through stdin, so they need no file. */
export const slurm: Slurm = {
  async check(script, signal) {
    await run("sbatch", ["--test-only"], { input: script, signal });
  },
  async submit(script) {
    const output = await run("sbatch", ["--parsable"], { input: script });
    const [, id] = /^(\d+)(?:;.*)?$/m.exec(output) ?? []; // a site's wrapper may print more lines
    if (id === undefined) throw slurmError(`sbatch printed no job id: ${output}`);
    return id;
  },
  async list(signal) {
    // Not `--jobs`, which fails for one job that Slurm has forgotten. `--all` includes hidden partitions.
    const args = ["--me", "--all", "--states=all", "--noheader", "--format=%i|%T|%L|%r"];
    const rows = (await run("squeue", args, { signal })).matchAll(/^(\d+)\|(\w+)\|([^|]*)\|(.*)$/gm);
    return new Map(rows.map(([, id = "", state = "", left = "", reason = ""]) => [
      id,
      { state, leftMs: left === "UNLIMITED" ? Infinity : slurmTimeMs(left), reason },
    ]));
  },
  async cancel(ids) {
    await run("scancel", ids, {});
  },
};

/** Parses a duration as Slurm prints it, `[[DAYS-]HOURS:]MINUTES:SECONDS`; undefined for other text. */
export function slurmTimeMs(text: string): number | undefined {
  const match = /^(?:(?:(\d+)-)?(\d+):)?(\d+):(\d+)$/.exec(text);
  if (match === null) return undefined;
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = match.slice(1).map((part) => Number(part ?? 0));
  return (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000;
}

/** Returns an error with the code `"SLURM"`. The text may quote a log, or a command's output. */
export function slurmError(text: string, options?: ErrorOptions): DistributedError {
  return new DistributedError("SLURM", printableLines(text.trimEnd()), options);
}

/** Runs a command, and returns its stdout. */
async function run(
  program: typeof SLURM_PROGRAMS[number],
  args: readonly string[],
  { input = "", signal }: { readonly input?: string; readonly signal?: AbortSignal | undefined },
): Promise<string> {
  signal?.throwIfAborted();
  let child: Deno.ChildProcess;
  try {
    const pipes = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
    child = spawnCommand(program, { args: [...args], ...pipes, ...signal && { signal } });
  } catch (cause) {
    throw slurmError(`Cannot run ${program}; is this a login node of Slurm? ${messageOf(cause)}`, { cause });
  }
  const [{ code, stdout, stderr }] = await Promise.all([
    child.output(),
    new Blob([input]).stream().pipeTo(child.stdin).catch(() => {}), // it has exited, and its code says why
  ]);
  signal?.throwIfAborted();
  const decoder = new TextDecoder();
  if (code !== 0) throw slurmError(`${program} failed with exit code ${code}:\n${decoder.decode(stderr)}`);
  return decoder.decode(stdout);
}
