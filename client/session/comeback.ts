/**
 * Finds the scheduler of a client whose link broke, and takes up the registration on another link
 * (`docs/decisions/0062-clients-come-back.md`).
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

/** Milliseconds before the next try, if the scheduler took a link and ended it. */
const PAUSE_MS = 200;
/**
 * Milliseconds for the first answer: the other end of a new link may be silent, as behind a proxy. Each try
 * waits twice as long as the one before, because a busy scheduler is silent, too.
 */
const ANSWER_MS = 2000;

/**
 * Looks for a scheduler for as long as `registration` says.
 *
 * @throws {TimeoutError} If the scheduler is not there in time.
 * @throws {DistributedError} If it does not know this client any more.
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

/** A scheduler took the link, but was silent. */
class Unanswered extends Error {}

/**
 * Registers on `comm`. With a scheduler that forgets clients, the client takes a new name: when Dask's
 * scheduler notices at last that the old link broke, it removes whoever has the name of that link.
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
 * Whether a failure may pass: the link broke again, or a proxy answers for a scheduler that it does not
 * reach. A link that ends behind TLS was ended by the scheduler itself, which refuses this client.
 */
function mayPass(error: unknown): boolean {
  if (error instanceof Unanswered) return true;
  if (!(error instanceof CommClosed)) return false;
  const { cause } = error;
  if (cause instanceof ClosedBeforeHandshake && cause.afterTls) return false;
  return !(error instanceof CommAuthError && cause instanceof TlsRefusedError && cause.final);
}

/**
 * Waits until the scheduler has the tasks that are to run on without a client that closes. The link may be
 * broken, and nobody may know yet.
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

/** Logs that the scheduler has not confirmed the tasks that are to run on without this client. */
export function warnOfFired(failure: unknown): void {
  logger.warning(`The last tasks of fireAndForget may be lost: ${messageOf(failure)}`);
}
