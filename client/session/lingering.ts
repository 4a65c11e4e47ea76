/**
 * Tells why a program does not end. An open client keeps it running, and nothing else would say so.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { runtime } from "../../internal/runtime.ts";
import type { Watchers } from "../futures/watchers.ts";

const logger = getLogger("distributed.client");

/** Milliseconds without use after which a client counts as forgotten. */
const IDLE_MS = 5000;

/** How much a program uses a client. */
export class ClientUse {
  /** Number of its waits and Futures so far. */
  calls = 0;
  /** Called when the program begins to wait. */
  onWait: () => void = () => {};
  /** Called when a call is refused, as the client has ended. */
  onRefused: () => void = () => {};
  /** What a call is told after the client was closed. */
  refusal = "This client is closed";
  #waits = 0;
  /** Ends a wait; there is one for all, as there is one for each request. */
  readonly #wait: Disposable = { [Symbol.dispose]: () => void this.#waits-- };
  readonly #watchers: Watchers;

  /** @param watchers What waits for tasks. */
  constructor(watchers: Watchers) {
    this.#watchers = watchers;
    watchers.onFirst = () => this.onWait();
  }

  /**
   * Notes that the program waits, until the result is disposed of, once. All that a program can wait for is
   * noted: the time of a simulated cluster passes only meanwhile.
   */
  wait(): Disposable {
    this.calls++;
    if (this.#waits++ === 0) this.onWait();
    return this.#wait;
  }

  /** Whether the program waits for an answer or for a task. */
  get isAwaited(): boolean {
    return this.#waits > 0 || !this.#watchers.isEmpty;
  }
}

const open = new Set<ClientUse>();
let stopLooking: (() => void) | undefined;

runtime.onceLoaded(() => {
  if (open.size > 0) lookLater();
});

/** Notes an open client. Call the returned function when it closes. */
export function noteOpen(client: ClientUse): () => void {
  open.add(client);
  return () => {
    open.delete(client);
    if (open.size === 0) stopLooking?.();
  };
}

/** A program may go on in callbacks, so it is only told when it has not used any client for a while. */
function lookLater(): void {
  const before = new Map(Array.from(open, (client) => [client, client.calls]));
  stopLooking = systemClock.timer(IDLE_MS, () => {
    const isUsed = (client: ClientUse) => client.isAwaited || client.calls !== before.get(client);
    if (open.values().some(isUsed)) return lookLater();
    logger.warning(
      "Nothing has used the open Client for a while. If the program is done, the Client keeps it running: call " +
        'its close(), or declare it by "await using"',
    );
  });
}
