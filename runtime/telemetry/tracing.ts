/**
 * Spans of this package's roles. A role asks once, when it starts, whether spans are wanted; if not, it has
 * no {@linkcode Tracing}, and does nothing for them.
 *
 * @module
 */

import {
  type Context,
  type ContextManager,
  type Span,
  type SpanContext,
  type SpanOptions,
  type Tracer,
  tracingApi,
} from "./api.ts";
import { parseTraceparent, traceparentOf } from "./traceparent.ts";

/** Where `npm:@opentelemetry/api` keeps the span in a context. */
const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");
/** Status of spans that ended with an error. */
const ERROR = 2;

/** A span, and its name for others. */
export interface OpenSpan {
  /** The span. */
  readonly span: Span;
  /** Its identity as text, for the annotation `traceparent`. */
  readonly traceparent: string;
}

/** Makes spans, and runs code below them. */
export class Tracing {
  readonly #tracer: Tracer;
  readonly #contexts: ContextManager;

  private constructor(tracer: Tracer, contexts: ContextManager) {
    this.#tracer = tracer;
    this.#contexts = contexts;
  }

  /** Returns undefined if no spans are wanted. */
  static open(): Tracing | undefined {
    const api = tracingApi();
    return api === undefined ? undefined : new Tracing(api.tracer, api.contexts);
  }

  /** The span below which the calling code runs, if there is one. */
  get current(): unknown {
    return this.#contexts.active().getValue(SPAN);
  }

  /** Begins a span below the one of the calling code. */
  begin(name: string, options: SpanOptions): OpenSpan {
    return this.#opened(this.#tracer.startSpan(name, options, this.#contexts.active()));
  }

  /**
   * Begins a span below that of another process. Returns undefined if its trace is not recorded. Without a
   * readable `traceparent`, a trace begins.
   */
  continue(traceparent: unknown, name: string, options: SpanOptions): OpenSpan | undefined {
    const parent = parseTraceparent(traceparent);
    if (parent?.traceFlags === 0) return undefined;
    return this.#opened(this.#tracer.startSpan(name, options, this.#below(parent && identity(parent))));
  }

  /** Calls `run` below a span of this process. */
  within<T>({ span }: OpenSpan, run: () => T): T {
    return this.#contexts.with(this.#below(span), run);
  }

  #below(span: Pick<Span, "spanContext"> | undefined): Context {
    return this.#contexts.active().setValue(SPAN, span);
  }

  #opened(span: Span): OpenSpan {
    return { span, traceparent: traceparentOf(span.spanContext()) };
  }
}

/** What stands for a span of another process. */
function identity(context: SpanContext): Pick<Span, "spanContext"> {
  return { spanContext: () => context };
}

/**
 * Calls `run` below a span of any process, so that its log lines and spans belong to that; without a readable
 * `traceparent`, it is just called.
 */
export function belowSpan<T>(traceparent: string | undefined, run: () => T): T {
  const context = traceparent === undefined ? undefined : parseTraceparent(traceparent);
  const contexts = context === undefined ? undefined : tracingApi()?.contexts;
  if (context === undefined || contexts === undefined) return run();
  return contexts.with(contexts.active().setValue(SPAN, identity(context)), run);
}

/** Notes that what a span stands for has failed. */
export function markFailed({ span }: OpenSpan, error: unknown): void {
  if (error instanceof Error) span.recordException(error);
  span.setStatus({ code: ERROR, message: error instanceof Error ? error.message : String(error) });
}
