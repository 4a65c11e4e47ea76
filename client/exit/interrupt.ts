/** Lets a wait end on Ctrl-C, instead of the process. */

import process from "node:process";

/** All waits share one signal listener, because Node warns of more than ten. */
const callbacks = new Set<() => void>();

/** Calls `callback` on the next Ctrl-C, unless the result is disposed of first. Only for the main thread. */
export function onInterrupt(callback: () => void): Disposable {
  let isDisposed = false;
  // If the caller is a signal handler, Deno would pass its signal to a listener that is added right now.
  queueMicrotask(() => {
    if (isDisposed) return;
    if (callbacks.size === 0) process.on("SIGINT", interruptAll);
    callbacks.add(callback);
  });
  return {
    [Symbol.dispose](): void {
      isDisposed = true;
      if (callbacks.delete(callback) && callbacks.size === 0) process.off("SIGINT", interruptAll);
    },
  };
}

function interruptAll(): void {
  for (const callback of callbacks) callback();
}
