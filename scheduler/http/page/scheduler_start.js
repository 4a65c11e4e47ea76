/** When the scheduler started. What happened before a restart is unknown to it, and views must say so. */

import { dateTime } from "./tools.js";

/** Seconds since the epoch; undefined until the scheduler has said. */
let started = /** @type {number | undefined} */ (undefined);

/** @param {number} time Seconds since the epoch. */
export function setStart(time) {
  started = time;
}

/** Returns a text such as "since the scheduler started at 12:00:00". */
export function sinceStart() {
  return `since the scheduler started${started === undefined ? "" : ` at ${dateTime(started)}`}`;
}
