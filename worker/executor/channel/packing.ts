/**
 * Batches of tasks and of outcomes as they travel between the main thread and an executor thread.
 *
 * Deno's `node:worker_threads` walks every message for ports, typed arrays element by element (1 MB: 70 ms),
 * and clones small objects slowly; so a batch is one JSON text of numbers and names, one transferred
 * `ArrayBuffer` with all small frames, and a buffer of its own for each large frame, which is shared. Once a
 * batch of tasks has 4 MiB of small frames, medium ones get buffers of their own, too.
 *
 * @module
 */

import type { MessagePort } from "node:worker_threads";
import type { FunctionHash, Key } from "../../../protocol/messages/types/common.ts";
import type { Profile } from "../../../protocol/messages/types/profile.ts";
import type { CarriedInputs } from "../../../protocol/messages/types/run_spec.ts";
import type { LineLevel } from "../executor.ts";
import type { LinkMessage } from "../links.ts";
import type { TaskRules } from "./task_rules.ts";
import { fillsBuffer } from "../../../internal/v8/buffer_sizes.ts";
import { sharedCopy } from "../../../internal/v8/shared_memory.ts";
import { copiedPayload, kindOf, PayloadKind, payloadOfKind } from "../../../protocol/values/payload_kinds.ts";
import { Serialized, type SerializedHeader } from "../../../protocol/msgpack/serialized.ts";

/** Minimum bytes of a frame that always gets its own buffer. */
const LARGE_FRAME_BYTES = 64 * 1024;
/** Minimum bytes of a piece of a link that is moved to the other thread. */
const MOVED_BYTES_MIN = 4096;
const ARENA_BYTES_START = 64 * 1024;
/** Above this an arena is full for medium frames, and is not kept for the next batch. */
const ARENA_BYTES_KEPT = 4 * 2 ** 20;
/** Minimum bytes of a frame that can get its own buffer when the arena is full. */
const MEDIUM_FRAME_BYTES = 4096;

/** Smaller payloads are decoded for each task: to keep their values saves little. */
export const REUSED_BYTES_MIN = 4096;

/** Header index of plain data. A negative index is `-1 - kind`, and the batch has no header for it. */
export const PLAIN: number = -1 - PayloadKind.plain;
/** That of a value of the family `javascript` in one frame. */
export const JAVASCRIPT: number = -1 - PayloadKind.javascript;

/**
 * Where a frame is: an offset in the arena, or `-1 - i` for buffer `i`; and its bytes. Two numbers per frame.
 */
type Places = number[];

/** A payload: index of its header, number of tasks that use it, its frames. */
export type PackedValue = [header: number, uses: number, ...places: Places];

/** What only some tasks need. */
export interface PackedExtras {
  /** Number of this run; default: 1. */
  readonly attempt?: number;
  /** Milliseconds that it may take; default: no limit. */
  readonly timeout?: number;
  /** Whether no other task may run beside it: a thread ended, and it may be to blame. */
  readonly alone?: true;
  /** Identity of the span below which it runs; default: it has none. */
  readonly traceparent?: string;
  /** The task before it in a series; default: none. */
  readonly after?: Key;
  /** Places of buffers that its result may be copied to; default: nobody reuses memory for it. */
  readonly spares?: readonly number[];
  /** Inputs that it carries: the frame of their list, and their places; default: none. */
  readonly carried?: readonly [place: number, length: number, places: CarriedInputs[1]];
}

/** The place of a result: its position among the task's dependencies, or its key if it is none of them. */
export type PackedReference = readonly [dependency: number | Key, ...path: readonly (string | number)[]];

/**
 * A task. `place` and `length` are the frame of its arguments; if `length` is -1, `place` is the index of a
 * value. `dependencies` are indices of values.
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

/**
 * A sparse array with the indices of a batch's values; holes arrive as null. In an object, one number as a
 * name would make `JSON.stringify` four times as slow. It is read by `at`, as an index behind its end would
 * be looked up in prototypes, which tasks can change.
 */
export type ByValueIndex<T> = Pick<readonly (T | null)[], "at">;

/** The text of a batch of tasks. */
export interface PackedTasks {
  /** Functions by index. */
  readonly functions: readonly FunctionHash[];
  /** Payloads by index. */
  readonly values: readonly PackedValue[];
  /** Tasks, in order. */
  readonly tasks: readonly PackedTask[];
  /** For large payloads that several tasks take: by their index, a number that is theirs in all batches. */
  readonly reused: ByValueIndex<number>;
  /** Bodies that the thread has not got yet: index of the function, place and length, in turns. */
  readonly bodies: readonly number[];
  /** Functions that are forgotten before: no task will need them, or their bodies come again. */
  readonly forgotten: readonly FunctionHash[];
}

/** Kinds of {@linkcode PackedOutcome}s. */
export const OutcomeKind = {
  /** The task returned. */
  success: 1,
  /** The task failed. */
  failure: 0,
  /** The task had been withdrawn, and its slot is free. */
  skipped: 2,
  /** The task asked to be assigned anew. */
  rescheduled: 3,
  /** The task did not begin, as its series had ended. */
  declined: 4,
  /** As `success`, for a task that was offered spares: the memory of its inputs and result can be reused. */
  selfContained: 5,
} as const;

/**
 * An outcome. Times are microseconds: `start` and `stop` since the thread's time origin, the others are parts
 * of what is between them. `name` is the type's name or the short text. `detail` is the traceback, or empty.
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

/**
 * Bytes and headers of a batch. Between threads, each large frame has a buffer of its own, shared if others
 * read it.
 */
export interface PackedBytes<Large = ArrayBufferLike> {
  /** Frames without a buffer of their own. */
  readonly arena: ArrayBuffer;
  /** Large frames, and medium ones that found the arena full. */
  readonly buffers: readonly Large[];
  /** Headers of payloads that are of no kind (`protocol/values/payload_kinds.ts`). */
  readonly headers: readonly SerializedHeader[];
}

/** Runs tasks. */
export interface RunTasks<Large = ArrayBufferLike> {
  /** Operation. */
  readonly op: "run";
  /** JSON of {@linkcode PackedTasks}. */
  readonly text: string;
  /** Their frames. */
  readonly bytes: PackedBytes<Large>;
}

/** Calls of an actor by tasks, or a part of their answer (`packed_calls.ts`). */
export interface PackedCalls<Large = ArrayBufferLike> extends Omit<RunTasks<Large>, "op"> {
  /** Operation. */
  readonly op: "calls";
}

/** No task waits for the rest of some calls any more, so they need not begin. */
export interface DroppedCalls {
  /** Operation. */
  readonly op: "calls-dropped";
  /** Number of the request. */
  readonly id: number;
}

/** Main thread → executor thread. */
export type ThreadCommand =
  | RunTasks
  | PackedCalls
  | {
    /** Aborts the signal of a task that is to end; the order for it is in the shared memory. */
    readonly op: "interrupt";
    /** Slot of the task. */
    readonly slot: number;
  }
  | {
    /** Something about a link that the worker opens for a task. */
    readonly op: "link";
    /** What. */
    readonly message: LinkMessage;
  }
  | {
    /** Frees what nothing refers to. */
    readonly op: "collect-garbage";
  }
  | {
    /** Ends the thread. */
    readonly op: "close";
  };

/** Executor thread → main thread. */
export type ThreadReport<Large = ArrayBufferLike> =
  | PackedCalls<Large>
  | DroppedCalls
  | {
    /** The thread runs. */
    readonly op: "ready";
    /** Its time origin, milliseconds since the epoch. */
    readonly timeOrigin: number;
  }
  | {
    /** Tasks ended. */
    readonly op: "outcomes";
    /** JSON of {@linkcode PackedOutcome}s. */
    readonly text: string;
    /** Their frames. */
    readonly bytes: PackedBytes<Large>;
  }
  | {
    /** The heap was full while a task was awaited, and the thread ends. */
    readonly op: "out-of-memory";
  }
  | {
    /** It is about to end by itself. */
    readonly op: "exit";
    /** Slot of the task that has it end; -1 if none does. */
    readonly slot: number;
  }
  | {
    /** What the thread did since the last time. */
    readonly op: "stacks";
    /** Calls of tasks. */
    readonly stacks: Profile;
  }
  | {
    /** Something threw outside of any task's promise. */
    readonly op: "stray";
    /** What, with its task and its stack. */
    readonly text: string;
  }
  | {
    /** A task wrote to its console. */
    readonly op: "log";
    /** How urgent it is. */
    readonly level: LineLevel;
    /** What, without a line break at its end. */
    readonly text: string;
    /** Slot of the task; -1 if none runs. */
    readonly slot: number;
  }
  | {
    /** A task gives its place to others, as it waits for them. */
    readonly op: "secede";
    /** Slot of the task. */
    readonly slot: number;
  }
  | {
    /** Something about a link that the worker opens for a task. */
    readonly op: "link";
    /** What. */
    readonly message: LinkMessage;
  }
  | {
    /** The thread runs no more tasks, and is to be ended. */
    readonly op: "unusable";
    /** Why, as the end of a sentence about the thread. */
    readonly reason: string;
    /** Function of the task that is to blame for it, if any. */
    readonly functionHash: FunctionHash | undefined;
  };

/** State of a task in the flags that both sides share; both sides change it by compare-and-exchange. */
export const SlotState = {
  /** Handed to the thread. */
  queued: 0,
  /** Runs. */
  begun: 1,
  /** Ended; the outcome is on its way. */
  finished: 2,
  /** Taken back before it began. */
  withdrawn: 3,
} as const;

/** Tasks that a thread can have at a time. */
export const SLOTS = 4096;

/**
 * Data that a thread gets at its start. The thread removes it from `workerData`, so that tasks can't find it.
 */
export interface ThreadData {
  /** Memory of its `Slots`. */
  slots?: SharedArrayBuffer;
  /** Its end of the channel for commands and reports. */
  port?: MessagePort;
  /** Memory of its `Line`. */
  mail?: SharedArrayBuffer;
  /** `processMemoryLimit` of the main thread. */
  processLimit?: Float64Array;
  /** Main module of the process. */
  program?: string;
  /** How it runs tasks. A thread that is started ahead gets them as its first message. */
  rules?: TaskRules;
}

/** Calls `listener` with what arrives, a third sooner than by an event of Node's. */
export function listenTo<Message>(port: MessagePort, listener: (message: Message) => void): void {
  const own = port as unknown as { onmessage: (event: MessageEvent<Message>) => void };
  own.onmessage = ({ data }) => listener(data);
}

/** Whether other threads may read a buffer, so that nobody may change it. */
export function isShared(buffer: ArrayBufferLike): buffer is SharedArrayBuffer {
  return buffer instanceof SharedArrayBuffer;
}

/**
 * Returns the memory of a large frame if threads share it; else a copy that they can share. The frame is at
 * its start. Bytes of an earlier result may follow.
 */
export function shared(frame: Uint8Array): SharedArrayBuffer {
  return isShared(frame.buffer) && fillsBuffer(frame) ? frame.buffer : sharedCopy(frame).buffer;
}

/** Returns the memory of a large frame that nobody else needs; a copy if its buffer has more. */
export function movable(frame: Uint8Array): ArrayBufferLike {
  return frame.buffer.byteLength === frame.byteLength ? frame.buffer : frame.slice().buffer;
}

/** Gathers the bytes of a batch. Reused from batch to batch. */
export class Packer<Large = ArrayBuffer> {
  readonly #large: (frame: Uint8Array) => Large;
  readonly #medium: ((frame: Uint8Array) => Large) | undefined;
  #arena = new Uint8Array(ARENA_BYTES_START);
  #used = 0;
  #buffers: Large[] = [];
  #headers: SerializedHeader[] = [];

  /**
   * @param large Makes of a large frame what is sent: {@linkcode shared}, or the frame as it is.
   * @param medium The same for a medium frame that finds the arena full. Default: the arena grows, and all in
   * it is in memory three times over.
   */
  constructor(large: (frame: Uint8Array) => Large, medium?: (frame: Uint8Array) => Large) {
    this.#large = large;
    this.#medium = medium;
  }

  /** Whether a frame has a buffer of its own. */
  get hasLarge(): boolean {
    return this.#buffers.length > 0;
  }

  /** Takes a frame and returns its place. */
  frame(frame: Uint8Array): number { // hot: per task
    const size = frame.byteLength;
    if (size >= LARGE_FRAME_BYTES) return -this.#buffers.push(this.#large(frame));
    const place = this.#used;
    if (place + size > ARENA_BYTES_KEPT && size >= MEDIUM_FRAME_BYTES && this.#medium !== undefined) {
      return -this.#buffers.push(this.#medium(frame));
    }
    if (place + size > this.#arena.byteLength) this.#grow(place + size);
    this.#arena.set(frame, place);
    this.#used = place + size;
    return place;
  }

  /** Takes the frames of a payload: appends their places to `row`, and returns the index of the header. */
  payload(payload: Serialized, row: (number | string)[]): number { // hot: per task
    const { frames, header } = payload;
    for (let i = 0; i < frames.length; i++) {
      const frame = frames[i] as Uint8Array;
      row.push(this.frame(frame), frame.byteLength);
    }
    const kind = kindOf(payload);
    return kind === undefined ? this.#headers.push(header) - 1 : -1 - kind;
  }

  /** The bytes of the batch, to be moved with {@linkcode transferList}. Begins the next batch. */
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

/** Buffers that are moved with a message about a link. To copy a small one is faster. */
export function movedWith(message: LinkMessage): ArrayBuffer[] {
  return message.kind === "bytes" && message.bytes.byteLength >= MOVED_BYTES_MIN ? [message.bytes] : [];
}

/** Buffers that are moved with a batch; large frames that are shared stay. */
export function transferList(bytes: PackedBytes): ArrayBuffer[] {
  if (bytes.buffers.length === 0) return [bytes.arena]; // hot: per batch
  return [bytes.arena, ...bytes.buffers.filter((buffer): buffer is ArrayBuffer => !isShared(buffer))];
}

/** Which frames are copied when a payload is unpacked. */
export const Copied = {
  /** Small ones, so that they don't keep the memory of all others. */
  small: 0,
  /** Shared ones as well, so that the value can be changed. */
  shared: 1,
  /** All, because somebody else gets the same payload. */
  all: 2,
} as const;

/** A small frame as part of the arena, a large one whole. Nothing is copied. */
export function frameView(bytes: PackedBytes, place: number, length: number): Uint8Array {
  return place >= 0
    ? new Uint8Array(bytes.arena, place, length)
    : new Uint8Array(bufferAt(bytes, place), 0, length);
}

/** Returns the buffers of those frames of a payload that have their own. */
export function largeFramesOf(bytes: PackedBytes, row: PackedValue): ArrayBufferLike[] {
  const buffers: ArrayBufferLike[] = [];
  for (let i = 2; i < row.length; i += 2) {
    const place = row[i] as number;
    if (place < 0) buffers.push(bufferAt(bytes, place));
  }
  return buffers;
}

/** Returns the buffer of a frame that has its own. */
export function bufferAt(bytes: PackedBytes, place: number): ArrayBufferLike {
  const buffer = bytes.buffers[-place - 1];
  if (buffer === undefined) throw new RangeError(`A batch has no buffer ${-place - 1}`);
  return buffer;
}

/** Unpacks a payload whose places begin at `row[first]`. `copied`: see {@linkcode Copied}. */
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
  for (let i = first; i < row.length; i += 2) {
    const place = row[i] as number;
    const view = frameView(bytes, place, row[i + 1] as number);
    const isCopied = place >= 0 || copied === Copied.all ||
      (copied === Copied.shared && isShared(view.buffer));
    frames.push(isCopied ? view.slice() : view);
  }
  if (header < 0 && frames[0] !== undefined) return payloadOfKind(-1 - header, frames[0]);
  const found = bytes.headers[header];
  if (found === undefined) throw new RangeError(`A batch has no header ${header}`);
  return new Serialized(found, frames);
}
