/**
 * For what a cluster spent its time and bytes, as programs get it.
 *
 * @module
 */

import { sum } from "../internal/sum.ts";
import type { DurationCounts, PerformanceFacts } from "../protocol/messages/types/performance.ts";

/** What all workers spent for one kind of thing. */
export interface SpentSum {
  /** Where: `"execute"` for tasks, `"gather-dep"` for results that came from other workers. */
  readonly context: string;
  /** Name of the tasks; absent if that is not known. */
  readonly prefix?: string;
  /**
   * What was done, such as `"thread-cpu"` (a function ran), `"thread-noncpu"` (it waited for a promise),
   * `"deserialize"`, `"serialize"`, `"disk-read"`, `"network"`, `"failed"`, `"idle"`.
   */
  readonly activity: string;
  /** `"seconds"`, `"bytes"` or `"count"`. */
  readonly unit: string;
  /** How much. */
  readonly value: number;
}

/** Number of durations in a range, which begins at half of its upper limit. */
export interface DurationRange {
  /** Upper limit of the range, in seconds. */
  readonly below: number;
  /** Number of durations in it. */
  readonly count: number;
}

/** How long something took. */
export interface Durations {
  /** How often it happened. */
  readonly count: number;
  /** Sum, in seconds. */
  readonly sum: number;
  /** Estimated median, in seconds. */
  readonly median: number;
  /** Estimated 95th percentile, in seconds. */
  readonly p95: number;
  /** Histogram, without its empty ranges. */
  readonly ranges: readonly DurationRange[];
}

/** What is known of a span; see {@linkcode span}. */
export interface SpanMetrics {
  /** The names of the spans around it, from the outside in, then its own. */
  readonly name: readonly string[];
  /** Its id; the last one of `ids`. */
  readonly id: string;
  /** When its first task came. */
  readonly start: Date;
  /** Number of its results so far. */
  readonly results: number;
  /** Bytes of the results. */
  readonly nbytes: number;
  /** Seconds by what workers did, such as `compute` and `transfer`. */
  readonly seconds: Readonly<Record<string, number>>;
}

/** Answer of `Client.performanceMetrics`. */
export interface PerformanceMetrics {
  /** What workers spent time and bytes on. */
  readonly spent: readonly SpentSum[];
  /** The latest thousand spans. */
  readonly spans: readonly SpanMetrics[];
  /**
   * By the name of the tasks: how long those with a result ran (`run`), and waited before (`wait`), from when
   * their inputs were there until they began.
   */
  readonly durations: Readonly<Record<string, { readonly run: Durations; readonly wait: Durations }>>;
}

/** Converts the answer of a scheduler. */
export function metricsFrom({ digests, spans, durations }: PerformanceFacts): PerformanceMetrics {
  return {
    spent: digests.map(([[context = "", ...labels], value]) => {
      const [unit = "", activity = "", prefix] = labels.toReversed();
      return { context, ...prefix !== undefined && { prefix }, activity, unit, value };
    }),
    spans: spans.map(({ name, id, enqueued, results, nbytes, durations: seconds }) => {
      return { name, id, start: new Date(enqueued * 1000), results, nbytes, seconds: { ...seconds } };
    }),
    durations: Object.fromEntries(
      Object.entries(durations).map(([name, { run, wait }]) => {
        return [name, { run: durationsFrom(run), wait: durationsFrom(wait) }];
      }),
    ),
  };
}

function durationsFrom({ counts, sum: seconds }: DurationCounts): Durations {
  const ranges = counts.map((count, i) => ({ below: 2 ** i / 1e6, count })).filter(({ count }) => count > 0);
  const count = sum(ranges, (range) => range.count);
  return {
    count,
    sum: seconds,
    median: quantile(ranges, count / 2),
    p95: quantile(ranges, 0.95 * count),
    ranges,
  };
}

/** Returns the duration of the one at a place, as if they were spread evenly in their ranges. */
function quantile(ranges: readonly DurationRange[], place: number): number {
  let before = 0;
  for (const { below, count } of ranges) {
    if (before + count >= place) return below / 2 * (1 + (place - before) / count);
    before += count;
  }
  return 0;
}
