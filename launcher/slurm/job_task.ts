/**
 * How a Slurm job's worker gets its instructions. Slurm stores scripts, and settings may have secrets, so a
 * script has only a join token, for which the scheduler hands out the rest.
 *
 * The token is a comment, and the worker reads the script from stdin. So the shell never handles the token:
 * it is in no argument, variable or temporary file of a here-document, and `set -x` does not print it.
 */

import { DistributedError } from "../../internal/errors.ts";
import type { RemoteTask } from "../remote_messages.ts";

/** Start-up instructions for the worker of a job. */
export interface JobTask extends RemoteTask {
  /** The network interface to listen on; only the node knows its address. */
  readonly interface: string | undefined;
  /** Deno flags for the worker's process, if it has a nanny. */
  readonly denoFlags: readonly string[];
}

const PREFIX = "# dask-worker: ";

/** Stands in for the token in a script that is only shown or checked. */
export const HIDDEN_TOKEN_LINE = `${PREFIX}(the worker's join token)`;

/** Returns the comment with the token. */
export function tokenLine(token: string): string {
  return PREFIX + token;
}

/**
 * Returns the token in a job script.
 *
 * @throws {DistributedError} With code `"SLURM"`, if it has none.
 */
export function tokenIn(script: string): string {
  const line = script.split("\n").find((one) => one.startsWith(PREFIX)) ?? HIDDEN_TOKEN_LINE;
  if (line !== HIDDEN_TOKEN_LINE) return line.slice(PREFIX.length);
  throw new DistributedError("SLURM", "This script has no token: only a SlurmCluster can submit its jobs");
}
