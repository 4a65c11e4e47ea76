/** The public types of `Client.performanceMetrics`, and their conversion from the scheduler's reply. */

import { sum } from "../internal/sum.ts";
import type { DurationCounts, PerformanceInfo } from "../protocol/messages/monitoring/performance_metrics.ts";

/** The total time, bytes or count that all workers together spent on one activity. */
export interface SpentSum {
  /** `"execute"` for running tasks, `"gather-dep"` for fetching inputs from other workers. */
  readonly context: string;
  /** The task prefix; absent if unknown. */
  readonly prefix?: string;
  /**
   * The activity, such as `"thread-cpu"` (a function ran), `"thread-noncpu"` (it waited for a promise),
   * `"deserialize"`, `"serialize"`, `"disk-read"`, `"network"`, `"failed"` or `"idle"`.
   */
  readonly activity: string;
  /** `"seconds"`, `"bytes"` or `"count"`. */
  readonly unit: string;
  /** The total, in `unit`. */
  readonly value: number;
}

/** A histogram bucket of durations. Its lower limit is half of its upper limit. */
export interface DurationRange {
  /** Upper limit of the bucket, in seconds. */
  readonly below: number;
  /** Number of durations in the bucket. */
  readonly count: number;
}

/** Statistics of a set of durations. */
export interface Durations {
  /** Number of durations. */
  readonly count: number;
  /** Sum, in seconds. */
  readonly sum: number;
  /** Estimated median, in seconds. */
  readonly median: number;
  /** Estimated 95th percentile, in seconds. */
  readonly p95: number;
  /** The histogram, without empty buckets. */
  readonly ranges: readonly DurationRange[];
}

/** The metrics of a span; see {@linkcode span}. */
export interface SpanMetrics {
  /** The names of the enclosing spans, outermost first, then this span's name. */
  readonly name: readonly string[];
  /** The span's id: the last element of `TaskSpan.ids`. */
  readonly id: string;
  /** Time at which the span's first task reached the scheduler. */
  readonly start: Date;
  /** Number of results so far. */
  readonly results: number;
  /** Total size of the results in bytes. */
  readonly nbytes: number;
  /** Seconds by worker activity, such as `compute` and `transfer`. */
  readonly seconds: Readonly<Record<string, number>>;
}

/** The result of `Client.performanceMetrics`. */
export interface PerformanceMetrics {
  /** Time and bytes that workers spent, by activity. */
  readonly spent: readonly SpentSum[];
  /** The latest thousand spans. */
  readonly spans: readonly SpanMetrics[];
  /**
   * By task prefix: how long successful tasks ran (`run`), and how long they waited between their inputs
   * being ready and their start (`wait`).
   */
  readonly durations: Readonly<Record<string, { readonly run: Durations; readonly wait: Durations }>>;
}

/** Converts the scheduler's reply. */
export function metricsFrom({ digests, spans, durations }: PerformanceInfo): PerformanceMetrics {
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

/** Estimates the duration at rank `place`, assuming that durations are spread evenly within each bucket. */
function quantile(ranges: readonly DurationRange[], place: number): number {
  let before = 0;
  for (const { below, count } of ranges) {
    if (before + count >= place) return below / 2 * (1 + (place - before) / count);
    before += count;
  }
  return 0;
}
