/** Extracts the Futures from a task's arguments, and records their paths. */

import { wrongArgument } from "../../internal/errors.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Reference } from "../../protocol/messages/types/run_spec.ts";
import { keyText, MARK } from "../../protocol/msgpack/canonical_keys.ts";
import { type Future, keyOfFuture } from "../futures/future.ts";
import { type PathStep, pathText, replaceFutures, type ReplaceOptions } from "./nested_futures.ts";

/** Returns why a Future can't be an argument; undefined if it can. */
export type Refusal = (future: Future<unknown>) => string | undefined;

/** Arguments with their Futures taken out, and the paths where the results belong. */
export interface ExtractedArguments {
  /**
   * The given arguments if they contain no Future; else a copy with a placeholder for each Future. Parts
   * without Futures are not copied.
   */
  readonly args: readonly unknown[];
  /** The key and path of each Future in `args`. */
  readonly references: readonly Reference[];
  /** The Futures, one for each reference. */
  readonly futures: readonly Future<unknown>[];
}

const NONE: readonly never[] = [];

/** Traversal options for task arguments: Futures in Sets are refused. */
export const IN_ARGUMENTS: ReplaceOptions = { sets: false, root: "args" };

/**
 * Extracts the Futures from `args`.
 *
 * @param placeholder Returns the replacement for a Future. Default: see {@linkcode handleNumbers}.
 * @throws {TypeError} If a Future is refused, or is in a position where it can't be replaced; the message has
 * its key and path.
 */
export function extractFutures(
  args: readonly unknown[],
  refusal?: Refusal,
  placeholder?: (future: Future<unknown>) => unknown,
): ExtractedArguments {
  if (isFlat(args)) return { args, references: NONE, futures: NONE }; // hot: plain arguments
  placeholder ??= handleNumbers();
  const references: Reference[] = [];
  const futures: Future<unknown>[] = [];
  const copied = replaceFutures(args, (future, path) => {
    references.push(referenceTo(future, path, refusal));
    futures.push(future);
    return placeholder(future);
  }, IN_ARGUMENTS);
  return { args: copied as readonly unknown[], references, futures };
}

/**
 * Returns a function that numbers the distinct Futures or delayed tasks of one call, from 0. The numbers
 * serve as placeholders, and show the worker whether two references to one key are one value or two.
 */
export function handleNumbers(): (handle: object) => number {
  const numbers = new Map<object, number>();
  return (handle) => {
    if (!numbers.has(handle)) numbers.set(handle, numbers.size);
    return numbers.get(handle) as number;
  };
}

/** Whether all arguments are primitives, and so contain no Future or delayed task. */
export function isFlat(args: readonly unknown[]): boolean { // hot: per task
  return !args.some((arg) => typeof arg === "object" && arg !== null);
}

/**
 * Returns the reference to a Future at `path`.
 *
 * @throws {TypeError} If the Future is refused, or the path can't be sent.
 */
export function referenceTo(
  future: Future<unknown>,
  path: readonly PathStep[],
  refusal?: Refusal,
): Reference {
  const reason = refusal?.(future);
  if (reason !== undefined) throw refused(future.key, path, reason);
  return referenceAt(keyOfFuture(future), path);
}

/**
 * Returns the reference to the result of `key` at `path`.
 *
 * @throws {TypeError} If the path can't be sent.
 */
export function referenceAt(key: Key, path: readonly PathStep[]): Reference { // hot: per input
  if (!path.every(isSendable)) {
    throw refused(
      keyText(key),
      path,
      "a property name in its path contains half of a surrogate pair, or begins with U+0001",
    );
  }
  // Nearly all paths have one or two steps. Build those arrays directly, because a spread allocates room for
  // 17 elements.
  if (path.length === 1) return [key, path[0] as PathStep];
  return path.length === 2 ? [key, path[0] as PathStep, path[1] as PathStep] : [key, ...path];
}

/**
 * Whether a path step can be sent. Unlike property names in data, paths are encoded in the message as UTF-8.
 */
function isSendable(step: PathStep): boolean {
  return typeof step === "number" || (step.isWellFormed() && !step.startsWith(MARK));
}

function refused(key: string, path: readonly PathStep[], reason: string): TypeError {
  return wrongArgument(`Cannot use the Future "${key}" at "${pathText("args", path)}": ${reason}`);
}
