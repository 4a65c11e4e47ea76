/**
 * Samples the CPU, memory, network and disk usage of a worker's process and host
 * (`distributed/system_monitor.py`).
 */

import { cpus } from "node:os";
import type { Config } from "../../runtime/config/config.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { MonitorInfo } from "../../protocol/messages/requests/worker_operations.ts";
import type { ProcessUsage } from "../executor/executor.ts";

/** Sector size in `/proc/diskstats`, regardless of the disk's real sector size. */
const SECTOR = 512;

/**
 * Cumulative counters of the host, such as bytes received. Each is keyed by the name of the rate metric that
 * is computed from it.
 */
export type Counters = Readonly<Record<string, number>>;

/** Settings of a monitor (`distributed.admin.system-monitor`). */
export interface MonitorSettings {
  /** Milliseconds between samples. */
  readonly interval: number;
  /** Number of samples that are kept. */
  readonly logLength: number;
  /** Whether to sample the host's disk I/O. */
  readonly disk: boolean;
  /** Whether to sample the host's CPU times. */
  readonly hostCpu: boolean;
}

/** Reads the monitor's settings from the configuration. */
export function monitorSettings(config: Config): MonitorSettings {
  const name = "distributed.admin.system-monitor";
  return {
    interval: Math.max(config.milliseconds(`${name}.interval`) ?? 500, 1),
    logLength: Math.max(config.wholeNumber(`${name}.log-length`) ?? Infinity, 1),
    disk: config.boolean(`${name}.disk`) ?? true,
    hostCpu: config.boolean(`${name}.host-cpu`) ?? false,
  };
}

/** Takes periodic samples until it is disposed of. */
export class SystemMonitor implements Disposable {
  readonly #clock: Clock;
  readonly #settings: MonitorSettings;
  readonly #usage: () => ProcessUsage;
  readonly #counters: () => Counters;
  /** Recent samples of each quantity, oldest first. */
  readonly #quantities = new Map<string, number[]>();
  readonly #stop: () => void;
  #count = 0;
  #lastTime: number;
  #lastCpuSeconds: number;
  #lastCounters: Counters;

  /**
   * Takes a first sample, and starts the timer.
   *
   * @param usage Returns the worker's memory and CPU usage.
   * @param counters Returns the host's counters. Default: all that permissions allow reading.
   */
  constructor(
    clock: Clock,
    settings: MonitorSettings,
    usage: () => ProcessUsage,
    counters: () => Counters = hostCounters(settings),
  ) {
    this.#clock = clock;
    this.#settings = settings;
    this.#usage = usage;
    this.#counters = counters;
    this.#lastTime = clock.now();
    this.#lastCpuSeconds = usage().cpuSeconds;
    this.#lastCounters = counters();
    this.#sample();
    this.#stop = clock.every(settings.interval, () => this.#sample());
  }

  #sample(): void {
    const now = this.#clock.now();
    const elapsed = (now - this.#lastTime) / 1000 || 0.001;
    const { memory, cpuSeconds } = this.#usage();
    const counters = this.#readCounters();
    this.#record("cpu", Math.round(1000 * (cpuSeconds - this.#lastCpuSeconds) / elapsed) / 10);
    this.#record("memory", memory);
    this.#record("time", this.#clock.time());
    for (const [name, sum] of Object.entries(counters)) {
      const rate = (sum - (this.#lastCounters[name] ?? sum)) / elapsed;
      this.#record(name, Math.round(rate * 100) / 100);
    }
    this.#count++;
    this.#lastTime = now;
    this.#lastCpuSeconds = cpuSeconds;
    this.#lastCounters = counters;
  }

  #readCounters(): Counters {
    try {
      return this.#counters();
    } catch {
      return this.#lastCounters; // a preload revoked a permission, or file descriptors ran out
    }
  }

  #record(name: string, value: number): void {
    const values = this.#quantities.get(name) ?? [];
    values.push(value);
    if (values.length > this.#settings.logLength) values.shift();
    this.#quantities.set(name, values);
  }

  /** Returns the host's latest rates in heartbeat format, grouped by names such as `host_cpu`. */
  hostMetrics(): Record<string, Record<string, number>> {
    const metrics: Record<string, Record<string, number>> = {};
    for (const [name, values] of this.#quantities) {
      const [group = "", rate] = name.split(".");
      if (rate !== undefined) (metrics[group] ??= {})[rate] = values.at(-1) ?? 0;
    }
    return metrics;
  }

  /** Returns the last sample if `recent` is set, else all samples from index `start`. */
  info({ recent, start }: { readonly recent: boolean; readonly start: number }): MonitorInfo {
    const isNew = start < this.#count;
    const range_query = Object.fromEntries(
      Array.from(this.#quantities, ([name, values]) => [
        name,
        recent ? values.at(-1) ?? 0 : isNew ? values.slice(Math.min(start - this.#count, -1)) : [],
      ]),
    );
    return { range_query, count: this.#count, last_time: this.#lastTime / 1000 };
  }

  /** Stops sampling. */
  [Symbol.dispose](): void {
    this.#stop();
  }
}

/**
 * Returns a function that reads all accessible counters. Deno exposes disk counters only with `--allow-all`.
 */
function hostCounters({ disk, hostCpu }: MonitorSettings): () => Counters {
  const wanted = [
    () => networkCounters(readSystemFile("/proc/net/dev")),
    ...disk ? [() => diskCounters(readSystemFile("/proc/diskstats"))] : [],
    ...hostCpu ? [coreCounters] : [],
  ];
  const readable = wanted.filter((read) => {
    try {
      return Object.keys(read()).length > 0;
    } catch {
      return false; // not Linux, or no permission
    }
  });
  return () => Object.assign({}, ...readable.map((read) => read()));
}

function readSystemFile(path: string): string {
  return Deno.permissions.querySync({ name: "read", path }).state === "granted"
    ? Deno.readTextFileSync(path)
    : "";
}

/** Parses `/proc/net/dev`. */
export function networkCounters(text: string): Counters {
  const rows = text.split("\n").slice(2).filter((line) => line.includes(":")).map((line) => {
    return line.slice(line.indexOf(":") + 1).trim().split(/\s+/).map(Number);
  });
  return ioCounters("host_net_io", rows, 0, 8, 1);
}

/** Parses `/proc/diskstats`. Partitions are skipped, because their I/O is included in their disk's. */
export function diskCounters(text: string): Counters {
  const rows = text.split("\n").map((line) => line.trim().split(/\s+/)).filter((row) => row.length > 9);
  const names = new Set(rows.map((row) => row[2] ?? ""));
  const isPartition = (name: string) => {
    const disk = name.replace(/\d+$/, "");
    return disk !== name && (names.has(disk) || (disk.endsWith("p") && names.has(disk.slice(0, -1))));
  };
  const disks = rows.filter((row) => !isPartition(row[2] ?? "")).map((row) => row.map(Number));
  return ioCounters("host_disk_io", disks, 5, 9, SECTOR);
}

function ioCounters(
  name: string,
  rows: readonly number[][],
  read: number,
  write: number,
  unit: number,
): Counters {
  if (rows.length === 0) return {};
  const sum = (column: number) => unit * rows.reduce((total, row) => total + (row[column] ?? 0), 0);
  return { [`${name}.read_bps`]: sum(read), [`${name}.write_bps`]: sum(write) };
}

/** Returns the CPU seconds of all cores together, by mode. */
function coreCounters(): Counters {
  if (Deno.permissions.querySync({ name: "sys", kind: "cpus" }).state !== "granted") return {};
  const times = cpus().map((core) => core.times);
  const sum = (of: keyof typeof times[number]) => times.reduce((total, time) => total + time[of], 0) / 1000;
  return {
    "host_cpu.user": sum("user"),
    "host_cpu.nice": sum("nice"),
    "host_cpu.system": sum("sys"),
    "host_cpu.idle": sum("idle"),
    "host_cpu.irq": sum("irq"),
  };
}
