/**
 * OpenTelemetry spans for task runs. They are the parents of the spans that a task creates itself, and of
 * those that Deno creates for it, as for `fetch`.
 */

import { keySplit } from "../../../../protocol/messages/types/key_split.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";
import { SpanKind } from "../../../../runtime/telemetry/opentelemetry_api.ts";
import { markFailed, type OpenSpan, Tracing, withinSpan } from "../../../../runtime/telemetry/tracing.ts";
import type { TaskRun } from "./task_run.ts";
import type { TaskFunction } from "../functions/load_function.ts";

/** Makes the spans of one thread. */
export class RunSpans {
  readonly #tracing: Tracing;
  readonly #open = new WeakMap<TaskRun, OpenSpan>();

  private constructor(tracing: Tracing) {
    this.#tracing = tracing;
  }

  /** Returns undefined if tracing is off. */
  static open(): RunSpans | undefined {
    const tracing = Tracing.open();
    return tracing === undefined ? undefined : new RunSpans(tracing);
  }

  /** Wraps a task's function in a span, if the task is part of a trace. */
  around(run: TaskRun, fn: TaskFunction): TaskFunction {
    const traceparent = run.extras?.traceparent;
    if (traceparent === undefined) return fn;
    return (...args) => {
      const attributes = { "dask.task.key": run.key };
      const options = { kind: SpanKind.consumer, attributes };
      const span = this.#tracing.continue(traceparent, `run ${keySplit(keyText(run.key))}`, options);
      // If the trace is not sampled, still make its parent span the active one. Otherwise each span that the
      // task creates would start a new trace, which might be sampled.
      if (span === undefined) return withinSpan(traceparent, () => fn(...args));
      this.#open.set(run, span);
      return this.#tracing.within(span, () => fn(...args));
    };
  }

  /** Ends a task's span. `error` is set if the task failed. */
  end(run: TaskRun, error?: unknown): void {
    const open = this.#open.get(run);
    if (open === undefined) return;
    if (error !== undefined) markFailed(open, error);
    open.span.end();
    this.#open.delete(run);
  }
}
