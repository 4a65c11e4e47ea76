/**
 * The trace context of the W3C, <https://www.w3.org/TR/trace-context/>: the text that tells a task below
 * which span it runs. It is the annotation `traceparent`, so that it passes through Dask's schedulers, too.
 *
 * @module
 */

import type { SpanContext } from "./api.ts";

/** Annotations of a task. */
type Annotations = Readonly<Record<PropertyKey, unknown>>;

/** A later version may have more behind it; `ff` is none. */
const TRACEPARENT = /^(?!ff)[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(?:-|$)/;

/** When a graph or a task came, beside its annotations. A symbol is in no message. */
const CAME = Symbol("came");

/** Writes the identity of a span. */
export function traceparentOf({ traceId, spanId, traceFlags }: SpanContext): string {
  return `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`;
}

/** Reads the identity of a span that another process wrote; undefined if it is none. */
export function parseTraceparent(text: unknown): SpanContext | undefined {
  if (typeof text !== "string") return undefined;
  const found = TRACEPARENT.exec(text);
  if (found === null) return undefined;
  const [, traceId = "", spanId = "", flags = ""] = found;
  return { traceId, spanId, traceFlags: Number.parseInt(flags, 16) & 1, isRemote: true };
}

/** Returns annotations that also say when they came, in milliseconds since the epoch. */
export function withArrival<Given extends Annotations>(annotations: Given, time: number): Given {
  return { ...annotations, [CAME]: time };
}

/** Returns when annotations came, if that was noted. */
export function arrivalOf(annotations: Annotations): number | undefined {
  return annotations[CAME] as number | undefined;
}
