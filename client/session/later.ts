/**
 * Puts off what would delay a message that was just sent. The peer begins sooner if this thread has nothing
 * to do behind a message: the system tends to wake it on the same core.
 *
 * @module
 */

import type { Platform } from "../../comm/core/platform.ts";

/** Milliseconds for which things wait that would delay what was just sent, or the next tasks of a series. */
const LATER_MS = 1000;

/** What the wait needs from its session. */
interface Host {
  readonly platform: Platform;
  own(resource: Disposable): () => void;
}

/** Calls `act` when what was sent is on its way, or the session ends. */
export function callLater(host: Host, act: () => void): void {
  // There is no other core in a simulated cluster, and the same seed must set the same timers.
  if (host.platform.isSimulated === true) return queueMicrotask(act);
  const cancel = host.platform.clock.timer(LATER_MS, () => {
    disown();
    act();
  });
  const disown = host.own({
    [Symbol.dispose]: () => {
      cancel();
      act();
    },
  });
}
