/**
 * A store with two tiers: memory, and disk for what was not used lately (`distributed/spill.py`).
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { assert } from "../../internal/assert.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Scope } from "../../internal/async/scope.ts";
import { KeyTable } from "../../internal/collections/key_table.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import { bytesText } from "../../internal/units.ts";
import { noteDropped } from "../../internal/v8/shared_memory.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { HeldInMemory } from "./memory_store.ts";
import type { ReadGate } from "./read_gate.ts";
import { ReadRetries } from "./read_retries.ts";
import type { Recycler } from "./recycler.ts";
import type { Spilled, SpillFolder } from "./spill_folder.ts";
import type { Held, Store, StoredBytes, Traffic } from "./store.ts";

const logger = getLogger("distributed.worker.memory");

/** Results with fewer bytes stay in memory: a note about where they are would be as large. */
const SMALLEST = 256;

/** Bytes of results that share a file. */
const PACK = 32 << 20;

/** Maximum number of results in a file. */
const PACK_RESULTS = 1000;

/** Milliseconds until writing is tried again after it failed. */
const RETRY_MS = 10_000;

/** Bytes of an upload for each millisecond that its answer may be delayed: small ones are hardly held up. */
const UPLOAD_BYTES_PER_MS = 4000;
/** Maximum milliseconds of that delay, well below the time that a client gives a worker to answer. */
const UPLOAD_DELAY_MS_MAX = 2000;

/** What a {@linkcode SpillingStore} is made with. */
export interface SpillingStoreParts {
  /** Where results go. Opened for the first one. */
  readonly openFolder: () => Promise<SpillFolder>;
  /** Bytes of results that stay in memory. */
  readonly target: number;
  /** Maximum number of bytes on disk. */
  readonly maxSpill: number;
  /** Returns the gate at which reads wait for memory, if there is one. */
  readonly gate?: () => ReadGate | undefined;
  /** See {@linkcode Store.recycler}. */
  readonly recycler?: Recycler;
  /** Owns the writing. */
  readonly scope: Scope;
  /** Time. */
  readonly clock: Clock;
  /** Called with a result that can't be read from disk any more. The store has dropped it. */
  readonly onLost: (key: Key) => void;
}

/** A result that is being read from disk. */
interface Reading {
  /** Undefined if it is lost. */
  readonly result: Promise<Serialized | undefined>;
  /** How often it was asked for. */
  takers: number;
}

/** Keeps results in memory up to a number of bytes, and the others on disk. */
export class SpillingStore implements Store {
  /** See {@linkcode Store.recycler}. */
  readonly recycler: Recycler | undefined;
  readonly #parts: SpillingStoreParts;
  readonly #retries: ReadRetries;
  /** Results that are too small for the disk. */
  readonly #small = new KeyTable<Key, Serialized>();
  /** The other results in memory, the least recently used first. */
  readonly #large = new KeyTable<Key, Serialized>();
  /** Results on disk. Those that were read again are in memory as well. */
  readonly #spilled = new KeyTable<Key, Spilled>();
  /** Results that are in both places. */
  readonly #readBack = new KeyTable<Key, Serialized>();
  /** Results that are being read. */
  readonly #reading = new TextMap<Key, Reading>();
  /** See {@linkcode Store.traffic}. */
  readonly traffic: { readonly written: Traffic; readonly read: Traffic } = {
    written: { bytes: 0, count: 0, seconds: 0 },
    read: { bytes: 0, count: 0, seconds: 0 },
  };
  #memory = 0;
  #disk = 0;
  /** Bytes that are to leave memory although there are no more than `target`. */
  #excess = 0;
  #isWriting = false;
  /** Each ends the delay of an upload. */
  readonly #delayed = new Set<() => void>();
  #folder: SpillFolder | undefined;
  #retryAt = -Infinity;

  /** Creates an empty store. */
  constructor(parts: SpillingStoreParts) {
    this.#parts = parts;
    this.recycler = parts.recycler;
    this.#retries = new ReadRetries(parts.clock, parts.scope.signal);
  }

  /** See {@linkcode Store.nbytes}. What is in both places counts as memory. */
  get nbytes(): StoredBytes {
    return { memory: this.#memory, disk: this.#disk };
  }

  /** Whether there are results in memory that are large enough for the disk. */
  get mayEvict(): boolean {
    return this.#large.size > 0;
  }

  /** See {@linkcode Store.size}. */
  get size(): number {
    let both = 0;
    for (const key of this.#spilled.keys()) if (this.#large.has(key)) both++;
    return this.#small.size + this.#large.size + this.#spilled.size - both;
  }

  /** See {@linkcode Store.keys}. */
  *keys(): Iterable<Key> {
    yield* this.#small.keys();
    yield* this.#large.keys();
    for (const key of this.#spilled.keys()) if (!this.#large.has(key)) yield key;
  }

  /** See {@linkcode Store.unread}. */
  unread(keys: readonly Key[]): number {
    let nbytes = 0;
    if (this.#spilled.size === 0) return nbytes; // hot: for each transfer
    for (const key of keys) if (!this.#large.has(key)) nbytes += this.#spilled.get(key)?.nbytes ?? 0;
    return nbytes;
  }

  /** See {@linkcode Store.has}. */
  has(key: Key): boolean {
    return this.#small.has(key) || this.#large.has(key) || this.#spilled.has(key);
  }

  /** See {@linkcode Store.set}. */
  set(key: Key, value: Serialized): void { // hot: per task
    this.delete(key);
    (value.nbytes < SMALLEST ? this.#small : this.#large).set(key, value);
    this.#memory += value.nbytes;
    if (this.#memory > this.#parts.target) this.evict(0);
  }

  /** See {@linkcode Store.catchUp}. */
  catchUp(nbytes: number): Promise<void> | undefined {
    if (!this.#isWriting || this.#backlog <= PACK) return undefined;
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

  /** Bytes that have yet to leave memory. */
  get #backlog(): number {
    return Math.max(this.#memory - this.#parts.target, this.#excess);
  }

  /** See {@linkcode Store.delete}. */
  delete(key: Key): void { // hot: per task
    const value = this.#small.get(key) ?? this.#large.get(key);
    if (value !== undefined) {
      if (!this.#small.delete(key)) this.#large.delete(key);
      this.#noteLeft(value);
    }
    if (this.#spilled.size === 0) return;
    const spilled = this.#spilled.get(key);
    if (spilled === undefined) return;
    if (value === undefined) this.#disk -= spilled.nbytes;
    this.#spilled.delete(key);
    this.#readBack.delete(key);
    this.#reading.delete(key);
    spilled.free();
  }

  /** See {@linkcode Store.clear}. Files stay until the store is disposed. */
  clear(): void {
    for (const table of [this.#small, this.#large, this.#spilled, this.#readBack, this.#reading]) {
      table.clear();
    }
    noteDropped(this.#memory);
    this.#memory = this.#disk = 0;
  }

  /** See {@linkcode Store.take}. */
  take(keys: readonly Key[]): Held | Promise<Held> { // hot: per task
    const found: Found[] = [];
    let isWhole = true;
    for (const key of keys) {
      const value = this.#small.get(key) ?? this.#use(key) ?? this.#read(key);
      if (value === undefined) continue;
      if (value instanceof Promise) isWhole = false;
      else this.recycler?.noteReader(value);
      found.push([key, value]);
    }
    return isWhole ? new HeldInMemory(found as Held["values"]) : readAll(found);
  }

  /** Returns a large result that is in memory, and notes that it was used. */
  #use(key: Key): Serialized | undefined {
    const value = this.#large.get(key);
    // The order matters only if some have to leave soon.
    if (value !== undefined && 2 * this.#memory > this.#parts.target) {
      this.#large.delete(key);
      this.#large.set(key, value);
    }
    return value;
  }

  /** Reads a result from disk, if that still has it; one that is asked for twice is read once. */
  #read(key: Key): Promise<Serialized | undefined> | undefined {
    const spilled = this.#spilled.get(key);
    if (spilled === undefined) return undefined;
    const known = this.#reading.get(key);
    if (known !== undefined) {
      known.takers++;
      return known.result;
    }
    const begun = this.#parts.clock.now();
    const readWith = (room?: Promise<void>) => spilled.read({ room, memory: this.recycler });
    const read = () => this.#parts.gate?.()?.pass(spilled.nbytes, readWith) ?? readWith();
    const isKept = () => this.#spilled.get(key) === spilled; // else its file may be gone
    const result = this.#retries.run(read, isKept).then((value) => {
      this.#count(this.traffic.read, [value], begun);
      if (this.#reading.get(key) !== reading) return value; // deleted meanwhile
      this.#reading.delete(key);
      this.recycler?.noteReadBack(value, reading.takers); // before it can leave again
      this.#large.set(key, value);
      this.#readBack.set(key, value);
      this.#memory += value.nbytes;
      this.#disk -= value.nbytes;
      if (this.#memory > this.#parts.target) this.evict(0);
      return value;
    }).catch((error) => {
      if (this.#reading.get(key) === reading) this.#lose(key, error);
      return undefined;
    });
    const reading: Reading = { result, takers: 1 };
    this.#reading.set(key, reading);
    return result;
  }

  #lose(key: Key, error: unknown): void {
    logger.error(`The result of task "${key}" is lost: ${messageOf(error)}`);
    this.delete(key);
    this.#parts.onLost(key);
  }

  /** Removes everything from the disk. Call it when nothing is written any more. Idempotent. */
  async [Symbol.asyncDispose](): Promise<void> {
    const folder = this.#folder;
    this.#folder = undefined;
    await folder?.[Symbol.asyncDispose]();
  }

  /**
   * Writes the results that were not used for longest to disk: those above the target, and at least `nbytes`.
   */
  evict(nbytes: number): void {
    // Results that come later owe nothing: there may be room by then.
    this.#excess = Math.max(this.#excess, Math.min(nbytes, this.#memory));
    if (this.#isWriting) return;
    if (this.#parts.clock.now() < this.#retryAt) return this.#dropWritten();
    this.#isWriting = true; // before: with nothing to write, it ends at once
    if (!this.#parts.scope.add((signal) => this.#write(signal))) this.#isWriting = false;
  }

  /** While nothing can be written, those results can still leave that were read from the disk. */
  #dropWritten(): void {
    for (const [key, value] of this.#readBack) {
      if (this.#memory <= this.#parts.target && this.#excess === 0) break;
      assert(this.#large.has(key), "A result was read back, and is not in memory");
      this.#drop(key, value);
    }
    this.#excess = 0;
  }

  async #write(signal: AbortSignal): Promise<void> {
    try {
      while (!signal.aborted) {
        const batch = this.#oldest(this.#backlog);
        if (batch.length === 0) break;
        await this.#writeBatch(batch);
        if (this.#backlog <= PACK) this.#delayed.forEach((goOn) => goOn());
      }
    } catch (error) {
      this.#retryAt = this.#parts.clock.now() + RETRY_MS;
      logger.error(`Cannot write results to disk, so they stay in memory: ${messageOf(error)}`);
    } finally {
      this.#excess = 0;
      this.#isWriting = false;
      for (const goOn of this.#delayed) goOn();
    }
  }

  /**
   * Returns results to write; drops those that are on disk already. One that the disk has no room for does
   * not keep others in memory.
   *
   * @throws {Error} If there is room for none.
   */
  #oldest(nbytes: number): (readonly [Key, Serialized])[] {
    const batch: (readonly [Key, Serialized])[] = [];
    let left = nbytes;
    let size = 0;
    let isFull = false;
    const { maxSpill } = this.#parts;
    const written = this.#folder?.nbytes ?? 0;
    for (const [key, value] of this.#large) {
      if (left <= 0 || size >= PACK || batch.length >= PACK_RESULTS) break;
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
      throw new Error(`there are ${bytesText(written)} already, and max-spill is ${bytesText(maxSpill)}`);
    }
    return batch;
  }

  async #writeBatch(batch: readonly (readonly [Key, Serialized])[]): Promise<void> {
    const values = batch.map(([, value]) => value);
    for (const value of values) this.recycler?.noteReader(value);
    const begun = this.#parts.clock.now();
    const written = await this.#writeValues(values);
    this.#count(this.traffic.written, values, begun);
    for (const [i, [key, value]] of batch.entries()) {
      const spilled = written[i];
      assert(spilled !== undefined, "A result was written, and is nowhere");
      this.recycler?.noteDone(value);
      if (this.#large.get(key) === value) {
        this.#spilled.set(key, spilled);
        this.#drop(key, value);
      } else {
        spilled.free(); // deleted or replaced meanwhile
      }
    }
  }

  async #writeValues(values: readonly Serialized[]): Promise<Spilled[]> {
    try {
      if (this.#folder !== undefined) return await this.#folder.write(values);
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
      await this[Symbol.asyncDispose](); // somebody removed it, such as a cleaner of temporary files
    }
    this.#folder = await this.#parts.openFolder();
    return await this.#folder.write(values);
  }

  #count(traffic: Traffic, values: readonly Serialized[], begun: number): void {
    for (const { nbytes } of values) traffic.bytes += nbytes;
    traffic.count += values.length;
    traffic.seconds += (this.#parts.clock.now() - begun) / 1000;
  }

  /** A result is on disk, and leaves memory. */
  #drop(key: Key, value: Serialized): void {
    assert(this.#spilled.has(key), "A result leaves memory, and is not on disk");
    this.#large.delete(key);
    this.#readBack.delete(key);
    this.#noteLeft(value);
    this.#disk += value.nbytes;
  }

  /** Counts a result that has left memory, for the disk or for good. Either makes room. */
  #noteLeft(value: Serialized): void { // hot: per task
    const { nbytes } = value;
    this.#memory -= nbytes;
    this.#excess = Math.max(this.#excess - nbytes, 0);
    if (this.recycler === undefined) noteDropped(nbytes);
    else this.recycler.release(value);
    assert(this.#memory >= 0, "A store has fewer bytes than none");
  }
}

/** A result, or what becomes one. */
type Found = readonly [Key, Serialized | Promise<Serialized | undefined>];

async function readAll(found: readonly Found[]): Promise<Held> {
  const read = await Promise.all(found.map(async ([key, value]) => [key, await value] as const));
  return new HeldInMemory(read.filter((one): one is readonly [Key, Serialized] => one[1] !== undefined));
}
