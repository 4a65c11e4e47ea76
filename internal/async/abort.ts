/**
 * Multiplexes many callbacks onto one listener of an `AbortSignal`. User code may pass one signal to 100,000
 * calls, and Deno scans all listeners of a signal whenever one is added or removed.
 */

/** The single event listener of a signal. Calls all registered callbacks. */
class Callbacks extends Set<() => void> {
  handleEvent(): void {
    for (const callback of this) callback();
  }
}

const listeners = new WeakMap<AbortSignal, Callbacks>();

/**
 * Calls `callback` when `signal` is aborted. Returns a function that unregisters the callback. The signal
 * must not be aborted yet, and `callback` must not throw.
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
