/**
 * The tasks that are in progress in a thread: finds the one that the calling code belongs to, and delivers
 * stop requests to it. The task loop starts and ends them.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout } from "node:timers";
import { DistributedError } from "../../../../internal/errors.ts";
import type { ClientTask } from "../../../../runtime/task_client_interface.ts";
import { NOBODY, type Slots, STOP, YIELD } from "../../channel/slots.ts";
import type { CurrentTask } from "../../current_task.ts";
import type { TaskSettings } from "../../task_settings.ts";
import { announceChecks, type StopChecks } from "../guards/cancellation_checks.ts";
import type { TaskSampler } from "../profiling/task_sampler.ts";
import { TaskInfo, type TaskRun } from "./task_run.ts";

const { captureStackTrace } = Error;

/** What only the task loop can do to a task. */
interface Loop {
  secede(run: TaskRun): void;
  failAwaited(run: TaskRun, error: unknown): boolean;
}

/** The tasks in progress. */
export class ActiveTasks {
  /** The task that is running synchronously right now. */
  current: TaskRun | undefined = undefined;
  /** The task that asynchronous code belongs to. */
  readonly context = new AsyncLocalStorage<TaskRun>();
  readonly inContext: <T>(run: TaskRun, call: () => T) => T = this.context.run.bind(this.context);
  /**
   * Returns the task that started the calling code, even if that task has ended; undefined if there is none.
   */
  readonly origin: () => TaskRun | undefined = this.context.getStore.bind(this.context);
  /** Asynchronous tasks in progress that have not seceded. */
  readonly awaited = new Set<TaskRun>();
  /** Asynchronous tasks in progress that have seceded. */
  readonly seceded = new Set<TaskRun>();
  /**
   * A task that has just ended because a stop check threw in it. Until the next event-loop turn, stop checks
   * also throw in any asynchronous code that this task left running.
   */
  #justStopped: TaskRun | undefined = undefined;
  readonly #slots: Slots;
  readonly #settings: TaskSettings;
  readonly #loop: Loop;
  readonly #sampler: TaskSampler;
  readonly #checks: StopChecks;

  /** Defines the globals of the stop checks. */
  constructor(slots: Slots, settings: TaskSettings, loop: Loop, sampler: TaskSampler) {
    this.#sampler = sampler;
    this.#slots = slots;
    this.#settings = settings;
    this.#loop = loop;
    const flag = slots.stops;
    this.#checks = {
      flag,
      error: () => this.#stopError(this.#checks.error),
      look: () => this.#checkStop(),
      sample: () => this.yieldToSampler(),
    };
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
    const run = this.caller();
    if (run === undefined) return undefined;
    return run.info ??= new TaskInfo(run, this.#slots, this.#settings);
  }

  /** Aborts the signal of an asynchronous task that must stop. A synchronous task polls the slots instead. */
  interrupt(slot: number): void {
    for (const runs of [this.awaited, this.seceded]) {
      for (const run of runs) {
        if (run.slot !== slot) continue;
        this.inContext(run, () => run.info?.pollStop());
        this.#notifyIfDue(run);
        // If the thread can't be replaced, fail the task, but only after the grace period. Stop checks can
        // interrupt the task's remaining code only as long as the loop still awaits the task.
        if (this.#settings.isIrreplaceable) {
          setTimeout(() => this.#loop.failAwaited(run, undefined), this.#settings.grace);
        }
      }
    }
  }

  #notifyIfDue(run: TaskRun): void {
    if (this.#slots.isDue(run.slot)) run.clientEnd?.stopped.resolve();
  }

  /**
   * Keeps a task with a client from being interrupted again, so that it can clean up; see
   * {@linkcode TaskRun.isStoppable}.
   */
  #spare(run: TaskRun): void {
    if (run.clientEnd === undefined || run.isEnded || this.#settings.isIrreplaceable) return;
    run.clientEnd.isSpared = true;
    this.noteRunner();
  }

  /** Publishes which task owns the running code: the synchronous task, or else the only asynchronous one. */
  noteRunner(): void { // hot: per task
    let run = this.current;
    if (run === undefined && this.asyncCount === 1) {
      [run] = this.awaited.size === 1 ? this.awaited : this.seceded;
    }
    this.#slots.setRunner(run?.isStoppable === true ? run.slot : NOBODY);
  }

  /** Lets the sampler take its command, and the running loop go on. */
  yieldToSampler(): void {
    this.#sampler.obey();
    if (this.#slots.stops[0] === YIELD) this.noteRunner();
  }

  /** Records that the calling task opens a client, and returns what that client needs to know. */
  noteClient(): ClientTask {
    const run = this.caller();
    if (run === undefined) {
      throw new DistributedError("NO_TASK", "Cannot create a client for a task that has already ended");
    }
    const { stopped, ended, finishers } = run.clientEnd ??= {
      isSpared: false,
      stopped: Promise.withResolvers(),
      ended: Promise.withResolvers(),
      finishers: [],
    };
    this.#notifyIfDue(run);
    return {
      stopped: stopped.promise,
      ended: ended.promise,
      spare: () => this.#spare(run),
      secede: () => this.#loop.secede(run),
      beforeEnd: (finish) => void finishers.push(finish),
    };
  }

  /** Returns the task that the calling code belongs to. */
  caller(): TaskRun | undefined {
    const run = this.current ?? this.origin();
    return run?.isEnded === true ? undefined : run;
  }

  /**
   * Returns the error for a loop that must stop. Loops that an earlier task left running are stopped too.
   *
   * @param check The function that the loop called. It must be on the stack, or V8 searches the whole stack
   * for it.
   */
  #stopError(check: () => unknown): Error {
    const run = this.caller();
    const error = run?.stopError(this.#slots.stopRequestFor(run.slot)) ??
      new Error("Stopped a loop that a finished task left running, because its thread is needed");
    captureStackTrace(error, check); // start the trace at the user's loop
    if (run !== undefined) {
      run.wasInterrupted = true;
      this.#notifyIfDue(run);
      this.#spare(run);
    }
    return error;
  }

  /** The slow path of a stop check: throws if the calling task, or the whole thread, must stop. */
  #checkStop(): void {
    this.#slots.setHeapCheck(false);
    this.yieldToSampler();
    const run = this.current ?? this.origin();
    const shouldStop = run !== undefined &&
      (run.isStoppable ? this.#slots.isDue(run.slot) : run === this.#justStopped);
    if (shouldStop || this.#slots.isClosing) throw this.#stopError(this.#checks.look);
  }

  /** Publishes the owner of the running code after an asynchronous task has ended, and was removed. */
  noteEnded(run: TaskRun): void {
    // Also stop any asynchronous code that an interrupted task left running. It may loop in microtasks, and
    // would starve the event loop.
    if (run.wasInterrupted) this.#justStopped = run;
    if (run.wasInterrupted && this.asyncCount === 0) this.#slots.setRunner(STOP);
    else this.noteRunner();
  }

  /** Called at the start of each of the loop's event-loop turns. */
  noteTurn(): void {
    if (this.#justStopped !== undefined) this.noteRunner();
    this.#justStopped = undefined;
  }
}
