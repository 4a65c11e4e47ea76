/**
 * Tracks typed arrays that are views of a stored result. They are in shared memory, but nothing modifies it,
 * so they can be serialized, unlike shared memory that user code created.
 */

const storedMemory = new WeakSet<ArrayBufferLike>();

/** Marks a typed array as a view of a stored result, and returns it. */
export function markStored<View extends ArrayBufferView>(view: View): View {
  storedMemory.add(view.buffer);
  return view;
}

/** Whether a view's buffer was marked by {@linkcode markStored}. */
export function isStoredView(view: ArrayBufferView): boolean {
  return storedMemory.has(view.buffer);
}
