/**
 * Typed arrays that are views of a stored result. They are plain typed arrays in shared memory that nobody
 * changes. So they can be serialized, unlike the shared memory of a program.
 *
 * @module
 */

const storedMemory = new WeakSet<ArrayBufferLike>();

/** Notes that a typed array is a view of a stored result, and returns it. */
export function markStored<View extends ArrayBufferView>(view: View): View {
  storedMemory.add(view.buffer);
  return view;
}

/** Whether a view shows memory that was marked by {@linkcode markStored}. */
export function isStoredView(view: ArrayBufferView): boolean {
  return storedMemory.has(view.buffer);
}
