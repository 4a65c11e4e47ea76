/**
 * Collects the `ArrayBuffer`s of a cloned value, and decides which of their bytes are sent, and whether
 * inline or as separate frames.
 */

import type { BufferTable } from "./format.ts";
import { BIG_FRAME_BYTES } from "../../framing/frames.ts";

/** Alignment that is sufficient for all kinds of views. */
const ALIGNMENT = 8;
/** Buffers smaller than this are inlined in the body. */
const INLINE_BYTES = 1024;
/**
 * If a value has more buffers than this, only the big ones are sent as separate frames. Small frames would
 * gain nothing, because connections and threads copy them anyway. Also, the number of frames in a message is
 * limited.
 */
const FEW_BUFFERS = 16;
/**
 * The unused gaps between the views of a buffer are removed before sending if they are this many bytes larger
 * than the views themselves. Removing them costs a copy.
 */
const GAP_BYTES = 1024;
/** Maximum bytes of a table entry for a view, or for a buffer excluding its data. */
const ENTRY_BYTES = 9;

/** The position of a view: initially in its buffer, and after `finish` in the bytes that are sent. */
interface ViewPlace {
  offset: number;
  readonly bytes: number;
}

interface UsedBuffer {
  readonly place: number;
  readonly views: ViewPlace[];
  start: number;
  end: number;
  /** Total bytes of all uses of the buffer, counting overlaps repeatedly. */
  shown: number;
}

/** The encoded buffers of a value. */
export interface SentBuffers {
  /** The buffer table, which goes into the body. */
  readonly table: BufferTable;
  /** Upper bound on the bytes of the encoded table. */
  readonly tableBytes: number;
  /** Large buffers, not copied. */
  readonly frames: readonly Uint8Array[];
}

/**
 * Collects the buffers of one value. If the value has only views of a buffer, only the viewed bytes are sent.
 */
export class CloneBuffers {
  readonly #used = new Map<ArrayBufferLike, UsedBuffer>();
  readonly #views: ViewPlace[] = [];

  /** Adds a buffer that is itself part of the value. Returns its index in the table. */
  addWhole(buffer: ArrayBuffer): number {
    return this.#use(buffer, 0, buffer.byteLength, []);
  }

  /** Adds a view. Returns the index of its buffer in the table. */
  addView(buffer: ArrayBufferLike, offset: number, bytes: number): number {
    const view = { offset, bytes };
    this.#views.push(view);
    return this.#use(buffer, aligned(offset), offset + bytes, [view]);
  }

  /** Builds the table and the frames, once all buffers and views are added. */
  finish(): SentBuffers {
    const frameBytesMin = this.#used.size > FEW_BUFFERS ? BIG_FRAME_BYTES : INLINE_BYTES;
    const frames: Uint8Array[] = [];
    const buffers: (Uint8Array | number)[] = [];
    let tableBytes = ENTRY_BYTES * (2 + this.#used.size + this.#views.length);
    for (const [buffer, used] of this.#used) {
      const bytes = cut(buffer, used);
      const isInline = bytes.length < frameBytesMin;
      if (isInline) tableBytes += bytes.length;
      buffers.push(isInline ? bytes : frames.push(bytes) - 1);
    }
    return { table: [buffers, this.#views.map(({ offset }) => offset)], tableBytes, frames };
  }

  #use(buffer: ArrayBufferLike, start: number, end: number, views: ViewPlace[]): number {
    const used = this.#used.get(buffer);
    if (used === undefined) {
      const place = this.#used.size;
      this.#used.set(buffer, { place, views, start, end, shown: end - start });
      return place;
    }
    for (const view of views) used.views.push(view);
    used.start = Math.min(used.start, start);
    used.end = Math.max(used.end, end);
    used.shown += end - start;
    return used.place;
  }
}

function aligned(offset: number): number {
  return offset - offset % ALIGNMENT;
}

/** Returns the bytes of a buffer that are sent, and rebases the offsets of its views onto them. */
function cut(buffer: ArrayBufferLike, { views, start, end, shown }: UsedBuffer): Uint8Array {
  if (end - start - shown > shown + GAP_BYTES) return withoutGaps(buffer, views);
  for (const view of views) view.offset -= start;
  return new Uint8Array(buffer, start, end - start);
}

/** A contiguous range of bytes that is kept, and its new offset. */
interface Run {
  readonly start: number;
  end: number;
  readonly to: number;
}

/**
 * Copies only the viewed bytes of a buffer. Otherwise two rows of a matrix would be sent with all rows
 * between them. The views keep their overlaps and their alignment.
 */
function withoutGaps(buffer: ArrayBufferLike, views: readonly ViewPlace[]): Uint8Array {
  const runs: Run[] = [];
  let size = 0;
  for (const view of views.toSorted((a, b) => a.offset - b.offset)) {
    const start = aligned(view.offset);
    let run = runs.at(-1);
    if (run === undefined || start > run.end) {
      run = { start, end: start, to: Math.ceil(size / ALIGNMENT) * ALIGNMENT };
      runs.push(run);
    }
    run.end = Math.max(run.end, view.offset + view.bytes);
    size = run.to + run.end - run.start;
    view.offset += run.to - run.start;
  }
  const bytes = new Uint8Array(size);
  for (const { start, end, to } of runs) bytes.set(new Uint8Array(buffer, start, end - start), to);
  return bytes;
}
