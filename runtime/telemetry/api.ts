/**
 * OpenTelemetry as this package finds it: Deno registers it for all code of a process if `OTEL_DENO=true`,
 * and so does a program that sets up an SDK of its own, on Node or Bun. It is looked up where
 * `npm:@opentelemetry/api` looks, so that no package is needed, and no permission to read the environment.
 *
 * @module
 */

/** Identity of a span, as it is passed on. */
export interface SpanContext {
  /** Trace, 32 hexadecimal digits. */
  readonly traceId: string;
  /** Span, 16 hexadecimal digits. */
  readonly spanId: string;
  /** 1 if the trace is recorded. */
  readonly traceFlags: number;
  /** Whether it came from another process. */
  readonly isRemote?: boolean;
}

/** Values that are noted with spans and numbers. */
export type Attributes = Readonly<Record<string, string | number | boolean>>;

/** A span that is being recorded. Times are milliseconds since the epoch. */
export interface Span {
  /** Its identity. */
  spanContext(): SpanContext;
  /** Notes a value. */
  setAttribute(name: string, value: string | number | boolean): unknown;
  /** Notes that something happened. */
  addEvent(name: string, attributes?: Attributes): unknown;
  /** Says how it ended; 2 is an error. */
  setStatus(status: { readonly code: number; readonly message?: string }): unknown;
  /** Notes an error. */
  recordException(
    error: { readonly name?: string; readonly message?: string; readonly stack?: string },
  ): void;
  /** Ends it. */
  end(time?: number): void;
}

/** What belongs to the code that runs, and to what it waits for. */
export interface Context {
  /** Returns a value. */
  getValue(key: symbol): unknown;
  /** Returns a context that has a value besides. */
  setValue(key: symbol, value: unknown): Context;
}

/** Kinds of spans. */
export const SpanKind = {
  /** A step within a process. */
  internal: 0,
  /** Something was handed to others, who do it later. */
  producer: 3,
  /** Something is done that others have handed over. */
  consumer: 4,
} as const;

/** How a span begins. */
export interface SpanOptions {
  /** One of {@linkcode SpanKind}. */
  readonly kind?: number;
  /** What is noted with it. */
  readonly attributes?: Attributes;
  /** When it began, in milliseconds since the epoch. Default: now. */
  readonly startTime?: number;
}

/** Begins spans. */
export interface Tracer {
  /** Begins one, below that of `context`. */
  startSpan(name: string, options?: SpanOptions, context?: Context): Span;
}

/** A number that is recorded again and again, of which counts by size are kept. */
export interface Histogram {
  /** Adds a number. */
  record(value: number, attributes?: Attributes): void;
}

/** A number that is asked for when it is exported. */
export type Observable = object;

/** Takes numbers that were asked for. */
export interface BatchResult {
  /** Takes one. */
  observe(observable: Observable, value: number, attributes?: Attributes): void;
}

/** What is said about a number. */
export interface InstrumentOptions {
  /** What it is. */
  readonly description?: string;
  /** Unit, such as `s`. */
  readonly unit?: string;
  /** Bounds of a histogram. */
  readonly advice?: { readonly explicitBucketBoundaries: number[] };
}

/** Makes what takes numbers. */
export interface Meter {
  /** Counts by size. */
  createHistogram(name: string, options?: InstrumentOptions): Histogram;
  /** Goes up and down. */
  createObservableGauge(name: string, options?: InstrumentOptions): Observable;
  /** Only grows. */
  createObservableCounter(name: string, options?: InstrumentOptions): Observable;
  /** Has `callback` tell all of `observables` before each export. */
  addBatchObservableCallback(
    callback: (result: BatchResult) => void | Promise<void>,
    observables: Observable[],
  ): void;
  /** Ends that. */
  removeBatchObservableCallback(
    callback: (result: BatchResult) => void | Promise<void>,
    observables: Observable[],
  ): void;
}

/** What is registered. Parts that are switched off are absent. */
interface Registered {
  readonly trace?: { getTracer(name: string): Tracer };
  readonly metrics?: { getMeter(name: string): Meter };
  readonly context?: ContextManager;
}

/** Knows which context the running code has. */
export interface ContextManager {
  /** Returns it. */
  active(): Context;
  /** Calls `run` in another one. */
  with<T>(context: Context, run: () => T): T;
}

/** What spans and numbers of this package come from. */
const SCOPE = "@dask/distributed";
/** Where `npm:@opentelemetry/api` keeps it, since its version 1.0. */
const REGISTRY = Symbol.for("opentelemetry.js.api.1");

/** Whether anything of OpenTelemetry is wanted. */
export function isRegistered(): boolean {
  return REGISTRY in globalThis;
}

function registered(): Registered {
  return (globalThis as { readonly [REGISTRY]?: Registered })[REGISTRY] ?? {};
}

/** What is needed for spans. */
export interface TracingApi {
  /** Begins spans. */
  readonly tracer: Tracer;
  /** Knows the running code's context. */
  readonly contexts: ContextManager;
}

/** Returns what is needed for spans; undefined if they are not wanted. */
export function tracingApi(): TracingApi | undefined {
  const { trace, context: contexts } = registered();
  if (trace === undefined || contexts === undefined) return undefined;
  return { tracer: trace.getTracer(SCOPE), contexts };
}

/** Returns what takes numbers; undefined if they are not wanted. */
export function meter(): Meter | undefined {
  return registered().metrics?.getMeter(SCOPE);
}
