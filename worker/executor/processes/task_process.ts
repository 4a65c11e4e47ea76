/** The worker's handle to one task process: sends it tasks, and tracks their progress from its reports. */

import { timeOrigin } from "../../../internal/async/clock.ts";
import { printOutput } from "../../../runtime/config/status_lines.ts";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import { NO_PROGRAM } from "../../../protocol/messages/types/programs.ts";
import type { ExecutionOutcome, ExecutionRequest, LineLevel, ProcessUsage, StopReason } from "../executor.ts";
import { NO_PROXY_ERROR, type ProxyMessage, type ProxyServer, type StartProxy } from "../connection_proxy.ts";
import { isRegistered } from "../../../runtime/telemetry/opentelemetry_api.ts";
import { TaskPacker, unpackOutcome } from "../channel/task_packer.ts";
import { CallServer } from "../channel/actor_calls.ts";
import type { ThreadCommand } from "../channel/messages.ts";
import { OutcomeKind, type PackedBytes } from "../channel/batch_format.ts";
import { SLOTS, StopRequest } from "../channel/shared_task_status.ts";
import { type Programs, Tenancy } from "../programs.ts";
import { keptBytesOf, PipedFrames } from "./frame_cache.ts";
import { launch, type Launched, type ProcessOptions, type Sandbox } from "./launch.ts";
import {
  encodeCallReply,
  encodeCommand,
  encodeRun,
  encodeStop,
  encodeWithdraw,
  type Frame,
  outcomesFrom,
  type ProcessReport,
  reportFrom,
} from "./ipc_messages.ts";
import { Pipes } from "./pipes.ts";
import { maxMemory, plausibleUsage } from "./usage_validation.ts";

const NO_BODY = new Uint8Array(0);
/** Polls without progress after which finished tasks with unreported outcomes are taken back and rerun. */
const RERUN_POLLS = 10;
/** Number of polls after which a blocked process that starts no task is killed. */
const UNRESPONSIVE_POLLS = 50;
/**
 * Number of polls after which a process that is still starting is killed. Task time-outs don't cover
 * start-up.
 */
const START_POLLS = 1200;
/**
 * Milliseconds to wait for a process to answer a withdrawal before it is killed. The answer takes
 * microseconds, unless the process is suspended.
 */
const ANSWER_MS = 500;
/** Milliseconds that a process gets to export its spans before it is killed. */
const EXPORT_MS = 2000;

/** The process executor's record of a request. */
export class Entry {
  /** The request as the worker submitted it. */
  readonly request: ExecutionRequest;
  /** Body of the task's function at the time of submission; empty if the executor had none. */
  readonly body: Uint8Array;
  /** The permissions that the task runs with. */
  readonly sandbox: Sandbox;
  /** The process that the request is assigned to. */
  process: TaskProcess | undefined = undefined;
  /** Slot in that process. */
  slot = -1;
  /**
   * `performance.now()` when the process got the request. Once `hasBegun` is set, this is instead the latest
   * time at which the task can have started.
   */
  since = 0;
  /** Whether the request is completely written to the process. Large inputs take seconds. */
  isPiped = false;
  /** Whether the task is known to have started. */
  hasBegun = false;
  /** Seconds that the task ran in a process that has exited. */
  seconds = 0;
  /** Whether the worker has withdrawn the request. That takes effect only if the task has not started. */
  isWithdrawn = false;
  /** Why the task must stop, if it must. */
  stopReason: StopReason | undefined = undefined;
  /** Whether the task must run alone, because it is suspected of crashing a process. */
  isAlone = false;
  /** Whether the task seceded in its latest run. Stays set after the process exits, for crash attribution. */
  hasSeceded = false;
  /**
   * Multiplier of the time that the request may wait at the head of a process's queue before the worker takes
   * it back. The multiplier doubles each time that happens. Otherwise a request that every process is slow to
   * start would never run.
   */
  backOff = 1;
  /** Suspicion score for crash attribution; see `crash_attribution.ts`. */
  suspicion = 0;

  /** Creates the record of an unassigned request. */
  constructor(request: ExecutionRequest, body: Uint8Array | undefined, sandbox: Sandbox) {
    this.request = request;
    this.body = body ?? NO_BODY;
    this.sandbox = sandbox;
  }
}

/** How a process ended. */
export interface ProcessEnd {
  /** Exit code. */
  readonly code: number;
  /** Signal that ended the process, if any. */
  readonly signal: Deno.Signal | null;
  /** The reason given by the process or the executor, as a clause for an error message. */
  readonly reason: string | undefined;
  /** Hash of the function that caused the process to end, if known. */
  readonly functionHash: FunctionHash | undefined;
  /** Resident bytes if the process exceeded its memory limit; else 0. */
  readonly tooManyBytes: number;
  /** The task that caused the process to end, if known. */
  readonly culprit: Entry | undefined;
  /** Whether the exit came from code that a finished task left running. */
  readonly isLeftOver: boolean;
  /** Whether the process had finished starting. */
  readonly wasReady: boolean;
  /** The tail of the process's stderr. */
  readonly stderrTail: string;
}

/** Callbacks of a process. */
export interface ProcessListener {
  /** Called when the process is ready for commands. */
  onReady(process: TaskProcess): void;
  /** Called with the outcomes of tasks that have ended. */
  onOutcomes(process: TaskProcess, outcomes: ExecutionOutcome[]): void;
  /** These requests were taken back, and can be assigned again. */
  onTakenBack(process: TaskProcess, entries: readonly Entry[]): void;
  /** The process had an uncaught error that failed no task. */
  onStray(process: TaskProcess, text: string): void;
  /** A task wrote to its console. `request` is undefined if the task had already ended. */
  onLog(level: LineLevel, text: string, request: ExecutionRequest | undefined): void;
  /** A task seceded, `seconds` after it started. */
  onSecede(process: TaskProcess, request: ExecutionRequest, seconds: number): void;
  /** The process ended. Called once. */
  onEnd(process: TaskProcess, end: ProcessEnd): void;
}

/** The worker's handle to one task process. */
export class TaskProcess {
  /** Number of the process, starting at 1. A replacement keeps the number. */
  readonly number: number;
  /** The permissions of the process's tasks. */
  readonly sandbox: Sandbox;
  /** Settles when the process has exited. */
  readonly ended: Promise<void>;
  readonly #tenancy: Tenancy;
  readonly #listener: ProcessListener;
  readonly #child: Launched;
  readonly #pipes: Pipes;
  readonly #packer = new TaskPacker<Frame>((frame) => frame, (frame) => frame);
  readonly #frames: PipedFrames;
  /** Entries by slot, in the order they were given. */
  readonly #entries = new Map<number, Entry>();
  readonly #freeSlots = Array.from({ length: SLOTS }, (_, i) => SLOTS - 1 - i);
  /**
   * Slots of withdrawn requests that the task loop has not skipped yet, and which can't be reused until then.
   */
  readonly #unskipped = new Set<number>();
  /** Requests that the task loop reported as skipped before the relay thread confirmed their withdrawal. */
  readonly #skippedEarly = new Set<Entry>();
  /**
   * The requests of each unanswered withdrawal. By the time of the reply, a slot may hold another request.
   */
  readonly #asked: ReadonlySet<Entry>[] = [];
  readonly #keepsState: boolean;
  readonly #tasksPerThread: number;
  #isReady = false;
  #isEnded = false;
  /** The process's time origin, on this thread's `performance.now()` clock. */
  #zeroAt = 0;
  #reason: string | undefined = undefined;
  #functionHash: FunctionHash | undefined = undefined;
  #tooManyBytes = 0;
  #culprit: Entry | undefined = undefined;
  #isLeftOver = false;
  /** Entries that have seceded. */
  readonly #seceded = new Set<Entry>();
  /** The crash suspect that is running alone, until it ends or secedes. */
  #suspect: Entry | undefined = undefined;
  readonly #startProxy: StartProxy | undefined;
  #links: ProxyServer | undefined = undefined;
  readonly #calls: CallServer<Frame>;
  /** Entries that were asked to stop. */
  readonly #stopped = new Set<Entry>();
  readonly #startedAt = performance.now();
  readonly #maxMemory: number;
  /** The process's last reported resource usage. */
  usage: ProcessUsage = { memory: 0, cpuSeconds: 0 };
  /** Total number of requests sent to the process. */
  taskCount = 0;
  /**
   * `#progressAt` is the `performance.now()` at which the process last received or finished work. `#seenAt`
   * is the value that `#progressAt` had at the previous poll.
   */
  #progressAt = 0;
  #seenAt = 0;
  /** Number of batches that are still being written. */
  #piping = 0;
  /** Whether the task loop is blocked: it has not yet skipped the requests that were taken back. */
  #isBlocked = false;
  /** Number of consecutive polls without progress. */
  #silentPolls = 0;
  /** Number of consecutive polls at which the process had no requests, but was still blocked. */
  #unresponsivePolls = 0;
  /** Number of polls before the process was ready. */
  #startPolls = 0;
  /** Kills the process if it does not answer a final withdrawal, or exit, in time. */
  #endTimer: ReturnType<typeof setTimeout> | undefined = undefined;

  /** Starts the process. */
  constructor(
    number: number,
    sandbox: Sandbox,
    options: ProcessOptions,
    listener: ProcessListener,
    programs: Programs,
  ) {
    this.#tenancy = new Tenancy(programs);
    this.number = number;
    this.sandbox = sandbox;
    this.#listener = listener;
    this.#startProxy = options.startProxy;
    this.#calls = new CallServer(
      { large: (frame) => frame, post: (part) => this.#pipes.write(encodeCallReply(part)) },
      options.callActor,
      sandbox.permissions,
    );
    this.#keepsState = options.settings.keepsState;
    this.#tasksPerThread = options.settings.tasksPerThread;
    this.#maxMemory = maxMemory(options.memoryBytes);
    this.#frames = new PipedFrames(keptBytesOf(options.memoryBytes));
    this.#child = launch(options, sandbox);
    this.#pipes = new Pipes(this.#child, {
      // Tasks can write to the same pipe, so every report is validated.
      read: (given) => this.#read(reportFrom(given)),
      onUnreadable: (error) =>
        this.kill(
          `its process sent an unreadable report (${
            String(error)
          }): a task wrote to file descriptor 1, which ` +
            `belongs to the worker. Use console.log or Deno.stdout`,
        ),
      onText: (bytes) => this.#isReady && writeAll(bytes), // output that bypasses the tasks' console
    });
    this.ended = this.#watch();
  }

  /** Id of the process. */
  get pid(): number {
    return this.#child.pid;
  }

  /** Number of assigned requests, excluding seceded ones. */
  get load(): number {
    return this.#entries.size - this.#seceded.size;
  }

  /** Whether the process has finished starting. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether the process accepts requests, and has none. */
  get isIdle(): boolean {
    return this.isResting && this.#entries.size === 0;
  }

  /** Whether the process accepts requests, and has none except seceded ones. */
  get isResting(): boolean {
    return this.#isReady && !this.#isEnded && this.#endTimer === undefined && this.load === 0;
  }

  /** Whether the process must be replaced before another task runs. One that keeps state never is. */
  get isSpent(): boolean {
    return this.#tenancy.isSpent && !this.#keepsState;
  }

  /** Whether a task has opened a client. */
  get hasHadClients(): boolean {
    return this.#links !== undefined;
  }

  /** Whether the process can take another request, given a concurrency limit of `tasksPerThread`. */
  canTake(tasksPerThread: number): boolean {
    if (this.isSpent) return false;
    // Send nothing while a crash suspect runs. It is blamed for a crash only if it ran alone, and the worker
    // can't see which of a process's tasks have started.
    if (this.#isBlocked || this.#suspect !== undefined) return false;
    return this.isIdle || (this.load < tasksPerThread && !this.#isEnded && this.#endTimer === undefined);
  }

  /** Number of free slots. */
  get room(): number {
    return this.#freeSlots.length;
  }

  /** Sends requests to the process, at most {@linkcode room} of them. */
  run(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    this.taskCount += entries.length;
    const now = performance.now();
    if (this.#entries.size === 0) this.#progressAt = now;
    // Restart the count of polls without progress, so that the next poll takes these requests back if a
    // seceded task is blocking the process.
    if (this.#seceded.size > 0) this.#silentPolls = 0;
    const slots: number[] = [];
    for (let i = 0; i < entries.length; i++) { // hot: per task
      const entry = entries[i] as Entry;
      entry.process = this;
      this.#tenancy.add(entry.request.program ?? NO_PROGRAM);
      if (entry.isAlone) this.#suspect = entry;
      entry.since = now;
      entry.isPiped = entry.hasBegun = entry.hasSeceded = false;
      entry.slot = this.#freeSlots.pop() as number;
      this.#entries.set(entry.slot, entry);
      slots.push(entry.slot);
    }
    this.#piping++;
    const pieces = encodeRun(this.#packer.pack(entries, this.#tenancy.programs), slots, this.#frames);
    this.#pipes.write(pieces, () => this.#onPiped(entries));
  }

  #onPiped(entries: readonly Entry[]): void {
    this.#piping--;
    const now = performance.now();
    for (let i = 0; i < entries.length; i++) { // hot: per task
      const entry = entries[i] as Entry;
      if (entry.process !== this) continue;
      entry.isPiped = true;
      entry.since = now;
    }
  }

  /**
   * Estimates the seconds since a request started; undefined if it has not. The process reports no start
   * times, but requests start in order, each when an earlier one ends or secedes.
   */
  runningFor(entry: Entry): number | undefined {
    if (!entry.hasBegun) {
      if (!this.#isReady) return undefined;
      // a stuck process counts as running, so that time-outs apply
      if (!entry.isPiped && !this.#pipes.isStuck) return undefined;
      const running = this.#entries.values().filter((one) => !this.#seceded.has(one));
      if (!running.take(this.#tasksPerThread).some((one) => one === entry)) return undefined;
      this.#noteBegun(entry, this.#progressAt);
    }
    return (performance.now() - entry.since) / 1000;
  }

  #noteBegun(entry: Entry, time: number): void {
    entry.hasBegun = true;
    entry.since = Math.max(entry.since, time);
  }

  /** Asks a running request to stop. */
  stop(entry: Entry, reason: StopReason): void {
    entry.stopReason = reason;
    this.#stopped.add(entry);
    this.#pipes.write(encodeStop(entry.slot, StopRequest[reason], this.#stopped.size));
    this.#send({ op: "interrupt", slot: entry.slot });
  }

  /**
   * Asks the process to give back those of `entries` that have not started. If `isLate` is true, it also
   * gives back those that have finished but whose outcomes are not yet reported.
   */
  takeBack(entries: Iterable<Entry>, isLate = false): void {
    const asked = new Set(entries);
    this.#asked.push(asked);
    this.#pipes.write(encodeWithdraw(Array.from(asked, ({ slot }) => slot), isLate));
  }

  /**
   * Called periodically: takes back queued requests if no task has finished since the last call. After
   * `RERUN_POLLS` such calls, also takes back finished tasks whose outcomes are stuck behind a long task, if
   * they can be rerun.
   */
  releaseWaiting(): void {
    // Take nothing back if the process is still starting, is still receiving a batch, or has only ever had
    // one task. No other task is delaying its requests then, so they would wait just as long in the next
    // process, and might never run.
    if (!this.#isReady || this.#piping > 0 || this.taskCount === 1) return;
    const isSilent = this.#entries.size > 0 && this.#progressAt === this.#seenAt;
    this.#seenAt = this.#progressAt;
    this.#silentPolls = isSilent ? this.#silentPolls + 1 : 0;
    const polls = this.#silentPolls / (this.#next?.backOff ?? 1);
    const isFirst = polls === 1 && this.#entries.size > 1;
    if (!isFirst && polls !== RERUN_POLLS) return;
    this.takeBack(this.#entries.values(), polls === RERUN_POLLS && !this.#keepsState);
  }

  /** The oldest request that has not seceded. */
  get #next(): Entry | undefined {
    return this.#entries.values().find((entry) => !this.#seceded.has(entry));
  }

  /**
   * Called periodically: kills the process if it hangs at start-up, or if it stays blocked although it has no
   * requests, which means that code left running by a task is blocking it.
   */
  killIfUnresponsive(): void {
    if (!this.#isReady && ++this.#startPolls === START_POLLS) this.kill("its process hung during start-up");
    this.#unresponsivePolls = this.isIdle && this.#isBlocked ? this.#unresponsivePolls + 1 : 0;
    if (this.#unresponsivePolls !== UNRESPONSIVE_POLLS) return;
    this.kill(
      "its process is blocked and starts no task, perhaps because of a timer that a task left behind",
    );
  }

  /** Forgets functions. Tasks that were handed over before still have them. */
  forget(hashes: readonly FunctionHash[]): void {
    this.#packer.forget(hashes);
  }

  /**
   * Called periodically: notifies an idle process of forgotten functions and frames, as the next batch would.
   */
  syncForgotten(): void {
    // Don't age cached frames during a long task, as the next task may need them.
    if (this.#silentPolls === 0 && this.#piping === 0 && !this.#isBlocked) this.#frames.poll();
    const hasNews = this.#packer.hasForgotten || this.#frames.hasDropped;
    if (this.isIdle && hasNews) this.#pipes.write(encodeRun(this.#packer.pack([]), [], this.#frames));
  }

  collectGarbage(isTight: boolean): void {
    this.#send({ op: "collect-garbage", isTight });
  }

  /**
   * Takes back the requests that have not started, and then kills the process. `reason` is a clause for the
   * error message.
   */
  end(reason?: string): void {
    this.#reason ??= reason;
    if (this.#endTimer !== undefined || this.#isEnded) return;
    this.#endTimer = setTimeout(() => this.kill(), ANSWER_MS);
    this.takeBack(this.#entries.values());
  }

  /** Stops a process whose tasks nobody waits for. Kills it at once, unless it may have spans to export. */
  finish(): void {
    if (!isRegistered() || this.#isEnded || !this.#isReady) return this.kill();
    this.#send({ op: "close" });
    clearTimeout(this.#endTimer);
    this.#endTimer = setTimeout(() => this.kill(), EXPORT_MS);
  }

  /** Kills the process at once. */
  kill(reason?: string): void {
    this.#reason ??= reason;
    clearTimeout(this.#endTimer);
    if (this.#isEnded) return;
    try {
      this.#child.kill("SIGKILL");
    } catch {
      // The process has just exited.
    }
  }

  /** Removes and returns the requests of an exited process, in order. */
  takeEntries(): Entry[] {
    const entries = [...this.#entries.values()];
    for (const entry of entries) {
      entry.seconds = this.runningFor(entry) ?? 0;
      entry.process = undefined;
    }
    this.#entries.clear();
    this.#seceded.clear();
    return entries;
  }

  #send(command: Exclude<ThreadCommand, { op: "run" | "calls" }>): void {
    this.#pipes.write(encodeCommand(command));
  }

  async #watch(): Promise<void> {
    const { code, signal } = await this.#pipes.ended;
    this.#isEnded = true;
    this.#links?.close();
    this.#calls.close();
    this.#frames.close();
    clearTimeout(this.#endTimer);
    this.#listener.onEnd(this, {
      code,
      signal,
      reason: this.#reason,
      functionHash: this.#functionHash,
      tooManyBytes: this.#tooManyBytes,
      culprit: this.#culprit,
      isLeftOver: this.#isLeftOver,
      wasReady: this.#isReady,
      stderrTail: this.#pipes.stderrTail,
    });
  }

  /** Applies a report to this handle's state. Returns a function that notifies the listener. */
  #read(report: ProcessReport): () => void {
    const listener = this.#listener;
    switch (report.op) {
      case "outcomes": {
        const outcomes = this.#unpack(report.text, report.bytes);
        return () => listener.onOutcomes(this, outcomes);
      }
      case "withdrawn": {
        const released = this.#release(report.slots);
        return () => {
          if (this.#endTimer !== undefined) this.kill();
          listener.onTakenBack(this, released);
        };
      }
      case "usage": {
        const seconds = (performance.now() - this.#startedAt) / 1000;
        this.usage = plausibleUsage(report.usage, this.usage, this.#maxMemory, seconds);
        return () => {};
      }
      case "log":
        return () => listener.onLog(report.level, report.text, this.#entries.get(report.slot)?.request);
      case "stacks": // only threads are profiled
        return () => {};
      case "stray":
        return () => listener.onStray(this, report.text);
      case "secede": {
        const entry = this.#entries.get(report.slot);
        if (entry === undefined || this.#seceded.has(entry)) return () => {};
        const seconds = this.runningFor(entry) ?? 0;
        this.#seceded.add(entry);
        if (entry === this.#suspect) this.#suspect = undefined;
        entry.hasSeceded = true;
        this.#progressAt = performance.now();
        // The task has started, even if the outcomes of the tasks before it have not arrived yet.
        if (!entry.hasBegun) this.#noteBegun(entry, this.#progressAt);
        return () => listener.onSecede(this, entry.request, seconds);
      }
      case "calls":
      case "calls-dropped":
        this.#calls.handle(report); // handled here, where errors are caught: a forged report may throw
        return () => {};
      case "link":
        return () => this.#onLink(report.message);
      case "unusable":
        this.#functionHash = report.functionHash;
        return () => this.end(report.reason);
      case "too-large":
      case "exit":
        this.#tooManyBytes = report.op === "exit" ? 0 : report.bytes;
        this.#culprit = this.#entries.get(report.slot);
        this.#isLeftOver = report.op === "exit" && this.#culprit === undefined;
        return () => {};
      case "ready":
        this.#zeroAt = report.timeOrigin - timeOrigin();
        this.#isReady = true;
        this.#progressAt = performance.now(); // queued requests start now
        return () => listener.onReady(this);
      case "out-of-memory":
        return () => {}; // only threads report this; a process just crashes
    }
  }

  /** Passes a message to the proxy for the connections of tasks' clients. */
  #onLink(message: ProxyMessage): void {
    const answer = (given: ProxyMessage) => this.#send({ op: "link", message: given });
    this.#links ??= this.#startProxy?.(answer, this.sandbox);
    if (this.#links !== undefined) return this.#links.handle(message);
    if (message.kind === "open") answer({ kind: "end", id: message.id, error: NO_PROXY_ERROR });
  }

  #unpack(text: string, bytes: PackedBytes): ExecutionOutcome[] {
    this.#isBlocked = false;
    const rows = outcomesFrom(text);
    const zeroTime = timeOrigin() + this.#zeroAt;
    const outcomes: ExecutionOutcome[] = [];
    for (let i = 0; i < rows.length; i++) { // hot: per task
      const row = rows[i] as typeof rows[number];
      const slot = row[0];
      const entry = this.#entries.get(slot);
      if (entry === undefined) {
        if (this.#unskipped.delete(slot)) this.#freeSlots.push(slot); // the request was taken back
      } else if (row[1] === OutcomeKind.skipped) {
        this.#skippedEarly.add(entry);
      } else {
        const { request } = entry;
        outcomes.push(
          entry.stopReason === "cancelled" // its result may be incomplete
            ? { kind: "withdrawn", key: request.key, runId: request.runId }
            : unpackOutcome(request, row, bytes, zeroTime, this.number),
        );
        this.#freeSlots.push(slot);
        this.#forget(entry);
      }
    }
    return outcomes;
  }

  #forget(entry: Entry): void { // hot: per task
    this.#entries.delete(entry.slot);
    if (this.#seceded.size > 0) this.#seceded.delete(entry);
    if (entry === this.#suspect) this.#suspect = undefined;
    entry.process = undefined;
    this.#progressAt = performance.now();
    if (entry.stopReason === undefined || !this.#stopped.delete(entry)) return;
    this.#pipes.write(encodeStop(-1, StopRequest.none, this.#stopped.size));
  }

  /**
   * Forgets withdrawn requests, and returns them. Their slots become free once the task loop has skipped
   * them.
   */
  #release(slots: readonly number[]): Entry[] {
    const asked = this.#asked.shift();
    const next = this.#next;
    const released: Entry[] = [];
    for (const slot of slots) {
      const entry = this.#entries.get(slot);
      if (entry === undefined || asked?.has(entry) !== true) continue;
      if (this.#skippedEarly.delete(entry)) {
        this.#freeSlots.push(slot);
      } else {
        this.#unskipped.add(slot);
        this.#isBlocked = true;
      }
      this.#forget(entry);
      if (entry === next) entry.backOff *= 2;
      released.push(entry);
    }
    return released;
  }
}

function writeAll(bytes: Uint8Array): void {
  try {
    printOutput("stderr", bytes);
  } catch {
    // Ignore the error: a closed stderr must not crash the worker.
  }
}
