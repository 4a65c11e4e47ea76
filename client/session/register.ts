/**
 * Registration of a client with a scheduler.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { sameHost } from "../../comm/core/host.ts";
import type { SchedulerSearch } from "../../comm/core/scheduler_search.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { Ids } from "../../internal/ids.ts";
import {
  type ClientId,
  type Key,
  MessageError,
  type RawMessage,
} from "../../protocol/messages/types/common.ts";
import type { StreamStart } from "../../protocol/messages/requests/membership.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/call.ts";
import { Distance } from "../../comm/rpc/distance.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { sharesMemory } from "../submit/isolate.ts";

const logger = getLogger("distributed.client");

/** With what a client takes up its registration on another link. */
export interface Ticket {
  /** Id of the scheduler: one that was started again has another. */
  readonly scheduler: string;
  /** Secret that proves who the client is. */
  readonly session: string;
}

/** How a client registers. */
export interface Registration {
  /** What its program calls it. */
  readonly name: string | undefined;
  /** Its name with the scheduler. */
  readonly client: ClientId;
  /** Key of the task that it belongs to, if any. */
  readonly task?: Key | undefined;
  /** Milliseconds for which it looks for the scheduler if the link breaks. */
  readonly reconnectMs: number;
  /** What the scheduler gave it at its first registration, if that is to go on. */
  readonly ticket?: Ticket | undefined;
}

/** Returns a new name for a client; `name` is what its program calls it. */
export function clientId(name: string | undefined, ids: Ids): ClientId {
  return `Client-${name === undefined ? "" : `${name}-`}${ids.uuid()}` as ClientId;
}

/** A link on which a client is registered: its stream. */
export interface RegisteredLink {
  /** The client's name there. */
  readonly client: ClientId;
  /** The link. */
  readonly comm: Comm;
  /** The scheduler's first message on it. */
  readonly start: StreamStart;
  /** Messages that came with it. */
  readonly rest: readonly RawMessage[];
}

/** The link of a first registration. */
export interface FirstLink extends RegisteredLink {
  /** How far the scheduler is; undefined on this machine, where only load makes round trips long. */
  readonly distance: Distance | undefined;
}

/**
 * Returns one try to find a scheduler and register for the first time, and tells whether it found one. Each
 * try has a new name: the scheduler may not have seen yet that the link of the last one broke.
 */
export function firstTry(
  search: Pick<SchedulerSearch, "reach" | "signal">,
  { name, ...who }: Pick<Registration, "name" | "task" | "reconnectMs">,
  { clock, ids }: { readonly clock: Pick<Clock, "now">; readonly ids: Ids },
): { readonly start: () => Promise<FirstLink>; readonly hasReached: () => boolean } {
  let hasReached = false;
  const start = async () => {
    hasReached = false;
    const comm = await search.reach();
    hasReached = true;
    try {
      const began = clock.now();
      const link = await register(comm, { ...who, client: clientId(name, ids) }, search.signal);
      const isHere = sharesMemory(comm.peerAddress) || sameHost(comm.localAddress, comm.peerAddress);
      const distance = isHere ? undefined : new Distance(clock.now() - began);
      return { ...link, distance };
    } catch (error) {
      comm.abort();
      throw error;
    }
  };
  return { start, hasReached: () => hasReached };
}

/**
 * Registers a client on `comm`.
 *
 * @throws {DistributedError} If it is refused, or if `comm` leads to another scheduler than the ticket is of.
 */
export async function register(
  comm: Comm,
  { client, task, reconnectMs, ticket }: Omit<Registration, "name">,
  signal: AbortSignal | undefined,
): Promise<RegisteredLink> {
  const refused = (why: string, options?: ErrorOptions) =>
    new DistributedError("REGISTER", `Cannot register with "${comm.peerAddress}": ${why}`, options);
  const isOurs = !isPython(comm.peerInfo);
  const request = {
    client,
    versions: { host: {}, packages: {} },
    // Dask's scheduler refuses fields that it does not know.
    ...isOurs && reconnectMs > 0 && { reconnect: reconnectMs / 1000 },
    ...isOurs && ticket !== undefined && { session: ticket.session },
    ...isOurs && task !== undefined && { task },
  };
  try {
    const [start, ...rest] = await call(comm, SCHEDULER_OPERATIONS["register-client"], request, signal);
    const { error, warning } = start;
    if (ticket !== undefined && start.id !== ticket.scheduler) {
      throw refused("it was started again, and knows nothing of the tasks of this client");
    }
    if (error !== undefined && error !== "") throw refused(error);
    // Python's scheduler compares versions of Python packages, of which this client has none.
    if (isOurs && warning !== undefined && warning !== "") logger.warning(warning);
    return { client, comm, start, rest };
  } catch (cause) {
    if (!(cause instanceof MessageError || cause instanceof RpcError)) throw cause;
    throw refused(`it is no scheduler, or refuses clients (${cause.message})`, { cause });
  }
}
