/** Registration of a client with a scheduler. */

import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { sameHost } from "../../comm/core/host_resolution.ts";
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
} from "../../protocol/messages/types/field_validators.ts";
import type { StreamStart } from "../../protocol/messages/requests/membership.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { Latency } from "../../comm/rpc/latency.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { sharesMemory } from "./inproc_payload_copies.ts";
import { scriptName } from "./script_name.ts";

const logger = getLogger("distributed.client");

/** The credentials with which a client resumes its registration after a reconnect. */
export interface Ticket {
  /** Id of the scheduler. A restarted scheduler has a new one, unless it has a journal. */
  readonly scheduler: string;
  /** A secret that proves the client's identity. */
  readonly session: string;
  /** Whether the session survives a restart of the scheduler. */
  readonly isJournaled?: boolean;
}

/** The parameters of a client's registration. */
export interface Registration {
  /** The `name` option of the client. */
  readonly name: string | undefined;
  /** The client's id on the scheduler. */
  readonly client: ClientId;
  /** Key of the task that opened the client, if any. */
  readonly task?: Key | undefined;
  /** The ticket that came with that task, with which the client joins its program. */
  readonly programTicket?: string | undefined;
  /** Milliseconds for which the client tries to reconnect if the connection breaks. */
  readonly reconnectMs: number;
  /** In a first registration: replaces `reconnectMs` if the scheduler has a journal. */
  readonly journalReconnectMs?: number;
  /** The ticket from the first registration, if that registration can be resumed. */
  readonly ticket?: Ticket | undefined;
}

/** Returns a new client id, which includes `name` if given. */
export function clientId(name: string | undefined, ids: Ids): ClientId {
  return `Client-${name === undefined ? "" : `${name}-`}${ids.uuid()}` as ClientId;
}

/** The connection on which a client is registered, which carries its message stream. */
export interface RegisteredConnection {
  /** The client's id on the scheduler. */
  readonly client: ClientId;
  /** The connection. */
  readonly comm: Comm;
  /** The scheduler's first message on the connection. */
  readonly start: StreamStart;
  /** Further messages that arrived in the same batch as `start`. */
  readonly rest: readonly RawMessage[];
}

/** The connection of a first registration. */
export interface FirstConnection extends RegisteredConnection {
  /**
   * The latency to the scheduler. Undefined if the scheduler is on the same machine, where slow round trips
   * would indicate load and not distance.
   */
  readonly distance: Latency | undefined;
}

/**
 * Returns `start`, which makes one attempt to connect and register, and `hasReached`, which reports whether
 * the last attempt reached a scheduler. Each attempt uses a new id, because the scheduler may not have
 * noticed yet that the previous connection broke.
 */
export function firstAttempt(
  search: Pick<SchedulerSearch, "reach" | "signal">,
  { name, ...who }: Pick<
    Registration,
    "name" | "task" | "programTicket" | "reconnectMs" | "journalReconnectMs"
  >,
  { clock, ids }: { readonly clock: Pick<Clock, "now">; readonly ids: Ids },
): { readonly start: () => Promise<FirstConnection>; readonly hasReached: () => boolean } {
  let hasReached = false;
  const start = async () => {
    hasReached = false;
    const comm = await search.reach();
    hasReached = true;
    try {
      const began = clock.now();
      const connection = await register(comm, { ...who, name, client: clientId(name, ids) }, search.signal);
      const isHere = sharesMemory(comm.peerAddress) || sameHost(comm.localAddress, comm.peerAddress);
      const distance = isHere ? undefined : new Latency(clock.now() - began);
      return { ...connection, distance };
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
 * @throws {DistributedError} If the client is refused, or the ticket was issued by a different scheduler.
 */
export async function register(
  comm: Comm,
  { name, client, task, programTicket, reconnectMs, journalReconnectMs, ticket }: Registration,
  signal: AbortSignal | undefined,
): Promise<RegisteredConnection> {
  const refused = (why: string, options?: ErrorOptions) =>
    new DistributedError("REGISTER", `Cannot register with "${comm.peerAddress}": ${why}`, options);
  const isOurs = !isPython(comm.peerInfo);
  const jobName = task === undefined ? name ?? scriptName() : undefined;
  const request = {
    client,
    versions: { host: {}, packages: {} },
    // Send the following fields only to this package's scheduler, because Dask's refuses unknown fields.
    ...isOurs && reconnectMs > 0 && { reconnect: reconnectMs / 1000 },
    ...isOurs && journalReconnectMs !== undefined && { journal_reconnect: journalReconnectMs / 1000 },
    ...isOurs && ticket !== undefined && { session: ticket.session },
    ...isOurs && task !== undefined && { task },
    ...isOurs && programTicket !== undefined && programTicket !== "" && { ticket: programTicket },
    ...isOurs && jobName !== undefined && { job_name: jobName },
  };
  try {
    const [start, ...rest] = await call(comm, SCHEDULER_OPERATIONS["register-client"], request, signal);
    const { error, warning } = start;
    if (ticket !== undefined && start.id !== ticket.scheduler) {
      throw refused("it was restarted, and has lost this client's tasks: it has no journal of them");
    }
    if (error !== undefined && error !== "") throw refused(error);
    // Ignore the warning of Dask's scheduler. It is about mismatched Python packages, and this client has
    // none.
    if (isOurs && warning !== undefined && warning !== "") logger.warning(warning);
    return { client, comm, start, rest };
  } catch (cause) {
    if (!(cause instanceof MessageError || cause instanceof RpcError)) throw cause;
    throw refused(`it is not a scheduler, or it does not accept clients (${cause.message})`, { cause });
  }
}
