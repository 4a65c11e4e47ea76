/**
 * Extracts the handles (delayed tasks and Futures) from the arguments of a delayed task.
 *
 * @module
 */

import { type Future, isFuture } from "../futures/future.ts";
import { handleNumbers, IN_ARGUMENTS } from "./arguments.ts";
import { type Delayed, isDelayed } from "./delayed.ts";
import { type PathStep, replaceHandles } from "./nested_futures.ts";

/** An argument that stands for the result of another task. */
export type Handle = Delayed<unknown> | Future<unknown>;

/** A handle, with its position in the arguments. */
export interface PlacedHandle {
  /** The delayed task or Future. */
  readonly handle: Handle;
  /** The path to the handle within the arguments. */
  readonly path: readonly PathStep[];
}

/** Arguments, and the handles that were taken out of them. */
export interface HandlesAt {
  /** The arguments, with a number in place of each handle; see {@linkcode handleNumbers}. */
  readonly args: readonly unknown[];
  /** The handles, each with its path. */
  readonly handles: readonly PlacedHandle[];
}

/**
 * Extracts the handles from `given`.
 *
 * @throws {TypeError} If a handle is in a position where it can't be replaced.
 */
export function handlesIn(given: readonly unknown[]): HandlesAt { // hot: per task with inputs
  const handles: PlacedHandle[] = [];
  const numberOf = handleNumbers();
  const args = replaceHandles(given, isHandle, (handle, path) => {
    handles.push({ handle, path });
    return numberOf(handle);
  }, IN_ARGUMENTS) as readonly unknown[];
  return { args, handles };
}

function isHandle(value: unknown): value is Handle {
  return isDelayed(value) || isFuture(value);
}
