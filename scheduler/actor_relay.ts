/**
 * Passes calls of actors on to their worker, for clients that can't reach it.
 *
 * @module
 */

import type { Comm } from "../comm/comm.ts";
import { CommClosed, CommTimeoutError } from "../comm/errors.ts";
import { type ActorReplies, OUT_OF_REACH, type RelayedCalls } from "../messages/actors.ts";
import { WORKER_OPERATIONS } from "../messages/worker_operations.ts";
import type { ConnectionPool } from "../rpc/pool.ts";
import type { SchedulerState } from "./state/scheduler_state.ts";

/** What the relay needs from its scheduler. */
interface RelayHost {
  readonly pool: Pick<ConnectionPool, "call">;
  readonly state: Pick<SchedulerState, "holdersOf">;
}

/**
 * Yields the last part of the worker's answer. It writes the parts before that to `comm`, each before it
 * reads the next: so none pile up here.
 */
export async function* relayCalls(
  { pool, state }: RelayHost,
  { worker, actor, calls }: RelayedCalls,
  comm: Comm,
  signal: AbortSignal,
): AsyncGenerator<ActorReplies> {
  // A client must not make the scheduler dial whom it likes.
  if (!state.holdersOf(actor).includes(worker)) {
    return yield { replies: [{ status: "lost" }], hasMore: false };
  }
  const { actor_execute: operation } = WORKER_OPERATIONS;
  try {
    yield await pool.call(worker, operation, { actor, calls }, signal, undefined, (part) => comm.write(part));
  } catch (error) {
    if (!(error instanceof CommClosed || error instanceof CommTimeoutError)) throw error;
    throw Object.assign(new Error(error.message), { name: OUT_OF_REACH });
  }
}
