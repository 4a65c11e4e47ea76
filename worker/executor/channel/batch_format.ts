/**
 * The format of the task and outcome batches that the main thread exchanges with an executor thread.
 *
 * Deno's `node:worker_threads` scans every message for ports, including typed arrays element by element (70
 * ms for 1 MB), and clones small objects slowly. So a batch consists of one JSON string, one transferred
 * `ArrayBuffer` with all small frames (the arena), and one shared buffer per large frame. Once the arena of a
 * task batch reaches 4 MiB, small frames get their own buffers too.
 */

import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SkipRule } from "../../../protocol/messages/functions/cached_tasks.ts";
import type { ProgramId } from "../../../protocol/messages/types/programs.ts";
import type { InlinedInputs } from "../../../protocol/messages/types/run_spec.ts";
import { fillsBuffer } from "../../../internal/v8/buffer_sizes.ts";
import { sharedCopy } from "../../../internal/v8/shared_memory.ts";
import {
  copiedPayload,
  headerOfKind,
  kindOf,
  PayloadKind,
  payloadOfKind,
} from "../../../protocol/values/payload_kinds.ts";
import { Serialized, type SerializedHeader } from "../../../protocol/msgpack/serialized.ts";
import {
  joinSlices,
  type SlicedFrame,
  type SlicedPayload,
} from "../../../protocol/msgpack/sliced_payload.ts";
import type { PackedInputFrame } from "./packed_files.ts";

/** Minimum bytes of a frame that always gets its own buffer. */
const LARGE_FRAME_BYTES = 64 * 1024;
const ARENA_BYTES_START = 64 * 1024;
/**
 * Size limit in bytes of the arena, the buffer that holds a batch's small frames. The arena of a batch of
 * outcomes can grow beyond it, and is then not reused for the next batch.
 */
const ARENA_BYTES_KEPT = 4 * 2 ** 20;

/** Minimum bytes of an input whose decoded value may be cached. Caching smaller ones saves little. */
export const REUSED_BYTES_MIN = 4096;

/**
 * Header index that marks a payload as plain data. Payloads of a predefined kind are sent without a header,
 * and have the index `-1 - kind`.
 */
export const PLAIN: number = -1 - PayloadKind.plain;
/** Header index of a single-frame value of the `javascript` serializer family. */
export const JAVASCRIPT: number = -1 - PayloadKind.javascript;

/**
 * Two numbers per frame: its location (an offset in the arena, or `-1 - i` for buffer `i`) and its length in
 * bytes.
 */
type Places = number[];

/** A packed payload: the index of its header, the number of tasks that use it, and its frame locations. */
export type PackedValue = [header: number, uses: number, ...places: Places];

/** Positions in a {@linkcode PackedValue}. */
export const ValueField = { header: 0, uses: 1, firstPlace: 2, firstLength: 3 } as const;

/** Optional fields of a packed task. */
export interface PackedExtras {
  /** The program of this task and the following ones. Default: that of the task before, or `NO_PROGRAM`. */
  readonly program?: ProgramId;
  /** Number of this run; default: 1. */
  readonly attempt?: number;
  /** Restricts the skipping of a cached task; default: no restriction. */
  readonly skipRule?: SkipRule;
  /** Time-out in milliseconds; default: no limit. */
  readonly timeout?: number;
  /** Whether the task must run alone, because it is suspected of crashing a thread. */
  readonly alone?: true;
  /** False if the task can't run again, so that its outcome must be reported at once. */
  readonly rerun?: false;
  /** W3C trace context of the parent span; default: none. */
  readonly traceparent?: string;
  /** Key of the task that must run directly before this one; see `ExecutionRequest.after`. Default: none. */
  readonly after?: Key;
  /**
   * Locations of recycled buffers that the result may be copied to. Absent if the worker recycles none for
   * this task.
   */
  readonly spares?: readonly number[];
  /** Inputs inlined in the task: the frame that lists their values, and their paths in the arguments. */
  readonly carried?: readonly [place: number, length: number, places: InlinedInputs[1]];
}

/**
 * Where an input goes: its index in the task's dependencies (or its key, if it is missing), then its path in
 * the arguments.
 */
export type PackedReference = readonly [dependency: number | Key, ...path: readonly (string | number)[]];

/**
 * A packed task. `place` and `length` locate the frame of its arguments; if `length` is -1, `place` is an
 * index into the batch's `values`. `dependencies` are indices into `values` too.
 */
export type PackedTask = [
  slot: number,
  key: Key,
  functionIndex: number,
  place: number,
  length: number,
  references: readonly PackedReference[],
  dependencies: readonly number[],
  extras?: PackedExtras,
];

/** Positions in a {@linkcode PackedTask}. */
export const TaskField = {
  slot: 0,
  key: 1,
  function: 2,
  place: 3,
  length: 4,
  references: 5,
  dependencies: 6,
  extras: 7,
} as const;

/**
 * A sparse array, indexed like a batch's `values`; JSON turns its holes into null. An object with numeric
 * keys would make `JSON.stringify` four times slower. Read it with `at`: an out-of-bounds index would be
 * looked up in prototypes, which tasks can change.
 */
export type ByValueIndex<T> = Pick<readonly (T | null)[], "at">;

/** The JSON of a batch of tasks. */
export interface PackedTasks {
  /** Functions by index. */
  readonly functions: readonly FunctionHash[];
  /** Payloads by index. */
  readonly values: readonly PackedValue[];
  /** Tasks, in order. */
  readonly tasks: readonly PackedTask[];
  /** Ids of large payloads that several tasks use, by value index. An id is stable across batches. */
  readonly reused: ByValueIndex<number>;
  /** The frames of the payloads that are in files, by value index. Their rows have only their lengths. */
  readonly files?: ByValueIndex<readonly PackedInputFrame[]> | undefined;
  /** Function bodies that the thread lacks, as flat triples of function index, location and length. */
  readonly bodies: readonly number[];
  /** Functions to forget before running this batch. If one is needed later, its body is sent again. */
  readonly forgotten: readonly FunctionHash[];
}

/** Kinds of {@linkcode PackedOutcome}s. */
export const OutcomeKind = {
  /** The task returned. */
  success: 1,
  /** The task failed. */
  failure: 0,
  /** The task was withdrawn before it started. Its slot is now free. */
  skipped: 2,
  /** The task threw `Reschedule`. `detail` lists its skipped inputs, if any, with commas between them. */
  rescheduled: 3,
  /**
   * The task did not start, because it could not run directly after its predecessor
   * (`ExecutionRequest.after`).
   */
  declined: 4,
  /**
   * Like `success`, for a task that was offered spare buffers. The memory of its inputs and of its result can
   * be recycled.
   */
  selfContained: 5,
  /** Like `success`, for a task whose function was not called, because of a cache. */
  cacheHit: 6,
  /**
   * The thread belongs to the program that `detail` names, so the task of another did not start. With the
   * slot `NOBODY`, the row only names the owner.
   */
  foreign: 7,
} as const;

/** Whether an outcome of this kind has a result. */
export function isSuccess(kind: unknown): boolean { // hot: per task
  return kind === OutcomeKind.success || kind === OutcomeKind.selfContained || kind === OutcomeKind.cacheHit;
}

/**
 * A packed outcome. Times are in microseconds: `start` and `stop` count from the thread's time origin, and
 * the other three are parts of that interval. `name` is the result's type name or the exception text.
 * `detail` is the traceback, the frames of a result that is in files (`packed_files.ts`), or empty.
 */
export type PackedOutcome = [
  slot: number,
  kind: number,
  start: number,
  stop: number,
  name: string,
  detail: string,
  deserialize: number,
  waited: number,
  serialize: number,
  header: number,
  ...places: Places,
];

/** Positions in a {@linkcode PackedOutcome}. */
export const OutcomeField = {
  slot: 0,
  kind: 1,
  start: 2,
  stop: 3,
  name: 4,
  detail: 5,
  deserialize: 6,
  waited: 7,
  serialize: 8,
  header: 9,
  firstPlace: 10,
} as const;

/**
 * The binary part of a batch. Between threads, each large frame has its own buffer, which is shared memory if
 * other threads read it too.
 */
export interface PackedBytes<Large = ArrayBufferLike> {
  /** One buffer that holds all frames without a buffer of their own. */
  readonly arena: ArrayBuffer;
  /** Buffers of the large frames, and of the small frames that were added after the arena was full. */
  readonly buffers: readonly Large[];
  /** Headers of the payloads that match no predefined kind (`protocol/values/payload_kinds.ts`). */
  readonly headers: readonly SerializedHeader[];
}

/** Whether a buffer is shared memory. Other threads may read it, so it must not be modified. */
export function isShared(buffer: ArrayBufferLike): buffer is SharedArrayBuffer {
  return buffer instanceof SharedArrayBuffer;
}

/**
 * Returns a shared buffer that starts with the given large frame. That is the frame's own buffer if possible,
 * or else a copy. A recycled buffer may have bytes of an earlier result after the frame.
 */
export function shared(frame: Uint8Array): SharedArrayBuffer {
  return isShared(frame.buffer) && fillsBuffer(frame) ? frame.buffer : sharedCopy(frame).buffer;
}

/**
 * Returns a transferable buffer for a large frame that the caller owns. Copies if the frame is only part of
 * its buffer.
 */
export function movable(frame: Uint8Array): ArrayBufferLike {
  return frame.buffer.byteLength === frame.byteLength ? frame.buffer : frame.slice().buffer;
}

/** Collects the frames of a batch. One instance is reused for consecutive batches. */
export class Packer<Large = ArrayBuffer> {
  readonly #large: (frame: Uint8Array) => Large;
  readonly #overflow: ((frame: Uint8Array) => Large) | undefined;
  readonly #sliced: (frame: SlicedFrame) => Large;
  #arena = new Uint8Array(ARENA_BYTES_START);
  #used = 0;
  #buffers: Large[] = [];
  #headers: SerializedHeader[] = [];

  /**
   * @param large Converts a large frame for sending: {@linkcode shared}, or the identity.
   * @param overflow Converts a small frame once the arena is full. Without it the arena keeps growing, and
   * its contents are in memory three times.
   * @param sliced Converts a sliced frame. Default: it is joined, and passed to `large`.
   */
  constructor(
    large: (frame: Uint8Array) => Large,
    overflow?: (frame: Uint8Array) => Large,
    sliced?: (frame: SlicedFrame) => Large,
  ) {
    this.#sliced = sliced ?? ((frame) => large(joinSlices(frame, (bytes) => new Uint8Array(bytes))));
    this.#large = large;
    this.#overflow = overflow;
  }

  /** Whether any frame of the current batch has its own buffer. */
  get hasLarge(): boolean {
    return this.#buffers.length > 0;
  }

  /** Adds a frame, and returns its location. */
  frame(frame: Uint8Array): number { // hot: per task
    const size = frame.byteLength;
    if (size >= LARGE_FRAME_BYTES) return -this.#buffers.push(this.#large(frame));
    const place = this.#used;
    if (place + size > ARENA_BYTES_KEPT && this.#overflow !== undefined) {
      return -this.#buffers.push(this.#overflow(frame));
    }
    if (place + size > this.#arena.byteLength) this.#grow(place + size);
    this.#arena.set(frame, place);
    this.#used = place + size;
    return place;
  }

  /** Adds the frames of a payload, appends their locations to `row`, and returns the index of the header. */
  payload(payload: Serialized | SlicedPayload, row: (number | string)[]): number { // hot: per task
    const { frames } = payload;
    for (let i = 0; i < frames.length; i++) {
      const frame = frames[i] as Uint8Array | SlicedFrame;
      const place = frame instanceof Uint8Array
        ? this.frame(frame)
        : -this.#buffers.push(this.#sliced(frame));
      row.push(place, frame.byteLength);
    }
    return this.header(payload);
  }

  /** Adds the header of a payload, and returns its index. */
  header(payload: Serialized | SlicedPayload): number { // hot: per task
    const kind = kindOf(payload);
    return kind === undefined ? this.#headers.push(payload.header) - 1 : -1 - kind;
  }

  /**
   * Returns the binary part of the batch, to be sent with {@linkcode transferList}, and starts a new batch.
   */
  take(): PackedBytes<Large> {
    const bytes = {
      arena: this.#arena.slice(0, this.#used).buffer,
      buffers: this.#buffers,
      headers: this.#headers,
    };
    if (this.#arena.byteLength > ARENA_BYTES_KEPT) this.#arena = new Uint8Array(ARENA_BYTES_START);
    this.#used = 0;
    if (this.#buffers.length > 0) this.#buffers = [];
    if (this.#headers.length > 0) this.#headers = [];
    return bytes;
  }

  #grow(size: number): void {
    const arena = new Uint8Array(Math.max(size, this.#arena.byteLength * 2));
    arena.set(this.#arena.subarray(0, this.#used));
    this.#arena = arena;
  }
}

/** Returns the transfer list for a batch: all of its buffers that are not shared memory. */
export function transferList(bytes: PackedBytes): ArrayBuffer[] {
  if (bytes.buffers.length === 0) return [bytes.arena]; // hot: per batch
  return [bytes.arena, ...bytes.buffers.filter((buffer): buffer is ArrayBuffer => !isShared(buffer))];
}

/** Which frames are copied when a payload is unpacked. */
export const Copied = {
  /** Only small frames, so that they don't keep the whole arena alive. */
  small: 0,
  /** Small frames and those in shared memory, so that the value can be modified. */
  shared: 1,
  /** All frames, because another task gets the same payload. */
  all: 2,
} as const;

/** Returns a view of a frame, in the arena or in its own buffer, without copying. */
export function frameView(bytes: PackedBytes, place: number, length: number): Uint8Array {
  return place >= 0
    ? new Uint8Array(bytes.arena, place, length)
    : new Uint8Array(bufferAt(bytes, place), 0, length);
}

/** Returns the buffers of a payload's frames that are outside the arena. */
export function largeFramesOf(bytes: PackedBytes, row: PackedValue): ArrayBufferLike[] {
  const buffers: ArrayBufferLike[] = [];
  for (let i = ValueField.firstPlace; i < row.length; i += 2) {
    const place = row[i] as number;
    if (place < 0) buffers.push(bufferAt(bytes, place));
  }
  return buffers;
}

/** Returns the buffer of a frame that is outside the arena. */
export function bufferAt(bytes: PackedBytes, place: number): ArrayBufferLike {
  const buffer = bytes.buffers[-place - 1];
  if (buffer === undefined) throw new RangeError(`Malformed batch: buffer ${-place - 1} is missing`);
  return buffer;
}

/** Unpacks a payload whose frame locations start at `row[first]`. For `copied`, see {@linkcode Copied}. */
export function unpackPayload(
  bytes: PackedBytes,
  header: number,
  row: readonly (number | string)[],
  first: number,
  copied: typeof Copied[keyof typeof Copied],
): Serialized { // hot: per task
  if (header < 0 && (row[first] as number) >= 0) {
    return copiedPayload(-1 - header, frameView(bytes, row[first] as number, row[first + 1] as number));
  }
  const frames: Uint8Array[] = [];
  // Decoding the first frame of this family copies all of its contents, so it can be read in place.
  const hasBody = header === JAVASCRIPT ||
    (header >= 0 && bytes.headers[header]?.["serializer"] === "javascript");
  for (let i = first; i < row.length; i += 2) {
    const place = row[i] as number;
    const view = frameView(bytes, place, row[i + 1] as number);
    const isOthers = copied === Copied.all || (copied === Copied.shared && isShared(view.buffer));
    frames.push(place >= 0 || (isOthers && !(hasBody && i === first)) ? view.slice() : view);
  }
  if (header < 0 && frames[0] !== undefined) return payloadOfKind(-1 - header, frames[0]);
  return new Serialized(headerAt(bytes, header, frames[0]?.length), frames);
}

/** Returns a payload's header. That of a predefined kind depends on the length of its only frame. */
export function headerAt(bytes: PackedBytes, index: number, length: number | undefined): SerializedHeader {
  const found = index < 0 && length !== undefined ? headerOfKind(-1 - index, length) : bytes.headers[index];
  if (found === undefined) throw new RangeError(`Malformed batch: payload header ${index} is missing`);
  return found;
}
