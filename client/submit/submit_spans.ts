/**
 * Spans of what a client submits. Tasks that are submitted in one turn below one span of the program are sent
 * together, and have one span together.
 *
 * @module
 */

import type { GraphAnnotations } from "../../protocol/messages/streams/client_scheduler.ts";
import { type OpenSpan, Tracing } from "../../runtime/telemetry/tracing.ts";
import { SpanKind } from "../../runtime/telemetry/api.ts";

type Notes = GraphAnnotations["own"];

/** Tasks of one turn. */
interface Submission extends OpenSpan {
  /** Number of tasks. */
  count: number;
  /** Annotations with the identity of the span, by those without. */
  readonly marked: Map<Notes, Notes>;
}

/** Makes the spans of one client. */
export class SubmitSpans {
  readonly #tracing: Tracing;
  /** By the span of the program. */
  readonly #open = new Map<unknown, Submission>();

  private constructor(tracing: Tracing) {
    this.#tracing = tracing;
  }

  /** Returns undefined if no spans are wanted. */
  static open(): SubmitSpans | undefined {
    const tracing = Tracing.open();
    return tracing === undefined ? undefined : new SubmitSpans(tracing);
  }

  /**
   * Returns the annotations of a task with the identity of its span. A program that names another one in its
   * own annotations has its way.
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
      submission.marked.set(own, marked); // one object, by which tasks are found to belong together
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
