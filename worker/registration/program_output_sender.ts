/**
 * Sends the output of a detached job's program to the scheduler. It keeps as many lines as the job's record
 * does, so that it can repeat those that a restarted scheduler has lost.
 */

import type { Clock } from "../../internal/async/clock.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import type { JobId, JobLine } from "../../protocol/messages/monitoring/jobs.ts";
import {
  keptText,
  lineSize,
  OUTPUT_SIZE_MAX,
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
  /** Sum of {@linkcode lineSize} over the kept lines. */
  #size = 0;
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
  write(stream: JobLine["stream"], given: string): void {
    const text = keptText(given);
    const level = stream === "stdout" ? "info" : "error";
    const line = { time: this.#clock.time(), key: null, attempt: 1, level, text } as const;
    this.#kept.push(line);
    this.#written++;
    this.#size += lineSize(line);
    while (this.#size > OUTPUT_SIZE_MAX) this.#size -= lineSize(this.#kept.shift() as OutputLine);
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
