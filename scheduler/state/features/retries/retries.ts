/** Retries failed tasks, immediately or after a backoff delay. Dask always retries immediately. */

import { assert } from "../../../../internal/assert.ts";
import { Heap } from "../../../../internal/collections/heap.ts";
import type { TaskErred } from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import { retryDelayOf } from "../../../../protocol/messages/types/retry_policy.ts";
import { decodeError } from "../../../../protocol/values/errors/remote_error.ts";
import type { Feature, RetryHooks } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import { settle } from "../../transitions/transitions.ts";

/** A task that is waiting out its retry delay. */
interface RetryDelay {
  readonly ts: TaskState;
  /** Time at which the task may run again, in seconds since the epoch. */
  at: number;
  heapIndex: number;
}

/** Decides on retries, and keeps the tasks that are waiting out their delay. */
export class Retries implements RetryHooks, Feature {
  readonly #m: SchedulerMachine;
  readonly #byTime: Heap<RetryDelay> = new Heap((left, right) => left.at < right.at);
  readonly #byTask = new Map<TaskState, RetryDelay>();
  #deadline = Infinity;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  mayRetry(ts: TaskState, failure: TaskErred): boolean {
    assert(ts.state === State.PROCESSING, "A task to retry is not in the state `processing`");
    if (ts.retries === 0) return false;
    const { retryPolicy: policy } = ts;
    if (policy !== null) {
      if (policy.errors !== undefined && !isAmong(policy.errors, failure)) return false;
      const seconds = retryDelayOf(policy, ts.key, ts.failures);
      if (seconds > 0) this.delay(ts, this.#m.now + seconds);
    }
    ts.retries--;
    return true;
  }

  /** Number of tasks that are waiting out their retry delay. */
  get size(): number {
    return this.#byTask.size;
  }

  /** Returns the time at which the next task may run; `Infinity` if none waits. */
  deadline(): number { // hot: per batch
    return this.#deadline;
  }

  #findDeadline(): void {
    this.#deadline = this.#byTime.peek()?.at ?? Infinity;
  }

  /** Whether a task is waiting out its retry delay. */
  isDelayed(ts: TaskState): boolean { // hot: per task
    return this.#byTask.size > 0 && this.#byTask.has(ts);
  }

  /** Returns the time at which a task's retry delay ends; null if it has none. */
  endOf(ts: TaskState): number | null {
    return this.#byTask.get(ts)?.at ?? null;
  }

  /** Delays a task's next run until at least the time `at`. The task may still be running. */
  delay(ts: TaskState, at: number): void {
    if (at <= (this.endOf(ts) ?? -Infinity)) return;
    this.remove(ts);
    const delay = { ts, at, heapIndex: -1 };
    this.#byTask.set(ts, delay);
    this.#byTime.push(delay);
    assert(this.#byTime.size === this.#byTask.size, "The heap and the map of delayed retries differ in size");
    this.#findDeadline();
  }

  /** Removes a task's delay, as when the task is forgotten. */
  remove(ts: TaskState): void { // hot: per task
    const delay = this.#byTask.size > 0 ? this.#byTask.get(ts) : undefined;
    if (delay === undefined) return;
    this.#byTask.delete(ts);
    assert(this.#byTime.remove(delay), "A delayed retry is missing from the heap");
    this.#findDeadline();
  }

  /** Starts the tasks whose delay has expired. */
  tick(now: number): void { // hot: per batch
    if (now < this.#deadline) return;
    const m = this.#m;
    m.begin(`retry-${now}`, now);
    const ready: TaskState[] = [];
    while (this.#deadline <= now) {
      const { ts } = this.#byTime.pop() as RetryDelay;
      this.#byTask.delete(ts);
      if (ts.state === State.WAITING && ts.waitingOn.size === 0) ready.push(ts);
      this.#findDeadline();
    }
    m.recommendAll(ready, State.PROCESSING);
    settle(m);
  }

  setBack(seconds: number): void {
    for (const delay of this.#byTask.values()) delay.at -= seconds;
    this.#findDeadline();
  }
}

/** Whether the name of an error, of its class or of a superclass is in `names`. */
function isAmong(names: readonly string[], { exception, exception_text: text }: TaskErred): boolean {
  // `text` looks like `RangeError("Invalid array length")`.
  const name = typeof text === "string" ? text.slice(0, text.indexOf("(")) : "";
  if (names.includes(name) || names.includes("Error")) return true;
  return decodeError(exception).classNames?.some((one) => names.includes(one)) === true;
}
