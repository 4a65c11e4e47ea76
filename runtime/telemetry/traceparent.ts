/**
 * W3C Trace Context, <https://www.w3.org/TR/trace-context/>: the string that identifies a task's parent span.
 * It travels as the annotation `traceparent`, so that it also passes through Python's scheduler.
 */

import type { SpanContext } from "@opentelemetry/api";

/** Annotations of a task. */
type Annotations = Readonly<Record<PropertyKey, unknown>>;

/**
 * Matches a `traceparent` string. Later versions of the format may append fields; version `ff` is invalid.
 */
const TRACEPARENT = /^(?!ff)[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(?:-|$)/;

/**
 * Key for the arrival time of a graph or task in its annotations. A symbol, so that it is never serialized.
 */
const ARRIVAL = Symbol("arrival");

/** Formats a span's identity as a `traceparent` string. */
export function traceparentOf({ traceId, spanId, traceFlags }: SpanContext): string {
  return `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`;
}

/** Parses a `traceparent` string from another process; undefined if it is invalid. */
export function parseTraceparent(text: unknown): SpanContext | undefined {
  if (typeof text !== "string") return undefined;
  const found = TRACEPARENT.exec(text);
  if (found === null) return undefined;
  const [, traceId = "", spanId = "", flags = ""] = found;
  return { traceId, spanId, traceFlags: Number.parseInt(flags, 16) & 1, isRemote: true };
}

/** Returns a copy of the annotations with their arrival time, in milliseconds since the epoch. */
export function withArrival<Given extends Annotations>(annotations: Given, time: number): Given {
  return { ...annotations, [ARRIVAL]: time };
}

/** Returns the arrival time of annotations, if it was recorded. */
export function arrivalOf(annotations: Annotations): number | undefined {
  return annotations[ARRIVAL] as number | undefined;
}
