/** Reconnects a client whose connection to the scheduler broke, and resumes its registration. */

import type { Comm } from "../../comm/core/comm.ts";
import { CommAuthError, CommClosed } from "../../comm/core/errors.ts";
import { ClosedBeforeHandshake } from "../../comm/core/handshake.ts";
import { SchedulerSearch, type SearchOptions } from "../../comm/core/scheduler_search.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Ids } from "../../internal/ids.ts";
import { retry } from "../../internal/async/retry.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";
import { isConnectionLoss } from "../../comm/rpc/disconnect_reason.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { DaskMessages } from "../python/dask_messages.ts";
import type { Driver } from "./driver.ts";
import { SchedulerConnection } from "./scheduler_connection.ts";
import { clientId, register, type RegisteredConnection, type Registration } from "./register.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";

const logger = getLogger("distributed.client");

/** Discards the progress messages of a search for the scheduler. */
const QUIET = { info() {}, warning() {} };

/** Milliseconds before the next attempt, if the scheduler accepted a connection and then closed it. */
const PAUSE_MS = 200;
/**
 * Milliseconds to wait for the scheduler's reply in the first reconnect attempt. A timeout is needed because
 * even a new connection may be dead, for example behind a proxy. It doubles whenever it passes, because
 * the scheduler may only be busy.
 */
const ANSWER_MS = 2000;
/**
 * Milliseconds more for each key of the client. The scheduler resumes all of them before it replies, and an
 * attempt that is given up makes it suspend and resume them again.
 */
const ANSWER_MS_PER_KEY = 0.02;

/** The settings with which a session connects. */
export interface ConnectionSettings {
  /** How the client registered. */
  readonly registration: Registration;
  readonly commOptions: CommOptions;
  /** Whether a background thread sends heartbeats while the event loop is blocked. */
  readonly hasHeartbeatThread: boolean;
  /** Clock, ids and network. */
  readonly platform: Platform;
}

/** What a {@linkcode Reconnector} reports to its session. */
interface ReconnectEvents {
  /** Called if a message can't be sent. */
  onUnsendable(message: ClientStreamMessage, error: Error): void;
  /** Called if the connection to Dask's scheduler broke, which loses the unacknowledged messages. */
  onMessagesLost(cause: unknown): void;
  /** Called when the connection has closed for good. `failure` is why reconnecting failed. */
  onLost(cause: unknown, failure?: unknown): void;
}

/** Owns a session's connection to the scheduler: reads from it, and replaces it if it breaks. */
export class Reconnector {
  /** The current connection; during a reconnect, the one that broke. */
  connection: SchedulerConnection;
  /** The client's id on that connection. */
  id: ClientId;
  /**
   * The reconnect in progress, if any. Resolves when the reconnect has succeeded or failed; never rejects.
   */
  pending: Promise<void> | undefined;
  /** Resolves when reading from the current connection has finished. */
  reading: Promise<void> | undefined;
  readonly #settings: ConnectionSettings;
  readonly #pool: ConnectionPool;
  readonly #lifecycle: Lifecycle;
  readonly #events: ReconnectEvents;
  readonly #dask: DaskMessages;
  /** Set by `start`, because the driver is constructed with the first connection. */
  #driver!: Driver;

  constructor(
    first: RegisteredConnection,
    settings: ConnectionSettings,
    pool: ConnectionPool,
    lifecycle: Lifecycle,
    events: ReconnectEvents,
  ) {
    this.#settings = settings;
    this.#pool = pool;
    this.#lifecycle = lifecycle;
    this.#events = events;
    this.#dask = new DaskMessages(settings.platform.ids, settings.registration.task);
    this.id = first.client;
    this.connection = this.#wrap(first);
  }

  /** Starts passing the scheduler's messages on the first connection to the driver. */
  start(driver: Driver, first: RegisteredConnection): void {
    this.#driver = driver;
    this.reading = this.#read(this.connection, first);
  }

  #wrap({ client, comm, start: { pulse } }: RegisteredConnection): SchedulerConnection {
    const { platform: { clock }, commOptions, hasHeartbeatThread } = this.#settings;
    const connection = new SchedulerConnection(comm, this.#pool, clock, this.#dask, {
      onUnsendable: (message, error) => this.#events.onUnsendable(message, error),
      onGone: (reason) => this.#onClosed(connection, reason),
    });
    if (pulse !== undefined && hasHeartbeatThread) {
      connection.startHeartbeats(client, pulse, commOptions.context);
    }
    return connection;
  }

  async #read(connection: SchedulerConnection, { rest }: RegisteredConnection): Promise<void> {
    const cause = await connection.read((messages) => {
      if (connection === this.connection && this.pending === undefined) this.#driver.receive(messages);
    }, rest);
    this.#onClosed(connection, cause);
  }

  /** Handles the end of a connection, which both the reader and the liveness check may report. */
  #onClosed(connection: SchedulerConnection, cause: unknown): void {
    connection.abort();
    if (connection !== this.connection || this.pending !== undefined) return;
    if (this.#lifecycle.needsConnection && this.#canReconnect(connection, cause)) {
      this.pending = this.#reconnect(connection, cause);
    } else this.#events.onLost(cause);
  }

  #canReconnect({ comm, isPython }: SchedulerConnection, cause: unknown): boolean {
    const { reconnectMs, ticket } = this.#settings.registration;
    const canBreak = comm.receivedBytes !== undefined; // an in-process connection can't break
    if (reconnectMs === 0 || !canBreak) return false;
    return (isPython || ticket !== undefined) && isConnectionLoss(cause);
  }

  /**
   * Reconnects and resumes. Dask's scheduler forgets a disconnected client's keys, so those are cancelled.
   */
  async #reconnect({ isPython, address }: SchedulerConnection, cause: unknown): Promise<void> {
    const { registration, commOptions, platform } = this.#settings;
    const driver = this.#driver;
    const reason = `The connection to the scheduler at "${address}" broke: ${messageOf(cause)}`;
    const then = isPython
      ? "All Futures are cancelled, because Dask's scheduler forgets them"
      : "Futures are kept";
    // A worker can have thousands of tasks with clients, and logs the outage itself.
    const level = registration.task === undefined ? "warning" : "debug";
    const searchLog = level === "warning" ? logger : QUIET;
    logger[level](`${reason}. ${then}. Trying to reconnect for ${registration.reconnectMs / 1000} s`);
    if (isPython) this.#events.onMessagesLost(cause);
    driver.handle([{ op: "interrupt", keeps: !isPython, reason }]);
    this.#pool.dropIdle(address);
    try {
      const { signal } = this.#lifecycle;
      const answerMs = ANSWER_MS + ANSWER_MS_PER_KEY * driver.keyCount;
      const search = { signal, commOptions, platform, logger: searchLog };
      const found = await reconnectWithRetries(address, registration, answerMs, search);
      driver.connection = this.connection = this.#wrap(found);
      this.id = found.client;
      this.pending = undefined;
      logger[level](`Reconnected to the scheduler at "${address}"`);
      driver.handleNow([{ op: "resume", acked: found.start.heard ?? 0 }, { op: "beat" }]);
      for (const [topic, heard] of driver.listeners.received) {
        const message = { op: "subscribe-topic", topic, ...!isPython && { heard } } as const;
        if (!this.#lifecycle.hasEnded) driver.handleNow([{ op: "send", message }]);
      }
      this.reading = this.#read(this.connection, found);
    } catch (error) {
      this.pending = undefined;
      this.#events.onLost(cause, error);
    }
  }
}

/**
 * Tries to reconnect and register for up to `registration.reconnectMs`.
 *
 * @throws {TimeoutError} If the scheduler is not reached in time.
 * @throws {DistributedError} If the scheduler no longer knows this client.
 * @throws {CommAuthError} If one side refuses the other's certificate.
 */
async function reconnectWithRetries(
  address: Address,
  registration: Registration,
  firstAnswerMs: number,
  options: Omit<SearchOptions, "timeout">,
): Promise<RegisteredConnection> {
  const { platform: { clock, ids } } = options;
  const limited = { ...options, timeout: registration.reconnectMs };
  using search = new SchedulerSearch({ address, isPlainByDefault: false }, limited);
  const { signal } = search;
  let timeout = firstAnswerMs;
  const attempt = async () => {
    const comm = await search.reach();
    using answer = new Deadline({ signal, timeout }, () => new Unanswered(), clock);
    return await registerAgain(comm, registration, ids, answer.signal);
  };
  const shouldRetry = (error: unknown) => {
    if (error instanceof Unanswered) timeout *= 2;
    return mayPass(error);
  };
  return await retry(attempt, { clock, signal, shouldRetry, delayMs: PAUSE_MS });
}

/** The scheduler accepted the connection, but did not reply. */
class Unanswered extends Error {}

/**
 * Registers again, on the new connection `comm`. A client without a `ticket` for resuming its registration
 * (as with Dask's scheduler) takes a new id. With the old id, Dask's scheduler would remove the newly
 * registered client as soon as it noticed that the old connection broke.
 */
async function registerAgain(
  comm: Comm,
  registration: Registration,
  ids: Ids,
  signal: AbortSignal | undefined,
): Promise<RegisteredConnection> {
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
 * Whether a reconnect failure may be transient, so that another attempt is worthwhile: the connection broke
 * again, or a proxy accepted it but can't reach the scheduler. A close right after the TLS handshake is not
 * transient, because it means that the scheduler itself refuses this client.
 */
function mayPass(error: unknown): boolean {
  if (error instanceof Unanswered) return true;
  if (!(error instanceof CommClosed)) return false;
  const { cause } = error;
  if (cause instanceof ClosedBeforeHandshake && cause.afterTls) return false;
  return !(error instanceof CommAuthError && cause instanceof TlsRefusedError && cause.final);
}
