/** The interface of a worker's result store: serialized results by key, in memory or on disk. */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { ParkedInputs } from "../executor/executor.ts";
import type { BufferRecycler } from "./buffer_recycler.ts";

/** Total size of the stored results, in bytes, by where they are stored. */
export interface StoredBytes {
  /** Bytes of the results in memory. */
  readonly memory: number;
  /** Bytes of the results that are only on disk. */
  readonly disk: number;
}

/** Cumulative disk writes or reads since the worker started. */
export interface Traffic {
  /** Bytes of results. */
  bytes: number;
  /** Number of results. */
  count: number;
  /** Total duration in seconds. */
  seconds: number;
}

/** Results in use by a task or a transfer. They stay in memory until this is disposed of. */
export interface Held extends Disposable {
  /** The results, in the order of the requested keys. Keys that the store does not have are left out. */
  readonly values: readonly (readonly [Key, Serialized])[];
  /** The file that has the frames of some of the results; see `input_parking.ts`. */
  readonly parked?: ParkedInputs;
}

/** Stores results. Adding and removing are synchronous; only reading a value can be asynchronous. */
export interface Store {
  /** Bytes of all results. */
  readonly nbytes: StoredBytes;
  /** Cumulative disk writes and reads; absent if the store does not spill. */
  readonly traffic?: { readonly written: Readonly<Traffic>; readonly read: Readonly<Traffic> };
  /** Notified of each result that is handed out or leaves memory; absent if buffers are not reused. */
  readonly recycler?: BufferRecycler | undefined;
  /** Number of results. */
  readonly size: number;
  /** Keys of all results. */
  keys(): Iterable<Key>;
  /** Returns the bytes that taking `keys` would read from disk; absent if the store does not spill. */
  unread?(keys: readonly Key[]): number;
  /** Whether the store has the result of `key`, in memory or on disk. */
  has(key: Key): boolean;
  /** Stores a result, replacing any older one with the same key. */
  set(key: Key, value: Serialized): void;
  /**
   * Backpressure for uploads: if spilling is far behind, returns a promise that the reply to an upload of
   * `nbytes` should wait for. The wait is short, and never rejects.
   */
  catchUp?(nbytes: number): Promise<void> | undefined;
  /** Removes a result, if present. Handles from earlier {@linkcode Store.take} calls stay valid. */
  delete(key: Key): void;
  /** Removes all results; called when the worker closes. */
  clear(): void;
  /**
   * Loads results into memory and keeps them there until the returned object is disposed of. Returns a
   * promise only if a result has to be read first. Results that are deleted meanwhile are still included;
   * those that turn out to be lost are left out.
   *
   * A `rangeKey` that is not stored itself gives that range of the whole result. The other parts are neither
   * read nor kept in memory for it.
   */
  take(keys: readonly Key[]): Held | Promise<Held>;
}
