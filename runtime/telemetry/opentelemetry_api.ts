/**
 * Finds the OpenTelemetry providers of this process. Deno registers them globally if `OTEL_DENO=true`, and so
 * does an SDK that user code sets up on Node or Bun. Only the types of `@opentelemetry/api` are imported
 * (`docs/internals/design.md`, Dependencies).
 */

import type * as api from "@opentelemetry/api";

/** The values of the API's enum. */
export const SpanKind: {
  readonly internal: api.SpanKind.INTERNAL;
  readonly producer: api.SpanKind.PRODUCER;
  readonly consumer: api.SpanKind.CONSUMER;
} = { internal: 0, producer: 3, consumer: 4 };

/** The globally registered providers. Disabled ones are absent. */
interface Registered {
  readonly trace?: api.TracerProvider;
  readonly metrics?: api.MeterProvider;
  readonly context?: api.ContextManager;
}

/** Instrumentation scope of this package's spans and metrics. */
const SCOPE = "@dask/distributed";
/** The global key under which all versions 1.x of the API keep their providers. */
const REGISTRY = Symbol.for("opentelemetry.js.api.1");

/** Whether OpenTelemetry is enabled in this process. */
export function isRegistered(): boolean {
  return REGISTRY in globalThis;
}

function registered(): Registered {
  return (globalThis as { readonly [REGISTRY]?: Registered })[REGISTRY] ?? {};
}

/** Returns this package's tracer, and what tracks the running code's context; undefined if tracing is off. */
export function tracingApi(): { tracer: api.Tracer; contexts: api.ContextManager } | undefined {
  const { trace, context: contexts } = registered();
  if (trace === undefined || contexts === undefined) return undefined;
  return { tracer: trace.getTracer(SCOPE), contexts };
}

/** Returns this package's meter; undefined if metrics are disabled. */
export function meter(): api.Meter | undefined {
  return registered().metrics?.getMeter(SCOPE);
}
