/**
 * Captures stack traces as V8 call sites. Those have each module's full URL, and are ten times faster to get
 * than a formatted trace.
 */

/** A frame of a stack, as V8 gives it. */
export interface RawFrame {
  /** URL of the module, including its query; a path for files that are not modules. */
  getScriptNameOrSourceURL(): string | null | undefined;
  /** Like that, but on Deno after source maps. */
  getFileName(): string | null | undefined;
  /** Line, from 1. */
  getLineNumber(): number | null;
  /** Column, from 1. */
  getColumnNumber(): number | null;
}

/**
 * Target of `Error.captureStackTrace`. V8 builds `stack` when it is first read; other engines do so at once.
 */
export interface Stack {
  /** A list of {@linkcode RawFrame}, if it is captured and read within {@linkcode withRawStacks}. */
  readonly stack?: unknown;
}

const errors = Error as unknown as { prepareStackTrace?: unknown; stackTraceLimit?: unknown };
const rawFrames = (_: unknown, frames: unknown): unknown => frames;

/**
 * Calls `act` with stack traces switched to arrays of at most `frames` call sites. Returns undefined on
 * failure. `Error.prepareStackTrace` is reassigned but never deleted, as that would deoptimize all code that
 * uses `Error`.
 */
export function withRawStacks<T>(act: () => T, frames: number): T | undefined {
  const { prepareStackTrace: before, stackTraceLimit: limit } = errors;
  try {
    errors.prepareStackTrace = rawFrames;
    errors.stackTraceLimit = frames;
    return act();
  } catch {
    return undefined; // `Error` is frozen
  } finally {
    if (errors.prepareStackTrace === rawFrames) errors.prepareStackTrace = before;
    if (errors.stackTraceLimit !== limit) errors.stackTraceLimit = limit;
  }
}
