/**
 * Tracks whether user code is using a client, and warns if an idle, unclosed client keeps the process alive.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { Deadline, type DeadlineOptions } from "../../internal/async/deadline.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import type { Watchers } from "../futures/watchers.ts";

const logger = getLogger("distributed.client");

/** Milliseconds without use after which the warning is logged. */
const IDLE_MS = 5000;

/** Tracks the calls and pending waits of one client. */
export class ClientActivity {
  /** Number of waits and Futures created so far. */
  calls = 0;
  /** Called when user code starts to wait. */
  onWait: () => void = () => {};
  /** Called when a call is refused because the client has closed. */
  onRefused: () => void = () => {};
  /** The error message for calls after the client has closed. */
  refusal = "This client is closed";
  #waits = 0;
  /** Ends one wait. All waits share this object, to save an allocation per request. */
  readonly #wait: Disposable = { [Symbol.dispose]: () => void this.#waits-- };
  readonly #watchers: Watchers;

  /** @param watchers The callbacks that wait for tasks. */
  constructor(watchers: Watchers) {
    this.#watchers = watchers;
    watchers.onFirst = () => this.onWait();
  }

  /**
   * Records that user code is waiting, until the result is disposed of (exactly once). Every wait must be
   * recorded, because the virtual time of a simulated cluster advances only during waits.
   */
  wait(): Disposable {
    this.calls++;
    if (this.#waits++ === 0) this.onWait();
    return this.#wait;
  }

  /** Whether user code is waiting for a reply or for a task. */
  get isAwaited(): boolean {
    return this.#waits > 0 || !this.#watchers.isEmpty;
  }
}

/** A deadline that also records, until it is disposed of, that user code is waiting. */
export class Wait extends Deadline {
  readonly #wait: Disposable;

  constructor(
    options: DeadlineOptions | undefined,
    onTimeout: (milliseconds: number) => Error,
    clock: Clock,
    use: ClientActivity,
  ) {
    super(options, onTimeout, clock);
    this.#wait = use.wait();
  }

  override [Symbol.dispose](): void {
    super[Symbol.dispose]();
    this.#wait[Symbol.dispose]();
  }
}

const open = new Set<ClientActivity>();
let cancelIdleCheck: (() => void) | undefined;

runtime.onceLoaded(() => {
  if (open.size > 0) scheduleIdleCheck();
});

/** Registers an open client. Call the returned function when it closes. */
export function registerOpenClient(client: ClientActivity): () => void {
  open.add(client);
  return () => {
    open.delete(client);
    if (open.size === 0) cancelIdleCheck?.();
  };
}

/**
 * Schedules the warning about unclosed clients. A program may keep working in callbacks after its main module
 * has finished, so the warning is logged only if no client is used for `IDLE_MS`.
 */
function scheduleIdleCheck(): void {
  const before = new Map(Array.from(open, (client) => [client, client.calls]));
  cancelIdleCheck = systemClock.timer(IDLE_MS, () => {
    const isUsed = (client: ClientActivity) => client.isAwaited || client.calls !== before.get(client);
    if (open.values().some(isUsed)) return scheduleIdleCheck();
    logger.warning(
      "Nothing has used the open Client for a while. If the program is done, the Client keeps it running: call " +
        'its close(), or declare it with "await using"',
    );
  });
}
