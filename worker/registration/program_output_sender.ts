/**
 * Sends the output of a detached job's program to the scheduler. It keeps as many lines as the job's record
 * does, so that it can repeat those that a restarted scheduler has lost.
 */

import type { Clock } from "../../internal/async/clock.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import type { JobId, JobLine } from "../../protocol/messages/monitoring/jobs.ts";
import {
  keptText,
  OUTPUT_CHARACTERS_MAX,
  OUTPUT_LINES_MAX,
  type OutputLine,
  type ProgramOutput,
} from "../../protocol/messages/streams/job_output.ts";

/** Milliseconds for which lines are collected. With the bounds on the kept lines, this limits the traffic. */
const BATCH_MS = 250;

/** The output of one program. */
export class ProgramOutputSender {
  readonly #job: JobId;
  readonly #clock: Clock;
  readonly #send: (message: ProgramOutput) => void;
  readonly #kept = new Fifo<OutputLine>();
  #characters = 0;
  #written = 0;
  /** Number of lines that were sent or dropped. */
  #sent = 0;
  #cancelTimer: (() => void) | undefined;

  /** @param send May lose messages while the scheduler is away; then call `resend` after rejoining. */
  constructor(job: JobId, clock: Clock, send: (message: ProgramOutput) => void) {
    this.#job = job;
    this.#clock = clock;
    this.#send = send;
  }

  /** Adds a line, without its line break. */
  write(stream: JobLine["stream"], line: string): void {
    const text = keptText(line);
    const level = stream === "stdout" ? "info" : "error";
    this.#kept.push({ time: this.#clock.time(), key: null, attempt: 1, level, text });
    this.#written++;
    this.#characters += text.length;
    while (this.#kept.size > OUTPUT_LINES_MAX || this.#characters > OUTPUT_CHARACTERS_MAX) {
      this.#characters -= this.#kept.shift()?.text.length ?? 0;
    }
    this.#cancelTimer ??= this.#clock.timer(BATCH_MS, () => this.flush());
  }

  /** Sends the new lines at once, and leaves no timer. Call it before reporting the program's end. */
  flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    const { size } = this.#kept;
    const count = Math.min(this.#written - this.#sent, size);
    if (count === 0) return;
    this.#sent = this.#written;
    const lines = this.#kept.slice(size - count, size);
    this.#send({ op: "program-output", job: this.#job, first: this.#written - count, lines });
  }

  /** Sends all kept lines again. The scheduler ignores those that it has. */
  resend(): void {
    this.#sent = 0;
    this.flush();
  }
}
