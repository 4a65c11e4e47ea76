/**
 * Tracing spans for tasks on a worker, from the scheduler's `compute-task` message to the outcome. The run
 * itself has a child span; the remaining time is spent fetching inputs and waiting for a thread.
 */

import type { Clock } from "../../internal/async/clock.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { ComputeTask } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { SpanKind } from "../../runtime/telemetry/opentelemetry_api.ts";
import { Durations } from "../../runtime/telemetry/durations.ts";
import { arrivalOf, withArrival } from "../../runtime/telemetry/traceparent.ts";
import { markFailed, type OpenSpan, Tracing } from "../../runtime/telemetry/tracing.ts";
import type { Execute } from "../state/instruction.ts";

/** Creates the task spans of one worker. */
export class TaskSpans {
  readonly #tracing: Tracing;
  readonly #clock: Clock;
  readonly #worker: Address;
  readonly #runs = Durations.open("dask_worker_task_run_seconds", "Run time of task functions");
  /** Open spans of the tasks that are in the executor. */
  readonly #open = new StringMap<Key, OpenSpan>();

  private constructor(tracing: Tracing, clock: Clock, worker: Address) {
    this.#tracing = tracing;
    this.#clock = clock;
    this.#worker = worker;
  }

  /** Returns a new instance, or undefined if tracing is off. */
  static open(clock: Clock, worker: Address): TaskSpans | undefined {
    const tracing = Tracing.open();
    return tracing === undefined ? undefined : new TaskSpans(tracing, clock, worker);
  }

  /** Adds the arrival time to a task's annotations. */
  stampArrival(command: ComputeTask): ComputeTask {
    return { ...command, annotations: withArrival(command.annotations, this.#clock.time() * 1000) };
  }

  /**
   * Starts a task's span when it is sent to the executor. Returns the span's `traceparent`, or the parent's
   * if the span is not recorded.
   */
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

  /** Calls `run` in the context of a task's span, so that its log records are attached to the span. */
  within<T>(key: Key, run: () => T): T {
    const open = this.#open.get(key);
    return open === undefined ? run() : this.#tracing.within(open, run);
  }

  /** Records the duration of a run. `start` and `stop` are in seconds. */
  ran(key: Key, start: number, stop: number): void {
    this.#runs?.add(keySplit(keyText(key)), stop - start);
  }

  /** Ends a task's span. `error` is the error message if the task failed. */
  end(key: Key, error?: string): void {
    const open = this.#open.get(key);
    if (open === undefined) return;
    this.#open.delete(key);
    if (error !== undefined) markFailed(open, error);
    open.span.end();
  }

  /** Ends the span of a task that was withdrawn before it started. */
  withdraw(key: Key): void {
    this.#open.get(key)?.span.addEvent("withdrawn");
    this.end(key);
  }
}
