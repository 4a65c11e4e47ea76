/**
 * The worker's end of one process that runs tasks.
 *
 * @module
 */

import { timeOrigin } from "../../../internal/async/clock.ts";
import { runtime } from "../../../internal/runtime.ts";
import type { FunctionHash } from "../../../protocol/messages/types/common.ts";
import type { Permissions } from "../../../protocol/messages/types/permissions.ts";
import type { ExecutionOutcome, ExecutionRequest, LineLevel, ProcessUsage, StopReason } from "../executor.ts";
import { type LinkMessage, type LinkServer, NO_LINKS, type ServeLinks } from "../links.ts";
import { isRegistered } from "../../../runtime/telemetry/api.ts";
import { TaskPacker, unpackOutcome } from "../channel/handover.ts";
import { CallServer } from "../channel/packed_calls.ts";
import { OutcomeKind, type PackedBytes, SLOTS, type ThreadCommand } from "../channel/packing.ts";
import { StopOrder } from "../channel/slots.ts";
import { PipedFrames } from "./kept_frames.ts";
import { launch, type Launched, type ProcessOptions } from "./launch.ts";
import {
  answerParcel,
  commandParcel,
  type Frame,
  outcomesFrom,
  type ProcessReport,
  reportFrom,
  runParcel,
  stopParcel,
  withdrawParcel,
} from "./messages.ts";
import { Pipes } from "./pipes.ts";
import { mostMemory, possibleUsage } from "./possible_usage.ts";

const NO_BODY = new Uint8Array(0);
/** Looks without a report after which tasks run again that have ended, as nobody knows their outcomes. */
const PATIENCE = 10;
/** Number of looks after which a process that began nothing is ended. */
const DEAF_LOOKS = 50;
/** Number of looks after which a process is ended that has not started. Its tasks have no time-out yet. */
const START_LOOKS = 1200;
/** A process answers within microseconds, unless it is stopped. */
const ANSWER_MS = 500;
/** Milliseconds to export spans before the end. */
const EXPORT_MS = 2000;

/** A request inside the executor. */
export class Entry {
  /** As it was given. */
  readonly request: ExecutionRequest;
  /** Body of its function when it was given; empty if there was none. */
  readonly body: Uint8Array;
  /** What it may do. */
  readonly sandbox: Sandbox;
  /** Process that has it. */
  process: TaskProcess | undefined = undefined;
  /** Slot in that process. */
  slot = -1;
  /** When that process got it; once `hasBegun`, when it began at the latest. By `performance.now()`. */
  since = 0;
  /** Whether all of it was written to that process. Large operands take seconds. */
  isPiped = false;
  /** Whether it was found to run there. */
  hasBegun = false;
  /** Seconds that it ran in a process that has ended. */
  seconds = 0;
  /** Whether it is to be taken back for good, unless it has begun. */
  isWithdrawn = false;
  /** Why it is to end, if it is. */
  stopReason: StopReason | undefined = undefined;
  /** Whether it runs without others beside it, because a process ended that had all of them. */
  isAlone = false;
  /** Whether it has seceded in its last run. It still tells when that has ended with its place. */
  hasSeceded = false;
  /**
   * How many times longer than usual it may wait as the next one. That doubles when it is taken back from
   * there: its process may only have been slow, and be so each time.
   */
  patience = 1;
  /** Written by `blame.ts`. */
  doubts = 0;

  /** Keeps a request, the body of its function, and what it may do. */
  constructor(request: ExecutionRequest, body: Uint8Array | undefined, sandbox: Sandbox) {
    this.request = request;
    this.body = body ?? NO_BODY;
    this.sandbox = sandbox;
  }
}

/** What the tasks of a process may do. There is one object for each set of permissions that is in use. */
export interface Sandbox {
  /** The permissions as text. */
  readonly name: string;
  /** Deno's permissions. */
  readonly permissions: Permissions;
  /** Whether clients asked for them, and not the worker. */
  readonly byClient: boolean;
}

/** How a process ended. */
export interface ProcessEnd {
  /** Exit code. */
  readonly code: number;
  /** Signal that ended it, if any. */
  readonly signal: Deno.Signal | null;
  /** Its own explanation, or the executor's, as the end of a sentence about the process. */
  readonly reason: string | undefined;
  /** Function that caused it, if known. */
  readonly functionHash: FunctionHash | undefined;
  /** Bytes that it used when it had too many; else 0. */
  readonly tooManyBytes: number;
  /** Task that ended it, if it is known. */
  readonly culprit: Entry | undefined;
  /** Whether something ended it that a task had left behind. */
  readonly isLeftOver: boolean;
  /** Whether it had begun to take commands. */
  readonly wasReady: boolean;
  /** What it wrote last. */
  readonly lastWords: string;
}

/** Callbacks of a process. */
export interface ProcessListener {
  /** The process takes commands now. */
  onReady(process: TaskProcess): void;
  /** Tasks ended. */
  onOutcomes(process: TaskProcess, outcomes: ExecutionOutcome[]): void;
  /** These had not begun, and were taken back. */
  onTakenBack(process: TaskProcess, entries: readonly Entry[]): void;
  /** Something threw outside of any task's promise. */
  onStray(process: TaskProcess, text: string): void;
  /** A task wrote to its console; without a request if it had ended before. */
  onLog(level: LineLevel, text: string, request: ExecutionRequest | undefined): void;
  /** A task gave its place to others, `seconds` after it began. */
  onSecede(process: TaskProcess, request: ExecutionRequest, seconds: number): void;
  /** The process ended. Called once. */
  onEnd(process: TaskProcess, end: ProcessEnd): void;
}

/** One process. */
export class TaskProcess {
  /** The first is 1; a process that takes the place of another has its number. */
  readonly number: number;
  /** What its tasks may do. */
  readonly sandbox: Sandbox;
  /** Settles when it has ended. */
  readonly ended: Promise<void>;
  readonly #listener: ProcessListener;
  readonly #child: Launched;
  readonly #pipes: Pipes;
  readonly #packer = new TaskPacker<Frame>((frame) => frame);
  readonly #frames: PipedFrames;
  /** Entries by slot, in the order they were given. */
  readonly #entries = new Map<number, Entry>();
  readonly #freeSlots = Array.from({ length: SLOTS }, (_, i) => SLOTS - 1 - i);
  /** Slots of requests that were taken back, and that the process has not passed yet. */
  readonly #passing = new Set<number>();
  /** Requests that it has passed before it said that they were taken back: two of its threads report. */
  readonly #passed = new Set<Entry>();
  /** What each take-back without an answer asked for. By the answer, a slot may have another request. */
  readonly #asked: ReadonlySet<Entry>[] = [];
  readonly #keepsState: boolean;
  readonly #tasksPerThread: number;
  #isReady = false;
  #isEnded = false;
  /** `performance.now()` of this thread when that of the process was 0. */
  #zeroAt = 0;
  #reason: string | undefined = undefined;
  #functionHash: FunctionHash | undefined = undefined;
  #tooManyBytes = 0;
  #culprit: Entry | undefined = undefined;
  #isLeftOver = false;
  /** Entries that gave their place to others. */
  readonly #seceded = new Set<Entry>();
  /** The entry that runs alone, until it ends or secedes. */
  #suspect: Entry | undefined = undefined;
  readonly #serveLinks: ServeLinks | undefined;
  #links: LinkServer | undefined = undefined;
  readonly #calls: CallServer<Frame>;
  /** Entries that are to end. */
  readonly #stopped = new Set<Entry>();
  readonly #startedAt = performance.now();
  readonly #mostMemory: number;
  /** What it uses, as far as it has told. */
  usage: ProcessUsage = { memory: 0, cpuSeconds: 0 };
  /** Number of requests that it was given. */
  taskCount = 0;
  /** `performance.now()` when it was given requests, or has ended one; and that at the last look. */
  #progressAt = 0;
  #seenAt = 0;
  /** Batches of requests that are not written yet. */
  #piping = 0;
  /** Whether something waits in it behind a task that blocks it. */
  #isBlocked = false;
  /** Looks without progress, … */
  #silentLooks = 0;
  /** … and those at which it had given back everything, and did not go on. */
  #deafLooks = 0;
  /** Looks before it was ready. */
  #startLooks = 0;
  /** Runs while it is asked which requests have not begun, before it is killed. */
  #endTimer: ReturnType<typeof setTimeout> | undefined = undefined;

  /** Starts the process. */
  constructor(number: number, sandbox: Sandbox, options: ProcessOptions, listener: ProcessListener) {
    this.number = number;
    this.sandbox = sandbox;
    this.#listener = listener;
    this.#serveLinks = options.serveLinks;
    this.#calls = new CallServer(
      { large: (frame) => frame, post: (part) => this.#pipes.write(answerParcel(part)) },
      options.callActor,
      sandbox.permissions,
    );
    this.#keepsState = options.rules.keepsState;
    this.#tasksPerThread = options.rules.tasksPerThread;
    this.#mostMemory = mostMemory(options.memoryBytes);
    this.#frames = new PipedFrames(options.keptBytes);
    this.#child = launch(options, sandbox.permissions, sandbox.byClient);
    this.#pipes = new Pipes(this.#child, {
      // Tasks share the process with what reports, so nothing of it is trusted.
      read: (given) => this.#read(reportFrom(given)),
      onUnreadable: (error) =>
        this.kill(
          `what it reported can't be read (${String(error)}): a task wrote to file descriptor 1, which ` +
            `belongs to the worker. Use console.log or Deno.stdout`,
        ),
      onText: (bytes) => this.#isReady && writeAll(bytes), // what tasks write past their console
    });
    this.ended = this.#watch();
  }

  /** Id of the process. */
  get pid(): number {
    return this.#child.pid;
  }

  /** Number of requests that it has, without those that gave their place to others. */
  get load(): number {
    return this.#entries.size - this.#seceded.size;
  }

  /** Number of requests that gave their place to others. */
  get secededCount(): number {
    return this.#seceded.size;
  }

  /** Whether it has begun to take requests. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether it takes requests, and has none. */
  get isIdle(): boolean {
    return this.isResting && this.#entries.size === 0;
  }

  /** Whether it takes requests, and runs none: all that it has are waiting, and have seceded. */
  get isResting(): boolean {
    return this.#isReady && !this.#isEnded && this.#endTimer === undefined && this.load === 0;
  }

  /** Whether it takes another request, if it runs up to `tasksPerThread` at a time. */
  canTake(tasksPerThread: number): boolean {
    // An end is blamed on a suspect only if nothing is beside it, and here nobody sees what has begun.
    if (this.#isBlocked || this.#suspect !== undefined) return false;
    return this.isIdle || (this.load < tasksPerThread && !this.#isEnded && this.#endTimer === undefined);
  }

  /** Number of requests that it can be handed. */
  get room(): number {
    return this.#freeSlots.length;
  }

  /** Hands over requests, at most {@linkcode room}. */
  run(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    this.taskCount += entries.length;
    const now = performance.now();
    if (this.#entries.size === 0) this.#progressAt = now;
    // A task that has seceded may be computing; then the next look takes these back.
    if (this.#seceded.size > 0) this.#silentLooks = 0;
    const slots: number[] = [];
    for (let i = 0; i < entries.length; i++) { // hot: per task
      const entry = entries[i] as Entry;
      entry.process = this;
      if (entry.isAlone) this.#suspect = entry;
      entry.since = now;
      entry.isPiped = entry.hasBegun = entry.hasSeceded = false;
      entry.slot = this.#freeSlots.pop() as number;
      this.#entries.set(entry.slot, entry);
      slots.push(entry.slot);
    }
    this.#piping++;
    const pieces = runParcel(this.#packer.pack(entries), slots, this.#frames);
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
   * Seconds since a request began to run, as far as it can be seen from here: they begin in their order, each
   * when another one has ended or seceded. Undefined if it has not begun.
   */
  runningFor(entry: Entry): number | undefined {
    if (!entry.hasBegun) {
      if (!this.#isReady) return undefined;
      if (!entry.isPiped && !this.#pipes.isStuck) return undefined; // a time-out still ends a stopped process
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

  /** Tells a request to end, if it has begun. */
  stop(entry: Entry, reason: StopReason): void {
    entry.stopReason = reason;
    this.#stopped.add(entry);
    this.#pipes.write(stopParcel(entry.slot, StopOrder[reason], this.#stopped.size));
    this.#tell({ op: "interrupt", slot: entry.slot });
  }

  /** Asks for those of these requests that have not begun; with `isLate`, also for those that have ended. */
  takeBack(entries: Iterable<Entry>, isLate = false): void {
    const asked = new Set(entries);
    this.#asked.push(asked);
    this.#pipes.write(withdrawParcel(Array.from(asked, ({ slot }) => slot), isLate));
  }

  /**
   * Called at regular intervals: takes back what waits while nothing has ended since the last call. In the
   * end that is also what has ended, and whose outcomes wait for the end of a long task, if it can run again.
   */
  releaseWaiting(): void {
    // These wait behind no task. Taken back, they would wait as long in the next process, and never run.
    if (!this.#isReady || this.#piping > 0 || this.taskCount === 1) return;
    const isSilent = this.#entries.size > 0 && this.#progressAt === this.#seenAt;
    this.#seenAt = this.#progressAt;
    this.#silentLooks = isSilent ? this.#silentLooks + 1 : 0;
    const looks = this.#silentLooks / (this.#next?.patience ?? 1);
    const isFirst = looks === 1 && this.#entries.size > 1;
    if (!isFirst && looks !== PATIENCE) return;
    this.takeBack(this.#entries.values(), looks === PATIENCE && !this.#keepsState);
  }

  /** The oldest request that has not seceded. */
  get #next(): Entry | undefined {
    return this.#entries.values().find((entry) => !this.#seceded.has(entry));
  }

  /**
   * Called at regular intervals: ends it if it gave back all requests and began nothing for a while.
   * Something that a task left behind blocks it then. Also ends one that hangs at its start.
   */
  endIfDeaf(): void {
    if (!this.#isReady && ++this.#startLooks === START_LOOKS) this.kill("its process hung at its start");
    this.#deafLooks = this.isIdle && this.#isBlocked ? this.#deafLooks + 1 : 0;
    if (this.#deafLooks !== DEAF_LOOKS) return;
    this.kill("it began no task, perhaps because of a timer that a task left behind");
  }

  /** Forgets functions. Tasks that were handed over before still have them. */
  forget(hashes: readonly FunctionHash[]): void {
    this.#packer.forget(hashes);
  }

  /** Called at regular intervals: tells an idle process what it can forget, as the next tasks would. */
  tidy(): void {
    // The task after a long one may take the same.
    if (this.#silentLooks === 0 && this.#piping === 0 && !this.#isBlocked) this.#frames.look();
    const hasNews = this.#packer.hasForgotten || this.#frames.hasDropped;
    if (this.isIdle && hasNews) this.#pipes.write(runParcel(this.#packer.pack([]), [], this.#frames));
  }

  /** Has it free what its tasks have left. */
  collectGarbage(): void {
    this.#tell({ op: "collect-garbage" });
  }

  /**
   * Ends it whatever it does, after it gave back the requests that have not begun. `reason` is the end of a
   * sentence about it.
   */
  end(reason?: string): void {
    this.#reason ??= reason;
    if (this.#endTimer !== undefined || this.#isEnded) return;
    this.#endTimer = setTimeout(() => this.kill(), ANSWER_MS);
    this.takeBack(this.#entries.values());
  }

  /**
   * Ends it when nobody waits for its tasks: at once, unless it has spans of them that are not exported yet.
   */
  finish(): void {
    if (!isRegistered() || this.#isEnded || !this.#isReady) return this.kill();
    this.#tell({ op: "close" });
    clearTimeout(this.#endTimer);
    this.#endTimer = setTimeout(() => this.kill(), EXPORT_MS);
  }

  /** Ends it at once. */
  kill(reason?: string): void {
    this.#reason ??= reason;
    clearTimeout(this.#endTimer);
    if (this.#isEnded) return;
    try {
      this.#child.kill("SIGKILL");
    } catch {
      // It has ended this moment.
    }
  }

  /** After the end: the requests that it had, in their order. */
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

  #tell(command: Exclude<ThreadCommand, { op: "run" | "calls" }>): void {
    this.#pipes.write(commandParcel(command));
  }

  async #watch(): Promise<void> {
    const { code, signal } = await this.#pipes.ended;
    this.#isEnded = true;
    this.#links?.close();
    this.#calls.close();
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
      lastWords: this.#pipes.lastWords,
    });
  }

  /** Reads a report. Returns what tells the listener. */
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
        this.usage = possibleUsage(report.usage, this.usage, this.#mostMemory, seconds);
        return () => {};
      }
      case "log":
        return () => listener.onLog(report.level, report.text, this.#entries.get(report.slot)?.request);
      case "stacks": // threads alone look at theirs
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
        if (!entry.hasBegun) this.#noteBegun(entry, this.#progressAt); // outcomes before it are on their way
        return () => listener.onSecede(this, entry.request, seconds);
      }
      case "calls":
      case "calls-dropped":
        this.#calls.handle(report); // here, as a forged one may throw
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
        this.#progressAt = performance.now(); // what it was given begins now
        return () => listener.onReady(this);
      case "out-of-memory":
        return () => {}; // of threads; a process does not survive it
    }
  }

  /** The worker opens links for the clients of tasks. */
  #onLink(message: LinkMessage): void {
    const answer = (given: LinkMessage) => this.#tell({ op: "link", message: given });
    this.#links ??= this.#serveLinks?.(answer, this.sandbox.permissions);
    if (this.#links !== undefined) return this.#links.handle(message);
    if (message.kind === "open") answer({ kind: "end", id: message.id, error: NO_LINKS });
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
        if (this.#passing.delete(slot)) this.#freeSlots.push(slot); // it was taken back
      } else if (row[1] === OutcomeKind.skipped) {
        this.#passed.add(entry);
      } else {
        const { request } = entry;
        outcomes.push(
          entry.stopReason === "cancelled" // it may have cut itself short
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
    this.#pipes.write(stopParcel(-1, StopOrder.none, this.#stopped.size));
  }

  /** Forgets requests. Their slots are free when the process says that it passed them. */
  #release(slots: readonly number[]): Entry[] {
    const asked = this.#asked.shift();
    const next = this.#next;
    const released: Entry[] = [];
    for (const slot of slots) {
      const entry = this.#entries.get(slot);
      if (entry === undefined || asked?.has(entry) !== true) continue;
      if (this.#passed.delete(entry)) {
        this.#freeSlots.push(slot);
      } else {
        this.#passing.add(slot);
        this.#isBlocked = true;
      }
      this.#forget(entry);
      if (entry === next) entry.patience *= 2;
      released.push(entry);
    }
    return released;
  }
}

function writeAll(bytes: Uint8Array): void {
  try {
    runtime.print("stderr", bytes);
  } catch {
    // A closed stderr must not take a worker down.
  }
}
