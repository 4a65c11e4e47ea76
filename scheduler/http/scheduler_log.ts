/** The scheduler's log, as its pages show it. */

import { recentLines } from "../../runtime/config/logging.ts";

/** The loggers of a scheduler. Its process may also have those of workers and clients. */
const LOGGERS = ["scheduler", "comm", "config", "core", "http", "security"].map((name) =>
  `distributed.${name}`
);

/** Returns at most `most` of the latest lines, newest first, including those about TLS and refused peers. */
export function schedulerLog(most: number): (readonly [level: string, line: string])[] {
  return recentLines(LOGGERS, most);
}
