/**
 * Sends the console output of a worker's tasks to the scheduler, for their jobs' records. The scheduler gets
 * a limited number of lines per second, unless a client reads all lines.
 */

import type { Clock } from "../../internal/async/clock.ts";
import {
  type OutputLine,
  sendableText,
  type TaskOutput,
} from "../../protocol/messages/streams/job_output.ts";
import type { ProgramId } from "../../protocol/messages/types/programs.ts";
import type { ConsoleLine } from "../executor/executor.ts";
import { LineRate, Tails } from "../executor/output_limit.ts";

/** Milliseconds for which lines beyond the limit are held back, unless a task ends earlier. */
const HOLD_MS = 1000;
/** Number of lines that are held for each program while the scheduler is away. */
const OUTAGE_LINES = 1000;

/** The output of one worker's tasks. It starts paused, because the worker is not yet registered. */
export class TaskOutputSender {
  /** Whether a client has subscribed to the output, which lifts the limit. */
  isUnlimited = false;
  readonly #clock: Clock;
  readonly #send: (message: TaskOutput) => void;
  readonly #rate = new LineRate();
  readonly #tails = new Tails<ProgramId, OutputLine>();
  #isPaused = true;
  #cancelTimer: (() => void) | undefined;

  constructor(clock: Clock, send: (message: TaskOutput) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Sends a line, or holds it back. */
  add({ program, dropped, text, ...given }: ConsoleLine): void {
    const line = { time: this.#clock.time(), ...given, text: sendableText(text) };
    if (this.#isPaused) return this.#tails.add(program, line, dropped, OUTAGE_LINES);
    if (this.isUnlimited || this.#rate.admits(this.#clock.now())) {
      this.flush();
      return this.#send({ op: "task-output", program, dropped, lines: [line] });
    }
    this.#tails.add(program, line, dropped);
    this.#cancelTimer ??= this.#clock.timer(HOLD_MS, () => this.flush());
  }

  /** Sends the lines that were held back. Call it before reporting tasks, after which a job may end. */
  flush(): void { // hot: per batch
    if (this.#tails.isEmpty || this.#isPaused) return;
    this.#stopTimer();
    for (const [program, tail] of this.#tails.take()) this.#send({ op: "task-output", program, ...tail });
  }

  /** Holds all lines from now on, because the scheduler is away or the worker closes. */
  pause(): void {
    this.#isPaused = true;
    this.isUnlimited = false;
    this.#stopTimer();
  }

  /** Sends the lines that were held during a pause, and those that follow. */
  resume(): void {
    this.#isPaused = false;
    this.flush();
  }

  #stopTimer(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }
}
