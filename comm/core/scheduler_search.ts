/** Finds a scheduler that may not be running yet, or may have another address than before. */

import type { Config } from "../../runtime/config/config.ts";
import type { Logger } from "../../runtime/config/logging.ts";
import { Deadline, type DeadlineOptions, timeoutMs } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError, wrongArgument } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { ContradictionError, SecurityError } from "../../security/material/errors.ts";
import type { Comm } from "./comm.ts";
import { CommTimeoutError } from "./errors.ts";
import type { CommOptions } from "./connection_options.ts";
import { type DefaultScheme, dialEndpoint, type Place } from "./plaintext_policy.ts";
import type { Platform } from "./injected_dependencies.ts";
import { moreInformative, seconds, wasUnanswered } from "./retry.ts";
import { readSchedulerFile } from "./scheduler_file.ts";

/** Milliseconds between two reads of a scheduler file. */
const POLL_MS = 200;
/**
 * Timeout in ms of one `connect` call. The retry back-off grows during a call, and starts again from its
 * minimum in the next call.
 */
const SERIES_MS = 30_000;
/** Milliseconds until the first "Still trying" warning. Later ones follow at 10, 100, ... times this time. */
const FIRST_WARNING_MS = 3000;
/** Maximum milliseconds between two "Still trying" warnings. */
const WARNING_INTERVAL_MAX_MS = 3_600_000;

/** Location of a scheduler: an address, or the file that the scheduler writes. */
export type SchedulerLocation = Place | { readonly file: string };

/** Options for the location of a scheduler. */
export interface SchedulerLocationOptions {
  /** Address of the scheduler. */
  readonly address?: string | undefined;
  /** Path of the scheduler file. */
  readonly schedulerFile?: string | undefined;
}

/**
 * Returns the location of a scheduler from options, or from the setting `scheduler-address`; `undefined` if
 * neither is set.
 *
 * @param scheme Used if the address has no scheme.
 * @throws {TypeError} If both an address and a scheduler file are given.
 * @throws {DistributedError} With code `PLAIN_TEXT`; see {@linkcode dialEndpoint}.
 */
export function schedulerLocation(
  { address, schedulerFile }: SchedulerLocationOptions,
  scheme: DefaultScheme,
  config: Config,
): SchedulerLocation | undefined {
  if (address !== undefined && schedulerFile !== undefined) {
    throw wrongArgument(`Both "${address}" and "schedulerFile" specify the scheduler: give only one of them`);
  }
  if (schedulerFile !== undefined) return { file: schedulerFile };
  const known = address ?? config.text("scheduler-address");
  return known === undefined ? undefined : dialEndpoint(known, scheme, config);
}

/** Options of a {@linkcode SchedulerSearch}. */
export interface SearchOptions extends DeadlineOptions {
  /** Options of a connection. */
  readonly commOptions: CommOptions;
  /** Clock, randomness and network. */
  readonly platform: Platform;
  /** Receives warnings when the search takes long. */
  readonly logger: Pick<Logger, "info" | "warning">;
}

/**
 * Connects to a scheduler, retrying until it responds. A scheduler file is read again between attempts,
 * because a restarted scheduler may have another address.
 *
 * The timeout runs until the search is disposed of, so it also covers the registration.
 */
export class SchedulerSearch implements Disposable {
  /** Aborted when the timeout expires, or by the caller's signal. */
  readonly signal: AbortSignal | undefined;
  readonly #place: SchedulerLocation;
  readonly #options: SearchOptions;
  readonly #deadline: Deadline;
  readonly #began: number;
  readonly #end: number;
  #cancelReport: () => void = () => {};
  #address: Address | undefined;
  /** Start of the timeout message, to which a duration such as "within 3 s" is appended. */
  #what = "There was no scheduler";
  /** The most informative failure so far. */
  #cause: unknown;

  /** Starts the timeout. */
  constructor(place: SchedulerLocation, options: SearchOptions) {
    const { clock } = options.platform;
    this.#place = place;
    this.#options = options;
    this.#deadline = new Deadline(options, () => this.#gaveUp(), clock);
    this.signal = this.#deadline.signal;
    this.#began = clock.now();
    this.#end = this.#began + timeoutMs(options.timeout);
    this.#reportAfter(FIRST_WARNING_MS);
  }

  /**
   * Connects to the scheduler, and points `commOptions.route`, if given, at the new connection.
   *
   * @throws {TimeoutError} If the timeout expires; the message includes the last failure. It is a
   * {@linkcode CommTimeoutError} if the scheduler's address was known.
   * @throws {CommAuthError} If one side refuses the other's certificate.
   * @throws {AddressError} If the address or the scheduler file is invalid.
   */
  async reach(): Promise<Comm> {
    const { clock } = this.#options.platform;
    for (;;) {
      try {
        const comm = "file" in this.#place
          ? await this.#dialFile(this.#place.file)
          : await this.#dial(this.#place.address, this.signal);
        this.#cancelReport();
        this.#options.commOptions.route?.follow(comm);
        this.#found(`The scheduler at "${comm.peerAddress}" accepted the connection, but did not answer`);
        await this.#options.commOptions.onReached?.(comm, this.signal).catch((error) => {
          comm.abort();
          throw error;
        });
        return comm;
      } catch (error) {
        this.signal?.throwIfAborted();
        if (!(error instanceof CommTimeoutError || error instanceof Moved)) throw error;
        if (clock.now() >= this.#end) throw this.#gaveUp();
      }
    }
  }

  async #dial(address: Address, signal: AbortSignal | undefined): Promise<Comm> {
    const { commOptions, platform: { clock, ids, network }, logger } = this.#options;
    const what = `No scheduler answered at "${address}"`;
    if (what !== this.#what) {
      logger.info(`Waiting to connect to: ${address.padStart(26)}`);
      this.#address = address;
      this.#found(what);
    }
    return await network.connect(address, {
      ...commOptions,
      route: undefined, // Ignore the previous IP address, because the scheduler may have moved.
      expect: "scheduler",
      signal,
      timeout: Math.max(1, Math.min(SERIES_MS, this.#end - clock.now())),
      clock,
      random: () => ids.random(),
      onFailure: (error) => {
        this.#cause = moreInformative(this.#cause, error);
      },
    });
  }

  /**
   * Returns the scheduler's address. With a scheduler file, polls until the file contains an address.
   *
   * @throws {TimeoutError | AddressError} See {@linkcode SchedulerSearch.reach}.
   */
  async locate(): Promise<Address> {
    if ("address" in this.#place) return this.#place.address;
    for (;;) {
      const found = await readSchedulerFile(this.#place.file, this.signal);
      if (typeof found === "string") return found;
      this.#found(found.what, found.cause);
      await this.#options.platform.clock.sleep(POLL_MS, this.signal);
    }
  }

  /** Connects to the address in the scheduler file. Throws `Moved` if that address changes meanwhile. */
  async #dialFile(file: string): Promise<Comm> {
    const address = await this.locate();
    const moved = new AbortController();
    const done = new AbortController();
    const watching = this.#untilMoved(file, address, done.signal).then(
      () => moved.abort(new Moved()),
      // Ignore a rejection. It means that the dial finished first, or that the file became unreadable, which
      // the next read of the file reports.
      () => {},
    );
    try {
      const signals = this.signal === undefined ? [moved.signal] : [moved.signal, this.signal];
      return await this.#dial(address, AbortSignal.any(signals));
    } catch (error) {
      if (!(error instanceof ContradictionError)) throw error;
      // Rethrow as a plain `SecurityError`, which tells a supervisor that a restart may help: the next
      // scheduler may write a usable address to the file.
      throw new SecurityError(error.message, { cause: error });
    } finally {
      done.abort();
      await watching;
    }
  }

  async #untilMoved(file: string, address: Address, signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#options.platform.clock.sleep(POLL_MS, signal);
      const found = await readSchedulerFile(file, signal);
      if (typeof found === "string" && found !== address) return;
    }
  }

  #found(what: string, cause?: unknown): void {
    this.#what = what;
    this.#cause = cause;
  }

  #gaveUp(): TimeoutError {
    const text = this.#text(this.#end - this.#began);
    const options = { cause: this.#cause };
    return this.#address === undefined
      ? new TimeoutError(text, options)
      : new CommTimeoutError(this.#address, text, options);
  }

  #text(milliseconds: number): string {
    const why = wasUnanswered(this.#cause) ? "" : `: ${messageOf(this.#cause)}`;
    return `${this.#what} within ${seconds(milliseconds)}${why}`;
  }

  #reportAfter(milliseconds: number): void {
    const { platform: { clock }, logger } = this.#options;
    // Skip the warning if the search times out before it is due.
    if (this.#began + milliseconds >= this.#end) return;
    this.#cancelReport = clock.timer(Math.max(0, this.#began + milliseconds - clock.now()), () => {
      logger.warning(`${this.#text(milliseconds)}. Still trying`);
      this.#reportAfter(milliseconds + Math.min(9 * milliseconds, WARNING_INTERVAL_MAX_MS));
    });
  }

  /** Cancels the timeout and the warnings. */
  [Symbol.dispose](): void {
    this.#cancelReport();
    this.#deadline[Symbol.dispose]();
  }
}

/** The address in the scheduler file has changed. */
class Moved extends Error {}
