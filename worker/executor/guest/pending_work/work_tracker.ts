/**
 * Tracks the operations that tasks start, and reports those that outlive their task. Deno can't list its
 * pending operations, so `watch_io.ts` tells this module of each one. A task that starts none costs nothing.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout } from "node:timers";
import { messageOf } from "../../../../internal/errors.ts";
import { shortened } from "../../../../internal/shortened.ts";
import {
  DESCRIPTION_MAX,
  isSameWork,
  outranks,
  PENDING_WORK_MS,
  type PendingWork,
  type PendingWorkChanged,
  type WorkKind,
} from "../../../../protocol/messages/types/pending_work.ts";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import { NO_PROGRAM, type ProgramId } from "../../../../protocol/messages/types/programs.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";

/** Milliseconds between two checks of the operations of ended tasks. */
const POLL_MS = 10;
/** Number of operations that lengthen that pause by 1 ms, so that the checks take a small share of time. */
const CHECKS_PER_MS = 100;
/** Number of operations of one task beyond which the finished ones are removed. */
const PRUNE_MIN = 64;

const now = performance.now.bind(performance);

/** Returns what an operation is doing. `"later"`: it is due too late to be waited for, as of now. */
export type StateOf = () => WorkKind | "later" | "done";

/** What the tracker needs to know of a task's run. */
interface TaskRun {
  readonly key: Key;
  readonly fn: { readonly name: string } | undefined;
  readonly program: { readonly id: ProgramId };
  readonly isEnded: boolean;
}

interface Operation {
  readonly name: string;
  readonly run: TaskRun;
  readonly stateOf: StateOf;
}

/** The fields of a timer that `node:timers` does not document. */
interface Timer {
  readonly _destroyed: boolean;
  /** Immediates have neither of these. */
  readonly _idleTimeout?: number;
  readonly _repeat?: unknown;
  hasRef(): boolean;
}

/** The pending work of one thread. */
export class WorkTracker {
  readonly #origin: () => TaskRun | undefined;
  readonly #post: (message: PendingWorkChanged) => void;
  /** Set in code that an interval or an unref'd timer has started. Such work may never end. */
  readonly #background = new AsyncLocalStorage<true>();
  /** The operations of running tasks, and the length at which each list is pruned. */
  readonly #ofRunning = new Map<TaskRun, { operations: Operation[]; pruneAt: number }>();
  /** Operations of ended tasks: those that were not checked yet, and the others, oldest first. */
  #unchecked: Operation[] = [];
  #leftover: Operation[] = [];
  /** What the last poll found, and what the worker was told. */
  #found = new Map<ProgramId, PendingWork>();
  readonly #reported = new Map<ProgramId, PendingWork>();
  /** Tasks that were cancelled or timed out. Nobody wants their work. */
  readonly #stopped = new WeakSet<TaskRun>();
  /** Tasks that have ended with an error. That error stands for the later ones of their work. */
  readonly #failed = new WeakSet<TaskRun>();
  /** Tasks that have left work for which closing waits. */
  readonly #waitedFor = new WeakSet<TaskRun>();
  /** The names of the writes that have failed, by their errors. */
  readonly #failures = new WeakMap<object, string>();
  /** Intervals and unref'd timers of tasks. Nothing waits for them. */
  #lingering: Timer[] = [];
  #lingeringMax = PRUNE_MIN;
  #isPolling = false;

  /** @param origin Returns the task that started the calling code, even if that task has ended. */
  constructor(origin: () => TaskRun | undefined, post: (message: PendingWorkChanged) => void) {
    this.#origin = origin;
    this.#post = post;
  }

  /** Whether the calling code's task has ended, and its program is known to have no pending work here. */
  get isIdleAfterTask(): boolean {
    const run = this.#origin();
    return run?.isEnded === true && !this.#reported.has(run.program.id) && this.#unchecked.length === 0;
  }

  /** Whether ended tasks have left operations or timers that may still run their code. */
  get hasLeftovers(): boolean {
    const isOpen = ({ stateOf }: Operation) => stateOf() !== "done";
    return this.#unchecked.some(isOpen) || this.#leftover.some(isOpen) ||
      this.#lingering.some((timer) => !timer._destroyed);
  }

  /**
   * Tracks an operation of the calling task. It is first checked when that task has ended. Returns false for
   * one that is not tracked, because no task has started it.
   */
  add(name: string, stateOf: StateOf): boolean {
    const run = this.#origin();
    if (run === undefined || run.program.id === NO_PROGRAM || this.#background.getStore()) return false;
    const operation = { name, run, stateOf };
    if (run.isEnded) {
      if (this.#unchecked.push(operation) === 1) void this.#flushSoon();
      return true;
    }
    let own = this.#ofRunning.get(run);
    if (own === undefined) this.#ofRunning.set(run, own = { operations: [], pruneAt: PRUNE_MIN });
    if (own.operations.length >= own.pruneAt) {
      own.operations = own.operations.filter((one) => one.stateOf() !== "done");
      own.pruneAt = Math.max(2 * own.operations.length, PRUNE_MIN);
    }
    own.operations.push(operation);
    return true;
  }

  /** Tracks an operation until the returned function is called, with the operation's error if it failed. */
  begin(name: string, kind: WorkKind): (error?: unknown) => void {
    let state: WorkKind | "done" = kind;
    this.add(name, () => state);
    this.flush(); // a later check could fall between this operation and the next
    return (error) => {
      state = "done";
      if (kind === "write" && error instanceof Error) this.#failures.set(error, name);
    };
  }

  /** Tracks a new timer or immediate. Returns the callback that it must call instead of its own, if any. */
  addTimer(given: object, callback: () => unknown): (() => unknown) | undefined {
    if (this.#origin() === undefined) return undefined; // the task loop's own
    const timer = given as Timer;
    const countsFrom = now() + (timer._idleTimeout ?? 0) - PENDING_WORK_MS;
    const isBackground = () => Boolean(timer._repeat) || !timer.hasRef();
    this.add("a timer", () => {
      if (timer._destroyed) return "done";
      if (!isBackground()) return now() < countsFrom ? "later" : "timer";
      this.#noteLingering(timer);
      return "done";
    });
    if (timer._idleTimeout === undefined) return undefined; // an immediate has lost its ref when it runs
    const background = this.#background;
    return function (this: unknown, ...args) {
      const call = () => callback.apply(this, args);
      return isBackground() ? background.run(true, call) : call();
    };
  }

  #noteLingering(timer: Timer): void {
    if (this.#lingering.push(timer) < this.#lingeringMax) return;
    this.#lingering = this.#lingering.filter((one) => !one._destroyed);
    this.#lingeringMax = Math.max(2 * this.#lingering.length, PRUNE_MIN);
  }

  /** Records that a task was stopped. Call it before {@linkcode noteEnded}. */
  noteStopped(run: TaskRun): void {
    this.#stopped.add(run);
  }

  /** Records that a task has ended. */
  noteEnded(run: TaskRun, hasFailed: boolean): void { // hot: per task
    if (hasFailed) this.#failed.add(run);
    if (this.#ofRunning.size === 0) return;
    for (const operation of this.#ofRunning.get(run)?.operations ?? []) this.#unchecked.push(operation);
    this.#ofRunning.delete(run);
    this.flush();
  }

  /**
   * Reports lost work, if the ended task `run` has left the error of a write unhandled, or any error after it
   * left work pending: libraries replace the errors of their writes, and synchronous writes are not tracked.
   */
  noteUncaught(run: TaskRun, error: unknown): void {
    if (this.#stopped.has(run) || this.#failed.has(run) || run.program.id === NO_PROGRAM) return;
    const name = this.#failures.get(error as object) ?? (this.#waitedFor.has(run) ? "the work" : undefined);
    if (name === undefined) return;
    const { id: program } = run.program;
    const lost = `${describe({ name, run })} failed: ${shortened(messageOf(error), DESCRIPTION_MAX / 2)}`;
    this.#post({ op: "pending-work", program, pending: this.#reported.get(program) ?? null, lost });
  }

  /** Reports new work. This must precede the outcomes, so that a program knows of the work when it closes. */
  flush(): void { // hot: per batch
    if (this.#unchecked.length === 0) return;
    const operations = this.#unchecked.filter(({ run }) => !this.#stopped.has(run));
    this.#unchecked = [];
    for (const [program, work] of this.#check(operations)) {
      if (outranks(work.kind, this.#found.get(program))) this.#found.set(program, work);
      if (outranks(work.kind, this.#reported.get(program))) this.#report(program, work);
    }
    this.#pollLater();
  }

  async #flushSoon(): Promise<void> {
    await null;
    this.flush();
  }

  /** Keeps the unfinished operations for the next poll. Returns the most important of each program. */
  #check(operations: readonly Operation[]): Map<ProgramId, PendingWork> {
    const found = new Map<ProgramId, PendingWork>();
    for (const operation of operations) {
      const kind = operation.stateOf();
      if (kind === "done") continue;
      this.#leftover.push(operation);
      if (kind === "later") continue;
      this.#waitedFor.add(operation.run);
      const { id } = operation.run.program;
      if (outranks(kind, found.get(id))) found.set(id, { kind, description: describe(operation) });
    }
    return found;
  }

  #pollLater(): void {
    if (this.#isPolling || (this.#leftover.length === 0 && this.#reported.size === 0)) return;
    this.#isPolling = true;
    const pauseMs = POLL_MS + this.#leftover.length / CHECKS_PER_MS;
    this.#background.run(true, () => setTimeout(() => this.#poll(), pauseMs).unref());
  }

  /**
   * Reports what has changed. Work counts until a second poll does not find it, which bridges the short steps
   * between two operations that nothing tracks, such as compressing.
   */
  #poll(): void {
    this.#isPolling = false;
    const before = this.#found;
    this.#found = this.#check(this.#leftover.splice(0));
    for (const program of new Set([...this.#reported.keys(), ...this.#found.keys()])) {
      const [work, last] = [this.#found.get(program), before.get(program)];
      const kept = last !== undefined && outranks(last.kind, work) ? last : work;
      if (!isSameWork(kept, this.#reported.get(program))) this.#report(program, kept);
    }
    this.#pollLater();
  }

  #report(program: ProgramId, work: PendingWork | undefined): void {
    if (work === undefined) this.#reported.delete(program);
    else this.#reported.set(program, work);
    this.#post({ op: "pending-work", program, pending: work ?? null, lost: null });
  }
}

function describe({ name, run }: Pick<Operation, "name" | "run">): string {
  const fn = run.fn === undefined || run.fn.name === "unknown" ? "" : `function "${run.fn.name}" in `;
  return shortened(`${name} of ${fn}task "${keyText(run.key)}"`, DESCRIPTION_MAX);
}
