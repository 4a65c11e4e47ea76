/**
 * For what a cluster's time and bytes were spent. Workers measure, and tell with each heartbeat what Dask's
 * tell (`digests_total_since_heartbeat`); Dask shows it on its dashboard as fine performance metrics.
 *
 * @module
 */

import { isNumber, type RawMessage } from "./common.ts";

/**
 * Sums by their labels: where, of which tasks, what was done, in which unit, such as `["execute", "inc",
 * "deserialize", "seconds"]` and `["gather-dep", "network", "seconds"]`.
 */
export type Digests = readonly (readonly [labels: readonly string[], sum: number])[];

/** Nothing was measured. */
export const NO_DIGESTS: Digests = [];

/** Labels of a sum, and characters of a label. */
const [LABELS_MAX, LABEL_MAX] = [5, 200];
/** Sums of a heartbeat. */
const DIGESTS_MAX = 1000;

/** How long something took: `counts[i]` were shorter than 2^i µs, and not shorter than half of it. */
export interface DurationCounts {
  /** Numbers; those after the last one that is not 0 are left out. */
  readonly counts: readonly number[];
  /** Sum of all, in seconds. */
  readonly sum: number;
}

/** What is known of a span (`distributed/spans.py`). */
export interface SpanFacts {
  /** Its name, after those of the spans around it. */
  readonly name: readonly string[];
  /** Its id. */
  readonly id: string;
  /** When its first task came, in seconds since the epoch. */
  readonly enqueued: number;
  /** Number of its results so far. */
  readonly results: number;
  /** Bytes of the results. */
  readonly nbytes: number;
  /** Seconds by what workers did. */
  readonly durations: Readonly<Record<string, number>>;
}

/** Answer to `performance`. */
export interface PerformanceFacts {
  /** Sums of all workers since the scheduler's start. */
  readonly digests: Digests;
  /** The latest spans. */
  readonly spans: readonly SpanFacts[];
  /** How long tasks ran, and waited before, by the name of the tasks. */
  readonly durations: Readonly<
    Record<string, { readonly run: DurationCounts; readonly wait: DurationCounts }>
  >;
}

/** Returns the sums in a heartbeat, as far as they have labels and there is room. */
export function digestsOf(message: RawMessage): Digests {
  const { metrics } = message as { readonly metrics?: RawMessage };
  const sent = metrics?.["digests_total_since_heartbeat"];
  if (!(sent instanceof Map)) return NO_DIGESTS;
  const digests: [readonly string[], number][] = [];
  for (const [labels, value] of sent) { // some of Dask's have a name instead, such as "latency"
    if (digests.length === DIGESTS_MAX) break;
    if (isLabels(labels) && isNumber(value) && Number.isFinite(value)) digests.push([labels, value]);
  }
  return digests;
}

function isLabels(labels: unknown): labels is readonly string[] {
  return Array.isArray(labels) && labels.length > 1 && labels.length <= LABELS_MAX &&
    labels.every((label) => typeof label === "string" && label.length <= LABEL_MAX);
}
