/**
 * Limits on the resources that a peer can use: connections, handshakes, message sizes and queued data. They
 * are configured under `distributed.comm.limits`; the defaults are in `runtime/config/defaults.ts`.
 */

import { Config } from "../../../runtime/config/config.ts";
import { ConfigError } from "../../../runtime/config/errors.ts";
import { timeoutMs } from "../../../internal/async/deadline.ts";
import { TIMEOUT } from "../../../internal/options/validators.ts";
import { checkOptions, type Validators } from "../../../runtime/options/options.ts";
import { TIMER_MAX_MS } from "../../../internal/async/clock.ts";

/** Limits on incoming connections. The defaults suit large clusters, yet keep a process from overloading. */
export interface ConnectionLimits {
  /**
   * Timeout for the TLS handshake, and separately for the first message: milliseconds, or a string such as
   * `"5s"`.
   * @default {10_000}
   */
  readonly handshakeTimeout?: number | string;
  /** Maximum bytes of the first message, which identifies the peer. @default {4096} */
  readonly handshakeBytes?: number;
  /** Maximum number of frames in the first message. @default {8} */
  readonly handshakeFrames?: number;
  /**
   * Maximum number of handshakes in progress, over all hosts; each costs a socket and about 50 KiB.
   * @default {1024}
   */
  readonly handshakes?: number;
  /** Maximum number of handshakes in progress from one host. @default {256} */
  readonly handshakesPerHost?: number;
  /** Maximum new connections per second from one host; bursts may be four times as large. @default {500} */
  readonly acceptsPerSecond?: number;
  /** Maximum number of open connections, over all hosts. @default {8192} */
  readonly links?: number;
  /** Maximum number of open connections from one host. @default {4096} */
  readonly linksPerHost?: number;
  /**
   * Maximum number of open multiplexed channels, over all connections; one host may use half of them. A
   * client inside a task uses a few.
   * @default {131_072}
   */
  readonly channels?: number;
  /**
   * Maximum size in bytes of one message after the handshake. Memory is allocated only as the bytes arrive.
   * @default {2^40}
   */
  readonly messageBytes?: number;
  /** Maximum number of frames in one message after the handshake. @default {500_000} */
  readonly messageFrames?: number;
  /**
   * Maximum nesting depth of arrays and maps in one message. Dask's MessagePack supports at most 511.
   * @default {511}
   */
  readonly messageDepth?: number;
  /**
   * Maximum number of values in one message. A value can take one byte of the message and sixty bytes of
   * memory. A task in a graph is four values, plus three for each task that it depends on. Larger graphs are
   * sent in several messages. The default is lower in a scheduler whose heap is smaller than 4 GiB.
   * @default {10_000_000}
   */
  readonly messageValues?: number;
  /**
   * Maximum bytes queued for one client's stream, not counting the batch that is being sent. A client that
   * falls further behind is disconnected.
   * @default {2^28}
   */
  readonly queuedBytes?: number;
  /**
   * Maximum bytes queued for all clients on one host, including the batches that are being sent.
   * @default {2^30}
   */
  readonly queuedBytesPerHost?: number;
  /**
   * Maximum number of large responses in flight to one peer: responses to `gather`, and responses of 1 MiB or
   * more to `who_has`, `identity` and similar requests. Further large responses wait; smaller ones do not.
   * @default {8}
   */
  readonly answersPerPeer?: number;
  /**
   * Time after which a peer that reads none of its queued data is disconnected: milliseconds, or a string
   * such as `"5m"`.
   * @default {300_000}
   */
  readonly stallTimeout?: number | string;
}

/** {@linkcode ConnectionLimits} with all defaults filled in; times are in milliseconds. */
export type FullConnectionLimits = { readonly [Name in keyof ConnectionLimits]-?: number };

/** The `Config` method that reads a limit, and the limit's minimum and maximum values. */
type Kind = readonly [read: "milliseconds" | "bytes" | "wholeNumber", least: number, most: number];

const MOST = Number.MAX_SAFE_INTEGER;

/** The lowest limit on the values of a message. Streams send batches of up to 2,000 messages. */
export const MESSAGE_VALUES_MIN = 100_000;
const KINDS: Readonly<Record<keyof ConnectionLimits, Kind>> = {
  handshakeTimeout: ["milliseconds", 1, TIMER_MAX_MS],
  handshakeBytes: ["bytes", 512, MOST], // a handshake has about 200 bytes; the rest is for future fields
  handshakeFrames: ["wholeNumber", 1, MOST],
  handshakes: ["wholeNumber", 1, MOST],
  handshakesPerHost: ["wholeNumber", 1, MOST],
  acceptsPerSecond: ["wholeNumber", 1, MOST],
  links: ["wholeNumber", 1, MOST],
  linksPerHost: ["wholeNumber", 1, MOST],
  channels: ["wholeNumber", 2, MOST],
  messageBytes: ["bytes", 65_536, MOST],
  messageFrames: ["wholeNumber", 16, MOST],
  messageDepth: ["wholeNumber", 16, 511],
  messageValues: ["wholeNumber", MESSAGE_VALUES_MIN, MOST],
  queuedBytes: ["bytes", 65_536, MOST],
  queuedBytesPerHost: ["bytes", 65_536, MOST],
  answersPerPeer: ["wholeNumber", 1, MOST],
  stallTimeout: ["milliseconds", 1, TIMER_MAX_MS],
};
const NAMES = Object.keys(KINDS) as (keyof ConnectionLimits)[];

/**
 * Returns the limits in `given`, with missing ones taken from `config`.
 *
 * @throws {ConfigError} If a setting is invalid.
 * @throws {TypeError | RangeError} If `given` has an unknown or invalid limit.
 */
export function connectionLimits(config: Config, given: ConnectionLimits = {}): FullConnectionLimits {
  checkOptions("limits", given, OPTIONS);
  const limits: Partial<Record<keyof ConnectionLimits, number>> = {};
  for (const name of NAMES) {
    const value = given[name];
    limits[name] = value === undefined ? configured(name, config) : Number(inMs(value));
  }
  return limits as FullConnectionLimits;
}

const OPTIONS = Object.fromEntries(NAMES.map((name) => {
  const [read, least, most] = KINDS[name];
  const accepts = (given: unknown) => {
    const value = read === "milliseconds" ? inMs(given) : given;
    return typeof value === "number" && value >= least && value <= most &&
      (read === "milliseconds" || Number.isSafeInteger(value));
  };
  return [name, { wanted: wanted(name), accepts, isNumber: true }];
})) as Validators<ConnectionLimits>;

/** Converts a duration such as `"5s"` to milliseconds; returns other values unchanged. */
function inMs(value: unknown): unknown {
  return TIMEOUT.accepts(value) ? timeoutMs(value as string) : value;
}

function configured(name: keyof ConnectionLimits, config: Config): number {
  const key = settingOf(name);
  const [read, least, most] = KINDS[name];
  const value = read === "wholeNumber" ? config.wholeNumber(key, least) : config[read](key);
  if (value === undefined) return DEFAULT_CONNECTION_LIMITS[name]; // the setting is null
  if (value >= least && value <= most) return value;
  const shown = read === "milliseconds" ? `${value / 1000} s` : value;
  throw new ConfigError(`"${key}" must be ${wanted(name)}, not ${shown} (${config.origin(key)})`);
}

function wanted(name: keyof ConnectionLimits): string {
  const [read, least, most] = KINDS[name];
  const what = {
    milliseconds: 'a duration, such as "30s",',
    bytes: "a number of bytes",
    wholeNumber: "a whole number",
  }[read];
  const unit = read === "milliseconds" ? " ms" : "";
  return `${what} of at least ${least}${unit}${most === MOST ? "" : ` and at most ${most}${unit}`}`;
}

/** Name of a limit in the configuration, such as `distributed.comm.limits.links-per-host`. */
export function settingOf(name: keyof ConnectionLimits): string {
  return `distributed.comm.limits.${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

/** Default limits. */
export const DEFAULT_CONNECTION_LIMITS: FullConnectionLimits = connectionLimits(new Config());
