/**
 * Types for Dask's "fine performance metrics": what a cluster spent its time and bytes on. Workers send their
 * measurements with each heartbeat, in Dask's format (`digests_total_since_heartbeat`).
 */

import { isNumber, type RawMessage } from "../types/field_validators.ts";

/**
 * Totals of measured seconds, bytes or counts. Each is identified by its labels (context, task prefix,
 * activity, unit), such as `["execute", "inc", "deserialize", "seconds"]` or `["gather-dep", "network",
 * "seconds"]`.
 */
export type Digests = readonly (readonly [labels: readonly string[], sum: number])[];

/** An empty list of measurements. */
export const NO_DIGESTS: Digests = [];

/** Maximum number of labels of one measurement, and maximum characters of one label. */
const [LABELS_MAX, LABEL_MAX] = [5, 200];
/** Maximum number of labelled measurements that are kept from one worker heartbeat. */
const DIGESTS_MAX = 1000;

/**
 * A histogram of durations. `counts[i]` is the number of durations that are at least 2^(i-1) µs and less than
 * 2^i µs.
 */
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
  /** The labelled measurements of all workers, added up since the scheduler started. */
  readonly digests: Digests;
  /** The latest spans. */
  readonly spans: readonly SpanInfo[];
  /** Histograms of run time and of waiting time, by task prefix. */
  readonly durations: Readonly<
    Record<string, { readonly run: DurationCounts; readonly wait: DurationCounts }>
  >;
}

/** Returns the labelled measurements in a worker's heartbeat; at most `DIGESTS_MAX` of them. */
export function digestsOf(message: RawMessage): Digests {
  const { metrics } = message as { readonly metrics?: RawMessage };
  const sent = metrics?.["digests_total_since_heartbeat"];
  if (!(sent instanceof Map)) return NO_DIGESTS;
  const digests: [readonly string[], number][] = [];
  // Some of Dask's measurements have a plain name instead of labels, such as "latency". They are skipped.
  for (const [labels, value] of sent) {
    if (digests.length === DIGESTS_MAX) break;
    if (isLabels(labels) && isNumber(value) && Number.isFinite(value)) digests.push([labels, value]);
  }
  return digests;
}

function isLabels(labels: unknown): labels is readonly string[] {
  return Array.isArray(labels) && labels.length > 1 && labels.length <= LABELS_MAX &&
    labels.every((label) => typeof label === "string" && label.length <= LABEL_MAX);
}
