/** The executor that runs tasks in threads of the worker's process. */

import {
  mergeProfiles,
  NO_PROFILE,
  type Profile,
  type Profiled,
} from "../../../protocol/messages/monitoring/profile.ts";
import type { ExecutorOptions } from "../executor.ts";
import { type RunnerHost, SupervisedExecutor } from "../runners/supervised_executor.ts";
import { heapMibOf, settingsOf } from "../task_settings.ts";
import { ExecutorThread, type ThreadOptions } from "./executor_thread.ts";
import { ENTRY } from "./launch.ts";

/** Maximum number of one-second buckets that are kept. */
const HISTORY_MAX = 3600;

/** Options of {@linkcode ThreadExecutor}. */
export interface ThreadExecutorOptions extends ExecutorOptions {
  /**
   * Milliseconds that `close` waits for each thread to exit by itself. One that takes longer is probably in a
   * synchronous call. Default: 1000.
   */
  readonly closeGraceMs?: number;
  /** URL of the module that threads run. Default: `guest/entry.ts`. */
  readonly entry?: string;
}

/**
 * Runs tasks in `node:worker_threads`. A thread runs one task at a time, or up to `tasksPerThread`
 * asynchronous ones. If a task crashes its thread, only that task fails, and the thread is replaced.
 */
export class ThreadExecutor extends SupervisedExecutor<ExecutorThread> {
  readonly runsSeries: boolean;
  readonly takesSpares = true;
  readonly #options: ThreadOptions;
  readonly #stacks: StackHistory | undefined;

  private constructor(options: ThreadExecutorOptions) {
    super(options, { kind: "thread", isLazy: options.isLazy ?? false });
    this.runsSeries = options.keepsState ?? false;
    this.#stacks = options.sampling === undefined ? undefined : new StackHistory();
    this.#options = {
      ...options,
      entry: options.entry ?? ENTRY,
      heapMib: heapMibOf(options, options.defaultThreadHeapBytes),
      settings: settingsOf(options),
      closeGraceMs: options.closeGraceMs ?? 1000,
      onStacks: (stacks) => this.#stacks?.add(Date.now() / 1000, stacks),
    };
  }

  /**
   * Starts the threads and waits until all of them run. A lazy executor starts none yet.
   *
   * @throws {RangeError} If `nthreads` is not a positive integer.
   * @throws {ThreadEndedError} If a thread can't start.
   */
  static async start(options: ThreadExecutorOptions): Promise<ThreadExecutor> {
    if (!Number.isInteger(options.nthreads) || options.nthreads < 1) {
      throw new RangeError(
        `Cannot start an executor with ${options.nthreads} threads: it needs at least one`,
      );
    }
    const executor = new ThreadExecutor(options);
    await executor.open();
    return executor;
  }

  protected launch(host: RunnerHost): ExecutorThread {
    return new ExecutorThread(host, this.#options);
  }

  readsFiles(): boolean {
    return true;
  }

  replaceIdle(): boolean {
    const used = [...this.handles.keys()].filter((one) =>
      one.isIdle && one.taskCount > 0 && !one.hasPendingWork
    );
    for (const runner of used) this.sendFrom(runner, { op: "spent", isUrgent: true });
    return used.length > 0;
  }

  stacks(asked: Profiled): Profile | undefined {
    return this.#stacks?.between(asked);
  }
}

/**
 * The profiler's call trees, by the second in which they were reported.
 */
class StackHistory {
  readonly #seconds = new Map<number, Profile>();

  /** Adds a thread's samples, reported at `time` (seconds since the epoch). */
  add(time: number, stacks: Profile): void {
    const second = Math.floor(time);
    this.#seconds.set(second, mergeProfiles([this.#seconds.get(second) ?? NO_PROFILE, stacks]));
    const [oldest] = this.#seconds.keys();
    if (this.#seconds.size > HISTORY_MAX && oldest !== undefined) this.#seconds.delete(oldest);
  }

  /** Returns the merged call tree between two times. `key` selects one function by name; null selects all. */
  between({ start, stop, key }: Profiled): Profile {
    const meant = this.#seconds.entries().filter(([second]) => {
      return second >= Math.floor(start ?? -Infinity) && second <= (stop ?? Infinity);
    });
    const all = mergeProfiles([NO_PROFILE, ...meant.map(([, stacks]) => stacks)]);
    if (key === null) return all;
    const own = Object.entries(all.children).filter(([, { description }]) => description.name === key);
    const count = own.reduce((sum, [, child]) => sum + child.count, 0);
    return { ...all, count, children: Object.fromEntries(own) };
  }
}
