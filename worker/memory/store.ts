/**
 * Results that a worker holds: frames by key, in memory or in a slower tier.
 *
 * @module
 */

import type { Key } from "../../protocol/messages/types/common.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { Recycler } from "./recycler.ts";

/** Bytes of results by the tier that they are in. */
export interface StoredBytes {
  /** In memory. */
  readonly memory: number;
  /** On disk. */
  readonly disk: number;
}

/** What went to disk, or came from there, since the worker started. */
export interface Traffic {
  /** Bytes of results. */
  bytes: number;
  /** Number of results. */
  count: number;
  /** Seconds that it took. */
  seconds: number;
}

/** Results in use by a task or a transfer. They stay in memory until this is disposed of. */
export interface Held extends Disposable {
  /** The results, in the order of the requested keys. Keys that the store does not have are left out. */
  readonly values: readonly (readonly [Key, Serialized])[];
}

/** Keeps results. Keys are added and removed at once; only reading a value can take time. */
export interface Store {
  /** Bytes of all results. */
  readonly nbytes: StoredBytes;
  /** What was written to disk, and read again; absent if there is none. */
  readonly traffic?: { readonly written: Readonly<Traffic>; readonly read: Readonly<Traffic> };
  /** Is told of each result that is handed out, or leaves memory; absent if no memory is used again. */
  readonly recycler?: Recycler | undefined;
  /** Number of results. */
  readonly size: number;
  /** Keys of all results. */
  keys(): Iterable<Key>;
  /** Bytes that have to be read before some results can be taken; absent if all are in memory. */
  unread?(keys: readonly Key[]): number;
  /** Whether the store has the result of `key`, in any tier. */
  has(key: Key): boolean;
  /** Keeps a result; replaces an older one. */
  set(key: Key, value: Serialized): void;
  /**
   * Returns what the answer to an upload of `nbytes` should wait for, if much has yet to go to disk.
   * The wait is short, and never rejects.
   */
  catchUp?(nbytes: number): Promise<void> | undefined;
  /** Removes a result, if the store has it. Earlier answers of {@linkcode Store.take} keep it. */
  delete(key: Key): void;
  /** Forgets all results, as its worker ends. */
  clear(): void;
  /**
   * Loads results into memory and keeps them there until the returned object is disposed of. Returns a
   * promise only if a result has to be read first. Results that are deleted meanwhile are still included;
   * those that turn out to be lost are left out.
   */
  take(keys: readonly Key[]): Held | Promise<Held>;
}
