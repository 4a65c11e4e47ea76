/**
 * Spans of tasks on a worker: from the message of the scheduler to the outcome. What is not the run, which
 * has a span of its own, is transfer of inputs and waiting for a thread.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import type { Address, Key } from "../../protocol/messages/types/common.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import { keyText } from "../../protocol/msgpack/keys.ts";
import type { ComputeTask } from "../../protocol/messages/streams/scheduler_worker.ts";
import { SpanKind } from "../../runtime/telemetry/api.ts";
import { Durations } from "../../runtime/telemetry/durations.ts";
import { arrivalOf, withArrival } from "../../runtime/telemetry/traceparent.ts";
import { markFailed, type OpenSpan, Tracing } from "../../runtime/telemetry/tracing.ts";
import type { Execute } from "../state/instruction.ts";

/** Makes the spans of one worker. */
export class TaskSpans {
  readonly #tracing: Tracing;
  readonly #clock: Clock;
  readonly #worker: Address;
  readonly #runs = Durations.open("dask_worker_task_run_seconds", "Time that functions ran");
  /** Those of tasks that the executor has. */
  readonly #open = new TextMap<Key, OpenSpan>();

  private constructor(tracing: Tracing, clock: Clock, worker: Address) {
    this.#tracing = tracing;
    this.#clock = clock;
    this.#worker = worker;
  }

  /** Returns undefined if no spans are wanted. */
  static open(clock: Clock, worker: Address): TaskSpans | undefined {
    const tracing = Tracing.open();
    return tracing === undefined ? undefined : new TaskSpans(tracing, clock, worker);
  }

  /** Notes when a task came. */
  came(command: ComputeTask): ComputeTask {
    return { ...command, annotations: withArrival(command.annotations, this.#clock.time() * 1000) };
  }

  /** The executor gets a task. Returns the identity of its span, or of the one above if none is recorded. */
  begin({ key, run_id, attempt, annotations }: Execute): string {
    const startTime = arrivalOf(annotations);
    const open = this.#tracing.continue(annotations["traceparent"], keySplit(keyText(key)), {
      kind: SpanKind.consumer,
      attributes: {
        "dask.task.key": key,
        "dask.task.run_id": run_id,
        "dask.task.attempt": attempt,
        "dask.worker": this.#worker,
      },
      ...startTime !== undefined && { startTime },
    });
    if (open === undefined) return String(annotations["traceparent"]);
    this.#open.set(key, open);
    return open.traceparent;
  }

  /** Calls `run` so that what it logs belongs to a task. */
  within<T>(key: Key, run: () => T): T {
    const open = this.#open.get(key);
    return open === undefined ? run() : this.#tracing.within(open, run);
  }

  /** A task has run from `start` to `stop`, in seconds. */
  ran(key: Key, start: number, stop: number): void {
    this.#runs?.add(keySplit(keyText(key)), stop - start);
  }

  /** A task has ended; `error`: the text of its error, if it failed. */
  end(key: Key, error?: string): void {
    const open = this.#open.get(key);
    if (open === undefined) return;
    this.#open.delete(key);
    if (error !== undefined) markFailed(open, error);
    open.span.end();
  }

  /** A task that had not begun was taken back. */
  withdraw(key: Key): void {
    this.#open.get(key)?.span.addEvent("withdrawn");
    this.end(key);
  }
}
