/** Relays actor calls to the actor's worker, for clients that can't reach that worker directly. */

import { isConnectionFailure } from "../../comm/core/errors.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import {
  type ActorReplies,
  type RelayedCalls,
  WORKER_UNREACHABLE,
} from "../../protocol/messages/requests/actors.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

/** What the relay needs from its scheduler. */
interface RelayHost {
  readonly pool: Pick<ConnectionPool, "call">;
  readonly state: SchedulerView;
}

/** Yields the parts of the worker's reply. Reads the next part only after the previous one was forwarded. */
export async function* relayCalls(
  { pool, state }: RelayHost,
  { op: _, worker, ...request }: RelayedCalls,
  signal: AbortSignal,
): AsyncGenerator<ActorReplies> {
  // Relay only to a worker that holds the actor, so that a client can't make the scheduler dial any address.
  if (!state.tasks.holdersOf(request.actor).includes(worker)) {
    return yield { replies: [{ status: "lost" }], hasMore: false };
  }
  const over = new AbortController();
  const given = AbortSignal.any([signal, over.signal]);
  let next = Promise.withResolvers<ActorReplies>();
  let sent = Promise.withResolvers<void>();
  const onPart = (part: ActorReplies) => {
    next.resolve(part);
    return orAborted(sent.promise, given);
  };
  // Don't use `calling` in a `Promise.race`: that would keep every reply part in memory until the call ends.
  const calling = pool.call(
    worker,
    WORKER_OPERATIONS.actor_execute,
    request,
    given,
    undefined,
    onPart,
  )
    .then((last) => next.resolve(last), (error) => next.reject(error));
  try {
    for (;;) {
      const part = await next.promise;
      next = Promise.withResolvers();
      next.promise.catch(() => {}); // awaited only after the current part is forwarded
      yield part;
      if (!part.hasMore) return;
      sent.resolve();
      sent = Promise.withResolvers();
    }
  } catch (error) {
    if (!isConnectionFailure(error)) throw error;
    throw Object.assign(new Error(error.message), { name: WORKER_UNREACHABLE });
  } finally {
    over.abort();
    await calling;
  }
}
