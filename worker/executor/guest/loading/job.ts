/**
 * A task that a thread was given.
 *
 * @module
 */

import type { Address, FunctionHash, Key } from "../../../../protocol/messages/types/common.ts";
import { keyText } from "../../../../protocol/msgpack/keys.ts";
import type { CurrentTask } from "../../current_task.ts";
import type { LoadedFunction } from "./loaded_functions.ts";
import type { PackedBytes, PackedTask, PackedTasks, PackedValue } from "../../channel/packing.ts";
import { type Slots, StopOrder } from "../../channel/slots.ts";
import type { TaskRules } from "../../channel/task_rules.ts";
import { cancelledError, timeoutError } from "../../stop_errors.ts";

/** What tells the clients of a task of its end. */
interface ClientEnd extends Readonly<Record<"stopped" | "ended", PromiseWithResolvers<void>>> {
  /** Whether it has got an error for being stopped. */
  isSpared: boolean;
}

/** Data that the tasks of one message share. */
export interface Batch {
  /** Frames. */
  readonly bytes: PackedBytes;
  /** Payloads. */
  readonly values: readonly PackedValue[];
  /** Numbers of those that other tasks take, too, by their index. */
  readonly reused: PackedTasks["reused"];
}

const NO_BATCH: Batch = {
  bytes: { arena: new ArrayBuffer(0), buffers: [], headers: [] },
  values: [],
  reused: [],
};

/** A stored result of which a task has views. */
export interface ViewedInput {
  /** Its position among the dependencies of the task. */
  readonly position: number;
  /** Checksum of the memory before the task; 0 unless the worker validates. */
  readonly checksum: number;
}

/** One task. */
export class Job {
  /** Its place in the shared memory. */
  readonly slot: number;
  /** Key. */
  readonly key: Key;
  /** Function; absent if its body did not come. */
  readonly fn: LoadedFunction | undefined;
  /** Hash of the function. */
  readonly hash: FunctionHash;
  /** As it came. */
  readonly task: PackedTask;
  /** What it came with, until it has ended. */
  batch: Batch;
  /** Milliseconds since the thread's time origin when it began. */
  start = 0;
  /** When its arguments were there. */
  called = 0;
  /** Milliseconds in which it waited for a promise. */
  waited = 0;
  /** Whether its outcome is known. */
  isEnded = false;
  /** The stored results of which it has views, by their memory. */
  viewed: Map<ArrayBufferLike, ViewedInput> | undefined = undefined;
  /** Whether a check has thrown in it. */
  wasHit = false;
  /** Set if it has a client, or has called an actor. */
  clientEnd: ClientEnd | undefined = undefined;
  /** Whether it gave its place to others. */
  hasSeceded = false;
  /** What it was told about itself, if it asked. */
  facts: JobFacts | undefined = undefined;
  #stopError: Error | undefined = undefined;

  /** Takes a task from a batch. */
  constructor(task: PackedTask, hash: FunctionHash, fn: LoadedFunction | undefined, batch: Batch) {
    this.slot = task[0];
    this.key = task[1];
    this.fn = fn;
    this.hash = hash;
    this.task = task;
    this.batch = batch;
  }

  /** Notes that its outcome is known. A timer that it has set may keep it for long, but not its inputs. */
  end(): void { // hot: per task
    this.isEnded = true;
    this.batch = NO_BATCH;
    this.viewed = undefined;
    this.clientEnd?.ended.resolve();
  }

  /**
   * Whether checks may stop it. A task with a client gets one error, from a wait or a check. Then it may
   * clean up.
   */
  get isStoppable(): boolean { // hot: per task
    return !this.isEnded && this.clientEnd?.isSpared !== true;
  }

  /** Whether no other task may run beside it. */
  get isAlone(): boolean {
    return this.task[7]?.alone === true;
  }

  /** The task before it in a series. */
  get after(): Key | undefined {
    return this.task[7]?.after;
  }

  /** Milliseconds that it may take. */
  get timeout(): number {
    return this.task[7]?.timeout ?? Infinity;
  }

  /** The error with which it is stopped. It is always the same. */
  stopError(order: number): Error {
    return this.#stopError ??= (order & StopOrder.timeout) === 0
      ? cancelledError(this.key)
      : timeoutError(this.key, this.timeout);
  }
}

/** A task as it sees itself. */
export class JobFacts implements CurrentTask {
  readonly #job: Job;
  readonly #slots: Slots;
  readonly #controller = new AbortController();
  readonly #rules: TaskRules;
  readonly worker: Address;

  /** `slots`: tell whether it is to end. */
  constructor(job: Job, slots: Slots, rules: TaskRules) {
    this.#job = job;
    this.#slots = slots;
    this.#rules = rules;
    this.worker = rules.worker;
  }

  get key(): Key {
    return keyText(this.#job.key) as Key; // as its program wrote it
  }

  get attempt(): number {
    return this.#job.task[7]?.attempt ?? 1;
  }

  /** A function that never returns to the event loop learns it here. */
  get signal(): AbortSignal {
    if (!this.#job.isEnded && !this.#rules.isIrreplaceable) this.#slots.setPatient(this.#job.slot);
    this.heed();
    return this.#controller.signal;
  }

  /** Aborts the signal if the task is to end. */
  heed(): void {
    if (this.#job.isEnded || this.#controller.signal.aborted) return;
    const order = this.#slots.orderFor(this.#job.slot);
    if (order !== StopOrder.none) this.#controller.abort(this.#job.stopError(order));
  }
}
