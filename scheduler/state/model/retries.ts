/**
 * Failed tasks that run again, at once or after a while. In Dask it is always at once.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { Heap } from "../../../internal/collections/heap.ts";
import type { RetryPolicy } from "../../../protocol/messages/types/retry_policy.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import type { TaskErred } from "../../../protocol/messages/streams/worker_scheduler.ts";
import { decodeError } from "../../../protocol/values/remote_error.ts";
import type { SchedulerMachine } from "./machine.ts";
import { State, type TaskState } from "./task_state.ts";

/** A task that waits for its time. */
interface Pause {
  readonly ts: TaskState;
  /** When it may run, in seconds since the epoch. */
  at: number;
  heapIndex: number;
}

/** Tasks that wait until they may run again. To everybody else they are `waiting`. */
export class Pauses {
  readonly #byTime: Heap<Pause> = new Heap((left, right) => left.at < right.at);
  readonly #byTask = new Map<TaskState, Pause>();

  /** Number of tasks. */
  get size(): number { // hot: per task
    return this.#byTask.size;
  }

  #deadline = Infinity;

  /** Time at which the next task may run; `Infinity` if none waits. */
  get deadline(): number { // hot: per batch
    return this.#deadline;
  }

  #findDeadline(): void {
    this.#deadline = this.#byTime.peek()?.at ?? Infinity;
  }

  /** Whether a task waits. */
  has(ts: TaskState): boolean {
    return this.#byTask.has(ts);
  }

  /** Has a task wait until `at`. */
  add(ts: TaskState, at: number): void {
    assert(!this.#byTask.has(ts), () => `Task "${ts.key}" waits twice to run again`);
    const pause = { ts, at, heapIndex: -1 };
    this.#byTask.set(ts, pause);
    this.#byTime.push(pause);
    assert(this.#byTime.size === this.#byTask.size, "Other tasks wait to run again than have a time for it");
    this.#findDeadline();
  }

  /** A task is forgotten. */
  remove(ts: TaskState): void {
    const pause = this.#byTask.get(ts);
    if (pause === undefined) return;
    this.#byTask.delete(ts);
    assert(this.#byTime.remove(pause), "A task waited to run again, and had no time for it");
    this.#findDeadline();
  }

  /** Removes and returns the tasks that may run now. */
  takeDue(now: number): readonly TaskState[] { // hot: per batch
    const due: TaskState[] = [];
    while (this.deadline <= now) {
      const ts = this.#byTime.pop()?.ts as TaskState;
      this.#byTask.delete(ts);
      due.push(ts);
      this.#findDeadline();
    }
    return due;
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    for (const pause of this.#byTask.values()) pause.at -= seconds;
    this.#findDeadline();
  }
}

/**
 * Whether a task that failed runs again. If so, it is noted when.
 */
export function mayRetry(m: SchedulerMachine, ts: TaskState, failure: TaskErred): boolean {
  assert(ts.state === State.PROCESSING, "A task is to be tried again that did not run");
  if (ts.retries === 0) return false;
  const { retryPolicy: policy } = ts;
  if (policy !== null) {
    if (policy.errors !== undefined && !isAmong(policy.errors, failure)) return false;
    const seconds = pauseOf(policy, ts.key, ts.failures);
    if (seconds > 0) m.pauses.add(ts, m.now + seconds);
  }
  ts.retries--;
  return true;
}

/** Tasks whose pause is over run. */
export function endPauses(m: SchedulerMachine, now: number): void {
  m.begin(`retry-${now}`, now);
  const due = m.pauses.takeDue(now).filter((ts) => ts.state === State.WAITING && ts.waitingOn.size === 0);
  m.recommendAll(due, State.PROCESSING);
}

/** Whether an error has one of the names, or is of a class that has, or of one below it. */
function isAmong(names: readonly string[], { exception, exception_text: text }: TaskErred): boolean {
  // The text is such as `RangeError("Invalid array length")`.
  const name = typeof text === "string" ? text.slice(0, text.indexOf("(")) : "";
  if (names.includes(name) || names.includes("Error")) return true;
  return decodeError(exception).classNames?.some((one) => names.includes(one)) === true;
}

/** Seconds until a task runs again that failed for the time `failures`. */
export function pauseOf(
  { delay, factor, max_delay, jitter }: RetryPolicy,
  key: Key,
  failures: number,
): number {
  assert(failures > 0, "A task that did not fail runs again");
  return Math.min(delay * factor ** (failures - 1), max_delay) * (1 - jitter * lotOf(`${failures} ${key}`));
}

/**
 * A number from 0 to 1, another one for each text: the machine has no randomness, so that it can be replayed.
 */
function lotOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  hash = Math.imul(hash ^ hash >>> 15, 0x2c1b3c6d); // keys often differ in their last character alone
  return ((hash ^ hash >>> 13) >>> 0) / 2 ** 32;
}
