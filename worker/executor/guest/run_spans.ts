/**
 * Spans of runs. What a task does itself in OpenTelemetry, and what Deno does for it, such as the span of a
 * `fetch`, comes below them.
 *
 * @module
 */

import { keySplit } from "../../../protocol/messages/types/key_split.ts";
import { keyText } from "../../../protocol/msgpack/keys.ts";
import { SpanKind } from "../../../runtime/telemetry/api.ts";
import { belowSpan, markFailed, type OpenSpan, Tracing } from "../../../runtime/telemetry/tracing.ts";
import type { Job } from "./loading/job.ts";
import type { TaskFunction } from "./loading/load_function.ts";

/** Makes the spans of one thread. */
export class RunSpans {
  readonly #tracing: Tracing;
  readonly #open = new WeakMap<Job, OpenSpan>();

  private constructor(tracing: Tracing) {
    this.#tracing = tracing;
  }

  /** Returns undefined if no spans are wanted. */
  static open(): RunSpans | undefined {
    const tracing = Tracing.open();
    return tracing === undefined ? undefined : new RunSpans(tracing);
  }

  /** Returns the function of a task so that its call is a span, if the task is part of a trace. */
  around(job: Job, fn: TaskFunction): TaskFunction {
    const traceparent = job.task[7]?.traceparent;
    if (traceparent === undefined) return fn;
    return (...args) => {
      const attributes = { "dask.task.key": job.key };
      const options = { kind: SpanKind.consumer, attributes };
      const span = this.#tracing.continue(traceparent, `run ${keySplit(keyText(job.key))}`, options);
      // Below no span, each of the task's own would begin a trace, which may be recorded.
      if (span === undefined) return belowSpan(traceparent, () => fn(...args));
      this.#open.set(job, span);
      return this.#tracing.within(span, () => fn(...args));
    };
  }

  /** The task has ended, with `error` if it failed. */
  end(job: Job, error?: unknown): void {
    const open = this.#open.get(job);
    if (open === undefined) return;
    if (error !== undefined) markFailed(open, error);
    open.span.end();
    this.#open.delete(job);
  }
}
