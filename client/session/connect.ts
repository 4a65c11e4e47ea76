/**
 * Connects a client to its scheduler and registers it for the first time. `connection/reconnector.ts` handles
 * reconnects.
 */

import { CONNECT_TIMEOUT } from "../../comm/core/connect.ts";
import { defaultScheme } from "../../comm/core/plaintext_policy.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { SchedulerRoute } from "../../comm/core/scheduler_route.ts";
import { schedulerLocation, SchedulerSearch } from "../../comm/core/scheduler_search.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { applyErrorLength } from "../../comm/core/settings.ts";
import { startWithRetries } from "../../comm/core/startup_retry.ts";
import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { announceConfig, configOf } from "../../runtime/config/load.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { StreamStart } from "../../protocol/messages/requests/membership.ts";
import { hasAuthority, seedTls } from "../../security/live/tls_warm_up.ts";
import type { ClientOptions } from "../options/client_options.ts";
import { firstAttempt, type FirstConnection, type Ticket } from "../connection/register.ts";
import { JOURNAL_WAIT_MS } from "../../protocol/messages/types/journal.ts";
import type { ConnectionSettings } from "../connection/reconnector.ts";

const logger = getLogger("distributed.client");

/** The setting for the heartbeat interval. */
const HEARTBEAT = "distributed.client.heartbeat";
/** The setting for how long a client tries to reconnect. */
const RECONNECT = "distributed.client.reconnect";

/** Milliseconds between heartbeats if the setting is null. */
const HEARTBEAT_MS = 5000;

/** Options of a session: the public client options, and internal ones. */
export interface SessionOptions extends ClientOptions {
  /** Whether a background thread sends heartbeats while the event loop is blocked. Default: true. */
  hasHeartbeatThread?: boolean;
  /** Key of the task that opened this client; absent for a client outside of tasks. */
  task?: Key | undefined;
  /** The ticket that came with that task. */
  programTicket?: string | undefined;
}

/** The settings of a session, which stay the same across reconnects. */
export interface SessionSettings extends ConnectionSettings {
  /** Milliseconds between heartbeats. */
  readonly heartbeatMs: number;
  /** Size in bytes above which the arguments of a task cause a warning. */
  readonly largeBytes: number;
  /** Whether the client may transfer data to and from workers directly. */
  readonly isDirect: boolean;
  /** Whether the client triggers garbage collection to free the results of dropped Futures. */
  readonly collectsGarbage: boolean;
  /** Configuration. */
  readonly config: Config;
}

/**
 * Connects to the scheduler at `address`, or at the one that `options` or the configuration name, and
 * registers.
 */
export async function connectAndRegister(
  address: string | undefined,
  options: SessionOptions,
  platform: Platform,
): Promise<{ readonly first: FirstConnection; readonly settings: SessionSettings }> {
  const { security, name, task, programTicket, schedulerFile, hasHeartbeatThread = true } = options;
  const config = configOf(options.config);
  announceConfig(config, "client");
  applyErrorLength(config);
  const heartbeatMs = config.milliseconds(HEARTBEAT) ?? HEARTBEAT_MS;
  if (heartbeatMs === 0) {
    throw new ConfigError(`"${HEARTBEAT}" must be above 0 (${config.origin(HEARTBEAT)})`);
  }
  const reconnect = options.reconnect ?? config.milliseconds(RECONNECT) ?? 0;
  const reconnectMs = timeoutMs(reconnect);
  const isDefault = options.reconnect === undefined && !config.isGiven(RECONNECT);
  const journalReconnectMs = isDefault ? JOURNAL_WAIT_MS : reconnectMs;
  // Warm up TLS in the background, while certificates are read and the connection is opened. A client inside
  // a task skips this, because it uses the TLS state of its worker.
  const needsSeed = task === undefined && platform.isSimulated !== true && hasAuthority(security, config);
  const seeding = needsSeed ? seedTls() : undefined;
  await using _seeding = { [Symbol.asyncDispose]: async () => await seeding };
  const commOptions = { ...await loadCommOptions(security, "client", config), route: new SchedulerRoute() };
  const hasTls = commOptions.context !== undefined || commOptions.requireEncryption === true;
  const place = schedulerLocation({ address, schedulerFile }, defaultScheme(hasTls, config), config);
  if (place === undefined) throw wrongArgument("A client needs the address of a scheduler");
  const largeBytes = config.bytes("distributed.admin.large-graph-warning-threshold") ?? 10e6;
  const isDirect = options.directToWorkers ?? config.boolean("distributed.client.direct-to-workers") ?? true;
  const collectsGarbage = config.boolean("distributed.client.collect-garbage") !== false &&
    platform.isSimulated !== true;
  using search = new SchedulerSearch(place, {
    signal: options.signal,
    timeout: options.timeout ?? commOptions.timeout ?? CONNECT_TIMEOUT,
    commOptions,
    platform,
    logger,
  });
  const { start, hasReached } = firstAttempt(
    search,
    { name, task, programTicket, reconnectMs, journalReconnectMs },
    platform,
  );
  const first = await startWithRetries(start, {
    clock: platform.clock,
    logger,
    signal: search.signal,
    hasReached,
  });
  const ticket = ticketOf(first.start);
  const waitMs = ticket?.isJournaled === true ? journalReconnectMs : task === undefined ? reconnectMs : 0;
  const registration = { name, client: first.client, task, programTicket, reconnectMs: waitMs, ticket };
  const limits = { heartbeatMs, largeBytes, collectsGarbage };
  const settings = { registration, commOptions, hasHeartbeatThread, ...limits, isDirect, config, platform };
  return { first, settings };
}

/** Returns the ticket for reconnecting; undefined if the scheduler does not keep disconnected clients. */
function ticketOf({ id, session, journal }: StreamStart): Ticket | undefined {
  if (id === undefined || session === undefined) return undefined;
  return { scheduler: id, session, isJournaled: journal === true };
}
