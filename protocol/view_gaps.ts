/**
 * Leaves out the bytes between views of one buffer. Two rows of a matrix would else be sent with all rows
 * between them.
 *
 * @module
 */

/** Alignment that is sufficient for all kinds of views. */
export const ALIGNMENT = 8;

/** The bytes that views show, and the place of each view in them. */
export interface WithoutGaps {
  /** A copy of the bytes. */
  readonly bytes: Uint8Array;
  /** Offsets in `bytes`. Views overlap as before, and keep their alignment. */
  readonly offsets: ReadonlyMap<ArrayBufferView, number>;
}

/** Adjacent bytes that are kept, and their new place. */
interface Run {
  readonly start: number;
  end: number;
  readonly to: number;
}

/** Moves the bytes that views of `buffer` show together. */
export function withoutGaps(buffer: ArrayBufferLike, views: readonly ArrayBufferView[]): WithoutGaps {
  const runs: Run[] = [];
  const offsets = new Map<ArrayBufferView, number>();
  let size = 0;
  for (const view of views.toSorted((a, b) => a.byteOffset - b.byteOffset)) {
    const start = view.byteOffset - view.byteOffset % ALIGNMENT;
    let run = runs.at(-1);
    if (run === undefined || start > run.end) {
      run = { start, end: start, to: Math.ceil(size / ALIGNMENT) * ALIGNMENT };
      runs.push(run);
    }
    run.end = Math.max(run.end, view.byteOffset + view.byteLength);
    size = run.to + run.end - run.start;
    offsets.set(view, run.to + view.byteOffset - run.start);
  }
  const bytes = new Uint8Array(size);
  for (const { start, end, to } of runs) bytes.set(new Uint8Array(buffer, start, end - start), to);
  return { bytes, offsets };
}
