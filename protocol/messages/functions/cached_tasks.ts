/**
 * The function body, the extra argument and the skip rule of tasks that use a cache
 * (`docs/internals/wire.md`, "Cached graphs").
 */

/**
 * A task of a graph: the key of its entry, or `null` if its result is not stored; and the rows of the tasks
 * that take its result, or `null` if it can never be skipped.
 */
export type GraphRow = readonly [entry: string | null, dependents: readonly number[] | null];

/** The `name` of the function body of a graph. The scheduler runs only such tasks again for a skip. */
export const CACHED_GRAPH = "cached graph";

/** The fields of a function body of kind `cached`. All tasks of a graph share one such body. */
export interface CachedBody {
  /** Absolute path or URL of the cache. */
  readonly folder: string;
  /** The bodies of the tasks' own functions. */
  readonly bodies: readonly Uint8Array[];
  /** The tasks of the graph; empty for `submit` and `map`. */
  readonly rows: readonly GraphRow[];
  /** The marker that skipped tasks return; empty for `submit` and `map`. */
  readonly skipped: string;
  /** Makes each submission of a graph a new function, for which threads look at the cache anew. */
  readonly nonce?: string;
}

/** The last argument of a task whose function is of kind `cached`. */
export type CachedCall = readonly [
  /** Index of the task's function in `bodies`. */
  fn: number,
  /** The task's own row. */
  row: GraphRow,
  /** Paths to the inputs in the arguments, if one of them may have been skipped. */
  places: readonly (readonly (string | number)[])[],
];

/**
 * Restricts the skipping of a task that runs again, because a later task could not load its entry. `"never"`:
 * the task is not skipped. A number, which grows with each such failure: the task must not rely on what its
 * thread has learned about the cache under a lower number, or under none.
 */
export type SkipRule = "never" | number;

/** What `currentTask()` has for the wrapper of a cached task, beyond its public properties. */
export interface CachedTaskInfo {
  /** The `skip_rule` of this run. */
  readonly skipRule: SkipRule | undefined;
  /** Notes that the task returns without calling its function. */
  noteCacheHit(): void;
}
