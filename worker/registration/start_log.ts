/**
 * The lines that a worker logs when it has registered, as Dask's workers do.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Address } from "../../protocol/messages/types/common.ts";

const logger = getLogger("distributed.worker");

/** What is told of a worker. */
export interface StartedWorker {
  /** Contact address. */
  readonly address: Address;
  /** Unique in the cluster. */
  readonly name: string;
  /** Number of threads. */
  readonly nthreads: number;
  /** Folder for results that memory has no room for; empty if there is none. */
  readonly directory: string;
  /** Address of its scheduler. */
  readonly schedulerAddress: Address;
}

/** Logs the start. `memory`: how much it may use. */
export function logStart(worker: StartedWorker, memory: string): void {
  const { address, name, nthreads, directory, schedulerAddress } = worker;
  logger.info(`      Start worker at: ${address.padStart(26)}`);
  logger.info(`          Worker name: ${name.padStart(26)}`);
  logger.info(`              Threads: ${String(nthreads).padStart(26)}`);
  logger.info(`               Memory: ${memory.padStart(26)}`);
  if (directory !== "") logger.info(`      Local Directory: ${directory.padStart(26)}`);
  logger.info(`        Registered to: ${schedulerAddress.padStart(26)}`);
}
