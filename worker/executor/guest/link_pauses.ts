/**
 * Pauses between long tasks, for the clients of those that wait in the same thread. Without them such a
 * client would get one round trip for each long task, and a `scatter` alone takes a dozen.
 *
 * @module
 */

import { setTimeout } from "node:timers";

/** Milliseconds for which a task must have held the thread to be followed by a pause. */
export const LONG_MS = 100;
/** A pause takes at most this share of that time, and so many milliseconds. */
const SHARE = 0.05;
const PAUSE_MAX_MS = 500;
/** Milliseconds in which the messages that waited are handled. If there are none, the pause ends. */
const FIRST_MS = 1;
/** It also ends when the links were quiet for so long. */
const QUIET_MS = 20;

const { min } = Math; // tasks may replace it

/** The pauses of one thread. */
export class LinkPauses {
  /** Messages about links so far, in both directions. */
  messages = 0;

  /** Calls `done` when the links are quiet, or the pause after a task of `heldMs` is over. */
  take(heldMs: number, done: () => void): void {
    const look = (ms: number, left: number): void => {
      const before = this.messages;
      setTimeout(() => {
        if (left <= 0 || this.messages === before) done();
        else look(min(QUIET_MS, left), left - QUIET_MS);
      }, ms);
    };
    look(FIRST_MS, min(heldMs * SHARE, PAUSE_MAX_MS));
  }
}
