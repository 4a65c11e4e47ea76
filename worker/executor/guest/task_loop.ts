/**
 * The loop of an executor thread: it takes batches of tasks, runs them one after the other, and reports their
 * outcomes. Asynchronous tasks can overlap.
 */

import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import { DistributedError } from "../../../internal/errors.ts";
import { isPromiseLike } from "../../../internal/async/promise_like.ts";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import { NO_PROGRAM } from "../../../protocol/messages/types/programs.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";
import type { SlicedFrame, SlicedPayload } from "../../../protocol/msgpack/sliced_payload.ts";
import { typenameOf } from "../../../protocol/values/serialize.ts";
import { type Builtins, type Change, isArrayIterationIntact } from "./guards/builtins.ts";
import { Program } from "./programs/program.ts";
import type { ThreadOwner } from "./programs/thread_owner.ts";
import type { ThreadTimeZone } from "./programs/time_zone.ts";
import { isReschedule, skippedInputsOf } from "../reschedule.ts";
import { BatchQueue } from "./batch_queue.ts";
import { ActiveTasks } from "./task/active_tasks.ts";
import { type Batch, TaskRun } from "./task/task_run.ts";
import { encodeResult, readResult } from "./encode_result.ts";
import type { RunnerFiles } from "./memory/runner_files.ts";
import { FilePayload } from "../../../runtime/memory/file_frames.ts";
import { MEASURE_MS } from "./memory/thread_governor.ts";
import { shareCapturedBy } from "./functions/closure_function.ts";
import { callImportedBy, classesOf, inputUseOfFunction } from "./functions/load_function.ts";
import { FunctionCache } from "./functions/function_cache.ts";
import { explainImportError, isFailedDownload, needsNewThread } from "./modules/import_errors.ts";
import { explainPermissionError } from "./guards/missing_permission.ts";
import { type IoPauses, LONG_MS } from "./io_pauses.ts";
import { OutcomeBatch } from "./outcome_batch.ts";
import type { RunTasks, ThreadReport } from "../channel/messages.ts";
import {
  frameView,
  OutcomeKind,
  type PackedTask,
  type PackedTasks,
  TaskField,
} from "../channel/batch_format.ts";
import { NOBODY, SECEDED_MAX, type Slots, SlotState, StopRequest } from "../channel/slots.ts";
import type { WorkTracker } from "./pending_work/work_tracker.ts";
import { RunSpans } from "./task/run_spans.ts";
import { TaskSampler } from "./profiling/task_sampler.ts";
import { WaitMeter } from "./task/wait_meter.ts";
import { SeriesLimits } from "./task/series_limits.ts";
import { CHECKS, SHARED_CHECKS } from "./guards/cancellation_checks.ts";
import { type ArgumentParts, checkViewed, decodeArguments, functionOf } from "./inputs/task_arguments.ts";
import type { TaskSettings } from "../task_settings.ts";
import { callLater, callWithin } from "./guards/sync_timeout.ts";

/** Maximum milliseconds that outcomes are buffered. They are flushed before any task that may take longer. */
const BATCH_MS = 1;
/** Milliseconds of run time above which the outcome of an asynchronous task is not buffered. */
const UNBATCHED_MS = 500;
/**
 * Milliseconds between checks of the built-ins while tasks are queued. The checks take up to 5 % of the time.
 */
const INSPECTION_MS = 3;
/**
 * Milliseconds between checks of the built-ins when tasks arrive one at a time. The CPU cache is cold in that
 * case, so a check takes 0.2 ms, and would delay the task's result. If possible, the check is deferred until
 * the thread is idle.
 */
const IDLE_INSPECTION_MS = 20;

/**
 * Fraction of the grace period after which synchronous code that has timed out is interrupted. It is below 1,
 * because the worker replaces the thread when the whole grace period is over.
 */
const GRACE_SHARE = 0.9;

/**
 * Number of microtasks for which a task's last outcome is held. An unawaited function often awaits a few
 * settled promises before it starts its work, which must be reported first. The number is limited, because
 * such a function may also loop forever.
 */
const SETTLE_TURNS = 32;

const now = performance.now.bind(performance);

/** A task whose function returned at the time `ended`, and whose result is on disk. */
interface Written {
  readonly run: TaskRun;
  readonly ended: number;
  readonly typename: string;
  readonly result: FilePayload;
}

/** Dependencies of a {@linkcode TaskLoop}. */
export interface TaskLoopParts<Large> extends ArgumentParts {
  /** The task table that is shared with the executor. */
  readonly slots: Slots;
  /** Settings for running tasks. */
  readonly settings: TaskSettings;
  /** Sends a report to the executor. */
  readonly post: (report: ThreadReport<Large>) => void;
  /** Whether the worker keeps large results in memory that it shares with this thread. Default: false. */
  readonly sharesResults?: boolean;
  /** Converts a large frame of a result for sending. Called before any other code runs. */
  readonly large: (frame: Uint8Array) => Large;
  /** Like `large`, for a frame in slices. Default: the frame is joined first. */
  readonly sliced?: (frame: SlicedFrame) => Large;
  /** Called when the loop starts or stops awaiting asynchronous tasks. */
  readonly onAwait: (isAwaiting: boolean) => void;
  /** Pauses the loop, so that the clients of seceded tasks can do I/O. */
  readonly pauses: IoPauses;
  /** Checks the built-ins. */
  readonly builtins: Builtins;
  /** Tells whether another program may take its turn. */
  readonly owner: ThreadOwner;
  readonly timeZone: ThreadTimeZone;
  /** Keeps the files of tasks. */
  readonly files: RunnerFiles;
  /** Holds back console output, which must be reported before the outcomes. */
  readonly output: { flush(): void };
  /** Tracks the work that tasks leave pending. */
  readonly work: WorkTracker;
}

/**
 * Runs tasks in the current thread.
 *
 * The loop's own code relies on unmodified built-ins. It checks them after the first run of a function, after
 * failures, and every few milliseconds. If a task has modified them, or if the loop's own code throws, the
 * thread runs no more tasks: it reports that it is unusable, and is replaced.
 */
export class TaskLoop<Large> {
  /** The tasks that it has started, and that have not ended. */
  readonly tasks: ActiveTasks;
  readonly #parts: TaskLoopParts<Large>;
  readonly #slots: Slots;
  readonly #settings: TaskSettings;
  readonly #functions: FunctionCache;
  readonly #outcomes: OutcomeBatch<Large>;
  readonly #meter: WaitMeter;
  readonly #sampler: TaskSampler;
  readonly #spans = RunSpans.open();
  /** Limits how many actor calls run back to back. Set only in threads that keep state, as for actors. */
  readonly #series: SeriesLimits | undefined;
  readonly #inbox = new BatchQueue();
  #queue: TaskRun[] = [];
  #next = 0;
  /** Whether the awaited task is a crash suspect that must run alone. */
  #isAlone = false;
  /** The program whose turn it is, and that of the last task that was received. */
  #program = new Program(NO_PROGRAM);
  #lastReceived = this.#program;
  /** Whether code that can change globals has run during this turn. */
  #mayHaveWritten = false;
  /** Whether earlier programs have had a turn, and the executor knows of no owner. */
  #isShared = false;
  /** Whether a task that does more than read its inputs has ended since the last `#flushSettled`. */
  #mayHaveMicrotasks = false;
  /** The task that ran last. */
  #previous: Pick<TaskRun, "key" | "hash"> | undefined = undefined;
  /** Whether {@linkcode TaskLoop.#run} is running or scheduled. */
  #isScheduled = false;
  /** Milliseconds for which the last task blocked seceded tasks, if at least `LONG_MS`; else 0. */
  #heldMs = 0;
  #isUnusable = false;
  /** When the built-ins were last checked. */
  #inspectedAt = 0;
  /** Whether the built-ins were checked after the last task. */
  #isInspected = true;
  #flushTimer: ReturnType<typeof setTimeout> | undefined = undefined;
  #inspectionTimer: ReturnType<typeof setTimeout> | undefined = undefined;
  /** Whether a task has ended since the governor was last asked to collect. */
  #hasEnded = false;
  /** Tasks that have returned, and whose results are on disk until the next turn. */
  readonly #written: Written[] = [];

  /** Creates an idle loop, and defines the globals of the stop checks. */
  constructor(parts: TaskLoopParts<Large>) {
    this.#parts = parts;
    this.#outcomes = new OutcomeBatch(parts.large, parts.sliced);
    this.#slots = parts.slots;
    this.#settings = parts.settings;
    this.#series = parts.settings.keepsState ? new SeriesLimits() : undefined;
    const { loopChecks, tasksPerThread } = parts.settings;
    const texts = tasksPerThread > 1 ? SHARED_CHECKS : CHECKS;
    this.#functions = new FunctionCache(loopChecks ? texts : undefined);
    this.#sampler = new TaskSampler(parts.slots, parts.settings, parts.post);
    this.tasks = new ActiveTasks(parts.slots, parts.settings, this, this.#sampler);
    this.#meter = new WaitMeter(this.tasks.origin);
    callImportedBy(callLater);
    shareCapturedBy((values) => {
      const run = this.tasks.caller();
      return run && parts.inputs.captured(run, inputUseOfFunction(functionOf(run)), values);
    });
  }

  /** The program that the calling code belongs to, even if its task has ended. */
  get program(): Program {
    return (this.tasks.current ?? this.tasks.origin())?.program ?? this.#program;
  }

  /** Lets the next task start while `run` waits for other tasks. */
  secede(run: TaskRun | undefined): void {
    if (run === undefined || run.hasSeceded || run.isEnded) return;
    if (this.tasks.seceded.size >= SECEDED_MAX) throw tooManyWaiting();
    run.hasSeceded = true;
    if (this.tasks.awaited.delete(run)) this.tasks.seceded.add(run);
    if (run.isAlone) this.#isAlone = false;
    this.#parts.post({ op: "secede", slot: run.slot });
    this.tasks.context.exit(() => this.#runSoon()); // the next task must not inherit this task's context
  }

  /** Queues a batch of tasks. */
  handle(batch: RunTasks): void {
    this.#inbox.add(batch);
    if (this.tasks.awaited.size < this.#settings.tasksPerThread) this.#runSoon();
  }

  /** Reports the outcomes so far. */
  flush(): void {
    if (this.#flushTimer !== undefined) clearTimeout(this.#flushTimer);
    this.#flushTimer = undefined;
    this.#parts.output.flush();
    this.#parts.work.flush();
    if (this.#outcomes.size === 0) return;
    this.#parts.post(this.#outcomes.take());
  }

  #take({ text, bytes }: RunTasks): void {
    const packed = JSON.parse(text) as PackedTasks;
    const { functions, values, reused, files, tasks, bodies, forgotten } = packed;
    for (let i = 0; i < forgotten.length; i++) this.#functions.release(forgotten[i] as FunctionHash);
    for (let i = 0; i < bodies.length; i += 3) {
      const hash = functions[bodies[i] as number] as FunctionHash;
      this.#functions.add(hash, frameView(bytes, bodies[i + 1] as number, bodies[i + 2] as number));
    }
    const batch: Batch = { bytes, values, reused, files };
    if (this.#next > 0) { // drop finished tasks, or a thread that is never idle would retain them
      this.#queue = this.#queue.slice(this.#next);
      this.#next = 0;
    }
    const loaded = functions.map((hash) => this.#functions.get(hash));
    for (let i = 0; i < tasks.length; i++) { // hot: per task
      const task = tasks[i] as PackedTask;
      const extras = task[TaskField.extras], fn = task[TaskField.function];
      const id = extras?.program;
      if (id !== undefined) this.#lastReceived = id === this.#program.id ? this.#program : new Program(id);
      this.#queue.push(
        new TaskRun(task, functions[fn] as FunctionHash, loaded[fn], batch, this.#lastReceived),
      );
    }
  }

  /**
   * Schedules the loop in its own event-loop turn. Deno reports a heap overflow only there, and hangs the
   * thread if one happens in a message handler or a microtask.
   */
  #runSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      try {
        this.#run();
      } catch (error) {
        this.#markUnusable(`internal error in the task loop: ${String(error)}`, undefined);
      }
    });
  }

  #run(): void {
    this.#parts.governor.ledger.setBusy(true);
    this.tasks.noteTurn();
    this.#parts.inputs.noteOtherCode(); // user timers and promises may have run between turns
    this.#reportWritten();
    this.#runQueue();
    if (this.#heldMs > 0) return this.#pause();
    this.#isScheduled = false;
    if (this.#written.length > 0) this.#runSoon();
    else if (this.tasks.awaited.size > 0) this.#flushLater();
    else this.#onIdle();
  }

  #noteHeld({ start }: TaskRun): void {
    const ms = now() - start;
    if (ms >= LONG_MS) this.#heldMs = ms;
  }

  #pause(): void {
    if (this.tasks.awaited.size > 0) this.#flushLater();
    else this.flush();
    this.#parts.pauses.take(this.#heldMs, () => {
      this.#heldMs = 0;
      this.#isScheduled = false;
      this.#runSoon();
    });
  }

  #runQueue(): void {
    if (!this.#inbox.isEmpty) {
      if (!this.#isInspected && now() - this.#inspectedAt > IDLE_INSPECTION_MS) this.#inspect(this.#previous);
      this.#inbox.drain((batch) => this.#take(batch));
    }
    let time = now();
    while (this.#next < this.#queue.length && !this.#isUnusable && this.#heldMs === 0) { // hot: per task
      const run = this.#queue[this.#next] as TaskRun;
      if (this.#written.length > 0 || (this.tasks.awaited.size > 0 && !this.#canOverlap(run))) break;
      if (run.fn?.longest === Infinity && !this.#isInspected && this.#inspect(this.#previous)) break;
      const isOfOther = run.program !== this.#program;
      if (isOfOther && !this.#isInspected && this.#inspect(this.#previous)) break;
      this.#next++;
      if (isOfOther && !this.#turnTo(run)) continue;
      if (this.#series?.admit(run.after, now()) === false) {
        this.#outcomes.empty(run.slot, OutcomeKind.declined);
        continue;
      }
      // Report earlier outcomes first. This task may block or crash the thread, and the earlier tasks can't
      // be rerun.
      if (this.#settings.keepsState) this.flush();
      if (this.#hasEnded) this.#collectIfDue(time);
      if (!this.#claim(run)) {
        this.#outcomes.empty(run.slot, OutcomeKind.skipped);
        continue;
      }
      if (this.#outcomes.size > 0 && (run.fn === undefined || run.fn.mayOutlast(BATCH_MS))) this.flush();
      if (this.tasks.asyncCount === 0) this.#begin(run);
      else this.#beginOverlapping(run);
      if (run.fn?.onlyReads !== true) {
        this.#parts.inputs.noteOtherCode();
        this.#mayHaveWritten = true;
      }
      if (this.tasks.seceded.size > 0) this.#noteHeld(run);
      time = now();
      if (this.#outcomes.age(time) > BATCH_MS) this.flush();
    }
    if (this.#next === this.#queue.length || this.#isUnusable) {
      this.#queue = [];
      this.#next = 0;
    }
  }

  /** Begins the turn of a task's program. If the thread belongs to another, declines the task instead. */
  #turnTo({ program, slot }: TaskRun): boolean {
    if (!this.#parts.owner.isOwnedBy(this.#program, this.#mayHaveWritten)) {
      this.#isShared = this.#previous !== undefined;
      this.#program = program;
      this.#mayHaveWritten = false;
      return true;
    }
    const before = Atomics.compareExchange(this.#slots.states, slot, SlotState.queued, SlotState.withdrawn);
    if (before === SlotState.queued) this.#outcomes.empty(slot, OutcomeKind.foreign, this.#program.id);
    else this.#outcomes.empty(slot, OutcomeKind.skipped);
    return false;
  }

  /** Reports an owner unasked. Earlier programs would otherwise keep the thread after it has left. */
  #reportOwner(): void {
    if (this.#isUnusable || !this.#parts.owner.isOwnedBy(this.#program, this.#mayHaveWritten)) return;
    this.#isShared = false;
    this.#outcomes.empty(NOBODY, OutcomeKind.foreign, this.#program.id);
    this.flush();
  }

  /** Lets the governor free what ended tasks have left. Before a task, its inputs would count as garbage. */
  #collectIfDue(time: number): void { // hot: per task
    this.#hasEnded = false;
    this.#parts.governor.betweenTasks(time);
  }

  /** Marks a task as started. Returns false if it was withdrawn. */
  #claim(run: TaskRun): boolean { // hot: per task
    const { slot } = run;
    run.start = now();
    // Write the start time first: the main thread treats it as valid as soon as the state is `begun`.
    this.#slots.begins[slot] = run.start;
    const before = Atomics.compareExchange(this.#slots.states, slot, SlotState.queued, SlotState.begun);
    return before === SlotState.queued;
  }

  /** Whether a task may start while the awaited tasks are in progress. */
  #canOverlap(run: TaskRun): boolean {
    return this.tasks.awaited.size < this.#settings.tasksPerThread && !run.isAlone && !this.#isAlone;
  }

  /** Called when the queue is empty: flushes outcomes, and schedules idle work. */
  #onIdle(): void {
    if (this.#previous !== undefined) { // keep only the key and hash, to release the task's inputs
      this.#previous = { key: this.#previous.key, hash: this.#previous.hash };
    }
    this.#flushSettled();
    if (this.#hasEnded) this.#collectIfDue(now());
    this.#parts.governor.ledger.setBusy(false);
    this.#inspectionTimer ??= setTimeout(() => {
      this.#inspectionTimer = undefined;
      if (this.#isScheduled || this.tasks.awaited.size > 0) return;
      if (!this.#isInspected) this.#inspect(this.#previous);
      if (this.#isShared) this.#reportOwner();
      const isIdle = () => !this.#isScheduled && this.tasks.awaited.size === 0;
      this.#parts.governor.whenIdle(isIdle);
      this.#parts.files.whenIdle(isIdle);
    }, IDLE_INSPECTION_MS / 2).unref();
  }

  /** Flushes outcomes; after `SETTLE_TURNS` if their tasks may have left microtasks. */
  #flushSettled(): void { // hot: per batch
    if (!this.#mayHaveMicrotasks) return this.flush();
    this.#mayHaveMicrotasks = false;
    void (async () => {
      try {
        for (let turn = 0; turn < SETTLE_TURNS; turn++) await null;
        this.flush();
      } catch (error) {
        this.#markUnusable(`internal error in the task loop: ${String(error)}`, undefined);
      }
    })();
  }

  /** Flushes outcomes soon, while asynchronous tasks are in progress. */
  #flushLater(): void {
    if (this.#outcomes.size === 0) return;
    if (this.#settings.keepsState) return this.flush(); // don't wait: a user's timer may block the thread
    const { builtins } = this.#parts;
    // Flush only if the built-ins are intact. A running task may have patched them temporarily, so they are
    // not restored, and the outcomes wait until that task ends.
    this.#flushTimer ??= setTimeout(() => builtins.isIntact() && this.flush(), BATCH_MS);
  }

  /** Runs a task. It continues asynchronously if its function returns a promise, or has called an actor. */
  #begin(run: TaskRun): void { // hot: per task
    this.tasks.current = run;
    this.tasks.noteRunner();
    try {
      const value = this.#callWithClasses(run);
      if (!isPromiseLike(value) && run.clientEnd === undefined) return this.#succeed(run, value);
      this.tasks.current = undefined;
      void this.#await(run, value);
    } catch (error) {
      if (run.clientEnd === undefined) return this.#fail(run, error);
      this.tasks.current = undefined;
      void this.#await(run, Promise.reject(error));
    }
  }

  #beginOverlapping(run: TaskRun): void {
    this.#meter.noteOverlap(run);
    this.#begin(run);
    this.#meter.exclude(run.start);
  }

  /** Calls the task's function, once the classes that its arguments may have are loaded. */
  #callWithClasses(run: TaskRun): unknown { // hot: per task
    const classes = classesOf(functionOf(run));
    if (run.fn?.timeZone !== undefined) this.#parts.timeZone.use(run.fn.timeZone);
    if (classes === undefined) return this.#call(run);
    const call = () => run.isEnded ? undefined : this.#call(run);
    return this.tasks.inContext(run, () => classes.run(call, () => this.#parts.inputs.clear()));
  }

  /**
   * Calls the task's function in an async context that identifies everything the task starts. Only this
   * method refers to the arguments, so they can be freed before the result is serialized.
   */
  #call(run: TaskRun): unknown { // hot: per task
    const fn = this.#spans?.around(run, functionOf(run)) ?? functionOf(run);
    const args = decodeArguments(run, this.#parts);
    run.called = now();
    const { timeout } = run;
    if (timeout === Infinity) return this.tasks.inContext(run, () => fn(...args));
    const most = timeout + GRACE_SHARE * this.#settings.grace;
    const onTimeout = () => run.stopError(StopRequest.timeout);
    return this.tasks.inContext(run, () => callWithin(most, () => fn(...args), onTimeout));
  }

  async #await(run: TaskRun, promise: unknown): Promise<void> {
    const { onAwait } = this.#parts;
    (run.hasSeceded ? this.tasks.seceded : this.tasks.awaited).add(run);
    this.tasks.noteRunner();
    this.#isAlone = run.isAlone && !run.hasSeceded;
    const since = now();
    if (this.tasks.asyncCount === 1) {
      onAwait(true);
      this.#meter.noteFirst(run, since);
    }
    try {
      try {
        const value = await promise;
        if (run.clientEnd !== undefined) await this.#finishClients(run);
        if (run.isEnded) return; // `failAwaited` has already failed the task
        const settled = now();
        run.waited = this.#meter.waitOf(run, since, settled);
        this.#succeed(run, value);
        if (this.tasks.asyncCount > 1) this.#meter.exclude(settled);
      } catch (error) {
        if (run.clientEnd !== undefined) await this.#finishClients(run).catch(() => {}); // `error` came first
        if (run.isEnded) return;
        this.#meter.waitOf(run, since, now()); // or another task would be charged for its computing
        this.#fail(run, error);
      }
      this.#forgetAwaited(run);
    } catch (error) {
      this.#markUnusable(`internal error in the task loop: ${String(error)}`, undefined);
    }
  }

  /** Waits for the unawaited subtasks and actor calls of a task that has settled, unless it must stop. */
  async #finishClients(run: TaskRun): Promise<void> {
    const finishers = run.clientEnd?.finishers ?? [];
    while (finishers.length > 0 && !run.isEnded && !this.#slots.mustStop(run.slot)) {
      await this.tasks.inContext(run, finishers.pop() as () => Promise<void>);
    }
  }

  #forgetAwaited(run: TaskRun): void {
    if (this.tasks.awaited.delete(run)) {
      this.#isAlone = false;
      // Count the task's run as time for which seceded tasks were blocked, since it may have blocked the
      // thread after an `await`. Skip that if several tasks may run per thread, because such tasks mostly
      // wait.
      if (this.tasks.seceded.size > 0 && this.#settings.tasksPerThread === 1) this.#noteHeld(run);
    } else this.tasks.seceded.delete(run);
    this.tasks.noteEnded(run);
    if (this.tasks.asyncCount === 0) {
      this.#meter.unhook();
      this.#parts.onAwait(false);
    }
    // Report the outcome now if no queued task is left to trigger a flush. Do so too if the task can't be
    // rerun or was long, because a user's timer may block the thread before the next flush.
    const isUrgent = this.#settings.keepsState || now() - run.start > UNBATCHED_MS;
    if (this.#next === this.#queue.length || isUrgent) this.#flushSettled();
    this.#runSoon();
  }

  /** Fails an asynchronous task that is in progress. Returns false if the task is not in progress. */
  failAwaited(run: TaskRun, error: unknown): boolean {
    if (run.isEnded || !(this.tasks.awaited.has(run) || this.tasks.seceded.has(run))) return false;
    this.#fail(run, error);
    this.tasks.context.exit(() => this.#forgetAwaited(run)); // the loop's timers are not this task's work
    return true;
  }

  #succeed(run: TaskRun, value: unknown): void {
    if (this.#slots.mustStop(run.slot)) return this.#stop(run, undefined);
    if (this.#settings.validate) checkViewed(run);
    this.#isInspected = false;
    const isDue = run.fn === undefined || run.fn.longest > INSPECTION_MS ||
      (run.start - this.#inspectedAt > INSPECTION_MS && this.#next < this.#queue.length);
    if ((isDue || !isArrayIterationIntact()) && this.#inspect(run)?.isRepaired === false) return;
    const ended = now();
    if (run.called - run.start >= MEASURE_MS) this.#parts.governor.afterCall();
    const classes = classesOf(functionOf(run));
    const result = classes === undefined
      ? encodeResult(run, value, this.#parts)
      : classes.encoding(() => encodeResult(run, value, this.#parts));
    if (!(result instanceof FilePayload)) return this.#report(run, ended, typenameOf(value), result);
    // Finish in the next turn, when no stack frame or promise refers to the value.
    this.#written.push({ run, ended, typename: typenameOf(value), result });
    this.tasks.current = undefined;
    this.tasks.noteRunner();
  }

  /** Reports the results that are on disk, after freeing their originals if memory is short. */
  #reportWritten(): void {
    const { governor, files } = this.#parts;
    while (this.#written.length > 0) {
      const { run, ended, typename, result } = this.#written.shift() as Written;
      try {
        if (!governor.mayCopy(run.files?.written ?? 0)) governor.afterWriting();
        this.#report(run, ended, typename, files.areAdopted ? result : readResult(run, result, governor));
      } catch (error) {
        this.#fail(run, error);
      }
    }
  }

  // hot: per task
  #report(run: TaskRun, ended: number, typename: string, result: Serialized | SlicedPayload): void {
    const stop = now();
    run.fn?.ran(stop - run.start);
    this.#outcomes.success(run, ended, stop, typename, result);
    if (run.files !== undefined && result instanceof FilePayload) this.#parts.files.release(run, result);
    this.#series?.noteResult(run.key, result.nbytes);
    this.#end(run);
    if (this.#outcomes.hasLarge) this.flush(); // before the task's code can modify the result
  }

  #fail(run: TaskRun, error: unknown): void {
    if (this.#slots.mustStop(run.slot)) return this.#stop(run, error);
    if (this.#inspect(run)?.isRepaired === false) return;
    const stop = now();
    run.fn?.ran(stop - run.start);
    if (isReschedule(error)) {
      this.#outcomes.empty(run.slot, OutcomeKind.rescheduled, skippedInputsOf(error)?.join());
    } else if (needsNewThread(error) && this.#previous !== undefined && this.#isExpendable(run)) {
      this.#outcomes.empty(run.slot, OutcomeKind.rescheduled);
      this.#markUnusable("it has other versions of a task's packages", undefined);
    } else {
      explainPermissionError(error, this.#settings.permissions, this.#settings.localCluster);
      explainImportError(error);
      this.#outcomes.failure(run.slot, run.start, stop, error);
      if (isFailedDownload(error) && this.#isExpendable(run)) {
        this.#markUnusable("a download failed", undefined);
      }
    }
    this.#end(run, error);
  }

  /** Whether replacing the thread after `run` would lose no state and no other task. */
  #isExpendable(run: TaskRun): boolean {
    const { keepsState, isIrreplaceable } = this.#settings;
    return !keepsState && !isIrreplaceable &&
      [...this.tasks.awaited, ...this.tasks.seceded].every((one) => one === run);
  }

  /**
   * Finishes a task that was asked to stop; `error` is what it threw, if anything. A task that was stopped
   * only because its thread is closing gets no outcome, and runs again elsewhere.
   */
  #stop(run: TaskRun, error: unknown): void {
    this.#parts.work.noteStopped(run);
    const order = this.#slots.stopRequestFor(run.slot);
    if (order === StopRequest.none) return this.#end(run);
    if (this.#inspect(run)?.isRepaired === false) return;
    const reason = run.stopError(order);
    // Attach the thrown error as the cause only after a time-out. Nobody sees the error of a cancelled task,
    // and thousands of cancelled tasks may have to stop within the grace period.
    const isSeen = (order & StopRequest.timeout) !== 0;
    if (isSeen && error !== undefined && error !== reason) reason.cause ??= error;
    this.#outcomes.failure(run.slot, run.start, now(), reason);
    this.#end(run, reason);
  }

  #end(run: TaskRun, error?: unknown): void {
    this.#spans?.end(run, error);
    Atomics.store(this.#slots.states, run.slot, SlotState.finished);
    if (run.files !== undefined) this.#parts.files.release(run);
    run.end();
    this.#parts.work.noteEnded(run, error !== undefined);
    // An actor's reply is not held: leftover code could block the thread, and the call can't be repeated.
    this.#mayHaveMicrotasks ||= run.fn?.onlyReads !== true && !this.#settings.keepsState;
    this.tasks.current = undefined;
    this.#previous = run;
    this.#hasEnded = true;
    this.#sampler.afterTask(run.slot);
    this.tasks.noteRunner();
    // A crash of the next task must not convict a suspect, or lose the outcome of a task that can't rerun.
    if (run.isAlone || !run.mayRerun) this.flush();
  }

  /**
   * Checks the built-ins, and restores any that `run` modified. If it modified any, the thread is marked as
   * unusable, and will be replaced.
   */
  #inspect(run: Pick<TaskRun, "key" | "hash"> | undefined): Change | undefined {
    this.#inspectedAt = now();
    this.#isInspected = true;
    const change = this.#parts.builtins.repair();
    if (change === undefined) return undefined;
    const who = run === undefined ? "A task" : `Task "${run.key}"`;
    this.#markUnusable(`${who} changed ${change.name}`, run?.hash);
    return change;
  }

  /** Marks the thread as unusable, and reports that to the main thread after the last outcome. */
  #markUnusable(reason: string, functionHash: FunctionHash | undefined): void {
    if (this.#isUnusable) return;
    this.#isUnusable = true;
    // Deferred, so that the running task's outcome is reported first.
    setImmediate(() => {
      try {
        this.#reportWritten();
        this.flush();
      } finally {
        this.#parts.post({ op: "unusable", reason, functionHash });
      }
    });
  }
}

function tooManyWaiting(): DistributedError {
  return new DistributedError(
    "TOO_MANY_WAITING",
    `This task can't wait with workerClient: its thread has ${SECEDED_MAX} waiting tasks, which is the ` +
      "limit. Check that a recursion ends, let fewer tasks wait at once, or add threads or workers",
  );
}
