/**
 * The instructions of a Slurm job's worker, which include its join token. They are a comment in the job
 * script, and the worker reads that script from stdin. So the shell never handles the token: it is in no
 * argument, variable or temporary file of a here-document, and `set -x` does not print it.
 */

import { DistributedError } from "../../internal/errors.ts";
import { fromLine, toLine } from "../../runtime/processes/messages.ts";
import type { RemoteTask } from "../remote_messages.ts";

/** Start-up instructions for the worker of a job. */
export interface JobTask extends RemoteTask {
  /** The token that takes the place of certificates. */
  readonly join: string;
  /** The network interface to listen on; only the node knows its address. */
  readonly interface: string | undefined;
  /** Deno flags for the worker's process, if it has a nanny. */
  readonly denoFlags: readonly string[];
}

const PREFIX = "# dask-worker: ";

/** Stands in for the instructions in a script that is only shown or checked. */
export const HIDDEN_TASK_LINE = `${PREFIX}(the worker's settings and join token)`;

/** Returns the comment with the instructions. */
export function taskLine(task: JobTask): string {
  return PREFIX + new TextEncoder().encode(toLine(task)).toBase64();
}

/**
 * Returns the instructions in a job script.
 *
 * @throws {DistributedError} With code `"SLURM"`, if it has none.
 */
export function taskIn(script: string): JobTask {
  const line = script.split("\n").find((one) => one.startsWith(PREFIX)) ?? "";
  try {
    return fromLine(new TextDecoder().decode(Uint8Array.fromBase64(line.slice(PREFIX.length)))) as JobTask;
  } catch {
    // Omit the cause, because it might quote the token.
    throw new DistributedError("SLURM", "This script has no token: only a SlurmCluster can submit its jobs");
  }
}
