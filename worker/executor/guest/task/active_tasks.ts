/**
 * The tasks that are in progress in a thread: finds the one that the calling code belongs to, and delivers
 * stop requests to it. The task loop starts and ends them.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout } from "node:timers";
import { DistributedError } from "../../../../internal/errors.ts";
import type { ClientTask } from "../../../../runtime/task_client_interface.ts";
import { NOBODY, type Slots, STOP } from "../../channel/slots.ts";
import type { CurrentTask } from "../../current_task.ts";
import type { TaskSettings } from "../../task_settings.ts";
import { announceChecks, type StopChecks } from "../guards/cancellation_checks.ts";
import { type Job, TaskInfo } from "./job.ts";

const { captureStackTrace } = Error;

/** What only the task loop can do to a task. */
interface Loop {
  secede(job: Job): void;
  failAwaited(job: Job, error: unknown): boolean;
}

/** The tasks in progress. */
export class ActiveTasks {
  /** The task that is running synchronously right now. */
  current: Job | undefined = undefined;
  /** The task that asynchronous code belongs to. */
  readonly context = new AsyncLocalStorage<Job>();
  readonly inContext: <T>(job: Job, run: () => T) => T = this.context.run.bind(this.context);
  /**
   * Returns the task that started the calling code, even if that task has ended; undefined if there is none.
   */
  readonly origin: () => Job | undefined = this.context.getStore.bind(this.context);
  /** Asynchronous tasks in progress that have not seceded. */
  readonly awaited = new Set<Job>();
  /** Asynchronous tasks in progress that have seceded. */
  readonly seceded = new Set<Job>();
  /**
   * A task that has just ended because a stop check threw in it. Until the next event-loop turn, stop checks
   * also throw in any asynchronous code that this task left running.
   */
  #justStopped: Job | undefined = undefined;
  readonly #slots: Slots;
  readonly #settings: TaskSettings;
  readonly #loop: Loop;
  readonly #checks: StopChecks;

  /** Defines the globals of the stop checks. */
  constructor(slots: Slots, settings: TaskSettings, loop: Loop) {
    this.#slots = slots;
    this.#settings = settings;
    this.#loop = loop;
    const flag = slots.stops;
    this.#checks = { flag, error: () => this.#stopError(this.#checks.error), look: () => this.#checkStop() };
    announceChecks(this.#checks);
  }

  /** Number of asynchronous tasks in progress. */
  get asyncCount(): number {
    return this.awaited.size + this.seceded.size;
  }

  /** Slot of the task that the calling code belongs to; -1 if there is none, or it has ended. */
  get slot(): number {
    return this.caller()?.slot ?? -1;
  }

  /** Implements `currentTask()` for the calling code. */
  currentTask(): CurrentTask | undefined {
    const job = this.caller();
    if (job === undefined) return undefined;
    return job.info ??= new TaskInfo(job, this.#slots, this.#settings);
  }

  /** Aborts the signal of an asynchronous task that must stop. A synchronous task polls the slots instead. */
  interrupt(slot: number): void {
    for (const jobs of [this.awaited, this.seceded]) {
      for (const job of jobs) {
        if (job.slot !== slot) continue;
        this.inContext(job, () => job.info?.pollStop());
        this.#notifyIfDue(job);
        // If the thread can't be replaced, fail the task, but only after the grace period. Stop checks can
        // interrupt the task's remaining code only as long as the loop still awaits the task.
        if (this.#settings.isIrreplaceable) {
          setTimeout(() => this.#loop.failAwaited(job, undefined), this.#settings.grace);
        }
      }
    }
  }

  #notifyIfDue(job: Job): void {
    if (this.#slots.isDue(job.slot)) job.clientEnd?.stopped.resolve();
  }

  /**
   * Keeps a task with a client from being interrupted again, so that it can clean up; see
   * {@linkcode Job.isStoppable}.
   */
  #spare(job: Job): void {
    if (job.clientEnd === undefined || job.isEnded || this.#settings.isIrreplaceable) return;
    job.clientEnd.isSpared = true;
    this.noteRunner();
  }

  /** Publishes which task owns the running code: the synchronous task, or else the only asynchronous one. */
  noteRunner(): void { // hot: per task
    let job = this.current;
    if (job === undefined && this.asyncCount === 1) {
      [job] = this.awaited.size === 1 ? this.awaited : this.seceded;
    }
    this.#slots.setRunner(job?.isStoppable === true ? job.slot : NOBODY);
  }

  /** Records that the calling task opens a client, and returns what that client needs to know. */
  noteClient(): ClientTask {
    const job = this.caller();
    if (job === undefined) {
      throw new DistributedError("NO_TASK", "Cannot create a client for a task that has already ended");
    }
    const { stopped, ended, finishers } = job.clientEnd ??= {
      isSpared: false,
      stopped: Promise.withResolvers(),
      ended: Promise.withResolvers(),
      finishers: [],
    };
    this.#notifyIfDue(job);
    return {
      stopped: stopped.promise,
      ended: ended.promise,
      spare: () => this.#spare(job),
      secede: () => this.#loop.secede(job),
      beforeEnd: (finish) => void finishers.push(finish),
    };
  }

  /** Returns the task that the calling code belongs to. */
  caller(): Job | undefined {
    const job = this.current ?? this.origin();
    return job?.isEnded === true ? undefined : job;
  }

  /**
   * Returns the error for a loop that must stop. Loops that an earlier task left running are stopped too.
   *
   * @param check The function that the loop called. It must be on the stack, or V8 searches the whole stack
   * for it.
   */
  #stopError(check: () => unknown): Error {
    const job = this.caller();
    const error = job?.stopError(this.#slots.stopRequestFor(job.slot)) ??
      new Error("Stopped a loop that a finished task left running, because its thread is needed");
    captureStackTrace(error, check); // start the trace at the user's loop
    if (job !== undefined) {
      job.wasInterrupted = true;
      this.#notifyIfDue(job);
      this.#spare(job);
    }
    return error;
  }

  /** The slow path of a stop check: throws if the calling task, or the whole thread, must stop. */
  #checkStop(): void {
    this.#slots.setHeapCheck(false);
    const job = this.current ?? this.origin();
    const shouldStop = job !== undefined &&
      (job.isStoppable ? this.#slots.isDue(job.slot) : job === this.#justStopped);
    if (shouldStop || this.#slots.isClosing) throw this.#stopError(this.#checks.look);
  }

  /** Publishes the owner of the running code after an asynchronous task has ended, and was removed. */
  noteEnded(job: Job): void {
    // Also stop any asynchronous code that an interrupted task left running. It may loop in microtasks, and
    // would starve the event loop.
    if (job.wasInterrupted) this.#justStopped = job;
    if (job.wasInterrupted && this.asyncCount === 0) this.#slots.setRunner(STOP);
    else this.noteRunner();
  }

  /** Called at the start of each of the loop's event-loop turns. */
  noteTurn(): void {
    if (this.#justStopped !== undefined) this.noteRunner();
    this.#justStopped = undefined;
  }
}
