/**
 * Structured concurrency: a group that owns background promises, so that they can be aborted and awaited
 * together.
 */

/** Options of a {@linkcode AsyncTaskGroup}. */
export interface AsyncTaskGroupOptions {
  /** Called when a task fails before the group is aborted. Must not throw. */
  readonly onError?: (error: unknown) => void;
  /** Parent signal: aborting it aborts the group. */
  readonly signal?: AbortSignal | undefined;
}

/** A group of background tasks that share one abort signal. */
export class AsyncTaskGroup implements AsyncDisposable {
  readonly #controller = new AbortController();
  readonly #tasks = new Set<Promise<void>>();
  readonly #onError: ((error: unknown) => void) | undefined;
  readonly #parent: AbortSignal | undefined;
  readonly #onParentAbort: (() => void) | undefined;
  #failed = false;

  /** Creates an empty group. */
  constructor(options: AsyncTaskGroupOptions = {}) {
    this.#onError = options.onError;
    this.#parent = options.signal;
    if (options.signal === undefined) {
      this.#onParentAbort = undefined;
      return;
    }
    const { signal } = options;
    this.#onParentAbort = () => this.abort(signal.reason);
    if (signal.aborted) this.abort(signal.reason);
    else signal.addEventListener("abort", this.#onParentAbort, { once: true });
  }

  /** Aborted when the group ends; tasks must then return soon. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Number of running tasks. */
  get size(): number {
    return this.#tasks.size;
  }

  /** Whether any task failed before the group was aborted. */
  get failed(): boolean {
    return this.#failed;
  }

  /**
   * Starts `task` and owns its promise. A failure goes to `onError`; other tasks continue.
   *
   * @returns False if the group has ended: the task was not started.
   */
  add(task: (signal: AbortSignal) => Promise<unknown>): boolean {
    const { signal } = this.#controller;
    if (signal.aborted) return false;
    const running: Promise<void> = this.#run(task, signal).finally(() => this.#tasks.delete(running));
    this.#tasks.add(running);
    return true;
  }

  async #run(task: (signal: AbortSignal) => Promise<unknown>, signal: AbortSignal): Promise<void> {
    try {
      await task(signal);
    } catch (error) {
      if (signal.aborted) return; // tasks are expected to throw when aborted
      this.#failed = true;
      this.#onError?.(error);
    }
  }

  /** Aborts all tasks, and refuses new ones. Idempotent. */
  abort(reason?: unknown): void {
    if (this.#onParentAbort !== undefined) this.#parent?.removeEventListener("abort", this.#onParentAbort);
    this.#controller.abort(reason);
  }

  /** Waits until all tasks have settled, including tasks added during the wait. */
  async idle(): Promise<void> {
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
  }

  /** Aborts, and waits for all tasks. Idempotent. */
  async close(reason?: unknown): Promise<void> {
    this.abort(reason);
    await this.idle();
  }

  /** Same as {@linkcode close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
