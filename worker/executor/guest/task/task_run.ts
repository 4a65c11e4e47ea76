/** The state of one task inside an executor thread. */

import type { CachedTaskInfo, SkipRule } from "../../../../protocol/messages/functions/cached_tasks.ts";
import type { Address, FunctionHash, Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { Program } from "../programs/program.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";
import { findTaskServices } from "../../../../runtime/task_client_interface.ts";
import type { CurrentTask } from "../../current_task.ts";
import { passOnWait } from "../../retry_after.ts";
import type { LoadedFunction } from "../functions/function_cache.ts";
import type { FrameFile } from "../../../../runtime/memory/file_frames.ts";
import {
  type PackedBytes,
  type PackedExtras,
  type PackedTask,
  type PackedTasks,
  type PackedValue,
  TaskField,
} from "../../channel/batch_format.ts";
import { type Slots, StopRequest } from "../../channel/slots.ts";
import type { TaskSettings } from "../../task_settings.ts";
import { cancelledError, timeoutError } from "../../stopped_task_errors.ts";

/** Promises that notify a task's clients when the task must stop, and when it has ended. */
interface ClientEnd extends Readonly<Record<"stopped" | "ended", PromiseWithResolvers<void>>> {
  /**
   * Whether the task has received its cancellation or time-out error. It is then not interrupted again, so
   * that it can clean up.
   */
  isSpared: boolean;
  readonly finishers: (() => Promise<void>)[];
}

/** Data shared by the tasks of one batch. */
export interface Batch {
  /** The batch's frames. */
  readonly bytes: PackedBytes;
  /** The batch's payloads, by value index. */
  readonly values: readonly PackedValue[];
  /** Ids of the payloads that other tasks use too, by value index. */
  readonly reused: PackedTasks["reused"];
  /** The frames of the payloads that are in files, by value index. */
  readonly files?: PackedTasks["files"];
}

const NO_BATCH: Batch = {
  bytes: { arena: new ArrayBuffer(0), buffers: [], headers: [] },
  values: [],
  reused: [],
};

/** A stored result of which a task has views. */
export interface ViewedInput {
  /** Index of the result among the task's dependencies. */
  readonly position: number;
  /** Checksum of the result's memory before the task ran; 0 unless the worker's `validate` setting is on. */
  readonly checksum: number;
}

/** What a running task has on disk. */
export interface RunFiles {
  /** Its own folder, for temporary files. */
  folder?: string;
  /** The files that can be part of its result. */
  readonly kept: Set<FrameFile>;
  /** Bytes of its result that were written from memory. */
  written?: number;
}

/** One run of a task, from the moment that this thread receives it. */
export class TaskRun {
  /** Index of the task in the shared `Slots`. */
  readonly slot: number;
  /** Key of the task. */
  readonly key: Key;
  /** The task's function; undefined if the thread never received its body. */
  readonly fn: LoadedFunction | undefined;
  /** Hash of the function. */
  readonly hash: FunctionHash;
  /** The program that submitted the task. */
  readonly program: Program;
  /** The task in its packed form. */
  readonly task: PackedTask;
  /** The batch that the task arrived in. Cleared when the task ends. */
  batch: Batch;
  /** Start time, in milliseconds since the thread's time origin. */
  start = 0;
  /** Time at which the arguments were decoded and the function was called. */
  called = 0;
  /** Milliseconds for which the task's promise was pending, and the task did not compute. */
  waited = 0;
  /** Milliseconds that its continuations have run, as far as a `WaitMeter` has timed them. */
  resumedMs = 0;
  /** Whether the task's outcome is known. */
  isEnded = false;
  /** The stored results of which the task has views, by buffer. */
  viewed: Map<ArrayBufferLike, ViewedInput> | undefined = undefined;
  /**
   * Whether nothing else can refer to the task's result: its function provably keeps nothing, and it has no
   * value that the thread caches. Determined only if the task was offered spare buffers.
   */
  ownsResult = false;
  /** Its files, if it has made any. */
  files: RunFiles | undefined = undefined;
  /** Whether a stop check has thrown in this task. */
  wasInterrupted = false;
  /** Promises for the task's stop and end. Set only if the task has a client, or has called an actor. */
  clientEnd: ClientEnd | undefined = undefined;
  /** Whether a cache has answered the task, or made it unnecessary. */
  isCacheHit = false;
  /** Whether the task has seceded. */
  hasSeceded = false;
  /** The object that `currentTask()` returns, created on first use. */
  info: TaskInfo | undefined = undefined;
  #stopError: Error | undefined = undefined;

  /** Creates the state for a task of a batch. */
  constructor(
    task: PackedTask,
    hash: FunctionHash,
    fn: LoadedFunction | undefined,
    batch: Batch,
    program: Program,
  ) {
    this.program = program;
    this.slot = task[TaskField.slot];
    this.key = task[TaskField.key];
    this.fn = fn;
    this.hash = hash;
    this.task = task;
    this.batch = batch;
  }

  /**
   * Marks the task as ended, and releases its inputs. A timer that the task has set may keep this object
   * alive for a long time.
   */
  end(): void { // hot: per task
    this.isEnded = true;
    this.batch = NO_BATCH;
    this.viewed = undefined;
    this.clientEnd?.ended.resolve();
  }

  /**
   * Whether the stop checks inserted into the task's loops may throw. A task with a client gets its
   * cancellation or time-out error only once, from a wait or a stop check, and may then clean up undisturbed.
   */
  get isStoppable(): boolean { // hot: per task
    return !this.isEnded && this.clientEnd?.isSpared !== true;
  }

  /** The task's optional fields, if it has any. */
  get extras(): PackedExtras | undefined { // hot: per task
    return this.task.length > TaskField.extras ? this.task[TaskField.extras] : undefined;
  }

  /** Whether the task may start again if its outcome is lost. */
  get mayRerun(): boolean {
    return this.extras?.rerun !== false;
  }

  /** Whether the task must run alone, because it is suspected of a crash. */
  get isAlone(): boolean {
    return this.extras?.alone === true;
  }

  /** Key of the task that must run directly before this one; see `ExecutionRequest.after`. */
  get after(): Key | undefined {
    return this.extras?.after;
  }

  /** Time-out in milliseconds. */
  get timeout(): number {
    return this.extras?.timeout ?? Infinity;
  }

  /** Returns the error that stops this task. Every call returns the same object. */
  stopError(order: number): Error {
    return this.#stopError ??= (order & StopRequest.timeout) === 0
      ? cancelledError(this.key)
      : timeoutError(this.key, this.timeout);
  }
}

/** The object that `currentTask()` returns to a task. */
export class TaskInfo implements CurrentTask, CachedTaskInfo {
  readonly #run: TaskRun;
  readonly #slots: Slots;
  readonly #controller = new AbortController();
  readonly #settings: TaskSettings;
  /** Taken now, because `retryAfter` may be called from a callback that belongs to another task. */
  readonly #channel = findTaskServices()?.channel();
  readonly worker: Address;

  /** `slots` has the task's stop request. */
  constructor(run: TaskRun, slots: Slots, settings: TaskSettings) {
    this.#run = run;
    this.#slots = slots;
    this.#settings = settings;
    this.worker = settings.worker;
  }

  get key(): Key {
    return keyText(this.#run.key) as Key; // the key as the client program wrote it
  }

  get attempt(): number {
    return this.#run.extras?.attempt ?? 1;
  }

  get retryAfter(): CurrentTask["retryAfter"] {
    return (response) => void passOnWait(response, this.#channel);
  }

  get skipRule(): SkipRule | undefined {
    return this.#run.extras?.skipRule;
  }

  noteCacheHit(): void {
    this.#run.isCacheHit = true;
  }

  /** Polls for a stop request on each read, for functions that never yield to the event loop. */
  get signal(): AbortSignal {
    if (!this.#run.isEnded && !this.#settings.isIrreplaceable) this.#slots.setHasSignal(this.#run.slot);
    this.pollStop();
    return this.#controller.signal;
  }

  /** Aborts the signal if the task has a stop request. */
  pollStop(): void {
    if (this.#run.isEnded || this.#controller.signal.aborted) return;
    const order = this.#slots.stopRequestFor(this.#run.slot);
    if (order !== StopRequest.none) this.#controller.abort(this.#run.stopError(order));
  }
}
