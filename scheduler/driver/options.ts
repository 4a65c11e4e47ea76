/** Options of a scheduler, and their defaults from the configuration. */

import { SECURITY } from "../../security/absolute_files.ts";
import { parseAddress } from "../../comm/core/address.ts";
import { defaultScheme, listenEndpoint, type Place } from "../../comm/core/plaintext_policy.ts";
import { blockedHandlers } from "../../comm/core/settings.ts";
import { withConfigured } from "../../comm/core/options_from_config.ts";
import { CONFIG, type Config, type ConfigOption } from "../../runtime/config/config.ts";
import {
  type ConnectionLimits,
  connectionLimits,
  type FullConnectionLimits,
  settingOf,
} from "../../comm/core/limits/limits.ts";
import { filesOf } from "../../runtime/config/load.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { checkHttpOptions, HTTP_OPTIONS, type HttpOptions } from "../../comm/http/options.ts";
import {
  BOOLEAN,
  either,
  listOf,
  NOTHING,
  oneOf,
  PATH,
  PORT,
  RECORD,
  SIGNAL,
  text,
  TIMEOUT,
  whole,
} from "../../internal/options/validators.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import type { Validators } from "../../runtime/options/options.ts";
import { parseTimedelta } from "../../internal/units.ts";
import { MEMORY_MEASURES } from "../../protocol/messages/requests/diagnostics.ts";
import { PLACE } from "../../protocol/messages/types/name_validators.ts";
import { PLUGIN } from "../../runtime/plugins/plugin_set.ts";
import type { SchedulerPlugin } from "../../runtime/plugins/plugins.ts";
import { ARGV, MODULES } from "../../runtime/plugins/preload.ts";
import { ledgerPaths } from "./ledger_paths.ts";
import { asksForTls, type Security } from "../../security/security.ts";
import { VERIFY_CONTACT_ADDRESS } from "./reachability_check.ts";
import { defaultTaskMemory, valuesThatFit } from "./memory_limits.ts";
import type { StandardOptions } from "./create_state_machine.ts";
import { JOURNAL_WAIT_MS } from "../../protocol/messages/types/journal.ts";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import type { MemoryPolicies } from "../extensions/memory_manager/memory_manager.ts";

/** Validators for {@linkcode SchedulerOptions}. */
export const SCHEDULER_OPTIONS: Validators<SchedulerOptions> = {
  host: text(0, 1000),
  port: PORT,
  protocol: oneOf("tcp", "tls", "inproc"),
  contactAddress: PLACE,
  limits: RECORD,
  security: SECURITY,
  idleTimeout: TIMEOUT,
  workerTtl: either(TIMEOUT, NOTHING),
  allowedFailures: whole(0),
  validate: BOOLEAN,
  schedulerFile: PATH,
  record: PATH,
  journal: PATH,
  ...HTTP_OPTIONS,
  plugins: listOf("plugins", PLUGIN, 0, 1000),
  preload: MODULES,
  preloadArgv: ARGV,
  signal: SIGNAL,
  config: CONFIG,
};

/** Options of {@linkcode Scheduler.start}. Options that are not set are taken from `config`. */
export interface SchedulerOptions extends HttpOptions {
  /**
   * Host name or IP address to listen on; can also have a scheme and a port, as in `tls://[::1]:8786`.
   * Default: all interfaces. Without TLS the default is loopback only, unless `protocol`, `host` or
   * `distributed.comm.default-scheme` explicitly asks for plain text.
   */
  host?: string;
  /** Port to listen on, 0 for any. Default: that of `scheduler-address` in a settings file, else 8786. */
  port?: number;
  /**
   * Scheme of the address. Default: `"tls"` if there are certificates, else
   * `distributed.comm.default-scheme`.
   */
  protocol?: "tcp" | "tls" | "inproc";
  /**
   * Address to advertise to workers and clients, such as `tls://scheduler.example:8786`, if they can't use
   * the listen address. A missing scheme or port is taken from the listener. Default:
   * `distributed.scheduler.contact-address`, else the address of this machine.
   */
  contactAddress?: string;
  /** Limits on peers' connections, handshakes and messages. Default for each: `distributed.comm.limits`. */
  limits?: ConnectionLimits;
  /** Certificates and policy. Default for each field: its setting in `distributed.comm.tls`. */
  security?: Security;
  /**
   * Time without unfinished tasks after which the scheduler closes: milliseconds, or a string such as `"1h"`.
   * 0: never. Default: `distributed.scheduler.idle-timeout`, never.
   */
  idleTimeout?: number | string;
  /**
   * Time without a heartbeat after which a worker is removed; at least ten heartbeat intervals. Milliseconds,
   * or a string such as `"5m"`; null: never. Default: `distributed.scheduler.worker-ttl`, 5 minutes.
   */
  workerTtl?: number | string | null;
  /**
   * Number of workers that may die while they run a task; with one more, the task fails with `KilledWorker`.
   * Default: `distributed.scheduler.allowed-failures`, 3.
   */
  allowedFailures?: number;
  /**
   * Whether the scheduler checks its state after every change; slow, for tests. Default:
   * `distributed.scheduler.validate`, false.
   */
  validate?: boolean;
  /**
   * File to which the scheduler writes its address and identity as JSON, for workers and clients of the same
   * user account. It is removed when the scheduler closes. Default: none.
   */
  schedulerFile?: string;
  /**
   * File in which all events of the scheduler are recorded as lines of JSON, to find bugs; an existing file
   * is replaced. The file contains functions, arguments and small results of all clients, so only this user
   * account can read it. Recording slows the scheduler down, and the file grows without limit. Default: none.
   */
  record?: string;
  /**
   * File in which the scheduler keeps its tasks, sessions and shared values. A scheduler that starts with the
   * same address and file continues the work of the last one, however that ended. The file is created if it
   * is missing; it needs read and write permission for its folder. It contains functions and arguments, so
   * only this user account can read it. Default: none.
   */
  journal?: string;
  /** Plugins to run in the scheduler. Default: none. */
  plugins?: readonly SchedulerPlugin[];
  /**
   * Paths or URLs of modules to load at start-up. If a module exports `daskSetup(scheduler, argv)` or
   * `daskTeardown(scheduler, argv)`, they are called like a plugin's setup and teardown. Default: the setting
   * `distributed.scheduler.preload`.
   */
  preload?: readonly string[];
  /** The `argv` passed to preload modules. Default: the setting `distributed.scheduler.preload-argv`. */
  preloadArgv?: readonly string[];
  /** Cancels the start-up when aborted. */
  signal?: AbortSignal;
  /** Configuration. Default: Dask's files and environment variables, as far as permissions allow. */
  config?: ConfigOption;
}

/** The scheduler's settings for workers that join by token. */
export interface JoinSettings {
  /** Milliseconds for which their certificates are valid. */
  readonly lifetimeMs: number;
  /** The files that keep revocations and the uses of tokens. */
  readonly ledgers: readonly string[];
}

/** {@linkcode SchedulerOptions} with all defaults filled in. */
export interface SchedulerSettings {
  /** Where to listen. */
  readonly place: Place;
  /** Address or host to advertise instead of the listener's address. */
  readonly contactAddress: string | undefined;
  /** Names of operations that are refused. */
  readonly blockedHandlers: readonly string[];
  /** Limits on peers' connections, handshakes and messages. */
  readonly limits: FullConnectionLimits;
  /** Whether to check that workers are reachable at their contact address. */
  readonly verifiesContact: boolean;
  /** Maximum seconds that a disconnected client has to reconnect. */
  readonly clientTtl: number;
  /** The same for a program whose session is in the journal. */
  readonly journaledClientTtl: number;
  /** Settings for workers that join by token. */
  readonly join: JoinSettings;
  /** Options of the state machine. */
  readonly state: StandardOptions;
}

const SCHEDULER = "distributed.scheduler";
const CLIENT_TTL = `${SCHEDULER}.client-ttl`;
const REBALANCE = "distributed.worker.memory.rebalance";

/** Default port of schedulers. */
const DEFAULT_PORT = 8786;

/**
 * Fills in defaults from `config`.
 *
 * @throws {ConfigError} If a setting is invalid.
 * @throws {TypeError} If an option requires another one that is missing.
 * @throws {DistributedError} With code `PLAIN_TEXT`, if the scheduler would serve other machines in plain
 * text, and no option or setting asks for that.
 */
export function schedulerSettings(options: SchedulerOptions, config: Config): SchedulerSettings {
  checkHttpOptions(options);
  const hasTls = asksForTls(withConfigured(options.security, config));
  const limits = schedulerLimits(config, options.limits);
  const clientTtl = config.seconds(CLIENT_TTL) ?? 0;
  const defaultPort = options.port ?? configuredPort(config) ?? DEFAULT_PORT;
  return {
    place: listenEndpoint({ ...options, defaultPort }, defaultScheme(hasTls, config), config),
    limits,
    clientTtl,
    journaledClientTtl: config.isGiven(CLIENT_TTL) ? clientTtl : Infinity,
    contactAddress: options.contactAddress ?? config.text(`${SCHEDULER}.contact-address`),
    blockedHandlers: blockedHandlers(config, `${SCHEDULER}.blocked-handlers`),
    verifiesContact: config.boolean(VERIFY_CONTACT_ADDRESS) ?? true,
    join: {
      lifetimeMs: joinedLifetime(config),
      ledgers: hasTls ? ledgerPaths(config, options.journal) : [],
    },
    state: {
      disconnectedPerHost: limits.linksPerHost,
      // A client can't reconnect while its program is busy, and a restart must not cost it its tasks.
      restoredClientTtl: config.isGiven(CLIENT_TTL) ? clientTtl : JOURNAL_WAIT_MS / 1000,
      validate: options.validate ?? config.boolean(`${SCHEDULER}.validate`) ?? false,
      allowedFailures: options.allowedFailures ?? config.wholeNumber(`${SCHEDULER}.allowed-failures`) ?? 3,
      taskMemory: config.bytes(`${SCHEDULER}.task-memory`, 1) ?? defaultTaskMemory(),
      workerSaturation: workerSaturation(config),
      stealingInterval: stealingInterval(config),
      groupRules: {
        rootishGroups: config.number(`${SCHEDULER}.rootish-taskgroup`) ?? 5,
        rootishTasks: config.number(`${SCHEDULER}.rootish-taskgroup-dependencies`) ?? 5,
        dataSize: config.bytes(`${SCHEDULER}.default-data-size`) ?? 1024,
      },
      transitionCounterMax: config.wholeNumber(`${SCHEDULER}.transition-counter-max`) ?? 0,
      bandwidth: config.bytes(`${SCHEDULER}.bandwidth`) ?? 100_000_000,
      defaultTaskDurations: durations(config),
      manyInputs: config.wholeNumber(`${SCHEDULER}.many-inputs`, 1) ?? Infinity,
      unknownTaskDuration: Math.max(config.seconds(`${SCHEDULER}.unknown-task-duration`) ?? 0.5, 0),
      workerTtl: seconds(
        options.workerTtl !== undefined ? options.workerTtl : config.milliseconds(`${SCHEDULER}.worker-ttl`),
      ),
      rebalance: {
        senderMin: config.number(`${REBALANCE}.sender-min`) ?? 0.3,
        recipientMax: config.number(`${REBALANCE}.recipient-max`) ?? 0.6,
        measure: config.oneOf(`${REBALANCE}.measure`, MEMORY_MEASURES) ?? "optimistic",
        gap: config.number(`${REBALANCE}.sender-recipient-gap`) ?? 0.1,
      },
      memoryMeasure: config.oneOf(`${SCHEDULER}.active-memory-manager.measure`, MEMORY_MEASURES) ??
        "optimistic",
      recentToOldTime: config.seconds("distributed.worker.memory.recent-to-old-time") ?? 30,
      memoryManager: {
        start: config.boolean(`${SCHEDULER}.active-memory-manager.start`) ?? true,
        interval: config.seconds(`${SCHEDULER}.active-memory-manager.interval`) ?? 2,
        ...memoryPolicies(config),
      },
      taskStreamLength: Math.max(
        config.wholeNumber(`${SCHEDULER}.dashboard.status.task-stream-length`) ?? 1000,
        config.wholeNumber(`${SCHEDULER}.dashboard.tasks.task-stream-length`) ?? 100_000,
        1,
      ),
      graphItems: config.number("distributed.dashboard.graph-max-items") ?? 5000,
      failuresKept: config.wholeNumber("distributed.diagnostics.erred-tasks.max-history") ?? 100,
      eventsCleanupDelay: config.seconds(`${SCHEDULER}.events-cleanup-delay`) ?? 3600,
      noWorkersTimeout: seconds(config.milliseconds(`${SCHEDULER}.no-workers-timeout`)),
      // As in Dask, 0 is no limit.
      idleTimeout: seconds(options.idleTimeout ?? config.milliseconds(`${SCHEDULER}.idle-timeout`)) ||
        Infinity,
    },
  };
}

/**
 * Returns the port of `scheduler-address`, if a file sets that. The variable `DASK_SCHEDULER_ADDRESS` does
 * not count: platforms set it to the address of a proxy, or of another cluster.
 */
function configuredPort(config: Config): number | undefined {
  const key = "scheduler-address";
  const address = filesOf(config).includes(config.origin(key)) ? config.text(key) : undefined;
  return address === undefined ? undefined : parseAddress(address).port;
}

/** Returns the limits on peers. Unless it is given, the limit on a message's values suits the heap. */
function schedulerLimits(config: Config, given: ConnectionLimits | undefined): FullConnectionLimits {
  const limits = connectionLimits(config, given);
  if (given?.messageValues !== undefined || config.isGiven(settingOf("messageValues"))) return limits;
  return { ...limits, messageValues: Math.min(limits.messageValues, valuesThatFit()) };
}

/** Converts a time-out to seconds; null and undefined mean no limit. */
function seconds(timeout: number | string | null | undefined): number {
  return timeoutMs(timeout ?? undefined) / 1000;
}

/** Returns the seconds between rounds of work stealing; `Infinity` if stealing is off. */
function stealingInterval(config: Config): number {
  if (config.boolean(`${SCHEDULER}.work-stealing`) === false) return Infinity;
  return Math.max(config.seconds(`${SCHEDULER}.work-stealing-interval`) ?? 0.1, 0.01);
}

/** Returns the milliseconds for which the certificates of joined workers are valid. */
function joinedLifetime(config: Config): number {
  const key = `${SCHEDULER}.joined-certificate-lifetime`;
  const milliseconds = config.milliseconds(key);
  // The dates in a certificate are whole seconds.
  if (milliseconds !== undefined && milliseconds >= 2000 && milliseconds < Infinity) return milliseconds;
  throw new ConfigError(`"${key}" must be a duration of at least 2 s, such as "7d" (${config.origin(key)})`);
}

function workerSaturation(config: Config): number {
  const key = `${SCHEDULER}.worker-saturation`;
  const value = config.number(key) ?? 1.1;
  if (value > 0) return value;
  throw new ConfigError(`"${key}" must be a number above 0, or inf, not ${value} (${config.origin(key)})`);
}

function durations(config: Config): Record<string, number> {
  const key = `${SCHEDULER}.default-task-durations`;
  const seconds: Record<string, number> = {};
  for (const [name, value] of config.flat(key)) {
    if (value === null) continue;
    try {
      seconds[name] = parseTimedelta(value as string | number);
    } catch (cause) {
      throw new ConfigError(`"${key}.${name}": ${String(cause)} (${config.origin(`${key}.${name}`)})`, {
        cause,
      });
    }
  }
  return seconds;
}

const POLICIES = "distributed.scheduler.active-memory-manager.policies";
const POLICY_MODULE = "distributed.active_memory_manager.";

/**
 * Reads the active memory manager's policies, which name Python classes. This scheduler implements the two
 * that ship with Dask: `ReduceReplicas` and `RetireWorker`.
 *
 * @throws {ConfigError} If a policy is unknown, or has wrong arguments.
 */
export function memoryPolicies(config: Config): MemoryPolicies {
  const given: unknown = config.get(POLICIES) ?? [];
  const refuse = (what: string) => new ConfigError(`"${POLICIES}" ${what} (${config.origin(POLICIES)})`);
  if (!Array.isArray(given)) throw refuse("must be a list of policies");
  let reducesReplicas = false;
  const emptied: string[] = [];
  for (const policy of given) {
    const { class: name, ...options } = isRecord(policy) ? policy : {};
    if (typeof name !== "string") {
      throw refuse(`must be a list of records such as { class: ${POLICY_MODULE}ReduceReplicas }`);
    }
    const { address, ...others } = options;
    const known = name.startsWith(POLICY_MODULE) ? name.slice(POLICY_MODULE.length) : undefined;
    if (known === "ReduceReplicas" && Object.keys(options).length === 0) reducesReplicas = true;
    else if (known === "RetireWorker" && typeof address === "string" && Object.keys(others).length === 0) {
      emptied.push(address);
    } else if (known === "ReduceReplicas") {
      throw refuse("must not give ReduceReplicas any arguments");
    } else if (known === "RetireWorker") {
      throw refuse("must give RetireWorker the address of a worker, and nothing else");
    } else {
      throw refuse(
        `has "${name}", but this scheduler cannot run custom Python policies; it supports ${POLICY_MODULE}ReduceReplicas and ` +
          `${POLICY_MODULE}RetireWorker`,
      );
    }
  }
  return { reducesReplicas, emptied };
}
