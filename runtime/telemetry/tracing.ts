/**
 * Creates OpenTelemetry spans for this package's roles. A role checks once, at start-up, whether tracing is
 * enabled; if not, it has no {@linkcode Tracing} and does no tracing work.
 */

import type {
  Context,
  ContextManager,
  Span,
  SpanContext,
  SpanOptions,
  SpanStatusCode,
  Tracer,
} from "@opentelemetry/api";
import { tracingApi } from "./opentelemetry_api.ts";
import { parseTraceparent, traceparentOf } from "./traceparent.ts";

/** Where `@opentelemetry/api` keeps the span in a context. */
const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");
const ERROR: SpanStatusCode.ERROR = 2;

/** A started span, with its identity for propagation. */
export interface OpenSpan {
  /** The span. */
  readonly span: Span;
  /** The span's identity as a string, for the annotation `traceparent`. */
  readonly traceparent: string;
}

/** Starts spans, and runs code within them. */
export class Tracing {
  readonly #tracer: Tracer;
  readonly #contexts: ContextManager;

  private constructor(tracer: Tracer, contexts: ContextManager) {
    this.#tracer = tracer;
    this.#contexts = contexts;
  }

  /** Returns undefined if tracing is disabled. */
  static open(): Tracing | undefined {
    const api = tracingApi();
    return api === undefined ? undefined : new Tracing(api.tracer, api.contexts);
  }

  /** The active span of the calling code, if any. */
  get current(): unknown {
    return this.#contexts.active().getValue(SPAN);
  }

  /** Starts a child of the active span. */
  begin(name: string, options: SpanOptions): OpenSpan {
    return this.#opened(this.#tracer.startSpan(name, options, this.#contexts.active()));
  }

  /**
   * Starts a child of another process's span. Returns undefined if that trace is not sampled. Without a valid
   * `traceparent`, starts a new trace.
   */
  continue(traceparent: unknown, name: string, options: SpanOptions): OpenSpan | undefined {
    const parent = parseTraceparent(traceparent);
    if (parent?.traceFlags === 0) return undefined;
    return this.#opened(this.#tracer.startSpan(name, options, this.#below(parent && identity(parent))));
  }

  /** Calls `run` with a span of this process as the active span. */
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

/** Returns a non-recording stand-in for another process's span. */
function identity(context: SpanContext): Pick<Span, "spanContext"> {
  return { spanContext: () => context };
}

/**
 * Calls `run` with the span of `traceparent` active, so that its log lines and spans attach to that span.
 * Without a valid `traceparent`, just calls `run`.
 */
export function withinSpan<T>(traceparent: string | undefined, run: () => T): T {
  const context = traceparent === undefined ? undefined : parseTraceparent(traceparent);
  const contexts = context === undefined ? undefined : tracingApi()?.contexts;
  if (context === undefined || contexts === undefined) return run();
  return contexts.with(contexts.active().setValue(SPAN, identity(context)), run);
}

/** Marks a span as failed with `error`. */
export function markFailed({ span }: OpenSpan, error: unknown): void {
  if (error instanceof Error) span.recordException(error);
  span.setStatus({ code: ERROR, message: error instanceof Error ? error.message : String(error) });
}
