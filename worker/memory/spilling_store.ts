/** A result store that spills the least recently used results to disk (`distributed/spill.py`). */

import { getLogger } from "../../runtime/config/logging.ts";
import { assert } from "../../internal/assert.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import type { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { OrderedSet, type Placed } from "../../internal/collections/intrusive_ordered_set.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { bytesText } from "../../internal/units.ts";
import { sum } from "../../internal/sum.ts";
import { BIG_FRAME_BYTES } from "../../protocol/framing/frames.ts";
import type { FilePayload } from "../../runtime/memory/file_frames.ts";
import { SIGNIFICANT_BYTES } from "../../runtime/memory/policy.ts";
import { processLedger } from "../../runtime/memory/ledger.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { HeldInMemory, sharedRange } from "./memory_store.ts";
import type { AdmissionQueue } from "./admission_queue.ts";
import { ReadRetries } from "./read_retries.ts";
import type { BufferRecycler } from "./buffer_recycler.ts";
import { Spilled, type SpillFolder } from "./spill_folder.ts";
import type { DiskStore, Held, Store, Stored, StoredBytes, Traffic } from "./store.ts";
import { parseRangeKey, taskKeyOf } from "../../protocol/messages/types/part_ranges.ts";
import { PARTS_SERIALIZER, rangeOfPayload } from "../../protocol/values/parts.ts";

const logger = getLogger("distributed.worker.memory");

/**
 * Results smaller than this many bytes are never spilled: recording their location on disk would take as much
 * memory as they do.
 */
const SPILL_BYTES_MIN = 256;

/** Target size of a spill file, in bytes. */
const FILE_BYTES = 32 << 20;

/** Maximum number of results in a file. */
const FILE_RESULTS_MAX = 1000;

/** Milliseconds before spilling is retried after a write error. */
const RETRY_MS = 10_000;

/**
 * When spilling falls behind, the reply to a client that scatters data is delayed by up to 1 ms for every
 * this many bytes that it uploaded. Small uploads therefore hardly wait.
 */
const UPLOAD_BYTES_PER_MS = 4000;
/** Maximum delay of an upload's reply, in ms; well below the client's timeout. */
const UPLOAD_DELAY_MS_MAX = 2000;

/** Returns the bytes that are copied to give an input of `nbytes` to a thread. Larger ones are shared. */
export function copiedBytes(nbytes: number): number { // hot: per input
  return nbytes < BIG_FRAME_BYTES ? nbytes : 0;
}

/** Dependencies and settings of a {@linkcode SpillingStore}. */
export interface SpillingStoreParts {
  /** Keeps the files. The store disposes of it. */
  readonly folder: SpillFolder;
  /** Results are spilled while more than this many bytes are in memory. */
  readonly target: number;
  /** Maximum number of bytes on disk. */
  readonly maxSpill: number;
  /** Holds back disk reads until there is room. Default: they start at once. */
  readonly admissions?: AdmissionQueue;
  /** Whether there is room to hold a copy of `nbytes` beside the original. Default: always. */
  readonly mayCopy?: (nbytes: number) => boolean;
  readonly recycler?: BufferRecycler;
  /** Runs the background writes, and aborts them on close. */
  readonly scope: AsyncTaskGroup;
  readonly clock: Clock;
  /** Called with the key of a spilled result that is unreadable. The store has already dropped it. */
  readonly onLost: (key: Key) => void;
}

/** A result in memory that is large enough to spill. */
interface Spillable extends Placed {
  readonly key: Key;
  readonly value: Serialized;
}

/** A result that is being read from disk. */
interface Reading {
  /** Resolves to undefined if the result is lost. */
  readonly result: Promise<Serialized | undefined>;
  /** Number of callers waiting for this read. */
  waiters: number;
}

/** Keeps results in memory up to a target size, and spills the rest to disk. */
export class SpillingStore implements Store, DiskStore {
  readonly disk: DiskStore = this;
  readonly recycler: BufferRecycler | undefined;
  readonly folder: SpillFolder;
  readonly #parts: SpillingStoreParts;
  readonly #retries: ReadRetries;
  /** Results that are too small to spill. */
  readonly #small = new StringMap<Key, Serialized>();
  /** The results in memory that are large enough to spill. */
  readonly #large = new StringMap<Key, Spillable>();
  /** Those of them that are not in use, least recently used first. Spilling the others would free nothing. */
  #unused = new OrderedSet<Spillable>();
  /** Number of tasks and transfers that use each result, if it is large enough to spill. */
  readonly #users = new StringMap<Key, number>();
  /** Results on disk. Those that were read back are also in memory. */
  readonly #spilled = new StringMap<Key, Spilled>();
  /** Results that are both on disk and in memory. */
  readonly #readBack = new StringMap<Key, Serialized>();
  /** Disk reads in progress. */
  readonly #reading = new StringMap<Key, Reading>();
  readonly traffic: { readonly written: Traffic; readonly read: Traffic } = {
    written: { bytes: 0, count: 0, seconds: 0 },
    read: { bytes: 0, count: 0, seconds: 0 },
  };
  #memory = 0;
  #disk = 0;
  /** Bytes still to be spilled on request of `evict`, even if memory is below `target`. */
  #excess = 0;
  #isWriting = false;
  /** Callbacks that release the delayed replies to uploads. */
  readonly #delayed = new Set<() => void>();
  #retryAt = -Infinity;

  /** Creates an empty store. */
  constructor(parts: SpillingStoreParts) {
    this.#parts = parts;
    this.recycler = parts.recycler;
    this.folder = parts.folder;
    this.#retries = new ReadRetries(parts.clock, parts.scope.signal);
  }

  /**
   * See {@linkcode Store.nbytes}. A result that is both in memory and on disk counts only towards `memory`.
   */
  get nbytes(): StoredBytes {
    return { memory: this.#memory, disk: this.#disk };
  }

  /** Whether any result in memory can be spilled now. */
  get mayEvict(): boolean {
    return this.#unused.size > 0;
  }

  /** Whether results are being written to disk. */
  get isWriting(): boolean {
    return this.#isWriting;
  }

  get size(): number {
    let both = 0;
    for (const key of this.#spilled.keys()) if (this.#large.has(key)) both++;
    return this.#small.size + this.#large.size + this.#spilled.size - both;
  }

  *keys(): Iterable<Key> {
    yield* this.#small.keys();
    yield* this.#large.keys();
    for (const key of this.#spilled.keys()) if (!this.#large.has(key)) yield key;
  }

  unread(keys: readonly Key[]): number {
    let nbytes = 0;
    if (this.#spilled.size === 0) return nbytes; // hot: for each transfer
    for (const key of keys) {
      const stored = this.#storedKeyOf(key);
      if (!this.#large.has(stored) && this.#spilled.has(stored)) nbytes += this.sizeOf(key);
    }
    return nbytes;
  }

  /** Returns the bytes of a result, or of a range; 0 if the store does not have it. */
  sizeOf(name: Key): number {
    const stored = this.#small.get(name) ?? this.#large.get(name)?.value ?? this.#spilled.get(name);
    const named = stored === undefined ? parseRangeKey(name) : undefined;
    if (named === undefined) return stored?.nbytes ?? 0;
    const { key, range } = named;
    const whole = this.#small.get(key) ?? this.#large.get(key)?.value;
    return (whole === undefined ? this.#spilled.get(key)?.range(range) : rangeOfPayload(whole, range))
      ?.nbytes ?? 0;
  }

  has(key: Key): boolean {
    return this.#small.has(key) || this.#large.has(key) || this.#spilled.has(key);
  }

  set(key: Key, value: Serialized): void { // hot: per task
    this.delete(key);
    this.#add(key, value);
  }

  #add(key: Key, value: Serialized): void { // hot: per task
    if (value.nbytes < SPILL_BYTES_MIN) this.#small.set(key, value);
    else {
      const spillable = { key, value, place: -1 };
      this.#large.set(key, spillable);
      if (!this.#users.has(key)) this.#unused.add(spillable);
    }
    this.#memory += value.nbytes;
    if (this.#memory > this.#parts.target) this.evict(0);
  }

  adopt(key: Key, value: FilePayload): void {
    const spilled = this.folder.adopt(value);
    this.delete(key);
    this.#spilled.set(key, spilled);
    this.#disk += spilled.nbytes;
    if (this.#roomBytes >= 0) return;
    this.#parts.scope.add(async () => {
      using _held = await this.take([key]);
      if (this.#spilled.get(key) === spilled) this.#dropFiles(key, spilled);
    });
  }

  /** Bytes that `max-spill` still allows. */
  get #roomBytes(): number {
    return this.#parts.maxSpill - this.folder.nbytes;
  }

  hasRoom(nbytes: number): boolean {
    return nbytes <= this.#roomBytes && this.#parts.clock.now() >= this.#retryAt;
  }

  hasMemoryFor(nbytes: number): boolean {
    return this.#memory + nbytes <= this.#parts.target;
  }

  noteWriteError(error: unknown): void {
    this.#retryAt = this.#parts.clock.now() + RETRY_MS;
    logger.error(`Cannot write results to disk, so they stay in memory: ${messageOf(error)}`);
  }

  catchUp(nbytes: number): Promise<void> | undefined {
    if (!this.#isWriting || this.#backlog <= FILE_BYTES) return undefined;
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#parts.clock.timer(
      Math.min(nbytes / UPLOAD_BYTES_PER_MS, UPLOAD_DELAY_MS_MAX),
      resolve,
    );
    this.#delayed.add(resolve);
    return promise.finally(() => {
      cancel();
      this.#delayed.delete(resolve);
    });
  }

  /** Bytes that remain to be spilled. */
  get #backlog(): number {
    return Math.max(this.#memory - this.#parts.target, this.#excess);
  }

  delete(key: Key): void { // hot: per task
    const value = this.#small.get(key) ?? this.#large.get(key)?.value;
    if (value !== undefined) {
      if (!this.#small.delete(key)) this.#deleteLarge(key);
      this.#noteLeft(value);
    }
    if (this.#spilled.size === 0) return;
    const spilled = this.#spilled.get(key);
    if (spilled === undefined) return;
    if (value === undefined) this.#disk -= spilled.nbytes;
    this.#dropFiles(key, spilled);
  }

  #deleteLarge(key: Key): void {
    this.#unused.delete(this.#large.get(key) as Spillable);
    this.#large.delete(key);
  }

  /** Forgets the copy of a result on disk. */
  #dropFiles(key: Key, spilled: Spilled): void {
    this.#spilled.delete(key);
    this.#readBack.delete(key);
    this.#reading.delete(key);
    spilled.free();
  }

  /** See {@linkcode Store.clear}. Files stay until the store is disposed. */
  clear(): void {
    const tables = [this.#small, this.#large, this.#spilled, this.#readBack, this.#reading];
    for (const table of tables) table.clear();
    this.#unused = new OrderedSet();
    processLedger.noteDropped(this.#memory);
    this.#memory = this.#disk = 0;
  }

  take(keys: readonly Key[]): Held | Promise<Held> { // hot: per task
    const found: Found[] = [];
    const used: Key[] = [];
    let isWhole = true;
    for (const key of keys) {
      const small = this.#small.get(key);
      const large = small === undefined ? this.#large.get(key) : undefined;
      const stored = small ?? large?.value ?? this.#read(key);
      const value = stored ?? this.#takeRange(key);
      if (value === undefined) continue;
      if (small === undefined && stored !== undefined) {
        this.#users.set(key, (this.#users.get(key) ?? 0) + 1);
        if (large !== undefined) this.#unused.delete(large);
        used.push(key);
      }
      if (value instanceof Promise) isWhole = false;
      else this.recycler?.noteReader(value);
      found.push([key, value]);
    }
    const hold = (values: Held["values"]): Held =>
      used.length === 0 ? new HeldInMemory(values) : { values, [Symbol.dispose]: () => this.#endUse(used) };
    return isWhole ? hold(found as Held["values"]) : readAll(found).then(hold);
  }

  takeFiles(keys: readonly Key[], minBytes: number): Held<Spilled> {
    return this.#takeFiles(keys, (value) => isInParts(value) && value.nbytes >= minBytes);
  }

  #takeFiles(keys: readonly Key[], isWanted: (value: Spilled, key: Key) => boolean): Held<Spilled> {
    const values: (readonly [Key, Spilled])[] = [];
    for (const key of this.#spilled.size === 0 ? [] : keys) {
      const named = this.has(key) ? undefined : parseRangeKey(key);
      const value = named === undefined
        ? this.#spilled.get(key)
        : this.#spilled.get(named.key)?.range(named.range);
      if (value !== undefined && isWanted(value, key)) values.push([key, value.retain()]);
    }
    const unfreed = [...values];
    return { values, [Symbol.dispose]: () => unfreed.splice(0).forEach(([, value]) => value.free()) };
  }

  takeInPlace(keys: readonly Key[]): Held<Stored> | Promise<Held<Stored>> { // hot: per task
    if (keys.length * BIG_FRAME_BYTES > SIGNIFICANT_BYTES) {
      const small = keys.filter((key) => copiedBytes(this.sizeOf(key)) > 0);
      const nbytes = sum(small, (key) => this.sizeOf(key)) + this.unread(small);
      if (this.#parts.mayCopy?.(nbytes) === false) return this.#passThroughDisk(keys, new Set(small));
    }
    return this.#spilled.size === 0 ? this.take(keys) : this.#takeBoth(keys, isInParts);
  }

  /** Spills the `small` inputs of a task, which then reads its copies of them from disk. */
  async #passThroughDisk(keys: readonly Key[], small: ReadonlySet<Key>): Promise<Held<Stored>> {
    const stored = [...new Set(small.values().map((key) => this.#storedKeyOf(key)))];
    try {
      for (let at = 0; at < stored.length; at += FILE_RESULTS_MAX) {
        const batch = stored.slice(at, at + FILE_RESULTS_MAX).flatMap((key) => {
          const value = this.#spilled.has(key) ? undefined : this.#large.get(key)?.value;
          return value === undefined ? [] : [[key, value] as const];
        });
        if (!this.hasRoom(sum(batch, ([, { nbytes }]) => nbytes))) break;
        if (batch.length > 0) await this.#writeBatch(batch);
      }
    } catch (error) {
      this.noteWriteError(error);
    }
    return await this.#takeBoth(keys, (value, key) => small.has(key) || isInParts(value));
  }

  /** Takes the results that `staysInFiles` selects as they are on disk, and the others in memory. */
  #takeBoth(
    keys: readonly Key[],
    staysInFiles: (value: Spilled, key: Key) => boolean,
  ): Held<Stored> | Promise<Held<Stored>> {
    const files = this.#takeFiles(keys, staysInFiles);
    if (files.values.length === 0) return this.take(keys);
    const found = new StringMap<Key, Stored>(files.values);
    const both = (others: Held): Held<Stored> => {
      for (const [key, value] of others.values) found.set(key, value);
      return {
        values: keys.flatMap((key) => found.has(key) ? [[key, found.get(key) as Stored] as const] : []),
        [Symbol.dispose]: () => (files[Symbol.dispose](), others[Symbol.dispose]()),
      };
    };
    const others = this.take(keys.filter((key) => !found.has(key)));
    return others instanceof Promise ? others.then(both) : both(others);
  }

  async verify(values: Held<Stored>["values"]): Promise<boolean> {
    let isIntact = true;
    for (const [name, value] of values) {
      if (!(value instanceof Spilled)) continue;
      try {
        await this.#retries.run(() => Array.fromAsync(value.slices(), () => null), () => true);
      } catch (error) {
        isIntact = false;
        const key = this.#storedKeyOf(name);
        const spilled = this.#spilled.get(key);
        if (!spilled?.frames.some((frame) => frame === value.frames[0])) continue; // deleted meanwhile
        if (this.#large.has(key)) this.#dropFiles(key, spilled);
        else this.#lose(key, error);
      }
    }
    return isIntact;
  }

  /** Returns the key under which a result, or the whole of a range, is stored. */
  #storedKeyOf(name: Key): Key {
    return this.has(name) ? name : taskKeyOf(name);
  }

  /** Makes results spillable again, as the most recently used ones. Empties `keys`. */
  #endUse(keys: Key[]): void {
    for (const key of keys.splice(0)) {
      const users = (this.#users.get(key) as number) - 1;
      if (users > 0) {
        this.#users.set(key, users);
        continue;
      }
      this.#users.delete(key);
      const large = this.#large.get(key);
      if (large !== undefined) this.#unused.add(large);
    }
    if (this.#memory > this.#parts.target) this.evict(0);
  }

  /** Reads a spilled result; undefined if the key is not on disk. Concurrent reads of a key are merged. */
  #read(key: Key): Promise<Serialized | undefined> | undefined {
    const spilled = this.#spilled.get(key);
    if (spilled === undefined) return undefined;
    const known = this.#reading.get(key);
    if (known !== undefined) {
      known.waiters++;
      return known.result;
    }
    const result = this.#readFrom(key, spilled).then((value) => {
      if (this.#reading.get(key) !== reading) return value; // deleted meanwhile
      this.#reading.delete(key);
      this.recycler?.noteReadBack(value, reading.waiters); // before it can be evicted again
      this.#readBack.set(key, value);
      this.#disk -= value.nbytes;
      this.#add(key, value);
      return value;
    }).catch((error) => {
      if (this.#reading.get(key) === reading) this.#lose(key, error);
      return undefined;
    });
    const reading: Reading = { result, waiters: 1 };
    this.#reading.set(key, reading);
    return result;
  }

  /** Returns a range of a result. One that is read from disk is only for the caller, and is not stored. */
  #takeRange(name: Key): Serialized | Promise<Serialized | undefined> | undefined {
    const named = parseRangeKey(name);
    if (named === undefined) return undefined;
    const { key, range } = named;
    const [whole, spilled] = [this.#small.get(key) ?? this.#large.get(key)?.value, this.#spilled.get(key)];
    if (whole !== undefined) return sharedRange(whole, range, this.recycler);
    return spilled && this.#readFrom(key, spilled, spilled.range(range)).then((value) => {
      processLedger.noteDropped(value.nbytes); // it is garbage as soon as the caller is done
      return value;
    }, (error) => {
      if (this.#spilled.get(key) === spilled) this.#lose(key, error);
      return undefined;
    });
  }

  /** Reads `wanted`, which is all or a range of `spilled`, when there is room for it. */
  async #readFrom(key: Key, spilled: Spilled, wanted = spilled): Promise<Serialized> {
    const startedAt = this.#parts.clock.now();
    const readWith = (room?: Promise<void>) => wanted.read({ room, memory: this.recycler });
    const read = () => this.#parts.admissions?.pass(wanted.nbytes, readWith) ?? readWith();
    const isKept = () => this.#spilled.get(key) === spilled; // once deleted, its file may be gone
    const value = await this.#retries.run(read, isKept);
    this.#count(this.traffic.read, [value], startedAt);
    return value;
  }

  #lose(key: Key, error: unknown): void {
    logger.error(`The result of task "${key}" is lost: ${messageOf(error)}`);
    this.delete(key);
    this.#parts.onLost(key);
  }

  /** Deletes the spill directory. Call it only when no write is in progress. Idempotent. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.folder[Symbol.asyncDispose]();
  }

  /** Starts spilling the least recently used results: everything above the target, and at least `nbytes`. */
  evict(nbytes: number): void {
    // Never plan to spill more than is in memory now. Otherwise results that arrive later would be spilled
    // too, although there may be room for them by then.
    this.#excess = Math.max(this.#excess, Math.min(nbytes, this.#memory));
    if (this.#isWriting) return;
    if (this.#parts.clock.now() < this.#retryAt) return this.#dropWritten();
    this.#isWriting = true; // set first, because `#write` returns synchronously if it has no work
    if (!this.#parts.scope.add((signal) => this.#write(signal))) this.#isWriting = false;
  }

  /** While writes are failing, frees memory by dropping results that already have a copy on disk. */
  #dropWritten(): void {
    for (const [key, value] of this.#readBack) {
      if (this.#memory <= this.#parts.target && this.#excess === 0) break;
      assert(this.#large.has(key), "A result that was read back is not in memory");
      if (!this.#users.has(key)) this.#drop(key, value);
    }
    this.#excess = 0;
  }

  async #write(signal: AbortSignal): Promise<void> {
    try {
      while (!signal.aborted) {
        const batch = this.#oldest(this.#backlog);
        if (batch.length === 0) break;
        await this.#writeBatch(batch);
        if (this.#backlog <= FILE_BYTES) this.#delayed.forEach((resume) => resume());
      }
    } catch (error) {
      this.noteWriteError(error);
    } finally {
      this.#excess = 0;
      this.#isWriting = false;
      for (const resume of this.#delayed) resume();
    }
  }

  /**
   * Selects the least recently used results for the next spill file, and drops from memory those that are
   * already on disk. Skips results that would exceed `max-spill`.
   *
   * @throws {Error} If `max-spill` leaves room for none of them.
   */
  #oldest(nbytes: number): (readonly [Key, Serialized])[] {
    const batch: (readonly [Key, Serialized])[] = [];
    let left = nbytes;
    let size = 0;
    let isFull = false;
    const { maxSpill } = this.#parts;
    const written = this.folder.nbytes;
    for (const { key, value } of this.#unused) {
      if (left <= 0 || size >= FILE_BYTES || batch.length >= FILE_RESULTS_MAX) break;
      left -= value.nbytes;
      if (this.#spilled.has(key)) {
        this.#drop(key, value);
      } else if (written + size + value.nbytes > maxSpill) {
        isFull = true;
        left += value.nbytes;
      } else {
        batch.push([key, value]);
        size += value.nbytes;
      }
    }
    if (isFull && batch.length === 0) {
      throw new Error(
        `Spilling more would exceed max-spill: ${bytesText(written)} of ${bytesText(maxSpill)} are in use`,
      );
    }
    return batch;
  }

  async #writeBatch(batch: readonly (readonly [Key, Serialized])[]): Promise<void> {
    const values = batch.map(([, value]) => value);
    for (const value of values) this.recycler?.noteReader(value);
    const startedAt = this.#parts.clock.now();
    const written = await this.folder.write(values);
    this.#count(this.traffic.written, values, startedAt);
    for (const [i, [key, value]] of batch.entries()) {
      const spilled = written[i];
      assert(spilled !== undefined, "A written result has no location on disk");
      this.recycler?.noteDone(value);
      if (this.#large.get(key)?.value === value && !this.#spilled.has(key)) {
        this.#spilled.set(key, spilled);
        if (!this.#users.has(key)) this.#drop(key, value);
        else this.#readBack.set(key, value); // taken meanwhile
      } else {
        spilled.free(); // deleted, replaced or written meanwhile
      }
    }
  }

  #count(traffic: Traffic, values: readonly Serialized[], startedAt: number): void {
    for (const { nbytes } of values) traffic.bytes += nbytes;
    traffic.count += values.length;
    traffic.seconds += (this.#parts.clock.now() - startedAt) / 1000;
  }

  /** Drops the in-memory copy of a result that is on disk. */
  #drop(key: Key, value: Serialized): void {
    assert(this.#spilled.has(key), "Evicting a result that is not on disk");
    this.#deleteLarge(key);
    this.#readBack.delete(key);
    this.#noteLeft(value);
    this.#disk += value.nbytes;
  }

  /** Accounts for a result that left memory, whether it was spilled or deleted. */
  #noteLeft(value: Serialized): void { // hot: per task
    const { nbytes } = value;
    this.#memory -= nbytes;
    this.#excess = Math.max(this.#excess - nbytes, 0);
    if (this.recycler === undefined) processLedger.noteDropped(nbytes);
    else this.recycler.release(value);
    assert(this.#memory >= 0, "The store's byte count is negative");
  }
}

function isInParts({ header }: Stored): boolean {
  return header["serializer"] === PARTS_SERIALIZER;
}

/** A key with its result, or with the pending read of it. */
type Found = readonly [Key, Serialized | Promise<Serialized | undefined>];

async function readAll(found: readonly Found[]): Promise<Held["values"]> {
  const read = await Promise.all(found.map(async ([key, value]) => [key, await value] as const));
  return read.filter((one): one is readonly [Key, Serialized] => one[1] !== undefined);
}
