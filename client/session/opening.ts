/**
 * How a client finds its scheduler and registers for the first time; `comeback.ts` has the next times.
 *
 * @module
 */

import { CONNECT_TIMEOUT } from "../../comm/core/connect.ts";
import type { LinkOptions } from "../../comm/core/link_options.ts";
import { defaultScheme } from "../../comm/core/plain_text.ts";
import type { Platform } from "../../comm/core/platform.ts";
import { SchedulerRoute } from "../../comm/core/scheduler_route.ts";
import { schedulerPlace, SchedulerSearch } from "../../comm/core/scheduler_search.ts";
import { linkOptions } from "../../comm/core/secure.ts";
import { applyErrorLength } from "../../comm/core/settings.ts";
import { startSteadily } from "../../comm/core/steady_start.ts";
import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { announceConfig, currentConfig } from "../../runtime/config/load.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { StreamStart } from "../../protocol/messages/requests/membership.ts";
import { hasAuthority, seedTls } from "../../security/live/seeding.ts";
import type { ClientOptions } from "./client_options.ts";
import { type FirstLink, firstTry, type Registration, type Ticket } from "./register.ts";

const logger = getLogger("distributed.client");

/** Setting with the time between heartbeats. */
const HEARTBEAT = "distributed.client.heartbeat";
/** Milliseconds between heartbeats if the setting is null. */
const HEARTBEAT_MS = 5000;

/** Options of a session: those of its client, and what only a client within this package sets. */
export interface SessionOptions extends ClientOptions {
  /** Whether a thread gives signs of life while the program is busy. Default: true. */
  hasPulse?: boolean;
  /** Key of the task whose client this is. Default: it is that of a program. */
  task?: Key | undefined;
}

/** What holds for a session on all of its links. */
export interface SessionTerms {
  /** How the client registered. */
  readonly registration: Registration;
  /** Options of links. */
  readonly links: LinkOptions;
  /** Whether a thread gives signs of life while the program is busy. */
  readonly hasPulse: boolean;
  /** Milliseconds between heartbeats. */
  readonly heartbeatMs: number;
  /** Bytes from which on the arguments of a task are warned about. */
  readonly largeBytes: number;
  /** Whether workers are asked for results, and given values, without the scheduler. */
  readonly isDirect: boolean;
  /** Configuration. */
  readonly config: Config;
  /** Clock, ids and network. */
  readonly platform: Platform;
}

/**
 * Connects to the scheduler at `address`, or at the one that `options` or the configuration name, and
 * registers.
 */
export async function openLink(
  address: string | undefined,
  options: SessionOptions,
  platform: Platform,
): Promise<{ readonly first: FirstLink; readonly terms: SessionTerms }> {
  const { security, name, task, schedulerFile, config = currentConfig(), hasPulse = true } = options;
  announceConfig(config, "client");
  applyErrorLength(config);
  const heartbeatMs = config.milliseconds(HEARTBEAT) ?? HEARTBEAT_MS;
  if (heartbeatMs === 0) {
    throw new ConfigError(`"${HEARTBEAT}" must be above 0 (${config.origin(HEARTBEAT)})`);
  }
  const reconnect = options.reconnect ?? config.milliseconds("distributed.client.reconnect") ?? 0;
  const reconnectMs = timeoutMs(reconnect);
  // TLS gets ready while certificates are read and the first packets travel. That of a task is its worker's.
  const needsSeed = task === undefined && platform.isSimulated !== true && hasAuthority(security, config);
  const seeding = needsSeed ? seedTls() : undefined;
  await using _seeding = { [Symbol.asyncDispose]: async () => await seeding };
  const links = { ...await linkOptions(security, "client", config), route: new SchedulerRoute() };
  const hasTls = links.context !== undefined || links.requireEncryption === true;
  const place = schedulerPlace({ address, schedulerFile }, defaultScheme(hasTls, config), config);
  if (place === undefined) throw wrongArgument("A client needs the address of a scheduler");
  const largeBytes = config.bytes("distributed.admin.large-graph-warning-threshold") ?? 10e6;
  const isDirect = options.directToWorkers ?? config.boolean("distributed.client.direct-to-workers") ?? true;
  using search = new SchedulerSearch(place, {
    signal: options.signal,
    timeout: options.timeout ?? links.timeout ?? CONNECT_TIMEOUT,
    links,
    platform,
    logger,
  });
  const { start, hasReached } = firstTry(search, { name, task, reconnectMs }, platform);
  const first = await startSteadily(start, {
    clock: platform.clock,
    logger,
    signal: search.signal,
    hasReached,
  });
  const registration = { name, client: first.client, task, reconnectMs, ticket: ticketOf(first.start) };
  const limits = { heartbeatMs, largeBytes };
  const terms = { registration, links, hasPulse, ...limits, isDirect, config, platform };
  return { first, terms };
}

/** What a scheduler gave its client to come back with; undefined if it does not wait for clients. */
function ticketOf({ id, session }: StreamStart): Ticket | undefined {
  return id === undefined || session === undefined ? undefined : { scheduler: id, session };
}
