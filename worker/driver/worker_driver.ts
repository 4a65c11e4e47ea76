/**
 * The driver of the worker's state machine: it feeds stimuli to the machine and carries out the instructions
 * that come back. The result of an instruction becomes the next stimulus.
 */

import { crc32 } from "node:zlib";
import { assert } from "../../internal/assert.ts";
import { combineCrc32 } from "../../internal/crc32.ts";
import { DiskFullError, diskFullFrom } from "../../protocol/messages/types/disk_full.ts";
import { FilePayload } from "../../runtime/memory/file_frames.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { FailureLog } from "./failure_log.ts";
import { functionName } from "../../protocol/messages/functions/function_name.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { sum } from "../../internal/sum.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { type StoryEntry, TRANSITION } from "../../runtime/machine/story.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { Profile, Profiled } from "../../protocol/messages/monitoring/profile.ts";
import { isNative, type NativeSpec, type OpaqueSpec } from "../../protocol/messages/types/run_spec.ts";
import {
  type ComputeTask,
  inputsOf,
  type KeepResults,
} from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { CheckData } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { fromInline, toInline } from "../../protocol/values/payload_kinds.ts";
import { encodeError, encodeFailure, exceptionText } from "../../protocol/values/errors/remote_error.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import { gatherFault } from "../../comm/rpc/gather_failure.ts";
import type { Results } from "../../comm/rpc/gather_from_workers.ts";
import type { Actors } from "../actors/actors.ts";
import type {
  ExecutionFailure,
  ExecutionOutcome,
  ExecutionRequest,
  ExecutionSuccess,
  Executor,
  Threads,
} from "../executor/executor.ts";
import { TaskPermissionError } from "../executor/processes/task_permission_error.ts";
import { RECYCLED_BYTES_MIN } from "../../internal/v8/shared_memory.ts";
import { doesNotFit } from "../../runtime/memory/does_not_fit.ts";
import { bytesText } from "../../internal/units.ts";
import { receivingBytes, SIGNIFICANT_BYTES } from "../../runtime/memory/policy.ts";
import { withoutFrames } from "../../runtime/modules/stack_filter.ts";
import type { OnPart } from "../../comm/rpc/send_recv.ts";
import type { StreamedPart } from "../../protocol/messages/requests/streamed_files.ts";
import { IncomingFiles } from "../memory/file_transfers.ts";
import { FineMetrics } from "./fine_metrics.ts";
import { ScatteredValues, type ScatterSender } from "./scattered_values.ts";
import type { Execute, GatherDep, Instruction, SchedulerMessage } from "../state/instruction.ts";
import type { Stimulus } from "../state/stimulus.ts";
import type { WorkerState } from "../state/worker_state.ts";
import { detachedCopy, withWholeFrames } from "../memory/copy_from_message.ts";
import type { BufferRecycler } from "../memory/buffer_recycler.ts";
import type { Store, Stored } from "../memory/store.ts";
import type { WorkerMemory } from "../memory/worker_memory.ts";
import { refusalOf } from "./task_admission.ts";
import { TaskInputs, type Values } from "./task_inputs.ts";
import type { WorkerSettings } from "./options.ts";
import type { TaskSpans } from "./task_spans.ts";
import { TaskDurationProfile } from "./task_duration_profile.ts";
import { reportedParts } from "../../protocol/messages/types/part_ranges.ts";

const logger = getLogger("distributed.worker");

/** Transfers up to this size are dominated by latency, and don't count for the bandwidth. */
const LATENCY_BOUND_BYTES = 1_000_000;
/** Weight of the latest transfer in the moving average. */
const BANDWIDTH_WEIGHT = 0.05;
/** Lower bound on a transfer's measured duration, in seconds. */
const TRANSFER_SECONDS_MIN = 0.001;

/** The error message for a task that requests its own permissions on a worker without a sandbox. */
const NO_SANDBOX =
  "the task requests its own permissions or inherits its parent's, but this worker runs tasks in threads, " +
  "which share the worker's permissions. Start workers with --executor processes to run such tasks";

/** Fetches results from other workers. */
export interface PeerData {
  /** Returns the requested results that `worker` has, or `"busy"`. Those that it streams go to `onPart`. */
  getData(
    worker: Address,
    keys: readonly Key[],
    signal: AbortSignal,
    onPart: OnPart<StreamedPart>,
  ): Promise<Results | "busy">;
}

/** Dependencies of a {@linkcode WorkerDriver}. */
export interface WorkerDriverParts {
  readonly clock: Clock;
  /** The state machine. */
  readonly state: WorkerState;
  /** Stores results. */
  readonly store: Store;
  /** Admits tasks and fetches. Default: there is no memory limit. */
  readonly memory?: Pick<WorkerMemory, "limit" | "governor"> | undefined;
  /** Fetches results from peers. */
  readonly peers: PeerData;
  /** Runs transfers and disk reads, and aborts them when the worker closes. */
  readonly scope: AsyncTaskGroup;
  /** Sends messages to the scheduler. */
  readonly stream: { send(message: SchedulerMessage | CheckData, mayWait: boolean): void; hurry(): void };
  /** Returns the seconds by which the scheduler's clock is ahead, to adjust reported times. Default: 0. */
  readonly schedulerDelay?: () => number;
  /** Runs tasks. Its outcomes go to {@linkcode WorkerDriver.onOutcomes}. */
  readonly executor: Executor;
  /** Hosts the actors. The outcomes of their constructors also go to {@linkcode WorkerDriver.onOutcomes}. */
  readonly actors: Pick<Actors, "make" | "runningFor" | "interrupt" | "abandon" | "drop">;
  /**
   * Decodes a task that arrived through Dask's Python scheduler, and throws if it is a Python task. If
   * absent, all opaque tasks are rejected.
   */
  readonly readTask?: ((spec: OpaqueSpec) => NativeSpec) | undefined;
  /** Creates tracing spans for tasks; undefined if tracing is off. */
  readonly spans?: TaskSpans | undefined;
  /** Settings for logging and measurements. */
  readonly settings: Pick<WorkerSettings, "showsArguments" | "hasProfile" | "bandwidth">;
  /** Called if the state machine throws, which is a bug. */
  readonly onFailure: (error: unknown) => void;
}

/** Runs the state machine of one worker. */
export class WorkerDriver {
  /** Runs tasks. */
  readonly executor: Executor;
  readonly #parts: WorkerDriverParts;
  /** Function hashes of tasks from Dask's Python scheduler, keyed by their opaque run spec. */
  readonly #packedFunctions = new WeakMap<object, NativeSpec[0]>();
  readonly #inputs: TaskInputs;
  /** Whether small inputs are in memory twice while a task has them, even if there is no room for that. */
  readonly #copiesInputs: boolean;
  readonly #recycler: BufferRecycler | undefined;
  readonly #scattered: ScatteredValues;
  /**
   * The Unix time, in seconds, at which the monotonic clock read 0. Adding the monotonic clock to this value
   * gives the state machine a Unix time that never goes backwards.
   */
  readonly #epoch: number;
  /** The state machine's next deadline, for which a timer is set. */
  #deadline = Infinity;
  #cancelTimer: (() => void) | undefined;
  #isClosed = false;
  #stimulusCount = 0;
  #onTransition: ((entry: StoryEntry<string>) => void) | undefined;
  /** Number of task runs that have failed. */
  failedRuns = 0;
  /** Estimated bandwidth of transfers from other workers, in bytes per second. */
  bandwidth: number;
  /** Time and bytes spent, by activity and task prefix. */
  readonly fine: FineMetrics = new FineMetrics();
  /** Run times of task functions, on the scheduler's clock. */
  readonly #profile: TaskDurationProfile = new TaskDurationProfile();
  readonly #failures: FailureLog;

  constructor(parts: WorkerDriverParts) {
    this.#failures = FailureLog.acquire(parts.clock);
    this.#parts = parts;
    this.executor = parts.executor;
    this.bandwidth = parts.settings.bandwidth;
    this.#inputs = new TaskInputs(parts.store, parts.scope, parts.executor);
    this.#copiesInputs = parts.executor.isSandbox !== true && parts.store.disk === undefined;
    this.#recycler = parts.executor.takesSpares === true ? parts.store.recycler : undefined;
    this.#scattered = new ScatteredValues({
      clock: parts.clock,
      store: parts.store,
      check: (keys) =>
        parts.stream.send({ op: "check-data", keys, stimulus_id: this.stimulusId("check") }, false),
    });
    this.#epoch = parts.clock.time() - parts.clock.now() / 1000;
  }

  /** Creates tracing spans for tasks; undefined if tracing is off. */
  get spans(): TaskSpans | undefined {
    return this.#parts.spans;
  }

  /** Passes stimuli to the state machine, and carries out its instructions. */
  handle(stimuli: readonly Stimulus[]): void { // hot: per batch
    if (this.#isClosed) return;
    try {
      let next = stimuli;
      do {
        const { instructions, nextDeadline } = this.#parts.state.handle(next, this.now());
        if (nextDeadline !== this.#deadline) this.#setTimer(nextDeadline);
        next = this.#perform(instructions);
      } while (next.length > 0);
      if (this.#onTransition !== undefined) this.#emitTransitions(this.#onTransition);
    } catch (error) {
      this.close(); // continuing with a wrong state would give wrong results
      this.#parts.onFailure(error);
    }
  }

  /** Returns whether a task may fit in memory. If not, reports its failure to the scheduler. */
  admits(task: ComputeTask): boolean { // hot: per task
    const { memory, state, store, stream } = this.#parts;
    const refusal = memory && refusalOf(task, memory.governor.capacity, memory.limit, this.#copiesInputs);
    if (refusal === undefined || store.has(task.key) || state.executingTask(task.key)) return true;
    // The scheduler would ignore the failure of a task that it sent ahead of an input.
    const isAhead = inputsOf(task).some(([key, , holders]) =>
      !store.has(key) && holders.every((one) => one === state.address)
    );
    if (isAhead) return true;
    this.failedRuns++;
    logger.error(refusal.exception_text);
    stream.send(refusal, false);
    return false;
  }

  /**
   * Makes room for scattered values of `nbytes`, before they are sent.
   *
   * @throws {RangeError} If receiving them would get the worker killed.
   */
  async admitUpload(nbytes: number): Promise<void> {
    const { memory } = this.#parts;
    if (memory === undefined) return;
    const { admissions, capacity } = memory.governor;
    const peak = receivingBytes(nbytes);
    if (peak <= capacity) return await admissions.pass(nbytes, (room) => room);
    const need = `receiving its ${bytesText(nbytes)} takes ${bytesText(peak)}, and the worker has room for ` +
      bytesText(Math.max(Math.floor(capacity), 0));
    throw doesNotFit("The scattered data", need, memory.limit);
  }

  /** Calls `onTransition`, which must not throw, with each transition from now on. */
  watchTransitions(onTransition: (entry: StoryEntry<string>) => void): void {
    // The first call of `takeNewEntries` makes the state machine start collecting transitions.
    if (this.#onTransition === undefined) this.#parts.state.takeNewEntries();
    this.#onTransition = onTransition;
  }

  #emitTransitions(listener: (entry: StoryEntry<string>) => void): void {
    for (const entry of this.#parts.state.takeNewEntries()) if (entry.event === TRANSITION) listener(entry);
  }

  /**
   * Maps each task that is really in progress in a thread, and is not cancelled, to the seconds since it
   * began. The scheduler's rate limits and its count of running tasks rely on this.
   */
  started(): Record<Key, number> {
    const started = Object.keys(this.executing()).flatMap((key) => {
      const own = this.executor.isInProgress?.(key as Key) === false
        ? undefined
        : this.executor.runningFor(key as Key);
      const seconds = own ?? this.#parts.actors.runningFor(key as Key);
      return seconds === undefined ? [] : [[key, Math.max(seconds, 0)]];
    });
    return Object.fromEntries(started);
  }

  /** Maps each running task that is not cancelled to the seconds since it was sent to the executor. */
  executing(): Record<Key, number> {
    return this.#parts.state.executing(this.now());
  }

  /** The state machine's time, in seconds since the epoch. */
  now(): number {
    return this.#epoch + this.#parts.clock.now() / 1000;
  }

  #setTimer(deadline: number): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#deadline = deadline;
    if (deadline === Infinity || this.#isClosed) return;
    const milliseconds = Math.max(1, Math.ceil((deadline - this.now()) * 1000));
    this.#cancelTimer = this.#parts.clock.timer(milliseconds, () => {
      this.#deadline = Infinity;
      this.handle([{ op: "tick", stimulus_id: this.stimulusId("tick") }]);
    });
  }

  /** Returns an ID for a stimulus that originates in this worker. */
  stimulusId(cause: string): string {
    return `${cause}-${++this.#stimulusCount}`;
  }

  /** Stops the timer. Later outcomes are ignored. */
  close(): void {
    if (!this.#isClosed) this.#failures.release();
    this.#isClosed = true;
    this.#cancelTimer?.();
    this.#inputs.clear();
    this.#scattered.clear();
  }

  /** Carries out instructions. Returns the stimuli for those that completed synchronously. */
  #perform(instructions: readonly Instruction[]): readonly Stimulus[] {
    const { state } = this.#parts;
    const requests: ExecutionRequest[] = [];
    const withdrawals: Key[] = [];
    const ended: Stimulus[] = [];
    for (const instruction of instructions) { // hot: per task
      switch (instruction.op) {
        case "execute":
          this.#execute(instruction, requests, ended);
          break;
        case "withdraw": {
          const waiting = this.#inputs.withdraw(instruction.key);
          if (waiting === undefined) withdrawals.push(instruction.key);
          else ended.push(this.#withdrawn(waiting.key, waiting.run_id));
          break;
        }
        case "ask-age": {
          const { key } = instruction;
          const seconds = this.executor.runningFor(key) ?? this.#parts.actors.runningFor(key) ?? null;
          ended.push({ op: "execution-age", key, seconds, stimulus_id: this.stimulusId("execution-age") });
          break;
        }
        case "interrupt":
          this.executor.interrupt(instruction.key, instruction.reason);
          this.#parts.actors.interrupt(instruction.key, instruction.reason);
          break;
        case "abandon":
          if (this.#parts.actors.abandon(instruction.key)) break;
          this.executor.abandon(instruction.key, instruction.seconds);
          break;
        case "gather-dep":
          this.#parts.scope.add((signal) => this.#gather(instruction, signal));
          break;
        case "drop-data":
          this.#parts.store.delete(instruction.key);
          this.#parts.actors.drop(instruction.key);
          break;
        default:
          // `task-finished` may be delayed for batching if the worker has another task to run.
          this.#parts.stream.send(
            instruction,
            instruction.op === "task-finished" && state.staysBusyAfter(instruction.key),
          );
      }
    }
    if (requests.length > 0) this.executor.execute(requests);
    if (withdrawals.length > 0) this.executor.withdraw(withdrawals);
    return ended;
  }

  /** Returns the failure stimulus for a task that this worker cannot run. */
  #refused({ key, run_id }: Execute, cause: unknown): Stimulus {
    const error = new TypeError(`Cannot run task "${key}": ${messageOf(cause)}`);
    return {
      op: "execute-failure",
      key,
      run_id,
      start: null,
      stop: null,
      thread: null,
      exception: encodeError(error, withoutFrames),
      traceback: null,
      exception_text: exceptionText(error),
      traceback_text: "",
      stimulus_id: this.stimulusId("task-erred"),
    };
  }

  /**
   * Appends the task to `requests`, or submits it later if its inputs must be read from disk. If this worker
   * cannot run the task, appends its failure to `ended` instead.
   */
  #execute(execute: Execute, requests: ExecutionRequest[], ended: Stimulus[]): void { // hot: per task
    let spec: NativeSpec;
    try {
      spec = this.#specOf(execute);
    } catch (error) {
      ended.push(this.#refused(execute, error));
      return;
    }
    const traceparent = this.#parts.spans?.begin(execute);
    const start = execute.dependencies.length === 0 ? 0 : this.now(); // only reading inputs can take time
    const values = this.#inputs.take(execute, (read) => {
      this.fine.read(execute.key, this.now() - start);
      if (this.#isClosed) return;
      if (read === undefined) return this.handle([this.#withdrawn(execute.key, execute.run_id)]);
      const request = requestOf(execute, this.#specOf(execute), read, traceparent);
      if (execute.actor) this.#makeActor(request);
      else this.executor.execute([this.#withSpares(request)]);
    });
    if (values === undefined) return;
    const request = requestOf(execute, spec, values, traceparent);
    if (execute.actor) this.#makeActor(request);
    else requests.push(this.#withSpares(request));
  }

  #withSpares(request: ExecutionRequest): ExecutionRequest { // hot: per task
    const spares = this.#recycler?.begin(request.key, request.functionHash, request.dependencies);
    return spares === undefined ? request : { ...request, spares };
  }

  #notifyRecycler(outcome: ExecutionOutcome): void { // hot: per task
    if (outcome.kind !== "success") return this.#recycler?.end(outcome.key, undefined);
    const { key, result, isSelfContained } = outcome;
    this.#recycler?.end(key, isSelfContained === true ? result : undefined);
    const hash = result.nbytes < RECYCLED_BYTES_MIN ? undefined : this.#hashOf(key);
    if (hash !== undefined) this.#recycler?.learn(hash, result);
  }

  #makeActor(request: ExecutionRequest): void {
    this.#parts.actors.make(request, this.executor.functionBody(request.functionHash));
  }

  #specOf({ run_spec, permissions }: Execute): NativeSpec { // hot: per task
    if (permissions !== null && this.executor.isSandbox !== true) throw new TaskPermissionError(NO_SANDBOX);
    if (isNative(run_spec)) return run_spec;
    const { readTask } = this.#parts;
    if (readTask === undefined) {
      throw new TypeError(
        "the task is serialized for another runtime, but this worker only runs JavaScript functions",
      );
    }
    const spec = readTask(run_spec);
    this.#packedFunctions.set(run_spec, spec[0]);
    return spec;
  }

  /**
   * Stores values that a client scattered. Returns the size of each accepted value, and the state machine's
   * count of keys freed so far.
   *
   * @param sender The connection on which the values arrived. If given, then after it closes, the scheduler
   * is asked to free any of the values that the client never reported.
   */
  takeData(
    data: ReadonlyMap<Key, Serialized>,
    sender?: ScatterSender,
  ): { nbytes: Record<string, number>; frees: number } {
    const { store, stream } = this.#parts;
    stream.hurry(); // a delayed "freed" report for the same key must reach the scheduler first
    const sizes = new StringMap<Key, number>();
    for (const [key, value] of data) {
      sizes.set(key, value.nbytes);
      store.set(key, detachedCopy(value));
    }
    this.handle([{ op: "update-data", data: sizes, stimulus_id: this.stimulusId("update-data") }]);
    const taken: Record<string, number> = Object.create(null);
    for (const [key, nbytes] of sizes) {
      if (!store.has(key)) continue;
      taken[key] = nbytes;
      if (sender !== undefined && !this.#isClosed) this.#scattered.add(key, sender);
    }
    return { nbytes: taken, frees: this.#parts.state.frees };
  }

  /** Stores results that the scheduler sent, and reports for each one whether it was accepted. */
  keepResults({ results, stimulus_id }: KeepResults): void {
    const { nbytes } = this.takeData(new StringMap(results.map(([key, frame]) => [key, fromInline(frame)])));
    const keys: Key[] = [];
    for (const [key] of results) {
      if (key in nbytes) keys.push(key);
      else this.#parts.stream.send({ op: "release-worker-data", key, stimulus_id }, false);
    }
    if (keys.length > 0) this.#parts.stream.send({ op: "add-keys", keys, stimulus_id }, false);
  }

  /** Drops a result that has become unusable, and reports the loss to the scheduler. */
  lose(key: Key): void {
    this.handle([{ op: "result-lost", key, stimulus_id: this.stimulusId("lost") }]);
  }

  /** Drops results. */
  free(keys: readonly Key[]): void {
    this.handle([{ op: "free-keys", keys, stimulus_id: this.stimulusId("free-keys") }]);
  }

  /** Handles outcomes of tasks. */
  onOutcomes(batch: readonly ExecutionOutcome[]): void {
    if (this.#isClosed) return;
    const stimuli: Stimulus[] = [];
    const stimulusId = this.stimulusId("task-finished");
    for (let i = 0; i < batch.length; i++) { // hot: per task
      const outcome = batch[i] as ExecutionOutcome;
      if (outcome.kind === "failure" && this.#suspectsFiles(outcome)) continue;
      stimuli.push(
        this.#finish(
          outcome.kind === "success" && outcome.files ? this.#adopt(outcome, outcome.files) : outcome,
          stimulusId,
        ),
      );
    }
    this.handle(stimuli);
  }

  #finish(outcome: ExecutionOutcome, stimulusId: string): Stimulus { // hot: per task
    this.#inputs.release(outcome.key);
    this.#notifyRecycler(outcome);
    return this.#stimulusFor(outcome, stimulusId);
  }

  /**
   * Holds back the failure of a task that has inputs in files until they are checked. If one is lost or
   * corrupt, the task is not to blame, and is scheduled again. Returns false if it has none.
   */
  #suspectsFiles(failure: ExecutionFailure): boolean {
    const { key, runId } = failure;
    return this.#inputs.verify(key, (areIntact) => {
      const outcome = areIntact ? failure : { kind: "rescheduled", key, runId } as const;
      if (!this.#isClosed) this.handle([this.#finish(outcome, this.stimulusId("task-finished"))]);
    });
  }

  /** Stores a result that is in files. Returns the task's failure instead if the store can't keep them. */
  #adopt(success: ExecutionSuccess, files: FilePayload): ExecutionOutcome {
    const { state, store: { disk } } = this.#parts;
    try {
      assert(disk !== undefined, "A result is in files, but the store has no directory");
      // Any other result has just been in memory, and is kept there like one that can't be spilled.
      const needsDisk = reportedParts(files) !== undefined && !disk.hasMemoryFor(files.nbytes);
      if (needsDisk && !disk.hasRoom(files.nbytes)) {
        throw new DiskFullError(
          state.address,
          `a result of ${bytesText(files.nbytes)} would exceed max-spill, or follows a failed write`,
        );
      }
      disk.adopt(success.key, files);
      return success;
    } catch (cause) {
      const error = diskFullFrom(cause, state.address) ?? cause;
      const [payload, exceptionText, tracebackText] = encodeFailure(error, withoutFrames);
      return { ...success, kind: "failure", error: payload, exceptionText, tracebackText };
    }
  }

  /** Called when a task secedes: it waits for other tasks, and frees its slot for them. */
  onSecede(key: Key, seconds: number): void {
    this.handle([{ op: "secede", key, compute_duration: seconds, stimulus_id: this.stimulusId("secede") }]);
  }

  /** Called when the executor lost threads, or replaced lost ones. */
  onThreads({ nthreads, lost }: Threads): void {
    this.handle([{ op: "threads-changed", nthreads, lost, stimulus_id: this.stimulusId("threads-changed") }]);
  }

  #withdrawn(key: Key, run_id: number): Stimulus {
    this.#parts.spans?.withdraw(key);
    return { op: "execution-withdrawn", key, run_id, stimulus_id: this.stimulusId("execution-withdrawn") };
  }

  #logFailure(failure: ExecutionFailure): void {
    const task = this.#parts.state.executingTask(failure.key);
    if (this.#isClosed || task === undefined || !isNative(task.runSpec)) return;
    const run = {
      ...failure,
      ...task,
      runSpec: task.runSpec,
      body: this.executor.functionBody(task.runSpec[0]),
    };
    this.#failures.add(run, this.#parts.settings.showsArguments);
  }

  #stimulusFor(outcome: ExecutionOutcome, stimulusId: string): Stimulus {
    const { key, runId } = outcome;
    if (outcome.kind === "withdrawn") {
      return this.#withdrawn(key, runId);
    }
    if (outcome.kind === "rescheduled") {
      this.#parts.spans?.end(key);
      const { skipped } = outcome;
      const lacks = skipped && { lacks: { skipped, run_id: runId } };
      return { op: "execute-reschedule", key, ...lacks, stimulus_id: this.stimulusId("execute-reschedule") };
    }
    const { start, stop, thread } = outcome;
    const { spans } = this.#parts;
    spans?.ran(key, start, stop);
    const delay = this.#parts.schedulerDelay?.() ?? 0;
    if (this.#parts.settings.hasProfile) {
      this.#profile.add(start + delay, stop + delay, () => this.functionOf(key));
    }
    this.fine.ran(outcome);
    if (outcome.kind === "failure") {
      this.failedRuns++;
      if (spans === undefined) this.#logFailure(outcome);
      else spans.within(key, () => this.#logFailure(outcome));
      spans?.end(key, outcome.exceptionText);
      return {
        op: "execute-failure",
        key,
        run_id: runId,
        start: start + delay,
        stop: stop + delay,
        thread,
        exception: outcome.error,
        traceback: null,
        exception_text: outcome.exceptionText,
        traceback_text: outcome.tracebackText,
        stimulus_id: this.stimulusId("task-erred"),
      };
    }
    spans?.end(key);
    const { files, typename } = outcome;
    const result = files ?? outcome.result;
    if (files === undefined) this.#parts.store.set(key, outcome.result);
    return {
      op: "execute-success",
      key,
      run_id: runId,
      nbytes: result.nbytes,
      checksum: checksumOf(result),
      omissions: omissionsOf(result),
      parts: reportedParts(result),
      cached: outcome.isCacheHit,
      type: pickledName(typename),
      typename,
      start: start + delay,
      stop: stop + delay,
      thread,
      result: toInline(outcome.result),
      stimulus_id: stimulusId,
    };
  }

  /** Returns the profile for a time range on the scheduler's clock. */
  profile(asked: Profiled): Profile {
    const delay = this.#parts.schedulerDelay?.() ?? 0;
    const here = (time: number | null) => time === null ? null : time - delay;
    const stacks = this.executor.stacks?.({ ...asked, start: here(asked.start), stop: here(asked.stop) });
    return stacks ?? this.#profile.tree(asked);
  }

  /** Returns the name of the function of a running task. */
  functionOf(key: Key): string {
    const hash = this.#hashOf(key);
    return functionName(hash === undefined ? undefined : this.executor.functionBody(hash));
  }

  #hashOf(key: Key): NativeSpec[0] | undefined {
    const spec = this.#parts.state.executingTask(key)?.runSpec;
    return spec && (isNative(spec) ? spec[0] : this.#packedFunctions.get(spec));
  }

  async #gather({ worker, keys, totalNbytes }: GatherDep, signal: AbortSignal): Promise<void> {
    if (totalNbytes >= SIGNIFICANT_BYTES) {
      await this.#parts.memory?.governor.admissions.pass(totalNbytes, (room) => room);
    }
    const stimulus_id = this.stimulusId("gather-dep");
    const startedAt = this.now();
    let stimulus: Stimulus;
    using incoming = new IncomingFiles(this.#parts.store.disk, keys);
    try {
      const reply = await this.#parts.peers.getData(worker, keys, signal, (part) => incoming.take(part));
      const seconds = this.now() - startedAt;
      const stop = this.#parts.clock.time() + (this.#parts.schedulerDelay?.() ?? 0);
      stimulus = reply === "busy" ? { op: "gather-busy", worker, stimulus_id } : {
        op: "gather-success",
        worker,
        data: this.#storeResults(reply, incoming),
        start: stop - seconds,
        stop,
        stimulus_id,
      };
      if (stimulus.op === "gather-success") {
        const nbytes = sum([...stimulus.data.values()], (size) => size);
        this.fine.gathered(seconds, nbytes);
        this.bandwidth = bandwidthAfter(this.bandwidth, seconds, nbytes);
      }
    } catch (error) {
      if (signal.aborted) return;
      if (incoming.hasDiskFailed) return this.handle([{ op: "gather-busy", worker, stimulus_id }]);
      const isNetwork = error instanceof CommClosed || error instanceof TimeoutError;
      logger.warning(`Cannot get ${keys.length} results from ${worker}: ${String(error)}`);
      const op = isNetwork ? "gather-network-failure" : "gather-failure";
      stimulus = {
        op,
        worker,
        fault: gatherFault(`worker ${this.#parts.state.address}`, worker, error),
        stimulus_id,
      };
    }
    this.handle([stimulus]);
  }

  /** Stores results that a peer sent. Returns their sizes. */
  #storeResults(results: Results, incoming: IncomingFiles): Map<Key, number> {
    const { store } = this.#parts;
    const kept = new StringMap<Key, number>();
    for (const [key, value] of [...incoming.results, ...results]) {
      kept.set(key, value.nbytes);
      // Keep a value that is already stored: a client may have scattered the same key during the transfer.
      if (store.has(key)) continue;
      if (!(value instanceof FilePayload)) store.set(key, detachedCopy(value));
      else if (!incoming.adopt(key, value)) kept.delete(key);
    }
    return kept;
  }
}

function requestOf(
  { key, run_id, attempt, skip_rule, timeout, permissions, program, annotations }: Execute,
  spec: NativeSpec,
  dependencies: Values,
  traceparent: string | undefined,
): ExecutionRequest {
  const [functionHash, given, references, carried] = spec;
  // Threads can share a large frame only if it is in one piece.
  const args = given instanceof Uint8Array ? given : withWholeFrames(given);
  const request = {
    key,
    runId: run_id,
    attempt,
    skipRule: skip_rule,
    functionHash,
    args,
    references,
    dependencies,
    carried,
    program,
  };
  const mayRerun = annotations["rerun"] !== false;
  if (
    timeout === Infinity && permissions === null && traceparent === undefined && mayRerun
  ) {
    return request;
  }
  return {
    ...request,
    ...timeout < Infinity && { timeout: Math.round(timeout * 1e6) / 1e3 },
    ...permissions !== null && { permissions },
    ...traceparent !== undefined && { traceparent },
    ...!mayRerun && { rerun: false },
  };
}

const pickledNames = new Map<string, Uint8Array>();

/** Returns a type name as a pickle. Cached, since there are few distinct names. */
function pickledName(typename: string): Uint8Array {
  let pickled = pickledNames.get(typename);
  if (pickled === undefined) {
    pickled = encodePickle(typename);
    if (pickledNames.size < 1000) pickledNames.set(typename, pickled);
  }
  return pickled;
}

/**
 * Estimates the bandwidth from other workers, by which the scheduler decides whether a task is worth moving.
 * Source: `_update_metrics_received_data` in `distributed/worker.py`.
 *
 * Updates the moving average `before`, in bytes per second, with one transfer.
 */
function bandwidthAfter(before: number, seconds: number, nbytes: number): number {
  if (nbytes <= LATENCY_BOUND_BYTES) return before;
  return before + BANDWIDTH_WEIGHT * (nbytes / Math.max(seconds, TRANSFER_SECONDS_MIN) - before);
}

/**
 * Returns the checksum by which the scheduler compares a recomputed result with the lost one: the one that
 * its header states (`compareBy`), or else the CRC-32 of its frames. It is a signed 32-bit integer, which V8
 * stores without an allocation.
 */
function checksumOf({ header, frames }: Stored): number { // hot: per task
  const stated = header["checksum"];
  if (typeof stated === "number") return stated | 0;
  let sum = 0;
  for (const frame of frames) {
    if (!(frame instanceof Uint8Array)) sum = combineCrc32(sum, frame.crc, frame.byteLength);
    else if (frame.length > 0) sum = crc32(frame, sum); // for an empty array, it may return 0
  }
  return sum | 0;
}

/** Returns the checksum of what a result lacks (`markIncomplete`); undefined if it is complete. */
function omissionsOf({ header: { omissions } }: Stored): number | undefined { // hot: per task
  return typeof omissions === "number" ? omissions | 0 : undefined;
}
