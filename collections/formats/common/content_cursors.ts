/**
 * Reads a range of a text file's content. A compressed file can only be read from its start, so a thread
 * keeps the stream open where one task has stopped, and its next task on that file goes on from there. Tasks
 * run about in order, so each thread decompresses the file about once. Only speed depends on that.
 */

import { clearTimeout, setTimeout } from "node:timers";
import { FileChangedError } from "../../../storage/backend.ts";
import type { Storage } from "../../../storage/storage.ts";
import type { Split } from "./format.ts";
import { content, isSeekable, type TextLayout } from "./text_file.ts";

/** Number of streams that a thread keeps open, such as one for each side of a join, and for how long. */
const IDLE_MAX = 4;
const IDLE_MS = 30_000;

/** An open stream of content. */
interface Cursor {
  readonly chunks: AsyncGenerator<Uint8Array>;
  /** Bytes that have left the stream but are unread, and their offset in the content. */
  rest: Uint8Array;
  position: number;
}

/** The streams that no task is using, the oldest first. */
const idle = new Map<Cursor, { readonly key: string; readonly timer: ReturnType<typeof setTimeout> }>();

/** Yields the content of a split's file from its `start` up to its `end`. */
export async function* contentOf(storage: Storage, split: Split): AsyncGenerator<Uint8Array> {
  const { file, options: { s3, headers }, end } = split;
  const layout = split.layout as TextLayout;
  if (isSeekable(file, layout)) return yield* storage.read(file, split.start, end);
  const key = JSON.stringify([file, s3, headers, layout.compression, layout.convertedFrom]);
  const open = (): Cursor => ({
    chunks: content(storage, file, layout),
    rest: new Uint8Array(),
    position: 0,
  });
  const resumed = takeIdle(key, split.start);
  let [cursor, next] = [resumed ?? open(), split.start];
  try {
    while (next < end) {
      if (cursor.rest.length === 0) {
        try {
          const { done, value } = await cursor.chunks.next();
          if (done && end === Infinity && cursor.position >= next) return;
          if (done) throw new FileChangedError(file.url);
          cursor.rest = value;
        } catch (error) {
          if (cursor !== resumed) throw error;
          cursor = open(); // a server may have closed the idle connection
        }
      }
      const bytes = cursor.rest.subarray(0, end - cursor.position);
      const wanted = bytes.subarray(next - cursor.position);
      cursor.rest = cursor.rest.subarray(bytes.length);
      cursor.position += bytes.length;
      next += wanted.length;
      if (wanted.length > 0) yield wanted;
    }
  } finally {
    if (next === end) keepIdle(key, cursor);
    else await cursor.chunks.return(undefined);
  }
}

/** Takes the stream of a file that is nearest before `start`, if there is one. */
function takeIdle(key: string, start: number): Cursor | undefined {
  const [cursor] = [...idle.keys()].filter((one) => idle.get(one)?.key === key && one.position <= start)
    .sort((a, b) => b.position - a.position);
  if (cursor !== undefined) forget(cursor);
  return cursor;
}

function keepIdle(key: string, cursor: Cursor): void {
  const close = (one: Cursor) => {
    forget(one);
    one.chunks.return(undefined).catch(() => {}); // no task depends on it
  };
  idle.set(cursor, { key, timer: setTimeout(() => close(cursor), IDLE_MS).unref() });
  if (idle.size > IDLE_MAX) close(idle.keys().next().value as Cursor);
}

function forget(cursor: Cursor): void {
  clearTimeout(idle.get(cursor)?.timer);
  idle.delete(cursor);
}
