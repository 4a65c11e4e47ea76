/**
 * The parts of the rate limits on console output, in threads and in the worker. Beyond its limit, each holds
 * back the last lines, because those usually explain how a task ended, and counts the others.
 */

import type { LineLevel } from "../../protocol/messages/streams/job_output.ts";

/** A thread's report that a task wrote to its console. */
export interface ConsoleReport {
  /** Operation name. */
  readonly op: "log";
  /** Log level. */
  readonly level: LineLevel;
  /** The output, without a trailing line break. */
  readonly text: string;
  /** Slot of the task; -1 if none runs. */
  readonly slot: number;
  /** Whether the line is only for the worker's log, or only for the task's job. Default: for both. */
  readonly only?: "log" | "job";
  /** Number of the task's lines that were dropped since its previous one. Default: 0. */
  readonly dropped?: number;
}

/** Maximum number of lines that pass a limit per second, so that an endless loop can't flood the cluster. */
export const LINES_PER_SECOND = 1000;

/** Number of lines that are held back for each source. */
const TAIL_LINES = 20;

/** Counts lines in windows of one second. */
export class LineRate {
  #second = 0;
  #lines = 0;

  /** Counts a line, and returns whether it is within the limit. `now` is in milliseconds. */
  admits(now: number): boolean {
    const second = Math.floor(now / 1000);
    if (second !== this.#second) [this.#second, this.#lines] = [second, 0];
    return ++this.#lines <= LINES_PER_SECOND;
  }
}

/** The last lines of one source. */
export interface Tail<Line> {
  /** The lines, oldest first. */
  readonly lines: Line[];
  /** Number of lines that were dropped before them. */
  dropped: number;
}

/** The lines that are held back, by their source. */
export class Tails<Source, Line> {
  readonly #tails = new Map<Source, Tail<Line>>();
  /** Whether no line is held. */
  isEmpty = true;

  /**
   * Holds a line, and drops the oldest beyond `most`.
   *
   * @param dropped Number of lines that an earlier limit has dropped before this one.
   */
  add(source: Source, line: Line, dropped = 0, most: number = TAIL_LINES): void {
    const tail = this.#tails.get(source) ?? { lines: [], dropped: 0 };
    this.#tails.set(source, tail);
    this.isEmpty = false;
    tail.dropped += dropped;
    for (tail.lines.push(line); tail.lines.length > most; tail.lines.shift()) tail.dropped++;
  }

  /** Removes and returns all that is held. */
  take(): (readonly [Source, Tail<Line>])[] {
    const tails = [...this.#tails];
    this.#tails.clear();
    this.isEmpty = true;
    return tails;
  }
}
