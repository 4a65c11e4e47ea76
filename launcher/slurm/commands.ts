/** Runs `sbatch`, `squeue` and `scancel`, and parses their output. */

import type { Clock } from "../../internal/async/clock.ts";
import { Deadline, orAborted } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { printableLines } from "../../internal/escape_for_display.ts";
import { spawnCommand } from "../../runtime/processes/deno_command.ts";

/** The programs that a cluster runs. */
export const SLURM_PROGRAMS = ["sbatch", "squeue", "scancel"] as const;

/** Milliseconds after which a command counts as hung. `sbatch` retries a busy controller for two minutes. */
const COMMAND_MS = 150_000;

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
  /** Submits a script, and returns the job's id. It can't be aborted, because the id would be lost. */
  submit(script: string): Promise<string>;
  /** Returns this user's jobs by id, including those that ended in the last minutes. */
  list(signal: AbortSignal): Promise<ReadonlyMap<string, ListedJob>>;
  /** Cancels jobs. Those that have ended are ignored. */
  cancel(ids: readonly string[]): Promise<void>;
}

/** The Slurm whose commands are in the `PATH`. Scripts go through stdin, so they need no file. */
export class SlurmCommands implements Slurm {
  readonly #directives: readonly string[];
  readonly #clock: Clock;

  /**
   * @param directives Those of the scripts. They are passed as arguments too, because a variable such as
   * `SBATCH_ACCOUNT` overrides a script, but not an argument.
   */
  constructor(directives: readonly string[], clock: Clock) {
    this.#directives = directives;
    this.#clock = clock;
  }

  /** Asks whether a script would be accepted. */
  async check(script: string, signal: AbortSignal): Promise<void> {
    await this.#run("sbatch", ["--test-only", ...this.#directives], { input: script, signal });
  }

  async submit(script: string): Promise<string> {
    const output = await this.#run("sbatch", ["--parsable", ...this.#directives], { input: script });
    const [, id] = /^(\d+)(?:;.*)?$/m.exec(output) ?? []; // a site's wrapper may print more lines
    if (id === undefined) throw slurmError(`sbatch printed no job id: ${output}`);
    return id;
  }

  async list(signal: AbortSignal): Promise<ReadonlyMap<string, ListedJob>> {
    // Not `--jobs`, which fails for one job that Slurm has forgotten. `--all` includes hidden partitions.
    const args = ["--me", "--all", "--states=all", "--noheader", "--format=%i|%T|%L|%r"];
    const rows = (await this.#run("squeue", args, { signal })).matchAll(/^(\d+)\|(\w+)\|([^|]*)\|(.*)$/gm);
    return new Map(rows.map(([, id = "", state = "", left = "", reason = ""]) => [
      id,
      { state, leftMs: left === "UNLIMITED" ? Infinity : slurmTimeMs(left), reason },
    ]));
  }

  async cancel(ids: readonly string[]): Promise<void> {
    await this.#run("scancel", ids, {});
  }

  /** Runs a command, and returns its stdout. */
  async #run(
    program: typeof SLURM_PROGRAMS[number],
    args: readonly string[],
    { input = "", signal }: { readonly input?: string; readonly signal?: AbortSignal },
  ): Promise<string> {
    signal?.throwIfAborted();
    const tooLate = (ms: number) => slurmError(`${program} did not answer within ${ms / 1000} s`);
    using deadline = new Deadline({ signal, timeout: COMMAND_MS }, tooLate, this.#clock);
    let child: Deno.ChildProcess;
    try {
      const pipes = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
      const stop = deadline.signal && { signal: deadline.signal };
      child = spawnCommand(program, { args: [...args], ...pipes, ...stop });
    } catch (cause) {
      const text = `Cannot run ${program}; is this a login node of Slurm? ${messageOf(cause)}`;
      throw slurmError(text, { cause });
    }
    new Blob([input]).stream().pipeTo(child.stdin).catch(() => {}); // it has exited, and its code says why
    // Killing a site's wrapper does not close the pipes, if the real command still has them.
    const { code, stdout, stderr } = await orAborted(child.output(), deadline.signal);
    const decoder = new TextDecoder();
    if (code !== 0) throw slurmError(`${program} failed with exit code ${code}:\n${decoder.decode(stderr)}`);
    return decoder.decode(stdout);
  }
}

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
