/**
 * Reconnects a client whose connection to the scheduler broke, and resumes its registration.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import { CommAuthError, CommClosed } from "../../comm/core/errors.ts";
import { ClosedBeforeHandshake } from "../../comm/core/handshake.ts";
import { SchedulerSearch, type SearchOptions } from "../../comm/core/scheduler_search.ts";
import type { Platform } from "../../comm/core/platform.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import type { Ids } from "../../internal/ids.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import { TlsRefusedError } from "../../security/verdict.ts";
import { clientId, register, type RegisteredLink, type Registration } from "./register.ts";

const logger = getLogger("distributed.client");

/** Milliseconds before the next attempt, if the scheduler accepted a connection and then closed it. */
const PAUSE_MS = 200;
/**
 * Milliseconds to wait for the reply to the first attempt: a new connection may be dead, as behind a proxy.
 * The wait doubles with each attempt, because a busy scheduler is slow to reply too.
 */
const ANSWER_MS = 2000;

/**
 * Tries to reconnect and register for up to `registration.reconnectMs`.
 *
 * @throws {TimeoutError} If the scheduler is not reached in time.
 * @throws {DistributedError} If the scheduler no longer knows this client.
 * @throws {CommAuthError} If one side refuses the other's certificate.
 */
export async function comeBack(
  address: Address,
  registration: Registration,
  options: Omit<SearchOptions, "timeout">,
): Promise<RegisteredLink> {
  const { platform: { clock, ids } } = options;
  const limited = { ...options, timeout: registration.reconnectMs };
  using search = new SchedulerSearch({ address, isPlainByDefault: false }, limited);
  for (let answerMs = ANSWER_MS;; answerMs *= 2) {
    try {
      const comm = await search.reach();
      using answer = new Deadline(
        { signal: search.signal, timeout: answerMs },
        () => new Unanswered(),
        clock,
      );
      return await registerAgain(comm, registration, ids, answer.signal);
    } catch (error) {
      if (!mayPass(error)) throw error;
      await clock.sleep(PAUSE_MS, search.signal);
    }
  }
}

/** The scheduler accepted the connection, but did not reply. */
class Unanswered extends Error {}

/**
 * Registers on `comm`. Without a ticket the client takes a new id: when Dask's scheduler eventually notices
 * that the old connection broke, it removes whichever client has that connection's id.
 */
async function registerAgain(
  comm: Comm,
  registration: Registration,
  ids: Ids,
  signal: AbortSignal | undefined,
): Promise<RegisteredLink> {
  const { name, client, ticket } = registration;
  try {
    const known = ticket === undefined ? clientId(name, ids) : client;
    return await register(comm, { ...registration, client: known }, signal);
  } catch (error) {
    comm.abort();
    throw error;
  }
}

/**
 * Whether a failure may be transient: the connection broke again, or a proxy accepted it but can't reach the
 * scheduler. A connection that closes after the TLS handshake was closed by the scheduler itself, which
 * refuses this client.
 */
function mayPass(error: unknown): boolean {
  if (error instanceof Unanswered) return true;
  if (!(error instanceof CommClosed)) return false;
  const { cause } = error;
  if (cause instanceof ClosedBeforeHandshake && cause.afterTls) return false;
  return !(error instanceof CommAuthError && cause instanceof TlsRefusedError && cause.final);
}

/**
 * Before a client closes, waits until the scheduler has acknowledged its fire-and-forget tasks. The
 * connection may have broken without either side knowing yet.
 *
 * @param whyLost Returns why the scheduler is lost, if it is.
 */
export async function handOver(
  session: { readonly platform: Platform; answered(deadline: Deadline): Promise<void> },
  { reconnectMs: timeout }: Registration,
  whyLost: () => Error | undefined,
): Promise<void> {
  if (timeout === 0) return;
  const late = () => new TimeoutError(`the scheduler did not answer within ${timeout} ms`);
  using deadline = new Deadline({ timeout }, late, session.platform.clock);
  const failure: unknown = await session.answered(deadline).then(whyLost, (error) => error);
  if (failure !== undefined) warnOfFired(failure);
}

/** Logs that the scheduler has not acknowledged the client's last fire-and-forget tasks. */
export function warnOfFired(failure: unknown): void {
  logger.warning(`The last tasks of fireAndForget may be lost: ${messageOf(failure)}`);
}
