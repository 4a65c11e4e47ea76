/**
 * Large texts that tasks of this thread have just returned (`docs/decisions/0154-texts-are-handed-on.md`).
 * Nobody can change a text, so the next task gets it without decoding.
 *
 * @module
 */

import { getHeapStatistics } from "node:v8";

/** Maximum number of texts. */
const COUNT_MAX = 8;
/** Part of the heap that may be in use. A length tells nothing: a slice keeps all that it was cut from. */
const HEAP_PART = 1 / 8;

/** The oldest first. A full collection of garbage frees them, except in the turn in which they were made. */
const recent = new Map<string, WeakRef<{ text: string }>>();
let lastId = 0;

/** Keeps a text if there is room. Returns its id, which is never empty; else "". */
export function keepText(text: string): string {
  const heap = getHeapStatistics();
  if (heap.used_heap_size > heap.heap_size_limit * HEAP_PART) return "";
  if (recent.size === COUNT_MAX) takeText(recent.keys().next().value as string);
  const id = String(++lastId);
  recent.set(id, new WeakRef({ text }));
  return id;
}

/** Removes and returns a text, if it is still there. */
export function takeText(id: string): string | undefined {
  const holder = recent.get(id)?.deref();
  recent.delete(id);
  if (holder === undefined) return undefined;
  const { text } = holder;
  holder.text = ""; // the holder now stays until the end of the turn
  return text;
}
