/** The worker's handle to one task process: sends it tasks, and turns its reports into events. */

import { timeOrigin } from "../../../internal/async/clock.ts";
import { bytesText } from "../../../internal/units.ts";
import { printOutput } from "../../../runtime/config/status_lines.ts";
import { isRegistered } from "../../../runtime/telemetry/opentelemetry_api.ts";
import type { ProcessUsage } from "../executor.ts";
import { TaskPacker } from "../channel/task_packer.ts";
import { CallServer } from "../channel/actor_calls.ts";
import { SLOTS, StopRequest } from "../channel/slots.ts";
import { type ControlCommand, GuestHandle } from "../runners/guest_handle.ts";
import type { RunnerHandle, RunnerHost } from "../runners/supervised_executor.ts";
import type { Observation, Outcomes } from "../supervisor/events.ts";
import type { Task } from "../supervisor/records.ts";
import type { Sandbox } from "../task_settings.ts";
import { keptBytesOf, PipedFrames } from "./frame_cache.ts";
import { launch, type Launched, type ProcessOptions } from "./launch.ts";
import {
  encodeCallReply,
  encodeCommand,
  encodeRun,
  encodeSamplerCommand,
  encodeStop,
  encodeWithdraw,
  type Frame,
  outcomesFrom,
  type ProcessReport,
  reportFrom,
} from "./ipc_messages.ts";
import { Pipes } from "./pipes.ts";

/** Size of a process's address space, in bytes. */
const ADDRESSABLE = 2 ** 47;

/** Milliseconds that a process gets to clean up before it is killed. */
const EXIT_MS = 2000;
/** A process that dies without a reason within 1 s of getting a task may have been dead already. */
const ALREADY_DEAD_SECONDS = 1;

/** How far a task is known to have come. Writing large inputs to the pipe takes seconds. */
const Stage = { piping: 0, piped: 1, begun: 2 } as const;

/** The process that ran a task ended before the task did, or could not start. */
export class ProcessEndedError extends Error {
  /** Class name. */
  override readonly name = "ProcessEndedError";
}

/** The worker's handle to one task process. */
export class TaskProcess extends GuestHandle<Frame> implements RunnerHandle {
  /** The process's last reported resource usage. */
  usage: ProcessUsage = { memory: 0, cpuSeconds: 0 };
  protected readonly packer = new TaskPacker<Frame>((frame) => frame, (frame) => frame);
  protected readonly calls: CallServer<Frame>;
  readonly #options: ProcessOptions;
  readonly #child: Launched;
  readonly #pipes: Pipes;
  readonly #frames: PipedFrames;
  readonly #ended: Promise<void>;
  readonly #startedAt = performance.now();
  readonly #maxMemory: number;
  /** The `Stage` of the task in each slot. */
  readonly #stages = new Uint8Array(SLOTS);
  /** `performance.now()` when the task in each slot reached its stage; for `begun`, at the latest. */
  readonly #times = new Float64Array(SLOTS);
  /** Number of tasks that were in progress at the relay's last report. */
  #begunCount = 0;
  /** Number of batches that are still being written. */
  #piping = 0;
  /** Resident bytes if the process exceeded its memory limit; else 0. */
  #tooManyBytes = 0;
  #isEnded = false;
  /** Kills the process if it does not exit in time after `close`. */
  #killTimer: ReturnType<typeof setTimeout> | undefined = undefined;

  /** Starts the process. */
  constructor(host: RunnerHost, options: ProcessOptions, sandbox: Sandbox) {
    super(host, options, sandbox);
    this.#options = options;
    this.calls = new CallServer(
      { large: (frame) => frame, post: (part) => this.#pipes.write(encodeCallReply(part)) },
      options.callActor,
      sandbox.permissions,
    );
    this.#maxMemory = maxMemory(options.memoryBytes);
    this.#frames = new PipedFrames(keptBytesOf(options.memoryBytes));
    this.#child = launch({ ...options, settings: { ...options.settings, disk: this.folder?.disk } }, sandbox);
    this.#pipes = new Pipes(this.#child, {
      // Tasks can write to the same pipe, so every report is validated.
      read: (given) => this.#read(reportFrom(given)),
      onUnreadable: (error) => {
        this.reason ??= `its process sent an unreadable report (${String(error)}): a task wrote to file ` +
          `descriptor 1, which belongs to the worker. Use console.log or Deno.stdout`;
        this.terminate();
      },
      onText: (bytes) => this.runner.isReady && writeAll(bytes), // output that bypasses the tasks' console
    });
    this.#ended = this.#pipes.ended.then((status) => this.#onEnd(status));
  }

  /** Id of the process. */
  get pid(): number {
    return this.#child.pid;
  }

  run(tasks: readonly Task[]): void {
    const slots = tasks.map(({ slot }) => slot);
    this.#setStage(tasks, Stage.piping);
    this.#piping++;
    this.#pipes.write(encodeRun(this.packer.pack(tasks), slots, this.#frames), () => {
      this.#piping--;
      this.#setStage(tasks, Stage.piped);
    });
  }

  #setStage(tasks: readonly Task[], stage: number): void {
    const now = performance.now();
    for (let i = 0; i < tasks.length; i++) { // hot: per task
      const { runner, slot } = tasks[i] as Task;
      if (runner !== this.runner) continue;
      this.#stages[slot] = stage;
      this.#times[slot] = now;
    }
  }

  /**
   * An estimate: the process reports no start times, but a task starts when an earlier one ends or secedes.
   */
  runningFor(task: Task): number | undefined {
    if (this.#stages[task.slot] !== Stage.begun) {
      if (!this.runner.isReady) return undefined;
      // A stuck process counts as running, so that time-outs apply.
      if (this.#stages[task.slot] === Stage.piping && !this.#pipes.isStuck) return undefined;
      const running = this.runner.tasks[Symbol.iterator]().filter((one) => !one.hasSeceded);
      if (!running.take(this.#options.settings.tasksPerThread).some((one) => one === task)) return undefined;
      this.#noteBegun(task.slot, this.runner.progressAt);
    }
    return (performance.now() - (this.#times[task.slot] ?? 0)) / 1000;
  }

  #noteBegun(slot: number, time: number): void {
    this.#stages[slot] = Stage.begun;
    this.#times[slot] = Math.max(this.#times[slot] ?? 0, time);
  }

  /** Tasks start in order. A further one can start only if those before it await, which the relay reports. */
  isInProgress(task: Task): boolean {
    if (this.runningFor(task) === undefined) return false;
    if (this.#options.settings.tasksPerThread === 1) return true;
    return this.runner.tasks[Symbol.iterator]().take(this.#begunCount || 1).some((one) => one === task);
  }

  hasFinished(): boolean {
    return false;
  }

  protected post(command: ControlCommand): void {
    this.#pipes.write(encodeCommand(command));
  }

  withdraw(slots: readonly number[], includesFinished: boolean): void {
    this.#pipes.write(encodeWithdraw(slots, includesFinished));
  }

  interrupt({ slot, stopReason = "cancelled" }: Task, isDue: boolean): void {
    if (isDue) return; // the process is killed instead
    this.#pipes.write(encodeStop(slot, StopRequest[stopReason], this.runner.stopCount));
    this.post({ op: "interrupt", slot });
  }

  commandSampler(command: number): void {
    this.#pipes.write(encodeSamplerCommand(command));
    this.post({ op: "sampler" });
  }

  countStops(): void {
    this.#pipes.write(encodeStop(-1, StopRequest.none, this.runner.stopCount));
  }

  poll(): Observation {
    const { watch, isBlocked, isIdle } = this.runner;
    const isReceiving = this.#piping > 0;
    // Don't age cached frames during a long task, as the next task may need them.
    if (watch.silentPolls === 0 && !isReceiving && !isBlocked) this.#frames.poll();
    // Tell an idle process of forgotten functions and frames, as the next batch would.
    const hasNews = this.packer.hasForgotten || this.#frames.hasDropped;
    if (isIdle && hasNews) this.#pipes.write(encodeRun(this.packer.pack([]), [], this.#frames));
    return { isReceiving, usage: this.usage };
  }

  /**
   * Kills the process at once, unless it may have spans to export, or is idle and may have exit listeners.
   */
  close(): void {
    const mayCleanUp = isRegistered() || (this.tenancy.isUsed && this.runner.tasks.size === 0);
    if (!mayCleanUp || this.#isEnded || !this.runner.isReady) return this.terminate();
    this.post({ op: "close" });
    this.#killTimer ??= setTimeout(() => this.terminate(), EXIT_MS);
  }

  terminate(): void {
    if (this.#isEnded) return;
    try {
      this.#child.kill("SIGKILL");
    } catch {
      // The process has just exited.
    }
  }

  shutDown(): Promise<void> {
    this.close();
    return this.#ended;
  }

  /** Validates a report, and returns a function that handles it. Throws if the report is forged. */
  #read(report: ProcessReport): () => void {
    if (report.op === "outcomes") {
      const batch: Outcomes = { slots: [], outcomes: [] };
      this.unpack(outcomesFrom(report.text), report.bytes, batch);
      return () => this.sendOutcomes(batch);
    }
    if (report.op !== "calls" && report.op !== "calls-dropped") return () => this.#onReport(report);
    this.calls.handle(report);
    return () => {};
  }

  #onReport(report: Exclude<ProcessReport, { op: "outcomes" | "calls" | "calls-dropped" }>): void {
    switch (report.op) {
      case "withdrawn":
        return this.send(report);
      case "usage": {
        const seconds = (performance.now() - this.#startedAt) / 1000;
        this.usage = plausibleUsage(report.usage, this.usage, this.#maxMemory, seconds);
        this.#begunCount = report.begun >= 0 ? report.begun : 0;
        return;
      }
      case "secede": {
        const task = this.runner.inSlot(report.slot);
        // The task has started, even if the outcomes of the tasks before it have not arrived yet.
        if (task && this.runningFor(task) === undefined) this.#noteBegun(task.slot, performance.now());
        return this.onReport(report);
      }
      case "unusable":
        this.functionHash = report.functionHash;
        this.reason ??= report.reason;
        return this.send({ op: "unusable" });
      case "too-large":
        this.#tooManyBytes = report.bytes;
        this.culprit = this.runner.inSlot(report.slot);
        return;
      case "ready":
        this.zeroAt = report.timeOrigin - timeOrigin();
        return this.send({ op: "ready" });
      case "stacks":
      case "out-of-memory":
        return; // only threads report these
      default:
        return this.onReport(report);
    }
  }

  #onEnd(status: Deno.CommandStatus): void {
    this.#isEnded = true;
    this.#frames.close();
    clearTimeout(this.#killTimer);
    // Asks for all tasks, because the estimates need the order of the tasks, which the exit removes.
    const [seconds = 0] = Array.from(this.runner.tasks, (task) => this.runningFor(task));
    const reason = this.reason ?? this.#describeEnd(status);
    this.onExit({ reason, states: undefined, mayBeOlder: seconds <= ALREADY_DEAD_SECONDS });
  }

  taskError(message: string): Error {
    return new ProcessEndedError(message);
  }

  startError(reason: string): Error {
    return new ProcessEndedError(`Cannot start a process for tasks: ${reason}`);
  }

  #describeEnd({ code, signal }: Deno.CommandStatus): string {
    const { heapMib, memoryBytes } = this.#options;
    const { stderrTail } = this.#pipes;
    if (this.#tooManyBytes > 0) {
      const [used, most] = [this.#tooManyBytes, memoryBytes].map(bytesText);
      return `its process used ${used} of memory, but its limit is ${most}: raise the memory limit of the worker, ` +
        `or let the task hold less data at a time`;
    }
    if (/out of memory|heap limit/i.test(stderrTail)) {
      return `its process ran out of memory: "distributed.worker.thread-heap" is ${heapMib} MiB. Hold less data at ` +
        `a time, use typed arrays, which are outside the heap, or raise the limit with --thread-heap`;
    }
    if (!this.runner.isReady) return `its process could not start: ${stderrTail.trim() || `code ${code}`}`;
    if (signal === "SIGKILL") {
      return `its process was killed (SIGKILL): perhaps the machine ran out of memory, or somebody killed it`;
    }
    if (signal !== null) return `its process was ended by ${signal}`;
    const unstable = /Unstable API '([^']+)'/.exec(stderrTail)?.[1]; // Deno exits instead of throwing
    if (unstable !== undefined) {
      return `its process ended: a task used the unstable API "${unstable}", which is not enabled`;
    }
    return `its process ended (code ${code}): a task must not call Deno.exit, process.exit or close`;
  }
}

function writeAll(bytes: Uint8Array): void {
  try {
    printOutput("stderr", bytes);
  } catch {
    // Ignore the error: a closed stderr must not crash the worker.
  }
}

/**
 * Returns the most bytes a process can use: `limit` if nonzero, else the machine's memory, if it may be
 * queried.
 */
function maxMemory(limit: number): number {
  if (limit > 0) return limit;
  const { state } = Deno.permissions.querySync({ name: "sys", kind: "systemMemoryInfo" });
  return state === "granted" ? Deno.systemMemoryInfo().total : ADDRESSABLE;
}

/**
 * Returns the reported usage `given`, which a task could have forged, with each impossible figure replaced by
 * its value in `before`.
 *
 * @param most See {@linkcode maxMemory}.
 * @param seconds Seconds since the process started.
 */
function plausibleUsage(
  given: ProcessUsage,
  before: ProcessUsage,
  most: number,
  seconds: number,
): ProcessUsage {
  // The limit on CPU time is generous: a container with 1.9 cores reports only 1 core, and the process may
  // have started before `seconds` began to count.
  const mostSeconds = 2 * navigator.hardwareConcurrency * (seconds + 1);
  const isMemory = given.memory >= 0 && given.memory <= most;
  const isTime = given.cpuSeconds > before.cpuSeconds && given.cpuSeconds <= mostSeconds;
  return {
    memory: isMemory ? given.memory : before.memory,
    cpuSeconds: isTime ? given.cpuSeconds : before.cpuSeconds,
  };
}
