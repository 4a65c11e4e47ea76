/**
 * Counts the scheduler's memory that each program's tasks take, and refuses tasks that do not fit.
 *
 * A program may fill four fifths of the memory that the other programs leave. So the total stays within the
 * limit, the largest user is the first to be refused, and there is room for others even then.
 *
 * The bytes are estimated from the tasks, because the heap's size includes garbage, names no program, and
 * would make the state machine depend on more than its stimuli. `tests/failures/full_scheduler_test.ts`
 * checks the estimates against a real heap.
 */

import { assert } from "../../../../internal/assert.ts";
import { bytesText } from "../../../../internal/units.ts";
import type { ClientId, FunctionHash, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { nameBeforeToken } from "../../../../protocol/messages/types/key_split.ts";
import { NO_PROGRAM, type ProgramId, programOf } from "../../../../protocol/messages/types/programs.ts";
import { schedulerFull } from "../../../../protocol/messages/types/scheduler_full.ts";
import { Pickled } from "../../../../protocol/msgpack/serialized.ts";
import type { ClientState } from "../../model/records/client_state.ts";
import type { Admission, Check, Feature, TaskMemoryHooks } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { TaskGroup } from "../../model/records/task_group.ts";
import type { MemoryAccount, TaskState } from "../../model/records/task_state.ts";

/** Part of the memory that other programs leave which one program may fill. */
const SHARE = 0.8;

/** Bytes of a task's records, without its key and arguments. */
const TASK_BYTES = 700;
/** Further bytes of a task with a journal, whose facts are all in memory while they are being restored. */
const JOURNAL_BYTES = 500;
/** Bytes of a dependency: its place in the arguments, and its entries in the sets of both tasks. */
const DEPENDENCY_BYTES = 250;
/** Bytes of a task's error, with a stack of the usual length. */
const FAILURE_BYTES = 2000;
/** What a task keeps in place of an error that does not fit. */
const ERROR_NOT_KEPT =
  "The task failed, and the scheduler had too little memory to keep its error. See the worker's log, or " +
  "submit less at a time";
/** Bytes of a group's records and those of its function, without the function's body. */
const GROUP_BYTES = 2800;

/** Minimum seconds between two events about refusals. */
const EVENT_INTERVAL = 60;

const NO_BUFFERS: readonly Uint8Array[] = [];

/** Returns the large buffers of a Python task, which other tasks of its graph may share. */
function buffersOf(ts: TaskState): readonly Uint8Array[] { // hot: per task
  const spec = ts.group.function === null ? ts.runSpec : null;
  return spec instanceof Pickled ? spec.frames : NO_BUFFERS;
}

/** What tasks share, and is counted once: a group, a function's body, or a buffer. */
type Shared = TaskGroup | FunctionHash | Uint8Array;

/** Whether the scheduler keeps an error that the task itself has raised. Its dependents share that. */
function hasOwnError({ key, failure }: TaskState): boolean { // hot: per task
  return failure?.culprit === key && failure.exception !== ERROR_NOT_KEPT;
}

/** The bytes of something shared. They count for the program of its first task. */
interface SharedBytes {
  readonly account: MemoryAccount;
  readonly bytes: number;
  /** Number of tasks that use it; for a function, of groups. */
  users: number;
}

/** The memory that tasks take in the scheduler, by program. */
export class TaskMemory implements TaskMemoryHooks, Feature {
  readonly #m: SchedulerMachine;
  readonly #limit: number;
  #used = 0;
  /**
   * The programs that have tasks. Tasks outlive their program if others want them, and so does its account.
   */
  readonly #accounts = new Map<ProgramId, MemoryAccount>();
  readonly #shared = new Map<Shared, SharedBytes>();
  /** The latest refusal of each client. The refused keys are not kept, because there is no room for them. */
  readonly #refusals = new WeakMap<ClientState, string>();
  #lastEventAt = -Infinity;

  /** @param limit Bytes for the tasks of all programs. */
  constructor(m: SchedulerMachine, limit: number) {
    this.#m = m;
    this.#limit = limit;
  }

  get free(): number {
    return Math.max(this.#limit - this.#used, 0);
  }

  estimate(key: Key, argumentBytes: number, dependencies: number): number { // hot: per task
    const records = this.#m.journal === null ? TASK_BYTES : TASK_BYTES + JOURNAL_BYTES;
    return records + key.length + argumentBytes + dependencies * DEPENDENCY_BYTES;
  }

  admission(cs: ClientState): Admission { // hot: per graph
    const own = this.#accounts.get(programOf(cs.id))?.bytes ?? 0;
    const most = this.#mostFor(own);
    let taken = own;
    let refusal: string | undefined;
    const admitted = new Map<FunctionHash, Set<string | undefined>>(); // the names of each function's groups
    return (bytes, hash, key = "" as Key) => {
      const names = hash && admitted.get(hash);
      const name = nameBeforeToken(key);
      const isNewGroup = hash !== undefined && !names?.has(name);
      if (isNewGroup) bytes += GROUP_BYTES + (names || this.#shared.has(hash) ? 0 : this.#bytesOf(hash));
      if (taken + bytes > most) return refusal ??= this.#refuse(cs, taken, bytes, most);
      if (isNewGroup) admitted.set(hash, (names ?? new Set<string | undefined>()).add(name));
      taken += bytes;
      return "";
    };
  }

  /** Returns the bytes that a program may have in all, if it has `own` now. */
  #mostFor(own: number): number { // hot: per task
    return Math.max(SHARE * (this.#limit - (this.#used - own)), 0);
  }

  #refuse(cs: ClientState, taken: number, bytes: number, most: number): string {
    const reason = schedulerFull(
      `this program's tasks, with their functions, dependencies and arguments, take ${
        bytesText(taken)
      }, and ` +
        `${bytesText(bytes)} more would exceed its share (${bytesText(Math.floor(most))}) of the ` +
        `${bytesText(this.#limit)} for all programs`,
    );
    this.#refusals.set(cs, reason);
    const { now } = this.#m;
    if (Math.abs(now - this.#lastEventAt) >= EVENT_INTERVAL) {
      this.#lastEventAt = now;
      this.#m.emit({ event: "tasks-refused", client: cs.id, reason });
    }
    return reason;
  }

  lastRefusal(cs: ClientState): string | undefined {
    return this.#refusals.get(cs);
  }

  add(tasks: Iterable<TaskState>): void {
    let submitter: ClientId | null = null;
    let account: MemoryAccount | undefined;
    for (const ts of tasks) { // hot: per task
      if (account === undefined || ts.submitter !== submitter) {
        account = this.#accountOf(submitter = ts.submitter);
      }
      ts.account = account;
      this.recount(ts);
      this.#use(ts.group, account);
      for (const buffer of buffersOf(ts)) this.#use(buffer, account);
    }
  }

  #accountOf(submitter: ClientId | null): MemoryAccount {
    const program = submitter === null ? NO_PROGRAM : programOf(submitter);
    let account = this.#accounts.get(program);
    if (account === undefined) this.#accounts.set(program, account = { program, bytes: 0 });
    return account;
  }

  #use(shared: Shared, account: MemoryAccount): void { // hot: per task
    const known = this.#shared.get(shared);
    if (known !== undefined) return void known.users++;
    const bytes = this.#bytesOf(shared);
    this.#shared.set(shared, { account, bytes, users: 1 });
    this.#charge(account, bytes);
    if (shared instanceof TaskGroup && shared.function !== null) this.#use(shared.function, account);
  }

  #bytesOf(shared: Shared): number {
    if (shared instanceof TaskGroup) return GROUP_BYTES;
    const bytes = typeof shared === "string" ? this.#m.extensions.functionBody(shared) : shared;
    return bytes?.byteLength || 1; // an account ends when it has no bytes
  }

  hasRoom({ account }: TaskState, bytes: number): boolean { // hot: per task
    return account === null || account.bytes + bytes <= this.#mostFor(account.bytes);
  }

  keepError(ts: TaskState): void {
    if (ts.failure !== null && hasOwnError(ts) && !this.hasRoom(ts, FAILURE_BYTES)) {
      ts.failure = { ...ts.failure, exception: ERROR_NOT_KEPT, traceback: null };
    }
    this.recount(ts);
  }

  recount(ts: TaskState): void { // hot: per task
    let { argumentBytes } = ts;
    for (const buffer of buffersOf(ts)) argumentBytes -= buffer.byteLength;
    // A range takes about as much again, with the size of its part.
    const dependencies = Math.max(ts.references.length, ts.dependencies.size) + (ts.ranges?.size ?? 0);
    const outcome = hasOwnError(ts) ? FAILURE_BYTES : ts.smallResult?.length ?? 0;
    this.#setBytes(ts, this.estimate(ts.key, argumentBytes, dependencies) + outcome);
  }

  remove(ts: TaskState): void { // hot: per task
    if (ts.account === null) return;
    this.#release(ts.group);
    for (const buffer of buffersOf(ts)) this.#release(buffer);
    this.#setBytes(ts, 0);
  }

  #release(shared: Shared): void { // hot: per task
    const known = this.#shared.get(shared);
    assert(known !== undefined, "A task's group or buffer was not counted");
    if (--known.users > 0) return;
    this.#shared.delete(shared);
    if (shared instanceof TaskGroup && shared.function !== null) this.#release(shared.function);
    this.#charge(known.account, -known.bytes);
  }

  #setBytes(ts: TaskState, bytes: number): void { // hot: per task
    if (ts.account === null) return;
    this.#charge(ts.account, bytes - ts.countedBytes);
    ts.countedBytes = bytes;
  }

  #charge(account: MemoryAccount, bytes: number): void { // hot: per task
    this.#used += bytes;
    account.bytes += bytes;
    if (account.bytes === 0) this.#accounts.delete(account.program);
  }

  /** Checks that exactly the known tasks and what they share are counted. */
  validate(check: Check): void {
    const sums = new Map<MemoryAccount | null, number>();
    const shared = new Set<Shared>();
    for (const ts of this.#m.tasks.values()) {
      sums.set(ts.account, (sums.get(ts.account) ?? 0) + ts.countedBytes);
      for (const one of [ts.group, ...buffersOf(ts)]) shared.add(one);
      if (ts.group.function !== null) shared.add(ts.group.function);
    }
    for (const { account, bytes } of this.#shared.values()) {
      sums.set(account, (sums.get(account) ?? 0) + bytes);
    }
    check(shared.size === this.#shared.size, "the memory that tasks share is miscounted");
    check(sums.size === this.#accounts.size, "the programs that take memory are miscounted");
    let used = 0;
    for (const [account, bytes] of sums) {
      const isRight = account?.bytes === bytes && this.#accounts.get(account.program) === account;
      check(isRight, `the memory of the tasks of ${account?.program ?? "no program"} is miscounted`);
      used += bytes;
    }
    check(used === this.#used, "the memory of all tasks is miscounted");
  }
}
