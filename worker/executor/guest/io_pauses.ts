/**
 * Pauses a thread after a long task, so that the clients of seceded tasks in that thread can do their I/O.
 * Otherwise such a client would get one round trip per long task, and a `scatter` alone takes a dozen.
 */

import { setTimeout } from "node:timers";

/** Minimum milliseconds for which a task must block the thread to be followed by a pause. */
export const LONG_MS = 100;
/** A pause lasts at most 5 % of the task's duration, and at most 500 ms. */
const SHARE = 0.05;
const PAUSE_MAX_MS = 500;
/** Milliseconds allowed for handling already queued messages. If there are none, the pause ends. */
const FIRST_MS = 1;
/** A pause also ends after 20 ms without a message. */
const QUIET_MS = 20;

const { min } = Math; // tasks may replace it

/** Runs the I/O pauses of one thread. */
export class IoPauses {
  /** Number of messages on proxied connections so far, in both directions. */
  messages = 0;

  /**
   * Pauses after a task that blocked for `heldMs`. Calls `done` when the connections are quiet or time is up.
   */
  take(heldMs: number, done: () => void): void {
    const poll = (ms: number, left: number): void => {
      const before = this.messages;
      setTimeout(() => {
        if (left <= 0 || this.messages === before) done();
        else poll(min(QUIET_MS, left), left - QUIET_MS);
      }, ms);
    };
    poll(FIRST_MS, min(heldMs * SHARE, PAUSE_MAX_MS));
  }
}
