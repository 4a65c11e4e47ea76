/** The interface of a worker's result store: serialized results by key, in memory or on disk. */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { FilePayload } from "../../runtime/memory/file_frames.ts";
import type { BufferRecycler } from "./buffer_recycler.ts";
import type { Spilled, SpillFolder } from "./spill_folder.ts";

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

/** Results in use by a task or a transfer. They stay where they are until this is disposed of. */
export interface Held<Value = Serialized> extends Disposable {
  /** The results, in the order of the requested keys. Keys that the store does not have are left out. */
  readonly values: readonly (readonly [Key, Value])[];
}

/** A result in memory or in files. */
export type Stored = Serialized | FilePayload;

/** What a store can do with files besides spilling. Keys may name ranges, as for {@linkcode Store.take}. */
export interface DiskStore {
  /** Makes the files that a transfer writes. */
  readonly folder: Pick<SpillFolder, "create" | "discard">;
  /**
   * Stores a result by moving its files into the store's directory. Beyond `max-spill`, it is then read into
   * memory, and the files are deleted.
   *
   * @throws {Error} If a file can't be moved, or is not a plain file.
   */
  adopt(key: Key, value: FilePayload): void;
  /** Whether `nbytes` more may be written: `max-spill` allows it, and no write has failed lately. */
  hasRoom(nbytes: number): boolean;
  /** Whether a result that has no room on disk may be kept in memory instead. */
  hasMemoryFor(nbytes: number): boolean;
  /** Logs a failed write, and stops writing for a while. */
  noteWriteError(error: unknown): void;
  /** Returns those results that are in parts, on disk, and have at least `minBytes`, without reading them. */
  takeFiles(keys: readonly Key[], minBytes: number): Held<Spilled>;
  /**
   * Like {@linkcode Store.take}, for a task that can read the store's files: results in parts stay there. So
   * do small results if memory has no room for the task's copies; they are written first if necessary.
   */
  takeInPlace(keys: readonly Key[]): Held<Stored> | Promise<Held<Stored>>;
  /** Checks the files of results that are held. Drops those that are unreadable, and then returns false. */
  verify(values: Held<Stored>["values"]): Promise<boolean>;
}

/** Stores results. Adding and removing are synchronous; only reading a value can be asynchronous. */
export interface Store {
  /** Bytes of all results. */
  readonly nbytes: StoredBytes;
  /** Cumulative disk writes and reads; absent if the store does not spill. */
  readonly traffic?: { readonly written: Readonly<Traffic>; readonly read: Readonly<Traffic> };
  /** Notified of each result that is handed out or leaves memory; absent if buffers are not reused. */
  readonly recycler?: BufferRecycler | undefined;
  /** Its files; absent if the store does not spill. */
  readonly disk?: DiskStore;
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
