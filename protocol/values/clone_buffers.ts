/**
 * Decides which bytes of a value's buffers are sent, and which of them as frames.
 *
 * @module
 */

import type { BufferTable } from "../pickle/clone_format.ts";
import { BIG_FRAME_BYTES } from "../framing/frames.ts";

/** Alignment that is sufficient for all kinds of views. */
const ALIGNMENT = 8;
/** Smaller buffers are part of the body. */
const INLINE_BYTES = 1024;
/**
 * In a value with more buffers than this, only big ones are frames. Links and threads copy the others anyway,
 * each by itself, and a message has a limited number of frames.
 */
const FEW_BUFFERS = 16;
/** Gaps between views are left out if they have this many bytes more than the views. That takes a copy. */
const GAP_BYTES = 1024;
/** Bytes that the table takes at most for a buffer, without its data, or for a view. */
const ENTRY_BYTES = 9;

/** Where a view is: at first in its buffer, in the end in the bytes that are sent. */
interface ViewPlace {
  offset: number;
  readonly bytes: number;
}

interface UsedBuffer {
  readonly place: number;
  readonly views: ViewPlace[];
  start: number;
  end: number;
  /** Bytes of all its uses together. */
  shown: number;
}

/** What is sent for the buffers of a value. */
export interface SentBuffers {
  /** For the body. */
  readonly table: BufferTable;
  /** At least the size of the encoded table. */
  readonly tableBytes: number;
  /** Large buffers, not copied. */
  readonly frames: readonly Uint8Array[];
}

/** The buffers of one value. If one is not itself part of it, only the bytes that views show are sent. */
export class CloneBuffers {
  readonly #used = new Map<ArrayBufferLike, UsedBuffer>();
  readonly #views: ViewPlace[] = [];

  /** Notes a buffer that is part of the value. Returns its place in the table. */
  addWhole(buffer: ArrayBuffer): number {
    return this.#use(buffer, 0, buffer.byteLength, []);
  }

  /** Notes the next view. Returns the place of its buffer in the table. */
  addView(buffer: ArrayBufferLike, offset: number, bytes: number): number {
    const view = { offset, bytes };
    this.#views.push(view);
    return this.#use(buffer, aligned(offset), offset + bytes, [view]);
  }

  /** Ends the value. */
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

/** Returns the bytes of a buffer that are sent, and moves its views there. */
function cut(buffer: ArrayBufferLike, { views, start, end, shown }: UsedBuffer): Uint8Array {
  if (end - start - shown > shown + GAP_BYTES) return withoutGaps(buffer, views);
  for (const view of views) view.offset -= start;
  return new Uint8Array(buffer, start, end - start);
}

/** Adjacent bytes that are kept, and their new place. */
interface Run {
  readonly start: number;
  end: number;
  readonly to: number;
}

/**
 * Copies the bytes that views show. Two rows of a matrix would else be sent with all rows between them. The
 * views overlap as before, and keep their alignment.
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
