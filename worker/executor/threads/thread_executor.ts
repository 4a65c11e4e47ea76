/** The executor that runs tasks in threads of the worker's process. */

import type { Profile, Profiled } from "../../../protocol/messages/types/profile.ts";
import type { ExecutorOptions } from "../executor.ts";
import { type RunnerHost, SupervisedExecutor } from "../runners/supervised_executor.ts";
import { heapMibOf, settingsOf } from "../task_settings.ts";
import { ExecutorThread, type ThreadOptions } from "./executor_thread.ts";
import { ENTRY } from "./launch.ts";
import { StackHistory } from "./profile_history.ts";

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
    super(options, { kind: "thread" });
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
   * Starts the threads and waits until all of them run.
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

  replaceIdle(): boolean {
    const used = this.supervisor.runners.filter(({ isIdle, taskCount }) => isIdle && taskCount > 0);
    for (const runner of used) this.sendFrom(runner, { op: "spent", isUrgent: true });
    return used.length > 0;
  }

  stacks(asked: Profiled): Profile | undefined {
    return this.#stacks?.between(asked);
  }
}
