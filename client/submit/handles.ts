/**
 * What stands for results in the arguments of a delayed task.
 *
 * @module
 */

import { type Future, isFuture } from "../futures/future.ts";
import { handleNumbers, IN_ARGUMENTS } from "./arguments.ts";
import { type Delayed, isDelayed } from "./delayed.ts";
import { type PathStep, replaceHandles } from "./structure.ts";

/** Stands for a result. */
export type Handle = Delayed<unknown> | Future<unknown>;

/** A handle among arguments. */
export interface PlacedHandle {
  /** The handle. */
  readonly handle: Handle;
  /** The way to it. */
  readonly path: readonly PathStep[];
}

/** Arguments, and the handles that were taken out of them. */
export interface HandlesAt {
  /** With a number in place of each handle; see {@linkcode handleNumbers}. */
  readonly args: readonly unknown[];
  /** Each with its place. */
  readonly handles: readonly PlacedHandle[];
}

/** @throws {TypeError} If a handle is in a place that can't be filled. */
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
