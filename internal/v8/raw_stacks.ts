/**
 * Stacks as lists of frames. They have the whole URL of each module, and take a tenth of the time of a text.
 *
 * @module
 */

/** A frame of a stack, as V8 gives it. */
export interface RawFrame {
  /** URL of the module with its query; a path for files that are no modules. */
  getScriptNameOrSourceURL(): string | null | undefined;
  /** Line, from 1. */
  getLineNumber(): number | null;
  /** Column, from 1. */
  getColumnNumber(): number | null;
}

/** V8 makes the list of frames when `stack` is read first, other engines at once. */
export interface Stack {
  /** A list of {@linkcode RawFrame}, if it is captured and read within {@linkcode withRawStacks}. */
  readonly stack?: unknown;
}

const errors = Error as unknown as { prepareStackTrace?: unknown; stackTraceLimit?: unknown };
const rawFrames = (_: unknown, frames: unknown): unknown => frames;

/**
 * Calls `act`, during which stacks are lists of at most `frames` frames. Returns undefined if that fails.
 * `Error.prepareStackTrace` is never deleted: that would slow down all code that uses `Error` for a while.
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
