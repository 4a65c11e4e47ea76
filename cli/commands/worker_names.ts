/** Labels workers by name and address in the output of the client's subcommands. */

import type { Comm } from "../../comm/core/comm.ts";
import { printable } from "../../internal/escape_for_display.ts";
import { workerLabel } from "../../protocol/messages/monitoring/worker_label.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";

/** Returns the name and address of a worker by its address. */
export type WorkerNames = (address: string) => string;

/** Asks a scheduler for the names of its workers. */
export async function requestWorkerNames(comm: Comm, signal: AbortSignal | undefined): Promise<WorkerNames> {
  return namesOf((await call(comm, SCHEDULER_OPERATIONS.identity, { n_workers: -1 }, signal)).workers);
}

/**
 * Builds worker labels from the scheduler's `identity` reply. A worker that has left is labelled by its
 * address.
 */
export function namesOf(workers: Readonly<Record<string, { readonly name: unknown }>>): WorkerNames {
  return (address) => printable(workerLabel(String(workers[address]?.name ?? address), address));
}
