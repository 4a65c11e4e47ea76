/**
 * The function body and the extra argument of tasks that use a cache (`docs/wire.md`, "Function bodies").
 *
 * @module
 */

/**
 * A task of a graph: the key of its entry, or `null` if its result is not stored; and the rows of the tasks
 * that take its result, or `null` if it can never be skipped.
 */
export type GraphRow = readonly [entry: string | null, dependents: readonly number[] | null];

/** The fields of a function body of kind `cached`. All tasks of a graph share one such body. */
export interface CachedBody {
  /** Absolute path or URL of the cache. */
  readonly folder: string;
  /** The bodies of the tasks' own functions. */
  readonly bodies: readonly Uint8Array[];
  /** The tasks of the graph; empty for `submit` and `map`. */
  readonly rows: readonly GraphRow[];
  /** A random prefix of the markers that skipped tasks return; empty for `submit` and `map`. */
  readonly skipped: string;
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
 * Code of the error of a task whose inputs were skipped, but whose entry is gone. The client retries the
 * task, which computes its inputs again. The error's field `task` is the task's key, `input` the index of a
 * skipped input, and `marker` what that input returned.
 */
export const LOST_ENTRY_CODE = "CACHE_ENTRY_LOST";
