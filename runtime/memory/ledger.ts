/**
 * The memory accounts that the threads of a process share: its limits, the size of its caches, the bytes
 * that were dropped, and the allocations that wait for room.
 */

import { cacheBudget, type Limits, STEP_BYTES } from "./policy.ts";

// Captured at load time, because tasks can replace globals.
const { add, load, exchange } = Atomics;
const [toBigInt, toNumber, { ceil }] = [BigInt, Number, Math];

/** Indices of the counters. A thread also counts its own part of the first three. */
const Counter = { cached: 0, wanted: 1, busy: 2, dropped: 3, count: 4 } as const;
/** Indices of the values that are set, not counted. */
const Published = {
  limit: 0,
  pauseBytes: 1,
  killBytes: 2,
  capacity: 3,
  mayFree: 4,
  isSpilling: 5,
  wantsTrim: 6,
  collections: 7,
  count: 8,
} as const;

/** The shared memory through which a thread takes part in a ledger. */
export type LedgerMemory = Readonly<Record<"published" | "totals" | "own", SharedArrayBuffer>>;

/** Something that holds memory only to save time. It reports its size with {@linkcode Ledger.addCached}. */
export interface Cache {
  /** Drops all entries. */
  shed(): void;
}

const wordsOf = (count: number) => new SharedArrayBuffer(8 * count);

/** One thread's access to the accounts of its process. All sizes are in bytes. */
export class Ledger implements Limits {
  readonly #published: Float64Array<SharedArrayBuffer>;
  readonly #totals: BigInt64Array<SharedArrayBuffer>;
  readonly #own: BigInt64Array;
  readonly #caches = new Set<Cache>();
  /** Dropped bytes that are not yet in the shared counter, which is too slow to update for each task. */
  #unreported = 0;
  #isBusy = false;

  /** @param memory From {@linkcode Ledger.forThread}. Default: new accounts, without limits. */
  constructor(memory?: LedgerMemory) {
    this.#published = new Float64Array(memory?.published ?? wordsOf(Published.count));
    this.#totals = new BigInt64Array(memory?.totals ?? wordsOf(Counter.count));
    this.#own = new BigInt64Array(memory?.own ?? wordsOf(Counter.count));
    if (memory !== undefined) return;
    this.publish({ limit: Infinity, pauseBytes: Infinity, killBytes: Infinity });
    this.capacity = Infinity;
  }

  get limit(): number {
    return this.#published[Published.limit] as number;
  }

  get pauseBytes(): number {
    return this.#published[Published.pauseBytes] as number;
  }

  get killBytes(): number {
    return this.#published[Published.killBytes] as number;
  }

  get capacity(): number {
    return this.#published[Published.capacity] as number;
  }

  set capacity(bytes: number) {
    this.#published[Published.capacity] = bytes;
  }

  /** Whether results are being written to disk. */
  get isSpilling(): boolean {
    return this.#published[Published.isSpilling] === 1;
  }

  set isSpilling(is: boolean) {
    this.#published[Published.isSpilling] = is ? 1 : 0;
  }

  /** Whether the governor has results to spill or garbage to collect. */
  get mayFree(): boolean {
    return this.#published[Published.mayFree] === 1;
  }

  set mayFree(may: boolean) {
    this.#published[Published.mayFree] = may ? 1 : 0;
  }

  /** Whether a thread asks the governor to return free memory to the OS. */
  get wantsTrim(): boolean {
    return this.#published[Published.wantsTrim] === 1;
  }

  set wantsTrim(wants: boolean) {
    this.#published[Published.wantsTrim] = wants ? 1 : 0;
  }

  /** Rises with each garbage collection of the main thread; 0 if the process has never had a governor. */
  get collections(): number {
    return this.#published[Published.collections] as number;
  }

  set collections(count: number) {
    this.#published[Published.collections] = count;
  }

  /** Sets the limits of the process. */
  publish({ limit, pauseBytes, killBytes }: Limits): void {
    this.#published.set([limit, pauseBytes, killBytes]);
  }

  /** Total size of the results and cache entries that were dropped since the process started. */
  get dropped(): number {
    return toNumber(load(this.#totals, Counter.dropped));
  }

  /** Records memory that is no longer in use, but is freed only by garbage collection. */
  noteDropped(bytes: number): void { // hot: per task
    if ((this.#unreported += bytes) < STEP_BYTES) return;
    add(this.#totals, Counter.dropped, toBigInt(ceil(this.#unreported)));
    this.#unreported = 0;
  }

  /** Size of all caches. */
  get cached(): number {
    return toNumber(load(this.#totals, Counter.cached));
  }

  /** The unused part of the budget of all caches; negative if they exceed it. */
  get cacheRoom(): number {
    return cacheBudget(this.limit) - this.cached;
  }

  /** Records that a cache has grown by a whole number of `bytes`, or shrunk if that is negative. */
  addCached(bytes: number): void {
    this.#add(Counter.cached, bytes);
  }

  /** Registers a cache of this thread. Returns a function that unregisters it. */
  register(cache: Cache): () => void {
    this.#caches.add(cache);
    return () => void this.#caches.delete(cache);
  }

  /** Empties the caches of this thread. */
  shed(): void {
    this.#caches.forEach((cache) => cache.shed());
  }

  /** Size of the allocations of other threads that wait for the governor to make room. */
  get wanted(): number {
    return toNumber(load(this.#totals, Counter.wanted));
  }

  /** Records that an allocation starts to wait for room, or stops if `bytes` is negative. */
  addWanted(bytes: number): void {
    this.#add(Counter.wanted, bytes);
  }

  /** Number of threads that are running tasks, and are not waiting for room. */
  get busyThreads(): number {
    return toNumber(load(this.#totals, Counter.busy));
  }

  /** Records whether this thread is one of the {@linkcode Ledger.busyThreads}. */
  setBusy(isBusy: boolean): void { // hot: per batch
    if (isBusy !== this.#isBusy) this.#add(Counter.busy, isBusy ? 1 : -1);
    this.#isBusy = isBusy;
  }

  /** Returns the memory for the ledger of a new thread. */
  forThread(): LedgerMemory {
    return { published: this.#published.buffer, totals: this.#totals.buffer, own: wordsOf(Counter.count) };
  }

  /** Takes the caches, waits and tasks of a thread that has ended out of the totals. */
  settle({ own }: LedgerMemory): void {
    for (const counter of [Counter.cached, Counter.wanted, Counter.busy]) {
      add(this.#totals, counter, -exchange(new BigInt64Array(own), counter, 0n));
    }
  }

  #add(counter: number, bytes: number): void {
    add(this.#own, counter, toBigInt(bytes));
    add(this.#totals, counter, toBigInt(bytes));
  }
}

/** The ledger of the main thread. Executor threads get their memory from it. */
export const processLedger: Ledger = new Ledger();
