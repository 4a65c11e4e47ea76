/** The main thread's handle to one executor thread: sends it tasks, and handles its reports. */

import type { MessagePort, Worker } from "node:worker_threads";
import { timeOrigin } from "../../../internal/async/clock.ts";
import { messageOf } from "../../../internal/errors.ts";
import { processLedger } from "../../../runtime/memory/ledger.ts";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import type { Profile } from "../../../protocol/messages/types/profile.ts";
import { NO_PROGRAM } from "../../../protocol/messages/types/programs.ts";
import type { CallActor, ExecutionOutcome, ExecutionRequest, LineLevel, StopReason } from "../executor.ts";
import { NO_PROXY_ERROR, type ProxyMessage, type ProxyServer, type StartProxy } from "../connection_proxy.ts";
import { TaskPacker, unpackOutcome } from "../channel/task_packer.ts";
import { ThreadChannel } from "../channel/thread_channel.ts";
import { CallServer } from "../channel/actor_calls.ts";
import {
  type DroppedCalls,
  movedWith,
  type PackedCalls,
  type ThreadCommand,
  type ThreadReport,
} from "../channel/messages.ts";
import { movable, OutcomeKind, type PackedOutcome, shared, transferList } from "../channel/batch_format.ts";
import {
  ALL,
  SECEDED_MAX,
  SLOTS,
  type Slots,
  SlotState,
  StopRequest,
} from "../channel/shared_task_status.ts";
import { type Programs, Tenancy } from "../programs.ts";
import type { TaskSettings } from "../task_settings.ts";
import { Entries, type Entry } from "../supervisor/records.ts";
import { launchThread } from "./launch.ts";

type OutcomeReport = Extract<ThreadReport, { readonly op: "outcomes" }>;

/** How a thread ended. */
export interface ThreadEnd {
  /** Exit code, if it exited by itself. */
  readonly code: number | undefined;
  /** The thread's uncaught error, if any. */
  readonly error: unknown;
  /** The reason that the thread gave, as a clause for an error message. */
  readonly reason: string | undefined;
  /** Hash of the function that caused the thread to end, if known. */
  readonly functionHash: FunctionHash | undefined;
  /** The request that made the thread exit, if known. */
  readonly culprit: Entry | undefined;
  /** Whether the exit came from code that a finished task left running. */
  readonly isLeftOver: boolean;
  /** Whether its JavaScript heap was full. */
  readonly isOutOfMemory: boolean;
  /** Whether the thread had finished starting. */
  readonly wasReady: boolean;
}

/** Callbacks of a thread. */
export interface ThreadListener {
  /** Called when the thread is ready for commands. */
  onReady(thread: ExecutorThread): void;
  /** Called with the outcomes of tasks that have ended. */
  onOutcomes(thread: ExecutorThread, outcomes: ExecutionOutcome[]): void;
  /** A thread reported profiler samples. */
  onStacks(stacks: Profile): void;
  /** The thread had an uncaught error that failed no task. */
  onStray(thread: ExecutorThread, text: string): void;
  /** A task wrote to its console. `request` is undefined if the task had already ended. */
  onLog(level: LineLevel, text: string, request: ExecutionRequest | undefined): void;
  /** A task seceded, `seconds` after it started. */
  onSecede(thread: ExecutorThread, request: ExecutionRequest, seconds: number): void;
  /** The thread ended. Called once. */
  onEnd(thread: ExecutorThread, end: ThreadEnd): void;
}

/** Options for starting a thread. */
export interface ThreadOptions {
  /** URL of `guest/entry.ts`. */
  readonly entry: string;
  /** Limit of the thread's JavaScript heap, in MiB. */
  readonly heapMib: number;
  /** Settings for running tasks. */
  readonly settings: TaskSettings;
  /** Proxies connections for tasks. Undefined if tasks can't have clients. */
  readonly startProxy: StartProxy | undefined;
  /** Calls actors on behalf of tasks. */
  readonly callActor: CallActor | undefined;
  /** The programs that the executor knows of. */
  readonly programs: Programs;
}

/** One executor thread. */
export class ExecutorThread {
  /** Number of the thread, starting at 1. A replacement keeps the number. */
  readonly number: number;
  /** The programs that have used the thread. */
  readonly tenancy: Tenancy;
  /** Requests that were added and not posted yet. */
  readonly #outbox: Entry[] = [];
  readonly #listener: ThreadListener;
  readonly #worker: Worker;
  readonly #port: MessagePort;
  readonly #channel: ThreadChannel<ThreadCommand, ThreadReport>;
  readonly #slots: Slots;
  readonly #freeSlots: Int32Array;
  #freeCount = SLOTS;
  readonly #entries = new Entries();
  /**
   * Packs tasks for the thread. Large frames are shared. Smaller ones are copied and transferred instead, so
   * that V8 counts their memory, and a task can own them.
   */
  readonly #packer = new TaskPacker<ArrayBufferLike>(shared, (frame) => new Uint8Array(frame).buffer);
  /** Entries that have seceded. */
  readonly #seceded = new Set<Entry>();
  #culprit: Entry | undefined = undefined;
  /** Whether the thread reported that it is exiting. */
  #hasExited = false;
  /** Whether a seceded task seems to block the thread: a request is queued, and no other task is running. */
  #isHeld = false;
  readonly #startProxy: StartProxy | undefined;
  #links: ProxyServer | undefined = undefined;
  readonly #calls: CallServer<ArrayBufferLike>;
  readonly #ended = Promise.withResolvers<void>();
  /** Exit code, once the thread has exited. Its last reports may still be on their way then. */
  #code: number | undefined = undefined;
  #isPortClosed = false;
  #isEnded = false;
  #isReady = false;
  /** The thread's start time and time origin, both on the main thread's `performance.now()` clock. */
  readonly #startedAt: number;
  #zeroAt = 0;
  /** Entries that were asked to stop. */
  readonly #stopped = new Set<Entry>();
  #isClosing = false;
  readonly #keepsState: boolean;
  #error: unknown = undefined;
  #isOutOfMemory = false;
  #reason: string | undefined = undefined;
  #functionHash: FunctionHash | undefined = undefined;
  /** Outcomes of consecutive reports, buffered until the last of those reports. */
  #outcomes: ExecutionOutcome[] = [];
  /** Number of reports received. */
  #reportCount = 0;
  /**
   * The state at the last {@linkcode findUnanswered}, and the number of consecutive polls without a change.
   */
  #seen = { first: undefined as Entry | undefined, reportCount: -1, polls: 0 };

  /** Starts the thread. */
  constructor(number: number, options: ThreadOptions, listener: ThreadListener) {
    this.number = number;
    this.tenancy = new Tenancy(options.programs);
    this.#listener = listener;
    this.#keepsState = options.settings.keepsState;
    this.#startProxy = options.startProxy;
    this.#calls = new CallServer({
      large: movable,
      post: (part) => this.#channel.post(part, transferList(part.bytes)),
    }, options.callActor);
    this.#freeSlots = Int32Array.from({ length: SLOTS }, (_, i) => SLOTS - 1 - i);
    const { worker, port, mailboxes, slots, startedAt } = launchThread(
      options.entry,
      options.heapMib,
      options.settings,
    );
    this.#worker = worker;
    this.#port = port;
    this.#slots = slots;
    this.#startedAt = startedAt;
    this.#channel = new ThreadChannel(port, mailboxes, true);
    this.#channel.listen((report, isLast) => this.#onReport(report, isLast));
    port.on("close", () => {
      this.#isPortClosed = true;
      this.#endIfDone();
    });
    this.#worker.on("error", (error: unknown) => this.#error = error);
    this.#worker.on("exit", (code: number) => {
      this.#code = code;
      this.#endIfDone();
    });
  }

  /**
   * Number of assigned requests, excluding withdrawn and seceded ones. Seceded tasks that block the thread,
   * or leave no room for another, count as 1, so that other threads get the work.
   */
  get load(): number {
    return this.activeCount + (this.#isHeld || this.#seceded.size >= SECEDED_MAX ? 1 : 0);
  }

  /** Number of assigned requests, excluding withdrawn and seceded ones. */
  get activeCount(): number {
    return this.#entries.size - this.#seceded.size;
  }

  /** Whether the thread has no requests, not even seceded ones. */
  get isIdle(): boolean {
    return this.#entries.size === 0;
  }

  /** Whether the thread has finished starting. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether a task has opened a client. */
  get hasHadClients(): boolean {
    return this.#links !== undefined;
  }

  /** Whether the thread must be replaced before another task runs. One that keeps state never is. */
  get isSpent(): boolean {
    return this.tenancy.isSpent && !this.#keepsState;
  }

  /** Whether another request can be added. */
  get hasRoom(): boolean {
    return this.#freeCount > 0 && !this.isSpent;
  }

  /** Settles when the thread has ended. */
  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  /** Assigns a request to this thread. {@linkcode post} sends it. */
  add(entry: Entry): void { // hot: per task
    const slot = this.#freeSlots[--this.#freeCount] as number;
    Atomics.store(this.#slots.states, slot, SlotState.queued);
    this.#slots.clearStopRequest(slot);
    entry.thread = this;
    entry.slot = slot;
    entry.hasSeceded = false;
    entry.sendCount++;
    this.tenancy.add(entry.request.program ?? NO_PROGRAM);
    this.#entries.add(entry);
    this.#outbox.push(entry);
  }

  /** Sends all added requests as one batch. */
  post(): void {
    if (this.#outbox.length > 0) this.#post();
  }

  #post(): void {
    if (this.#isEnded) return;
    const command = this.#packer.pack(this.#outbox, this.#keepsState ? undefined : this.tenancy.programs);
    this.#outbox.length = 0;
    this.#channel.post(command, transferList(command.bytes));
  }

  /** Takes back an entry that has not begun. */
  withdraw(entry: Entry): boolean {
    const { slot } = entry;
    const before = Atomics.compareExchange(this.#slots.states, slot, SlotState.queued, SlotState.withdrawn);
    if (before !== SlotState.queued) return false;
    entry.sendCount--;
    this.#release(entry);
    return true;
  }

  /** Forgets an entry. Its slot becomes free once the thread reports the task as finished or skipped. */
  #release(entry: Entry): void { // hot: per task
    this.#entries.delete(entry);
    if (this.#seceded.size > 0) this.#seceded.delete(entry);
    entry.thread = undefined;
    if (entry.stopReason !== undefined && this.#stopped.delete(entry)) this.#flagStops();
  }

  /** Publishes the number of tasks to stop, so that the thread knows whether to check for stop requests. */
  #flagStops(): void {
    this.#slots.setCount(this.#isClosing ? ALL : this.#stopped.size);
  }

  /** Seconds since an entry began to run; `undefined` if it has not begun. */
  runningFor(entry: Entry): number | undefined {
    if (entry.slot < 0 || Atomics.load(this.#slots.states, entry.slot) === SlotState.queued) return undefined;
    const begin = this.#zeroAt + (this.#slots.begins[entry.slot] ?? 0);
    return Math.max(performance.now() - begin, 0) / 1000;
  }

  /** Asks a running entry to stop. With `now`, it gets no grace period. */
  stop(entry: Entry, reason: StopReason, now: boolean): void {
    entry.stopReason = reason;
    this.#stopped.add(entry);
    this.#flagStops();
    this.#slots.order(entry.slot, StopRequest[reason] | (now ? StopRequest.now : 0));
    if (this.#isEnded) return;
    const command: ThreadCommand = { op: "interrupt", slot: entry.slot };
    this.#channel.post(command);
  }

  /**
   * Takes back up to `count` entries that have not started, from the end of the queue. Returns them in queue
   * order.
   */
  withdrawLast(count: number): Entry[] {
    const entries = [...this.#entries];
    const taken: Entry[] = [];
    for (let i = entries.length - 1; i >= 0 && taken.length < count; i--) {
      const entry = entries[i] as Entry;
      if (this.withdraw(entry)) taken.push(entry);
    }
    return taken.reverse();
  }

  /** Called periodically: makes running loops call a function, so that V8 can detect a full heap. */
  requestHeapCheck(): void {
    if (this.load > 0) this.#slots.setHeapCheck(true);
  }

  /** Forgets functions. Tasks that were posted before still have them. */
  forget(hashes: readonly FunctionHash[]): void {
    this.#packer.forget(hashes);
  }

  /** Notifies the thread of forgotten functions, as the next batch would. */
  syncForgotten(): void {
    if (this.#packer.hasForgotten) this.#post();
  }

  collectGarbage(isTight: boolean): void {
    if (this.#isEnded) return;
    const command: ThreadCommand = { op: "collect-garbage", isTight };
    this.#channel.post(command);
  }

  /**
   * Removes and returns the entries of an exited thread. `begun` are the tasks that were running. `others`
   * had not started, or had finished without their outcome being reported.
   *
   * A task may crash its thread just after finishing, on every run. So a task whose outcome is lost for the
   * second time counts as `begun`. A stateful task can't be rerun, and counts as `begun` the first time.
   */
  takeEntries(): { readonly begun: Entry[]; readonly others: Entry[] } {
    const begun: Entry[] = [];
    const others: Entry[] = [];
    this.#seen.first = undefined;
    for (const entry of [...this.#entries]) {
      this.#entries.delete(entry);
      entry.thread = undefined;
      // Mark a queued task as withdrawn: a terminated thread can keep running for a moment, and must not
      // start it.
      const state = Atomics.compareExchange(
        this.#slots.states,
        entry.slot,
        SlotState.queued,
        SlotState.withdrawn,
      );
      const isLost = state === SlotState.finished && (this.#keepsState || ++entry.lostOutcomes > 1);
      (state === SlotState.begun || isLost ? begun : others).push(entry);
    }
    this.#seceded.clear();
    return { begun, others };
  }

  /** Asks the thread to exit. This stops loops that have stop checks, but not other synchronous calls. */
  close(): void {
    if (this.#isEnded) return;
    this.#isClosing = true;
    this.#flagStops();
    const command: ThreadCommand = { op: "close" };
    this.#channel.post(command);
  }

  /** Closes the connections of the tasks' clients, so that the scheduler frees their locks and results. */
  closeConnections(): void {
    this.#links?.close();
    this.#calls.close();
  }

  /** Terminates the thread. A synchronous call in it keeps running; Deno only detaches from the thread. */
  async terminate(): Promise<void> {
    await this.#worker.terminate();
    this.#port.close();
    this.#isPortClosed = true;
    this.#endIfDone();
  }

  /** Whether the entry has ended, and its outcome is on its way. */
  hasFinished(entry: Entry): boolean {
    return Atomics.load(this.#slots.states, entry.slot) === SlotState.finished;
  }

  /**
   * Polls for progress since the last call. Takes back and returns finished requests whose outcomes are stuck
   * behind a synchronous call. Returns `"unresponsive"` if no task is running and the thread has sent nothing
   * for `maxSilentPolls` calls. A seceded task counts as running, and may stay silent indefinitely.
   */
  findUnanswered(maxSilentPolls: number): readonly Entry[] | "unresponsive" {
    const { first } = this.#entries;
    const seen = this.#seen;
    const isSame = first !== undefined && first === seen.first && this.#reportCount === seen.reportCount;
    this.#seen = { first, reportCount: this.#reportCount, polls: isSame ? seen.polls + 1 : 0 };
    if (!isSame) return [];
    const finished: Entry[] = [];
    let runsSeceded = false;
    for (const entry of this.#entries) {
      const state = Atomics.load(this.#slots.states, entry.slot);
      if (this.#seceded.has(entry)) {
        runsSeceded ||= state === SlotState.begun;
        continue;
      }
      if (state === SlotState.queued) {
        this.#isHeld = runsSeceded;
        break;
      }
      if (state === SlotState.begun) {
        if (this.#keepsState) return []; // earlier outcomes were sent before this task started
        for (const one of finished) this.#release(one);
        return finished;
      }
      finished.push(entry);
    }
    if (runsSeceded) this.#seen.polls = 0;
    return this.#isReady && this.#seen.polls >= maxSilentPolls ? "unresponsive" : [];
  }

  #onReport(report: ThreadReport, isLast: boolean): void {
    if (this.#isEnded) return;
    this.#reportCount++;
    switch (report.op) {
      case "outcomes":
        this.#isHeld = false;
        this.#unpack(report);
        return isLast ? this.#reportOutcomes() : undefined;
      case "out-of-memory":
        this.#isOutOfMemory = true;
        return;
      case "exit":
        this.#hasExited = true;
        this.#culprit ??= this.#entries.inSlot(report.slot);
        return;
      case "stacks":
        return this.#listener.onStacks(report.stacks);
      case "stray":
        return this.#listener.onStray(this, report.text);
      case "log":
        return this.#listener.onLog(report.level, report.text, this.#entries.inSlot(report.slot)?.request);
      case "secede":
        return this.#onSecede(this.#entries.inSlot(report.slot));
      case "link":
        return this.#onLink(report.message);
      case "calls":
      case "calls-dropped":
        return this.#onCalls(report);
      case "unusable":
        this.#reason ??= report.reason;
        this.#functionHash = report.functionHash;
        return void this.terminate();
      case "ready":
        this.#zeroAt = this.#zeroOf(report.timeOrigin);
        this.#isReady = true;
        return this.#listener.onReady(this);
    }
  }

  #onSecede(entry: Entry | undefined): void {
    if (entry === undefined || this.#seceded.has(entry)) return;
    const seconds = this.runningFor(entry) ?? 0;
    this.#seceded.add(entry);
    entry.hasSeceded = true;
    this.#isHeld = false;
    this.#listener.onSecede(this, entry.request, seconds);
  }

  /**
   * Handles actor calls from the thread's tasks. The message may be malformed if a task has modified
   * built-ins: unlike outcomes, calls are packed before the built-ins are restored.
   */
  #onCalls(message: PackedCalls | DroppedCalls): void {
    try {
      this.#calls.handle(message);
    } catch (error) {
      this.#reason ??= `its thread sent unreadable actor calls (${
        String(error)
      }); did a task change built-ins?`;
      void this.terminate();
    }
  }

  /** Passes a message to the proxy for the connections of tasks' clients. */
  #onLink(message: ProxyMessage): void {
    const answer = (given: ProxyMessage) => {
      if (this.#isEnded) return;
      const command: ThreadCommand = { op: "link", message: given };
      this.#channel.post(command, movedWith(given));
    };
    this.#links ??= this.#startProxy?.(answer);
    if (this.#links !== undefined) return this.#links.handle(message);
    if (message.kind !== "open") return;
    answer({ kind: "end", id: message.id, error: NO_PROXY_ERROR });
  }

  #reportOutcomes(): void { // hot: per batch
    const outcomes = this.#outcomes;
    this.#outcomes = [];
    this.#listener.onOutcomes(this, outcomes);
  }

  /**
   * Unpacks and buffers outcomes. Terminates the thread if a task has broken it so that its report is
   * malformed.
   */
  #unpack(report: OutcomeReport): void {
    try {
      const rows = JSON.parse(report.text) as PackedOutcome[];
      const zeroTime = timeOrigin() + this.#zeroAt;
      for (let i = 0; i < rows.length; i++) this.#addOutcome(rows[i] as PackedOutcome, report, zeroTime);
    } catch (error) {
      this.#reason ??= `its thread sent an unreadable report: ${messageOf(error)}`;
      void this.terminate();
    }
  }

  // hot: per task
  #addOutcome(row: PackedOutcome, { bytes }: OutcomeReport, zeroTime: number): void {
    const [slot, kind] = row;
    const entry = this.#entries.inSlot(slot);
    if (kind !== OutcomeKind.skipped && entry !== undefined) {
      const { request } = entry;
      const outcome: ExecutionOutcome = entry.stopReason === "cancelled" // its result may be incomplete
        ? { kind: "withdrawn", key: request.key, runId: request.runId }
        : unpackOutcome(request, row, bytes, zeroTime, this.number);
      this.#outcomes.push(outcome);
      const { args } = request;
      processLedger.noteDropped(args instanceof Uint8Array ? args.byteLength : args.nbytes);
      this.#release(entry);
    }
    this.#freeSlots[this.#freeCount++] = slot;
  }

  /**
   * Converts the thread's time origin to the main thread's clock. Clamped, as the system clock may have
   * changed.
   */
  #zeroOf(origin: number): number {
    return Math.min(Math.max(origin - timeOrigin(), this.#startedAt), performance.now());
  }

  #endIfDone(): void {
    if (this.#isEnded || this.#code === undefined || !this.#isPortClosed) return;
    this.#channel.take();
    this.#isEnded = true;
    this.#channel.close();
    this.closeConnections();
    this.#ended.resolve();
    const isOutOfMemory = this.#isOutOfMemory ||
      (this.#error as { code?: unknown } | undefined)?.code === "ERR_WORKER_OUT_OF_MEMORY";
    this.#listener.onEnd(this, {
      code: this.#code,
      error: this.#error,
      reason: this.#reason,
      functionHash: this.#functionHash,
      culprit: this.#culprit,
      isLeftOver: this.#hasExited && this.#culprit === undefined,
      isOutOfMemory,
      wasReady: this.#isReady,
    });
  }
}
