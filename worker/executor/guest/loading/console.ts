/**
 * The console of tasks: what they write goes to the log of their worker.
 *
 * @module
 */

import { Console } from "node:console";
import type { LineLevel } from "../../executor.ts";
import { cleanStack } from "./positions.ts";

/** Level of a line by the method that wrote it; all others are for information. */
const LEVELS: Readonly<Record<string, LineLevel>> = {
  debug: "debug",
  error: "error",
  assert: "error",
  trace: "error",
  warn: "warning",
};
/** Methods that keep no state, such as a count. A call that is left out need not be made. */
const STATELESS: readonly string[] = ["log", "info", "debug", "warn", "error", "dir", "table", "trace"];
/** Characters of one call that are passed on; the log shortens them further. */
const TEXT_MAX = 16_384;
/** Calls of one level and second that are passed on, so that an endless loop can't drown the worker. */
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
  // All that a console needs of a stream; loading `node:stream` would take longer than all of this.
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

/** Limits the number of lines per second. Says when it begins to leave some out, and later how many. */
class Limit {
  readonly #write: Write;
  #second = 0;
  #taken = 0;
  #refused = 0;

  constructor(write: Write) {
    this.#write = write;
  }

  /** Counts a line as written, if there is room for it. */
  take(): boolean {
    if (this.dropIfFull()) return false;
    this.#taken++;
    return true;
  }

  /** Counts a line as left out, if there is no room for it. */
  dropIfFull(): boolean {
    const second = Math.floor(performance.now() / 1000);
    if (second !== this.#second) {
      if (this.#refused > 0) this.#write("warning", `(${this.#refused} more lines)`);
      this.#second = second;
      this.#taken = this.#refused = 0;
    }
    if (this.#taken < LINES_PER_SECOND) return false;
    if (this.#refused++ === 0) {
      this.#write("warning", `(lines beyond ${LINES_PER_SECOND} a second are left out)`);
    }
    return true;
  }
}
