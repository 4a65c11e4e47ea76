/** Redirects the console output of tasks to the worker's log, with a rate limit. */

import { Console } from "node:console";
import type { LineLevel } from "../executor.ts";
import { cleanStack } from "./functions/stack_positions.ts";

/** Log level of each console method. All other methods log at `info`. */
const LEVELS: Readonly<Record<string, LineLevel>> = {
  debug: "debug",
  error: "error",
  assert: "error",
  trace: "error",
  warn: "warning",
};
/** Methods without state such as a counter. When their output would be dropped, the call is skipped. */
const STATELESS: readonly string[] = ["log", "info", "debug", "warn", "error", "dir", "table", "trace"];
/** Maximum number of characters forwarded per call. The log may truncate further. */
const TEXT_MAX = 16_384;
/** Maximum number of calls forwarded per second and level, so that an endless loop can't flood the worker. */
const LINES_PER_SECOND = 1000;

type Write = (level: LineLevel, text: string) => void;

/** Replaces the methods of `console`. `write` gets the formatted text of each call. */
export function captureConsole(write: Write): void {
  let level: LineLevel = "info";
  const limits = {
    debug: new Limit(write),
    info: new Limit(write),
    warning: new Limit(write),
    error: new Limit(write),
  };
  // The minimal stream that `Console` needs. Loading `node:stream` would take longer than this whole set-up.
  const stdout = {
    write: (text: string) => {
      if (limits[level].take()) write(level, cleanStack(text.replace(/\n$/, "").slice(0, TEXT_MAX)));
    },
    once: () => {},
    removeListener: () => {},
    listenerCount: () => 0,
  } as unknown as NodeJS.WritableStream;
  const inner = new Console({ stdout, colorMode: false });
  const methods = inner as unknown as Record<string, unknown>;
  for (const name of Object.keys(console)) {
    const method = methods[name];
    if (typeof method !== "function") continue;
    const isStateless = STATELESS.includes(name);
    Reflect.set(console, name, (...args: unknown[]) => {
      level = LEVELS[name] ?? "info";
      if (isStateless && limits[level].dropIfFull()) return;
      return method.apply(inner, args);
    });
  }
}

/** A rate limit on lines per second. Logs when it starts to drop lines, and later how many it dropped. */
class Limit {
  readonly #write: Write;
  #second = 0;
  #taken = 0;
  #refused = 0;

  constructor(write: Write) {
    this.#write = write;
  }

  /** Counts a line as written and returns true, unless the limit is reached. */
  take(): boolean {
    if (this.dropIfFull()) return false;
    this.#taken++;
    return true;
  }

  /** Counts a line as dropped and returns true if the limit is reached. */
  dropIfFull(): boolean {
    const second = Math.floor(performance.now() / 1000);
    if (second !== this.#second) {
      if (this.#refused > 0) {
        this.#write("warning", `(${this.#refused} more lines of console output were dropped)`);
      }
      this.#second = second;
      this.#taken = this.#refused = 0;
    }
    if (this.#taken < LINES_PER_SECOND) return false;
    if (this.#refused++ === 0) {
      this.#write("warning", `(console output beyond ${LINES_PER_SECOND} lines per second is dropped)`);
    }
    return true;
  }
}
