/**
 * The runtime's own clocks and timers, as they were when this package was loaded. Fake timers and a
 * `TestCluster` replace the globals, but connections and real roles must keep real time. They can't rely on a
 * test cluster's async context either: after an `import()`, Deno calls finalizers in the importer's context.
 */

/** Returns `performance.now()`: monotonic time in milliseconds. */
export const monotonicNow: () => number = performance.now.bind(performance);

/** Returns `Date.now()`: milliseconds since the epoch. */
export const wallNow: () => number = Date.now;

/** The real `setTimeout`. */
export const setTimeout: typeof globalThis.setTimeout = globalThis.setTimeout;
/** The real `clearTimeout`. */
export const clearTimeout: typeof globalThis.clearTimeout = globalThis.clearTimeout;
/** The real `setInterval`. */
export const setInterval: typeof globalThis.setInterval = globalThis.setInterval;
/** The real `clearInterval`. */
export const clearInterval: typeof globalThis.clearInterval = globalThis.clearInterval;
