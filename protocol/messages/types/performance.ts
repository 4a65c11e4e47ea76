/**
 * Types for Dask's "fine performance metrics": what a cluster spent its time and bytes on. Workers send their
 * measurements with each heartbeat, in Dask's format (`digests_total_since_heartbeat`).
 *
 * @module
 */

import { isNumber, type RawMessage } from "./fields.ts";

/**
 * Sums by their labels (context, task prefix, activity, unit), such as `["execute", "inc", "deserialize",
 * "seconds"]` and `["gather-dep", "network", "seconds"]`.
 */
export type Digests = readonly (readonly [labels: readonly string[], sum: number])[];

/** An empty list of measurements. */
export const NO_DIGESTS: Digests = [];

/** Maximum number of labels per sum, and maximum characters per label. */
const [LABELS_MAX, LABEL_MAX] = [5, 200];
/** Maximum number of sums kept from one heartbeat. */
const DIGESTS_MAX = 1000;

/** A histogram of durations: `counts[i]` is the number from 2^(i-1) µs up to, but excluding, 2^i µs. */
export interface DurationCounts {
  /** Count per bucket, without trailing zeros. */
  readonly counts: readonly number[];
  /** Sum of all durations, in seconds. */
  readonly sum: number;
}

/** Statistics of a span (`distributed/spans.py`). */
export interface SpanInfo {
  /** Names of the enclosing spans, followed by the span's own name. */
  readonly name: readonly string[];
  /** ID of the span. */
  readonly id: string;
  /** When the span's first task arrived, in seconds since the epoch. */
  readonly enqueued: number;
  /** Number of results computed in the span so far. */
  readonly results: number;
  /** Bytes of the results. */
  readonly nbytes: number;
  /** Seconds by worker activity. */
  readonly durations: Readonly<Record<string, number>>;
}

/** Response to `performance`. */
export interface PerformanceInfo {
  /** Sums of all workers since the scheduler's start. */
  readonly digests: Digests;
  /** The latest spans. */
  readonly spans: readonly SpanInfo[];
  /** Histograms of run time and of waiting time, by task prefix. */
  readonly durations: Readonly<
    Record<string, { readonly run: DurationCounts; readonly wait: DurationCounts }>
  >;
}

/** Returns the labelled sums in a heartbeat, up to the limit. */
export function digestsOf(message: RawMessage): Digests {
  const { metrics } = message as { readonly metrics?: RawMessage };
  const sent = metrics?.["digests_total_since_heartbeat"];
  if (!(sent instanceof Map)) return NO_DIGESTS;
  const digests: [readonly string[], number][] = [];
  for (const [labels, value] of sent) { // some of Dask's have a plain name, such as "latency"
    if (digests.length === DIGESTS_MAX) break;
    if (isLabels(labels) && isNumber(value) && Number.isFinite(value)) digests.push([labels, value]);
  }
  return digests;
}

function isLabels(labels: unknown): labels is readonly string[] {
  return Array.isArray(labels) && labels.length > 1 && labels.length <= LABELS_MAX &&
    labels.every((label) => typeof label === "string" && label.length <= LABEL_MAX);
}
