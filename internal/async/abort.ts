/**
 * Listens to a signal that many share. A program may give one signal to 100,000 calls, and Deno looks through
 * all listeners of a signal for each that comes or goes.
 *
 * @module
 */

/** The one listener that a signal has for all who wait for it here. */
class Callbacks extends Set<() => void> {
  handleEvent(): void {
    for (const callback of this) callback();
  }
}

const listeners = new WeakMap<AbortSignal, Callbacks>();

/**
 * Calls `callback` when a signal is aborted, unless the returned function is called before. The signal must
 * not be aborted yet, and `callback` must not throw.
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void { // hot: per wait
  const callbacks = listeners.get(signal) ?? new Callbacks();
  if (callbacks.size === 0) {
    listeners.set(signal, callbacks);
    signal.addEventListener("abort", callbacks);
  }
  callbacks.add(callback);
  return () => {
    if (!callbacks.delete(callback) || callbacks.size > 0) return;
    listeners.delete(signal);
    signal.removeEventListener("abort", callbacks);
  };
}
