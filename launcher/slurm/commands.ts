/** Runs `sbatch`, `squeue` and `scancel`, and parses their output. */

import type { Clock } from "../../internal/async/clock.ts";
import { Deadline, orAborted } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { printableLines } from "../../internal/escape_for_display.ts";
import { spawnCommand } from "../../runtime/processes/deno_command.ts";

/** The program through which Slurm's commands run. */
export const SHELL = "bash";

/**
 * The variables that Slurm's commands don't get; `*` stands for any ending. Other `SBATCH_*` variables stay,
 * because sites set defaults such as the account with them.
 */
const REMOVED_VARIABLES = [
  // These filter the jobs, or make `scancel` ask questions.
  ["SQUEUE_*", "SCANCEL_*"],
  // These change where a job or its log goes, how many jobs there are, or how `sbatch` answers.
  [
    "SBATCH_CLUSTERS",
    "SLURM_CLUSTERS",
    "SBATCH_ERROR",
    "SBATCH_ARRAY_INX",
    "SBATCH_WAIT",
    "SLURM_EXIT_ERROR",
  ],
  // If this program runs in a job, a worker would take these for the size of its own.
  ["SLURM_MEM_PER_*", "SLURM_CPUS_PER_TASK"],
].flat();

/** Runs its arguments without those variables. Deno would need `--allow-env` to remove them. */
const RUN_SCRIPT = `unset ${REMOVED_VARIABLES.join(" ").replace(/(\w+)\*/g, '"$${!$1@}"')}; exec "$@"`;
/** The exit code of a shell that does not find a command. */
const NOT_FOUND = 127;

/** Milliseconds after which a command counts as hung. `sbatch` retries a busy controller for two minutes. */
const COMMAND_MS = 150_000;

/** A submitted job. Each cluster counts its own ids. */
export interface JobId {
  readonly id: string;
  /** The cluster that `sbatch` has named; undefined for the local one. */
  readonly cluster: string | undefined;
}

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
  submit(script: string): Promise<JobId>;
  /** Returns this user's jobs on a cluster by id, including those that ended in the last minutes. */
  list(cluster: string | undefined, signal: AbortSignal): Promise<ReadonlyMap<string, ListedJob>>;
  /** Cancels jobs of a cluster. Those that have ended are ignored. */
  cancel(cluster: string | undefined, ids: readonly string[]): Promise<void>;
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

  async submit(script: string): Promise<JobId> {
    const output = await this.#run("sbatch", ["--parsable", ...this.#directives], { input: script });
    const [, id, cluster] = /^(\d+)(?:;(.+))?$/m.exec(output) ?? []; // a site's wrapper may print more lines
    if (id === undefined) throw slurmError(`sbatch printed no job id: ${output}`);
    return { id, cluster };
  }

  async list(cluster: string | undefined, signal: AbortSignal): Promise<ReadonlyMap<string, ListedJob>> {
    // Not `--jobs`, which fails for one job that Slurm has forgotten. `--all` includes hidden partitions.
    const args = ["--me", "--all", "--states=all", "--noheader", "--format=%i|%T|%L|%r"];
    const rows = (await this.#run("squeue", [...clusterArguments(cluster), ...args], { signal })).matchAll(
      /^(\d+)\|(\w+)\|([^|]*)\|(.*)$/gm,
    );
    return new Map(rows.map(([, id = "", state = "", left = "", reason = ""]) => [
      id,
      { state, leftMs: left === "UNLIMITED" ? Infinity : slurmTimeMs(left), reason },
    ]));
  }

  async cancel(cluster: string | undefined, ids: readonly string[]): Promise<void> {
    await this.#run("scancel", [...clusterArguments(cluster), ...ids], {});
  }

  /** Runs a command, and returns its stdout. */
  async #run(
    program: "sbatch" | "squeue" | "scancel",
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
      child = spawnCommand(SHELL, {
        args: ["--norc", "-c", RUN_SCRIPT, SHELL, program, ...args],
        ...pipes,
        ...stop,
      });
    } catch (cause) {
      throw slurmError(`Cannot start ${SHELL} to run ${program}: ${messageOf(cause)}`, { cause });
    }
    new Blob([input]).stream().pipeTo(child.stdin).catch(() => {}); // it has exited, and its code says why
    // Killing a site's wrapper does not close the pipes, if the real command still has them.
    const { code, stdout, stderr } = await orAborted(child.output(), deadline.signal);
    const decoder = new TextDecoder();
    if (code === NOT_FOUND) {
      throw slurmError(`Cannot run ${program}; is this a login node of Slurm? ${decoder.decode(stderr)}`);
    }
    if (code !== 0) throw slurmError(`${program} failed with exit code ${code}:\n${decoder.decode(stderr)}`);
    return decoder.decode(stdout);
  }
}

/** Returns the arguments with which `squeue` and `scancel` address a cluster. */
export function clusterArguments(cluster: string | undefined): string[] {
  return cluster === undefined ? [] : [`--clusters=${cluster}`];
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
