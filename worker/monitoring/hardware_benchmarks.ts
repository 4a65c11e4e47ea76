/**
 * Hardware benchmarks for a worker's host, in bytes per second for each block size (`benchmark_memory`,
 * `benchmark_disk` and `benchmark_network` in distributed/worker.py).
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Speeds } from "../../protocol/messages/requests/worker_operations.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

/** Milliseconds of measuring between yields to the event loop. */
const YIELD_MS = 10;

/** The block sizes that are measured, keyed by Dask's names for them. */
const SIZES: Readonly<Record<string, number>> = {
  "1 kiB": KIB,
  "10 kiB": 10 * KIB,
  "100 kiB": 100 * KIB,
  "1 MiB": MIB,
  "10 MiB": 10 * MIB,
};

/** Parameters of a benchmark run. */
export interface BenchmarkOptions {
  readonly clock: Clock;
  /** Seconds spent measuring each block size; 0 skips the benchmark. */
  readonly duration: number;
  /** Aborts the benchmark. */
  readonly signal: AbortSignal;
}

/**
 * Measures throughput by calling `move` repeatedly for each size. `move` returns the bytes it transferred.
 */
async function repeat(
  { clock, duration, signal }: BenchmarkOptions,
  move: (size: number) => Promise<number> | number,
): Promise<Speeds> {
  const speeds: Record<string, number> = {};
  if (duration === 0) return speeds;
  for (const [name, size] of Object.entries(SIZES)) {
    let bytes = 0;
    let milliseconds = 0;
    while (milliseconds < duration * 1000) {
      const start = clock.now();
      let turn = 0;
      while (turn < Math.min(YIELD_MS, duration * 1000)) {
        const moved = move(size);
        bytes += typeof moved === "number" ? moved : await moved;
        turn = clock.now() - start;
      }
      milliseconds += turn;
      await clock.sleep(0, signal);
    }
    speeds[name] = bytes / (milliseconds / 1000);
  }
  return speeds;
}

/** Measures how fast bytes are copied in memory. */
async function benchmarkMemory(options: BenchmarkOptions): Promise<Speeds> {
  if (options.duration === 0) return {};
  const source = new Uint8Array(10 * MIB);
  const target = new Uint8Array(10 * MIB);
  return await repeat(options, (size) => {
    target.set(source.subarray(0, size));
    return size;
  });
}

/** Writes and reads a file in `folder`. Returns no measurements if `folder` is empty. */
async function benchmarkDisk(folder: string, options: BenchmarkOptions): Promise<Speeds> {
  if (folder === "" || options.duration === 0) return {};
  const bytes = crypto.getRandomValues(new Uint8Array(64 * KIB));
  const source = new Uint8Array(10 * MIB);
  for (let at = 0; at < source.length; at += bytes.length) source.set(bytes, at);
  const file = await Deno.makeTempFile({ dir: folder, prefix: "benchmark-" });
  try {
    return await repeat(options, async (size) => {
      await Deno.writeFile(file, source.subarray(0, size));
      return size + (await Deno.readFile(file)).byteLength;
    });
  } finally {
    await Deno.remove(file);
  }
}

/** Measures round trips to a peer through `echo`. */
function benchmarkNetwork(
  echo: (bytes: Uint8Array) => Promise<unknown>,
  options: BenchmarkOptions,
): Promise<Speeds> {
  return repeat(options, async (size) => {
    await echo(new Uint8Array(size));
    return 2 * size;
  });
}

/**
 * Benchmarks memory, the disk that contains `folder`, or, if `what` is an address, the network to that
 * worker, using `echo`.
 */
export function benchmark(
  what: "memory" | "disk" | Address,
  echo: (data: Uint8Array) => Promise<unknown>,
  folder: string,
  options: BenchmarkOptions,
): Promise<Speeds> {
  if (what === "memory") return benchmarkMemory(options);
  if (what === "disk") return benchmarkDisk(folder, options);
  return benchmarkNetwork(echo, options);
}
