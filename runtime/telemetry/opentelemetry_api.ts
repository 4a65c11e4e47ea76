/**
 * Finds the OpenTelemetry API of this process. Deno registers it globally if `OTEL_DENO=true`, and so does an
 * SDK that user code sets up on Node or Bun. It is looked up in the same global as `npm:@opentelemetry/api`
 * uses, so neither that package nor `--allow-env` is needed.
 */

/** Identity of a span, as propagated between processes. */
export interface SpanContext {
  /** Trace id, 32 hexadecimal digits. */
  readonly traceId: string;
  /** Span id, 16 hexadecimal digits. */
  readonly spanId: string;
  /** 1 if the trace is sampled. */
  readonly traceFlags: number;
  /** Whether the span belongs to another process. */
  readonly isRemote?: boolean;
}

/** Attributes of spans and metrics. */
export type Attributes = Readonly<Record<string, string | number | boolean>>;

/** A span that is being recorded. Times are milliseconds since the epoch. */
export interface Span {
  /** Returns the span's identity. */
  spanContext(): SpanContext;
  /** Sets an attribute. */
  setAttribute(name: string, value: string | number | boolean): unknown;
  /** Records an event. */
  addEvent(name: string, attributes?: Attributes): unknown;
  /** Sets the status; code 2 means an error. */
  setStatus(status: { readonly code: number; readonly message?: string }): unknown;
  /** Records an error. */
  recordException(
    error: { readonly name?: string; readonly message?: string; readonly stack?: string },
  ): void;
  /** Ends the span. */
  end(time?: number): void;
}

/** Immutable values that follow the running code across `await`. */
export interface Context {
  /** Returns the value for `key`. */
  getValue(key: symbol): unknown;
  /** Returns a copy of the context with `key` set. */
  setValue(key: symbol, value: unknown): Context;
}

/** Kinds of spans. */
export const SpanKind = {
  /** A step within a process. */
  internal: 0,
  /** Work is submitted for later processing. */
  producer: 3,
  /** Work that a producer submitted is processed. */
  consumer: 4,
} as const;

/** Options for starting a span. */
export interface SpanOptions {
  /** One of {@linkcode SpanKind}. */
  readonly kind?: number;
  /** Initial attributes. */
  readonly attributes?: Attributes;
  /** Start time, in milliseconds since the epoch. Default: now. */
  readonly startTime?: number;
}

/** Starts spans. */
export interface Tracer {
  /** Starts a span as a child of the span in `context`. */
  startSpan(name: string, options?: SpanOptions, context?: Context): Span;
}

/** A metric that counts recorded values in buckets. */
export interface Histogram {
  /** Records a value. */
  record(value: number, attributes?: Attributes): void;
}

/** A metric whose value is collected by a callback at export time. */
export type Observable = object;

/** Receives the values of observable metrics during an export. */
export interface BatchResult {
  /** Reports the value of one metric. */
  observe(observable: Observable, value: number, attributes?: Attributes): void;
}

/** Metadata of a metric. */
export interface InstrumentOptions {
  /** What the metric measures. */
  readonly description?: string;
  /** Unit, such as `s`. */
  readonly unit?: string;
  /** Bucket boundaries of a histogram. */
  readonly advice?: { readonly explicitBucketBoundaries: number[] };
}

/** Creates metrics. */
export interface Meter {
  /** Creates a histogram. */
  createHistogram(name: string, options?: InstrumentOptions): Histogram;
  /** Creates a metric that can go up and down. */
  createObservableGauge(name: string, options?: InstrumentOptions): Observable;
  /** Creates a metric that only increases. */
  createObservableCounter(name: string, options?: InstrumentOptions): Observable;
  /** Registers `callback` to report all `observables` before each export. */
  addBatchObservableCallback(
    callback: (result: BatchResult) => void | Promise<void>,
    observables: Observable[],
  ): void;
  /** Unregisters a callback. */
  removeBatchObservableCallback(
    callback: (result: BatchResult) => void | Promise<void>,
    observables: Observable[],
  ): void;
}

/** The globally registered providers. Disabled ones are absent. */
interface Registered {
  readonly trace?: { getTracer(name: string): Tracer };
  readonly metrics?: { getMeter(name: string): Meter };
  readonly context?: ContextManager;
}

/** Tracks the context of the running code. */
export interface ContextManager {
  /** Returns the active context. */
  active(): Context;
  /** Calls `run` with `context` active. */
  with<T>(context: Context, run: () => T): T;
}

/** Instrumentation scope of this package's spans and metrics. */
const SCOPE = "@dask/distributed";
/** The global key under which `npm:@opentelemetry/api` 1.x registers its providers. */
const REGISTRY = Symbol.for("opentelemetry.js.api.1");

/** Whether OpenTelemetry is enabled in this process. */
export function isRegistered(): boolean {
  return REGISTRY in globalThis;
}

function registered(): Registered {
  return (globalThis as { readonly [REGISTRY]?: Registered })[REGISTRY] ?? {};
}

/** The parts of the API needed for tracing. */
export interface TracingApi {
  /** Starts spans. */
  readonly tracer: Tracer;
  /** Tracks the context of the running code. */
  readonly contexts: ContextManager;
}

/** Returns the tracing API; undefined if tracing is disabled. */
export function tracingApi(): TracingApi | undefined {
  const { trace, context: contexts } = registered();
  if (trace === undefined || contexts === undefined) return undefined;
  return { tracer: trace.getTracer(SCOPE), contexts };
}

/** Returns this package's meter; undefined if metrics are disabled. */
export function meter(): Meter | undefined {
  return registered().metrics?.getMeter(SCOPE);
}
