/** Bounds the results that the scheduler holds for the `gather` requests of one host. */

import { addressHost } from "../../comm/core/address.ts";
import { hostGroup } from "../../comm/core/limits/admission.ts";
import { PeerConcurrencyLimit } from "../../comm/rpc/fairness/peer_concurrency_limit.ts";
import { DONT_REPLY, type Handler } from "../../comm/rpc/handlers.ts";
import { StringSet } from "../../internal/collections/string_map.ts";
import { sum } from "../../internal/sum.ts";
import type { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { errorReply } from "../../protocol/values/errors/remote_error.ts";
import type { TaskQueries } from "../state/views/task_queries.ts";

type Gather = Handler<typeof SCHEDULER_OPERATIONS.gather>;

/** Smaller replies never wait. `answers-per-peer` bounds their number. */
const COUNTED_BYTES = 2 ** 20;

/**
 * Makes a request wait until its results fit into `bytesPerHost`, together with those that its host has not
 * read yet. A larger request runs alone.
 */
export function limitedByHost(
  gather: Gather,
  tasks: Pick<TaskQueries, "sizeOf">,
  bytesPerHost: number,
): Gather {
  const room = new PeerConcurrencyLimit(bytesPerHost);
  return async (request, comm, signal) => {
    const bytes = Math.ceil(sum([...new StringSet(request.keys)], (key) => tasks.sizeOf(key)));
    if (bytes < COUNTED_BYTES) return await gather(request, comm, signal);
    const host = hostGroup(addressHost(comm.peerAddress));
    using _held = await room.enter(host, signal, Math.min(bytes, bytesPerHost));
    signal.throwIfAborted();
    // A reply that can't be encoded leaves the connection open, and the client then splits its request.
    await comm.write(await gather(request, comm, signal)).catch((error) => comm.write(errorReply(error)));
    return DONT_REPLY;
  };
}
