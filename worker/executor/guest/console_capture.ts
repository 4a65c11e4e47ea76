/** Redirects the console output of tasks to the worker, with a rate limit. */

import { Console } from "node:console";
import type { LineLevel } from "../../../protocol/messages/streams/job_output.ts";
import { type ConsoleReport, LineRate, LINES_PER_SECOND, Tails } from "../output_limit.ts";
import { cleanStack } from "./functions/stack_positions.ts";

/** Log level of each console method. All other methods log at `info`. */
const LEVELS: Readonly<Record<string, LineLevel>> = {
  debug: "debug",
  error: "error",
  assert: "error",
  trace: "error",
  warn: "warning",
};
/** Maximum number of characters forwarded per call. The log may truncate further. */
const TEXT_MAX = 16_384;

/** Replaces the methods of `console`. `write` gets the formatted text of each call. */
export function captureConsole(write: (level: LineLevel, text: string) => void): void {
  let level: LineLevel = "info";
  // The minimal stream that `Console` needs. Loading `node:stream` would take longer than this whole set-up.
  const stdout = {
    write: (text: string) => write(level, text.replace(/\n$/, "").slice(0, TEXT_MAX)),
    once: () => {},
    removeListener: () => {},
    listenerCount: () => 0,
  } as unknown as NodeJS.WritableStream;
  const inner = new Console({ stdout, colorMode: false });
  const methods = inner as unknown as Record<string, unknown>;
  for (const name of Object.keys(console)) {
    const method = methods[name];
    if (typeof method !== "function") continue;
    Reflect.set(console, name, (...args: unknown[]) => {
      level = LEVELS[name] ?? "info";
      return method.apply(inner, args);
    });
  }
}

/**
 * Limits the lines that a thread reports, for each level. Beyond the limit, the last lines of each task still
 * reach its job, but not the worker's log, which says how many lines it lacks.
 */
export class ConsoleLimit {
  readonly #post: (report: ConsoleReport) => void;
  readonly #levels = { debug: limit(), info: limit(), warning: limit(), error: limit() };
  readonly #tails = new Tails<number, { readonly level: LineLevel; readonly text: string }>();

  constructor(post: (report: ConsoleReport) => void) {
    this.#post = post;
  }

  /** Reports, or holds back, a line of the task in `slot`. */
  write(level: LineLevel, text: string, slot: number): void {
    const own = this.#levels[level];
    if (!own.rate.admits(performance.now())) {
      if (own.unlogged++ === 0) {
        this.#note(`(console output beyond ${LINES_PER_SECOND} lines per second is dropped)`, slot);
      }
      return this.#tails.add(slot, { level, text });
    }
    if (own.unlogged > 0) this.#note(`(${own.unlogged} more lines of console output were dropped)`, slot);
    own.unlogged = 0;
    this.flush();
    this.#post({ op: "log", level, text: cleanStack(text), slot });
  }

  /** Reports the lines that were held back. This must precede the outcomes, which free the tasks' slots. */
  flush(): void { // hot: per batch
    if (this.#tails.isEmpty) return;
    for (const [slot, tail] of this.#tails.take()) {
      for (const [i, { level, text }] of tail.lines.entries()) {
        const dropped = i === 0 ? tail.dropped : 0;
        this.#post({ op: "log", level, text: cleanStack(text), slot, only: "job", dropped });
      }
    }
  }

  #note(text: string, slot: number): void {
    this.#post({ op: "log", level: "warning", text, slot, only: "log" });
  }
}

function limit(): { readonly rate: LineRate; unlogged: number } {
  return { rate: new LineRate(), unlogged: 0 };
}
