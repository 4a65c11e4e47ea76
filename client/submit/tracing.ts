/**
 * Tracing spans for task submission. Tasks that are submitted in one event-loop turn under the same parent
 * span are sent together, and share one span.
 */

import type { GraphAnnotations } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { type OpenSpan, Tracing } from "../../runtime/telemetry/tracing.ts";
import { SpanKind } from "../../runtime/telemetry/opentelemetry_api.ts";

type Notes = GraphAnnotations["own"];

/** The span of the tasks from one event-loop turn. */
interface Submission extends OpenSpan {
  /** Number of tasks. */
  count: number;
  /** Annotations with the span's `traceparent` added, by the original annotations. */
  readonly marked: Map<Notes, Notes>;
}

/** Creates the tracing spans of one client. */
export class SubmitSpans {
  readonly #tracing: Tracing;
  /** Open submissions, by the parent span in user code. */
  readonly #open = new Map<unknown, Submission>();

  private constructor(tracing: Tracing) {
    this.#tracing = tracing;
  }

  /** Returns undefined if tracing is off. */
  static open(): SubmitSpans | undefined {
    const tracing = Tracing.open();
    return tracing === undefined ? undefined : new SubmitSpans(tracing);
  }

  /**
   * Returns a task's annotations with the `traceparent` of its span. A `traceparent` that user code has set
   * is kept.
   */
  mark(name: string, annotations: GraphAnnotations): GraphAnnotations {
    const { own } = annotations;
    if (own?.["traceparent"] !== undefined) return annotations;
    const above = this.#tracing.current;
    let submission = this.#open.get(above);
    if (submission === undefined) {
      submission = {
        ...this.#tracing.begin(`submit ${name}`, { kind: SpanKind.producer }),
        count: 0,
        marked: new Map(),
      };
      if (this.#open.size === 0) queueMicrotask(() => this.#end());
      this.#open.set(above, submission);
    }
    submission.count++;
    let marked = submission.marked.get(own);
    if (marked === undefined) {
      marked = { ...own, traceparent: submission.traceparent };
      submission.marked.set(own, marked); // reuse one object: the outbox groups tasks by its identity
    }
    return { ...annotations, own: marked };
  }

  #end(): void {
    for (const { span, count } of this.#open.values()) {
      span.setAttribute("dask.tasks", count);
      span.end();
    }
    this.#open.clear();
  }
}
