/**
 * Logs failed tasks without flooding the log. One bug or outage can fail thousands of tasks, so an error is
 * logged once, and its repetitions are counted.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { describeAttempt, describeFailure, type FailedRun, oneLine } from "./failure_text.ts";
import { functionName } from "../../protocol/messages/functions/function_name.ts";

const logger = getLogger("distributed.worker");

/** Milliseconds between two reports of the counts. */
const PERIOD_MS = 30_000;
/**
 * Maximum number of different errors that are logged for one kind of failure. Messages often differ only in
 * an argument of the task, such as a URL.
 */
const ERRORS_MAX = 5;
/** Number of characters that a count repeats of an error that was already logged. */
const REPEATED_LENGTH = 60;

/** The failures of one function with one class of error, either with or without retries left. */
interface Kind {
  /** What is counted, such as `failed attempts of crawl`. */
  readonly title: string;
  /** Texts of the errors that were logged. */
  readonly logged: Set<string>;
  /** Number of failures since the last report that were not logged. */
  count: number;
  /** Text of the latest error in this period; undefined if there was none. */
  latest: string | undefined;
}

/** The failure log of a process. Its workers share one, because they write to the same stderr. */
export class FailureLog {
  /** Each process has one clock, also in a simulation. */
  static readonly #ofProcess = new WeakMap<Clock, FailureLog>();
  readonly #clock: Clock;
  readonly #kinds = new Map<string, Kind>();
  #users = 0;
  #cancelTimer: (() => void) | undefined;

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the log of the process that has this clock. The caller must call `release` once. */
  static acquire(clock: Clock): FailureLog {
    const log = FailureLog.#ofProcess.get(clock) ?? new FailureLog(clock);
    FailureLog.#ofProcess.set(clock, log);
    log.#users++;
    return log;
  }

  /** Logs a failed run, or counts it. An attempt with retries left takes one line. */
  add(run: FailedRun, showsArguments: boolean): void {
    const { key, attempt, exceptionText: text } = run;
    const hasRetries = attempt <= run.retries;
    const kind = this.#kindOf(run, hasRetries);
    kind.latest = text;
    this.#cancelTimer ??= this.#clock.timer(PERIOD_MS, () => this.#endPeriod());
    if (kind.logged.has(text) || kind.logged.size === ERRORS_MAX) {
      kind.count++;
      return;
    }
    kind.logged.add(text);
    logger.warning(hasRetries ? describeAttempt(run) : describeFailure(run, showsArguments), {
      key,
      attempt,
    });
  }

  /** Ends one worker's use of the log. After the last worker, the remaining counts are reported. */
  release(): void {
    if (--this.#users > 0) return;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    for (const kind of this.#kinds.values()) report(kind);
    this.#kinds.clear();
  }

  #kindOf({ runSpec: [hash], body, exceptionText }: FailedRun, hasRetries: boolean): Kind {
    const id = `${hash} ${hasRetries} ${exceptionText.split("(", 1)[0]}`; // `RangeError("…")`
    let kind = this.#kinds.get(id);
    if (kind === undefined) {
      const title = `${hasRetries ? "attempts" : "tasks"} of ${functionName(body)}`;
      this.#kinds.set(id, kind = { title, logged: new Set(), count: 0, latest: undefined });
    }
    return kind;
  }

  /** Reports the counts. A kind that did not occur in this period is forgotten, and so is logged anew. */
  #endPeriod(): void {
    for (const [id, kind] of this.#kinds) {
      if (kind.latest === undefined) this.#kinds.delete(id);
      else report(kind);
    }
    this.#cancelTimer = this.#kinds.size === 0
      ? undefined
      : this.#clock.timer(PERIOD_MS, () => this.#endPeriod());
  }
}

function report(kind: Kind): void {
  const { title, count, latest = "" } = kind;
  const isShortened = kind.logged.has(latest) && latest.length > REPEATED_LENGTH;
  const shown = isShortened ? `${latest.slice(0, REPEATED_LENGTH).toWellFormed()}…` : latest;
  if (count > 0) logger.warning(`Further ${title} failed: ${count}, the latest with ${oneLine(shown)}`);
  kind.count = 0;
  kind.latest = undefined;
}
