/** The main thread's handle to one executor thread: sends it tasks, and turns its reports into events. */

import type { MessagePort, Worker } from "node:worker_threads";
import { getLogger } from "../../../runtime/config/logging.ts";
import { timeOrigin } from "../../../internal/async/clock.ts";
import { messageOf } from "../../../internal/errors.ts";
import { processLedger } from "../../../runtime/memory/ledger.ts";
import type { Profile } from "../../../protocol/messages/monitoring/profile.ts";
import { TaskPacker } from "../channel/task_packer.ts";
import { ThreadChannel } from "../channel/thread_channel.ts";
import { CallServer } from "../channel/actor_calls.ts";
import { movedWith, type ThreadCommand, type ThreadReport } from "../channel/messages.ts";
import {
  movable,
  type PackedBytes,
  type PackedOutcome,
  shared,
  transferList,
} from "../channel/batch_format.ts";
import { ALL, type Slots, SlotState, StopRequest } from "../channel/slots.ts";
import { type ControlCommand, GuestHandle, type GuestOptions } from "../runners/guest_handle.ts";
import type { RunnerHandle, RunnerHost } from "../runners/supervised_executor.ts";
import type { Observation, Outcomes } from "../supervisor/events.ts";
import type { Task } from "../supervisor/records.ts";
import type { TaskSettings } from "../task_settings.ts";
import { launchThread } from "./launch.ts";

const logger = getLogger("distributed.worker.executor");

/** The thread that ran a task ended before the task did. */
export class ThreadEndedError extends Error {
  /** Class name. */
  override readonly name = "ThreadEndedError";
}

/** Options for starting a thread. */
export interface ThreadOptions extends GuestOptions {
  /** URL of `guest/entry.ts`. */
  readonly entry: string;
  /** Limit of the thread's JavaScript heap, in MiB. */
  readonly heapMib: number;
  /** Settings for running tasks. */
  readonly settings: TaskSettings;
  /** Milliseconds that `shutDown` waits for the thread to exit by itself. */
  readonly closeGraceMs: number;
  /** Called with profiler samples. */
  readonly onStacks: (stacks: Profile) => void;
}

/** One executor thread. */
export class ExecutorThread extends GuestHandle<ArrayBufferLike> implements RunnerHandle {
  /**
   * Large frames are shared. Smaller ones are copied and transferred instead, so that V8 counts their memory,
   * and a task can own them.
   */
  protected readonly packer = new TaskPacker<ArrayBufferLike>(
    shared,
    (frame) => new Uint8Array(frame).buffer,
  );
  protected readonly calls: CallServer<ArrayBufferLike>;
  readonly #options: ThreadOptions;
  readonly #worker: Worker;
  readonly #port: MessagePort;
  readonly #channel: ThreadChannel<ThreadCommand, ThreadReport>;
  readonly #slots: Slots;
  /** `performance.now()` when the thread was started. */
  readonly #startedAt: number;
  readonly #ended = Promise.withResolvers<void>();
  /** Exit code, once the thread has exited. Its last reports may still be on their way then. */
  #code: number | undefined = undefined;
  /** The thread's uncaught error, if any. */
  #error: unknown = undefined;
  #isPortClosed = false;
  #isClosing = false;
  #isEnded = false;
  #isOutOfMemory = false;
  /** Outcomes of consecutive reports, buffered until the last of those reports. */
  #batch: Outcomes = { slots: [], outcomes: [] };
  #reportCount = 0;

  /** Starts the thread. */
  constructor(host: RunnerHost, options: ThreadOptions) {
    super(host, options);
    this.#options = options;
    this.calls = new CallServer({
      large: movable,
      post: (part) => this.#channel.post(part, transferList(part.bytes)),
    }, options.callActor);
    const launched = launchThread(options.entry, options.heapMib, {
      ...options.settings,
      disk: this.folder?.disk,
    });
    this.#worker = launched.worker;
    this.#port = launched.port;
    this.#slots = launched.slots;
    this.#startedAt = launched.startedAt;
    this.#channel = new ThreadChannel(launched.port, launched.mailboxes, true);
    this.#channel.listen((report, isLast) => this.#onReport(report, isLast));
    this.#port.on("close", () => {
      this.#isPortClosed = true;
      this.#endIfDone();
    });
    this.#worker.on("error", (error: unknown) => this.#error = error);
    this.#worker.on("exit", (code: number) => {
      this.#code = code;
      this.#endIfDone();
    });
  }

  run(tasks: readonly Task[]): void {
    for (let i = 0; i < tasks.length; i++) { // hot: per task
      const { slot } = tasks[i] as Task;
      Atomics.store(this.#slots.states, slot, SlotState.queued);
      this.#slots.clearStopRequest(slot);
    }
    const command = this.packer.pack(tasks);
    this.#channel.post(command, transferList(command.bytes));
  }

  protected post(command: ControlCommand): void {
    if (!this.#isEnded) this.#channel.post(command, command.op === "proxy" ? movedWith(command.message) : []);
  }

  withdraw(slots: readonly number[], includesFinished: boolean): void {
    // From the end of the queue, so that the thread does not overtake this loop.
    const given = slots.toReversed().filter((slot) => {
      const state = this.#withdrawIfQueued(slot);
      return state === SlotState.queued || (includesFinished && state === SlotState.finished);
    });
    this.send({ op: "withdrawn", slots: given.reverse() });
  }

  /** Returns the previous state of the slot. */
  #withdrawIfQueued(slot: number): number {
    return Atomics.compareExchange(this.#slots.states, slot, SlotState.queued, SlotState.withdrawn);
  }

  /** Withdraws all queued tasks: a terminated thread can keep running, and must not start them. */
  #withdrawAll(): void {
    for (const { slot } of this.runner.tasks) this.#withdrawIfQueued(slot);
  }

  interrupt({ slot, stopReason = "cancelled" }: Task, isDue: boolean): void {
    this.countStops();
    this.#slots.order(slot, StopRequest[stopReason] | (isDue ? StopRequest.now : 0));
    this.post({ op: "interrupt", slot });
  }

  commandSampler(command: number): void {
    this.#slots.commandSampler(command);
    this.post({ op: "sampler" });
  }

  countStops(): void {
    this.#slots.setCount(this.#isClosing ? ALL : this.runner.stopCount);
  }

  runningFor({ slot }: Task): number | undefined {
    if (Atomics.load(this.#slots.states, slot) === SlotState.queued) return undefined;
    return Math.max(performance.now() - this.zeroAt - (this.#slots.begins[slot] ?? 0), 0) / 1000;
  }

  isInProgress({ slot }: Task): boolean {
    return Atomics.load(this.#slots.states, slot) === SlotState.begun;
  }

  hasFinished({ slot }: Task): boolean {
    return Atomics.load(this.#slots.states, slot) === SlotState.finished;
  }

  poll(): Observation {
    if (this.packer.hasForgotten) this.run([]); // tells the thread, as the next batch would
    // Makes running loops call a function, so that V8 can detect a full heap.
    if (this.runner.load > 0) this.#slots.setHeapCheck(true);
    return { states: this.#slots.states.slice(), reportCount: this.#reportCount };
  }

  /** Asks the thread to exit. This stops loops that have stop checks, but not other synchronous calls. */
  close(): void {
    this.#isClosing = true;
    this.countStops();
    this.post({ op: "close" });
  }

  /** Same as `close`. After `Worker.terminate`, nothing would tell whether the thread still uses a core. */
  terminate(): void {
    this.close();
  }

  async shutDown(): Promise<void> {
    this.#withdrawAll();
    const { abandonment, isReady, tasks } = this.runner;
    // A thread that is still loading has nothing to clean up, and would read the request only afterwards.
    const isLoading = !isReady &&
      [...tasks].every(({ slot }) => Atomics.load(this.#slots.states, slot) === SlotState.withdrawn);
    if (abandonment !== undefined || isLoading) return await this.#detach();
    this.close();
    const { closeGraceMs } = this.#options;
    const { promise: grace, resolve } = Promise.withResolvers<"stuck">();
    const timer = setTimeout(() => resolve("stuck"), closeGraceMs);
    const end = await Promise.race([this.#ended.promise, grace]);
    clearTimeout(timer);
    if (end !== "stuck") return;
    logger.warning(
      `Executor thread ${this.runner.number} did not end within ${closeGraceMs} ms: either the machine is very ` +
        `busy, or the thread is in a synchronous call. Deno can't stop such a call, ` +
        `which keeps a core busy until it returns`,
    );
    await this.#detach();
  }

  /** Terminates the thread. A synchronous call in it keeps running; Deno only detaches from the thread. */
  async #detach(reason?: string): Promise<void> {
    this.reason ??= reason;
    await this.#worker.terminate();
    this.#port.close();
    this.#isPortClosed = true;
    this.#endIfDone();
  }

  #onReport(report: ThreadReport, isLast: boolean): void {
    if (this.#isEnded) return;
    this.#reportCount++;
    switch (report.op) {
      case "outcomes":
        return this.#onOutcomes(report.text, report.bytes, isLast);
      case "out-of-memory":
        this.#isOutOfMemory = true;
        return;
      case "stacks":
        return this.#options.onStacks(report.stacks);
      case "calls":
      case "calls-dropped":
        try {
          return this.calls.handle(report);
        } catch (error) { // unlike outcomes, calls are packed before modified built-ins are restored
          const what = `its thread sent unreadable actor calls (${String(error)})`;
          return void this.#detach(`${what}; did a task change built-ins?`);
        }
      case "unusable":
        this.functionHash = report.functionHash;
        return void this.#detach(report.reason);
      case "ready": // clamped, as the system clock may have changed
        this.zeroAt = Math.min(
          Math.max(report.timeOrigin - timeOrigin(), this.#startedAt),
          performance.now(),
        );
        return this.send({ op: "ready" });
      default:
        return this.onReport(report);
    }
  }

  #onOutcomes(text: string, bytes: PackedBytes, isLast: boolean): void { // hot: per batch
    try {
      this.unpack(JSON.parse(text) as PackedOutcome[], bytes, this.#batch);
    } catch (error) { // a task has broken the thread
      void this.#detach(`its thread sent an unreadable report: ${messageOf(error)}`);
    }
    if (!isLast) return;
    const batch = this.#batch;
    const { slots } = batch;
    this.#batch = { slots: [], outcomes: [] };
    for (let i = 0; i < slots.length; i++) { // hot: per task
      const args = this.runner.inSlot(slots[i] as number)?.request.args;
      if (args !== undefined) {
        processLedger.noteDropped(args instanceof Uint8Array ? args.byteLength : args.nbytes);
      }
    }
    this.sendOutcomes(batch);
  }

  #endIfDone(): void {
    if (this.#isEnded || this.#code === undefined || !this.#isPortClosed) return;
    this.#channel.take();
    this.#isEnded = true;
    this.#channel.close();
    this.#ended.resolve();
    this.#withdrawAll();
    // If tasks run concurrently, one that has just finished may have made the thread unusable.
    const mayBeOlder = this.reason !== undefined && this.#options.settings.tasksPerThread > 1;
    this.onExit({ reason: this.#describeEnd(), states: this.#slots.states.slice(), mayBeOlder });
  }

  taskError(message: string): Error {
    return new ThreadEndedError(message, { cause: this.#error });
  }

  startError(): Error {
    return this.taskError(
      `Cannot start an executor thread: ${this.#failure() ?? `it ended with code ${this.#code}`}`,
    );
  }

  #describeEnd(): string {
    if (
      this.#isOutOfMemory ||
      (this.#error as { code?: unknown } | undefined)?.code === "ERR_WORKER_OUT_OF_MEMORY"
    ) {
      const { heapMib } = this.#options;
      // Deno reports a full heap and a failed allocation of a buffer in the same way.
      return `its thread ran out of memory: "distributed.worker.thread-heap" is ${heapMib} MiB. If the task ` +
        `filled that heap, keep fewer objects at a time (in a Bag: smaller partitions), or raise the limit with ` +
        `--thread-heap, or with --memory-limit, which caps its default. Deno also ends ` +
        `the thread when a typed array or buffer could not be allocated: check the sizes that the task asks ` +
        `for, or use executor: "processes" (--executor processes), where the task gets a RangeError instead`;
    }
    if (this.reason !== undefined) return this.reason;
    const failure = this.#failure();
    if (failure !== undefined) return `its thread failed: ${failure}`;
    return `its thread ended (code ${this.#code}): a task must not call Deno.exit, process.exit or close`;
  }

  /**
   * Returns the message of the thread's error. If the working directory was deleted, returns a message that
   * says so instead: Deno then can't start threads, but its error does not name the cause.
   */
  #failure(): string | undefined {
    if (!(this.#error instanceof Error)) return undefined;
    if (this.runner.isReady || hasWorkingDirectory()) return this.#error.message;
    return "the working directory of the worker was removed. Start the worker again, in a directory that exists";
  }
}

function hasWorkingDirectory(): boolean {
  try {
    Deno.cwd();
    return true;
  } catch (error) {
    return !(error instanceof Deno.errors.NotFound);
  }
}
