/**
 * The state of one wanted key: a record for the machine, and a read-only view for all other code.
 *
 * @module
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { Blame } from "../../protocol/messages/streams/scheduler_client.ts";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/common.ts";

/** Status of a task as its client knows it, in Dask's words. */
export type FutureStatus = "pending" | "finished" | "error" | "cancelled" | "lost";

/** Identifies one want of a key: a key that was given up can be wanted again. */
export interface WantRef {
  /** Name of the task. */
  readonly key: Key;
  /** Number of the want, unique in its client. */
  readonly want: number;
}

/**
 * A key that a client wants or wanted, shared by all Futures that were made in one turn. It changes when
 * reports arrive.
 */
export interface KeyState extends WantRef {
  /** Last state that the scheduler reported. */
  readonly status: FutureStatus;
  /** Whether the task has ended, in success or failure. */
  readonly ended: boolean;
  /** How often waits for it were over. A task ends again if it is retried, or its result was lost. */
  readonly ends: number;
  /** Workers that were reported to hold the result. */
  readonly workers: readonly Address[];
  /** The result as an inline value, if the report contained it. */
  readonly result: Uint8Array | undefined;
  /** Bytes of a result that has to be fetched; Infinity if the scheduler did not tell. */
  readonly nbytes: number;
  /** Error payload of a failed task. */
  readonly exception: unknown;
  /** Where the error comes from, if the scheduler told. */
  readonly blame: Blame | undefined;
  /** Why it was cancelled. */
  readonly reason: string | undefined;
}

/** One want of a key; only `client/state/` changes it. Wants of a key that were made later can outlive it. */
export class Want implements KeyState {
  readonly want: number;
  /** Number of the message that asked for the key, see {@linkcode Outbox}. */
  readonly since: number;
  /** Function that this client submitted it with. */
  readonly functionHash: FunctionHash | undefined;
  /** The task's record. */
  record: KeyRecord;
  /** Number of live Futures. */
  futures = 1;
  ends = 0;

  constructor(record: KeyRecord, want: number, since: number, functionHash: FunctionHash | undefined) {
    assert(since >= record.since, "A want is older than what is known of its key");
    this.record = record;
    this.want = want;
    this.since = since;
    this.functionHash = functionHash;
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

  get exception(): unknown {
    return this.record.exception;
  }

  get blame(): Blame | undefined {
    return this.record.blame;
  }

  get reason(): string | undefined {
    return this.record.reason;
  }
}

const NO_WANTS: readonly Want[] = [];
const NO_WORKERS: readonly Address[] = [];

/** A client's record of a task, shared by all wants of its key that end in the same way. */
export class KeyRecord {
  readonly key: Key;
  /**
   * Number of the message since which the scheduler knows without a break that this client wants the key.
   * Earlier reports are about a task of the same name that was given up.
   */
  readonly since: number;
  /** Number of the last message that asked for the key; the want that it was for may be gone. */
  last: number;
  /**
   * Wants, the oldest first. Nearly always one, so the array has no room for more. Those that left stay for
   * a while, as there may be 100,000 to move up; they have another record, and are never the last.
   */
  #wants: readonly Want[] = NO_WANTS;
  #count = 0;
  status: FutureStatus = "pending";
  workers: readonly Address[] = NO_WORKERS;
  result: Uint8Array | undefined = undefined;
  nbytes: number | undefined = undefined;
  exception: unknown = undefined;
  blame: Blame | undefined = undefined;
  reason: string | undefined = undefined;

  constructor(key: Key, since: number) {
    this.key = key;
    this.since = since;
    this.last = since;
  }

  get ended(): boolean {
    return this.status !== "pending" && this.status !== "lost";
  }

  /** Wants with live Futures, the oldest first. */
  get wants(): readonly Want[] { // hot: per task
    if (this.#count < this.#wants.length) this.#sweep();
    return this.#wants;
  }

  set wants(wants: readonly Want[]) {
    this.#wants = wants;
    this.#count = wants.length;
  }

  /** Number of wants. */
  get count(): number {
    return this.#count;
  }

  /** The newest want. */
  get newest(): Want | undefined {
    return this.#wants.at(-1);
  }

  /** Whether these are the workers that were reported last. */
  isHeldBy(workers: readonly Address[]): boolean { // hot: per task
    return workers.length === this.workers.length && workers.every((one, i) => one === this.workers[i]);
  }

  /** Adds the newest want. */
  add(want: Want): void { // hot: per task
    if (this.#count++ === 0) this.#wants = [want];
    else (this.#wants as Want[]).push(want);
  }

  /** Removes one of several wants. It keeps what is known now, as it would not be told of another end. */
  remove(want: Want): void {
    assert(this.#count > 1, "The only want of a key is removed from its record");
    want.record = Object.assign(new KeyRecord(this.key, this.since), this);
    this.#count--;
    while (this.newest?.record !== this) (this.#wants as Want[]).pop();
    if (2 * this.#count < this.#wants.length) this.#sweep();
  }

  #sweep(): void {
    this.#wants = this.#wants.filter(({ record }) => record === this);
  }

  /** Returns the want with that number, if it is here. */
  find(number: number): Want | undefined { // hot: per task
    const want = this.#wants[this.#indexOf(number)];
    return want?.want === number && want.record === this ? want : undefined;
  }

  /** Bisects: a loop that submits one task again and again, and keeps its Futures, has thousands. */
  #indexOf(number: number): number { // hot: per task
    let low = 0;
    let high = this.#wants.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#wants[middle] as Want).want < number) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The result was lost. */
  lose(): void {
    this.#forget("lost");
  }

  /** It runs again. */
  restart(): void {
    this.#forget("pending");
  }

  /** It will never have a result here. */
  cancel(reason: string | undefined): void {
    this.#forget("cancelled");
    this.reason = reason;
  }

  #forget(status: FutureStatus): void {
    assertTask(this.status !== "cancelled", this, "was cancelled, and gets another status");
    this.status = status;
    this.workers = NO_WORKERS;
    this.result = undefined;
    this.exception = undefined;
    this.blame = undefined;
  }
}

/** Names one task, or tells how many there are. */
export function describeTasks(states: readonly KeyState[]): string {
  return states.length === 1 ? `task "${states[0]?.key}"` : `${states.length} tasks`;
}
