/**
 * The client's state of one key: mutable records for the state machine, and a read-only view for all other
 * code.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { Blame } from "../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { ReportedPart } from "../../protocol/messages/types/part_ranges.ts";

/** Status of a task as its client knows it, with Dask's names. */
export type FutureStatus = "pending" | "finished" | "error" | "cancelled" | "lost";

/** Identifies one reference to a key. A released key can be requested again, under a new reference. */
export interface KeyRefId {
  /** Key of the task. */
  readonly key: Key;
  /** Number of the reference, unique within its client. */
  readonly want: number;
}

/** The tasks that one `map` or graph gave the program Futures of. */
export interface Siblings {
  /** Whether a wait for one of them has thrown, so that the program is no longer interested in the rest. */
  isLeft: boolean;
  /** Whether a read of one of them has thrown, which counts as reading the failures of the rest. */
  isHandled: boolean;
}

/**
 * A read-only view of a key reference, shared by all Futures of the key from one event-loop turn. It changes
 * as reports arrive.
 */
export interface KeyState extends KeyRefId {
  /** Last state that the scheduler reported. */
  readonly status: FutureStatus;
  /** Whether the task has ended, in success or failure. */
  readonly ended: boolean;
  /** Number of times that the task has ended. It ends again if it is retried, or its result was lost. */
  readonly ends: number;
  /** Workers that were reported to hold the result. */
  readonly workers: readonly Address[];
  /** The result as an inline value, if the report contained it. */
  readonly result: Uint8Array | undefined;
  /** Size in bytes of a result that has to be fetched; Infinity if the scheduler did not report it. */
  readonly nbytes: number;
  /** The sizes of the parts of a result, if it is in parts and the scheduler has reported them. */
  readonly parts: readonly ReportedPart[] | undefined;
  /** Error payload of a failed task. */
  readonly exception: unknown;
  /** The task and worker that raised the error, if the scheduler reported them. */
  readonly blame: Blame | undefined;
  /** Why the task was cancelled. */
  readonly reason: string | undefined;
  /** Whether this client's program caused the cancellation: by `cancel`, a signal or a release. */
  readonly isCancelledByProgram: boolean;
  /**
   * Undefined unless the program got a Future of this reference by submitting the task. Like the next three
   * fields, it belongs to `client/futures/`; the state machine does not use it.
   */
  siblings: Siblings | undefined;
  /** Whether the program has waited for the task. Setting it applies to all present references to the key. */
  isAwaited: boolean;
  /** Whether a failure of the task needs no report, as after a read. Setting it applies likewise. */
  isHandled: boolean;
  /** The inputs that inherit those two marks from this task. All references to the key share them. */
  inputs: readonly KeyState[] | undefined;
  /**
   * A hash of everything that determines the result, if there is one (`client/submit/content_keys.ts`). The
   * code that requested the key sets it; the state machine does not use it.
   */
  contentKey: Key | undefined;
  /** Whether there is no content key because this or an earlier task did not state `pure`. Set likewise. */
  isPureUnstated: boolean;
  /**
   * A hash of the function and arguments, if this client submitted the task under a user-chosen key. Set
   * likewise; later references to the key inherit it.
   */
  definition: string | undefined;
  /** Position of the task in the `map` that submitted it, from 0; -1 for none. Set likewise. */
  mapIndex: number;
}

/** One reference to a key; only `client/state/` mutates it. Later references to the key can outlive it. */
export class KeyRef implements KeyState {
  readonly want: number;
  /** Sequence number of the message that requested the key, see {@linkcode Outbox}. */
  readonly since: number;
  /** Hash of the function that this client submitted the task with. */
  readonly functionHash: FunctionHash | undefined;
  /** The task's record. */
  record: KeyRecord;
  /** Number of live Futures. */
  futures = 1;
  ends = 0;
  /** Number of fetches of the result that are in progress. */
  readers = 0;
  siblings: Siblings | undefined = undefined;
  contentKey: Key | undefined = undefined;
  isPureUnstated = false;
  mapIndex = -1;
  definition: string | undefined;

  constructor(record: KeyRecord, want: number, since: number, functionHash: FunctionHash | undefined) {
    assert(since >= record.since, "A key reference is older than its record");
    this.record = record;
    this.want = want;
    this.since = since;
    this.functionHash = functionHash;
    this.definition = record.newest?.definition;
  }

  get key(): Key {
    return this.record.key;
  }

  get status(): FutureStatus {
    return this.record.status;
  }

  get ended(): boolean {
    return this.record.ended;
  }

  get workers(): readonly Address[] {
    return this.record.workers;
  }

  get result(): Uint8Array | undefined {
    return this.record.result;
  }

  get nbytes(): number {
    return this.record.nbytes ?? Infinity;
  }

  get parts(): readonly ReportedPart[] | undefined {
    return this.record.parts;
  }

  get exception(): unknown {
    return this.record.exception;
  }

  get blame(): Blame | undefined {
    return this.record.blame;
  }

  get reason(): string | undefined {
    return this.record.reason;
  }

  get isCancelledByProgram(): boolean {
    return this.record.isCancelledByProgram;
  }

  get isAwaited(): boolean {
    return this.want <= this.record.lastAwaited;
  }

  set isAwaited(isAwaited: boolean) {
    this.record.lastAwaited = isAwaited ? (this.record.newest ?? this).want : -1;
  }

  get isHandled(): boolean {
    return this.want <= this.record.lastHandled;
  }

  set isHandled(isHandled: boolean) {
    this.record.lastHandled = isHandled ? (this.record.newest ?? this).want : -1;
  }

  get inputs(): readonly KeyState[] | undefined {
    return this.record.inputs;
  }

  set inputs(inputs: readonly KeyState[] | undefined) {
    this.record.inputs = inputs;
  }
}

const NO_KEY_REFS: readonly KeyRef[] = [];
const NO_WORKERS: readonly Address[] = [];

/** A client's record of a task, shared by all references to its key that have the same outcome. */
export class KeyRecord {
  readonly key: Key;
  /**
   * Sequence number of the message since which this client has continuously held the key. Earlier reports are
   * about a released task with the same key.
   */
  readonly since: number;
  /**
   * Sequence number of the last message that requested the key. The reference that this message created may
   * have been released since.
   */
  last: number;
  /**
   * The references to this key, oldest first. There is nearly always just one, so the array is allocated
   * without spare capacity.
   *
   * Removed references stay in the array until the next sweep, because deleting one could mean shifting
   * 100,000 others. A removed reference points to another record, and is never the last element.
   */
  #keyRefs: readonly KeyRef[] = NO_KEY_REFS;
  #count = 0;
  status: FutureStatus = "pending";
  workers: readonly Address[] = NO_WORKERS;
  result: Uint8Array | undefined = undefined;
  nbytes: number | undefined = undefined;
  parts: readonly ReportedPart[] | undefined = undefined;
  exception: unknown = undefined;
  blame: Blame | undefined = undefined;
  reason: string | undefined = undefined;
  /** Whether the task has finished, and its lost result is recomputed only on request. */
  isDeferred = false;
  /** Whether the program may have got the task's value. */
  isRead = false;
  isCancelledByProgram = false;
  /** Number of the newest reference that existed when the program last waited for the task. */
  lastAwaited = -1;
  /** Likewise, for {@linkcode KeyState.isHandled}. */
  lastHandled = -1;
  inputs: readonly KeyState[] | undefined = undefined;

  constructor(key: Key, since: number) {
    this.key = key;
    this.since = since;
    this.last = since;
  }

  get ended(): boolean {
    return this.status !== "pending" && this.status !== "lost";
  }

  /** The references with live Futures, oldest first. */
  get keyRefs(): readonly KeyRef[] { // hot: per task
    if (this.#count < this.#keyRefs.length) this.#sweep();
    return this.#keyRefs;
  }

  set keyRefs(keyRefs: readonly KeyRef[]) {
    this.#keyRefs = keyRefs;
    this.#count = keyRefs.length;
  }

  /** Number of live references. */
  get count(): number {
    return this.#count;
  }

  /** The newest reference. */
  get newest(): KeyRef | undefined {
    return this.#keyRefs.at(-1);
  }

  /** Whether these are the workers that were reported last. */
  isHeldBy(workers: readonly Address[]): boolean { // hot: per task
    return workers.length === this.workers.length && workers.every((one, i) => one === this.workers[i]);
  }

  /** Appends a reference. */
  add(keyRef: KeyRef): void { // hot: per task
    if (this.#count++ === 0) this.#keyRefs = [keyRef];
    else (this.#keyRefs as KeyRef[]).push(keyRef);
  }

  /**
   * Removes a reference, which must not be the only one. The removed reference gets its own copy of this
   * record, so that it keeps its current state and sees no further updates.
   */
  remove(keyRef: KeyRef): void {
    assert(this.#count > 1, "KeyRecord.remove was called for the only reference to a key");
    keyRef.record = Object.assign(new KeyRecord(this.key, this.since), this);
    this.#count--;
    while (this.newest?.record !== this) (this.#keyRefs as KeyRef[]).pop();
    if (2 * this.#count < this.#keyRefs.length) this.#sweep();
  }

  #sweep(): void {
    this.#keyRefs = this.#keyRefs.filter(({ record }) => record === this);
  }

  /** Returns the reference with that number, if this record has it. */
  find(number: number): KeyRef | undefined { // hot: per task
    const keyRef = this.#keyRefs[this.#indexOf(number)];
    return keyRef?.want === number && keyRef.record === this ? keyRef : undefined;
  }

  /**
   * Returns the index of the reference with this number, by binary search. There can be thousands of
   * references, if a loop keeps submitting the same task and keeps its Futures.
   */
  #indexOf(number: number): number { // hot: per task
    let low = 0;
    let high = this.#keyRefs.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#keyRefs[middle] as KeyRef).want < number) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Marks the result as lost. */
  lose(): void {
    this.#forget("lost");
  }

  /** Notes that no worker holds the result of the finished task. */
  defer(): void {
    this.isDeferred = true;
    this.workers = NO_WORKERS;
  }

  /** Whether a fetch is waiting for a result that won't come unless the client asks for it. */
  get mustBeRequested(): boolean { // hot: per task
    return this.isDeferred && this.result === undefined && this.keyRefs.some(({ readers }) => readers > 0);
  }

  /** Marks the task as pending again. */
  restart(): void {
    this.#forget("pending");
  }

  /** Marks the task as cancelled, which is final for this record. */
  cancel(reason: string | undefined, isByProgram: boolean): void {
    this.#forget("cancelled");
    this.reason = reason;
    this.isCancelledByProgram = isByProgram;
  }

  #forget(status: FutureStatus): void {
    assertTask(this.status !== "cancelled", this, "changes its status after it was cancelled");
    this.status = status;
    this.isDeferred = false;
    this.workers = NO_WORKERS;
    this.result = this.parts = undefined;
    this.exception = undefined;
    this.blame = undefined;
  }
}

/** Describes tasks for an error message: the key of a single task, or the number of tasks. */
export function describeTasks(states: readonly KeyState[]): string {
  return states.length === 1 ? `task "${states[0]?.key}"` : `${states.length} tasks`;
}
