/** The sizes by which a Table's rows are divided among tasks. Bytes are counted without compression. */

const MIB = 1024 * 1024;

/** The limits of a job. They never change its result. */
export interface Limits {
  /** A relation of up to this size is sent to all tasks of a join. */
  readonly broadcastBytes: number;
  /** The size of a partition after a shuffle. */
  readonly partitionBytes: number;
  /** If set, each shuffle makes this many partitions, and small files are packed into about as many. */
  readonly partitions?: number;
}

let limits: Limits = { broadcastBytes: 32 * MIB, partitionBytes: 64 * MIB };

/** Returns the limits for a job that starts now. */
export function currentLimits(): Limits {
  return limits;
}

/** For tests and benchmarks: changes the limits of the jobs that start before the result is disposed of. */
export function overrideLimits(changes: Partial<Limits>): Disposable {
  const before = limits;
  limits = { ...before, ...changes };
  return { [Symbol.dispose]: () => void (limits = before) };
}
