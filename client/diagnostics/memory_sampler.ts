/**
 * Samples the cluster's memory use during sections of a program
 * (`distributed/diagnostics/memory_sampler.py`).
 */

import { timeoutMs } from "../../internal/async/deadline.ts";
import { BOOLEAN, oneOf, text, TIMEOUT, type Validator } from "../../internal/options/validators.ts";
import { checkArgument, checkOptions, type Validators } from "../../runtime/options/options.ts";
import { MEMORY_MEASURES, type MemoryMeasure } from "../../protocol/messages/requests/diagnostics.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { Client, sessionOf } from "../client.ts";
import { WATCH_OPTIONS, type WatchOptions } from "./client_option.ts";

/** Options of {@linkcode MemorySampler.sample}. */
export interface MemorySampleOptions extends WatchOptions {
  /**
   * The measure to sample, summed over all workers: `"process"` is the total memory of their processes,
   * `"managed"` is results in memory, `"spilled"` is results on disk, and `"unmanaged"` is everything except
   * results. Default: `"process"`.
   */
  measure?: MemoryMeasure;
  /** Time between two samples: milliseconds, or a string such as `"1s"`. Default: `"500ms"`. */
  interval?: number | string;
}

/** One measurement of memory use. */
export interface MemorySample {
  /** Time of the measurement. */
  readonly time: Date;
  /** Memory use in bytes. */
  readonly bytes: number;
}

/** Options of {@linkcode MemorySampler.toTable}. */
export interface MemoryTableOptions {
  /** Whether to shift every label's samples to start at time 0, for comparison. Default: false. */
  align?: boolean;
}

/** A row of {@linkcode MemorySampler.toTable}: bytes by label, null where a label has no samples. */
export interface MemoryRow {
  /** Time of the row; with `align`, the milliseconds since each label's first sample. */
  readonly time: Date | number;
  /** Bytes by label. */
  readonly bytes: Readonly<Record<string, number | null>>;
}

const MEASURE: Validator = oneOf(...MEMORY_MEASURES);
const OPTIONS: Validators<MemorySampleOptions> = { ...WATCH_OPTIONS, measure: MEASURE, interval: TIMEOUT };
const TABLE_OPTIONS: Validators<MemoryTableOptions> = { align: BOOLEAN };

/**
 * Samples the cluster's memory use periodically, under one label per section of a program. The scheduler
 * takes the samples; Dask's Python scheduler works too. Source:
 * https://distributed.dask.org/en/stable/diagnosing-performance.html#analysing-memory-usage-over-time
 *
 * ```ts
 * import { Client, MemorySampler } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const sampler = new MemorySampler();
 * for (const size of [1e5, 1e6]) {
 *   await using _sampling = await sampler.sample(`${size} numbers`, { measure: "managed" });
 *   await client.submit((n: number) => new Float64Array(n).length, size).result();
 * }
 * console.log(Object.keys(sampler.samples)); // [ "100000 numbers", "1000000 numbers" ]
 * console.log(sampler.toTable({ align: true })[0]?.time); // 0
 * ```
 */
export class MemorySampler {
  /** Samples by label, for all sections that have finished. */
  readonly samples: Record<string, readonly MemorySample[]> = {};

  /**
   * Starts sampling until the result is disposed of. {@linkcode MemorySampler.samples} then has at least one
   * sample under `label`.
   *
   * @param label Name of the section. Earlier samples with this label are replaced.
   */
  async sample(label: string, options: MemorySampleOptions = {}): Promise<AsyncDisposable> {
    checkArgument("MemorySampler.sample", "label", label, LABEL);
    checkOptions("MemorySampler.sample", options, OPTIONS);
    const { client = Client.current, measure = "process", interval = "500ms", ...wait } = options;
    const session = sessionOf(client);
    const { memory_sampler_start: begin, memory_sampler_stop: end } = SCHEDULER_OPERATIONS;
    const request = { client: session.scheduler.clientId, measure, interval: timeoutMs(interval) / 1000 };
    const key = await session.scheduler.ask(begin, request, wait, begin.op);
    let ending: Promise<void> | undefined;
    const stop = async () => {
      const samples = await session.scheduler.ask(end, { key }, undefined, end.op);
      this.samples[label] = samples.map(([time, bytes]) => ({ time: new Date(time * 1000), bytes }));
    };
    return { [Symbol.asyncDispose]: () => ending ??= stop() };
  }

  /**
   * Returns all samples as one table in time order, for printing or plotting. Between two samples a label
   * keeps the earlier value; before its first and after its last sample it is null.
   */
  toTable(options: MemoryTableOptions = {}): MemoryRow[] {
    checkOptions("MemorySampler.toTable", options, TABLE_OPTIONS);
    const { align = false } = options;
    const series = Object.entries(this.samples).map(([label, samples]) => {
      const start = align ? samples[0]?.time.getTime() ?? 0 : 0;
      return { label, samples: samples.map(({ time, bytes }) => [time.getTime() - start, bytes] as const) };
    });
    const times = new Set(series.flatMap(({ samples }) => samples.map(([time]) => time)));
    const positions = series.map(() => -1);
    return [...times].sort((a, b) => a - b).map((time) => {
      const bytes = series.map(({ label, samples }, i) => {
        let position = positions[i] ?? -1;
        while ((samples[position + 1]?.[0] ?? Infinity) <= time) position++;
        positions[i] = position;
        const isOver = time > (samples.at(-1)?.[0] ?? -Infinity);
        return [label, isOver ? null : samples[position]?.[1] ?? null] as const;
      });
      return { time: align ? time : new Date(time), bytes: Object.fromEntries(bytes) };
    });
  }
}

const LABEL: Validator = text(1, 1000);
