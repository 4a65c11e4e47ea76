/** What is known about particular function objects, apart from their source. */

import { type ErrorClass, isErrorClass } from "../../../protocol/values/errors/error_builder.ts";
import type { AnyFunction, NamedFunctionBody } from "./source_body.ts";

/** Returns the current body of a function. See `functionBody` for `isForOneTask`. */
type CurrentBody = (isForOneTask: boolean) => NamedFunctionBody;

/** The body of each known function, or what computes its current body. */
export const bodies: WeakMap<AnyFunction, NamedFunctionBody | CurrentBody> = new WeakMap();
const substituted = new WeakSet<AnyFunction>();

/** What `closure` was given. */
export interface Closure {
  /** The user's function. */
  readonly fn: AnyFunction;
  /** The values of its outer variables; undefined for a mark that only stands for `fn`. */
  readonly values?: Readonly<Record<string, unknown>>;
}

/** The functions that `closure` and `readOnly` have returned. */
export const closures: WeakMap<object, Closure> = new WeakMap();

const placeholders = new WeakMap<NamedFunctionBody, AnyFunction>();

/** Returns a function that can only be submitted, and always has this body. */
export function placeholderFor(body: NamedFunctionBody): AnyFunction { // hot: per delayed task
  let fn = placeholders.get(body);
  if (fn === undefined) {
    placeholders.set(body, fn = () => {});
    bodies.set(fn, body);
  }
  return fn;
}

/** Whether the body of `fn` is not made from its source. */
export function isPlaceholder(fn: AnyFunction): boolean {
  return substituted.has(fn) || placeholders.get(bodies.get(fn) as NamedFunctionBody) === fn;
}

/** Why a function of this package can't be a task, and what to do instead. */
interface Refusal {
  readonly why: string;
  readonly whatToDo: string;
}

/** The functions that {@linkcode refuseAsTask} has marked. */
export const refusals: WeakMap<AnyFunction, Refusal> = new WeakMap();

/** Marks a function that submits a task when called, so that submitting the function itself is refused. */
export function refuseAsTask<F extends AnyFunction>(call: F, words: Refusal): F {
  refusals.set(call, words);
  return call;
}

/**
 * Registers the body of `fn`, in place of its source.
 *
 * @param made The body, or a function that returns it each time that `fn` is submitted.
 */
export function registerBody(fn: AnyFunction, made: NamedFunctionBody | CurrentBody): void {
  bodies.set(fn, made);
  substituted.add(fn);
}

/** Whether {@linkcode registerBody} was called for `fn`, so that its source is not what workers run. */
export function isSubstituted(fn: AnyFunction): boolean {
  return substituted.has(fn);
}

/** Whether a value of a closure is a Future. */
export let isFuture = (_: object): boolean => false;

/** Sets {@linkcode isFuture}. Futures import this folder, so it can't import them. */
export function findFuturesBy(test: typeof isFuture): void {
  isFuture = test;
}

/** The error classes that tasks have, by name; undefined for a name that several have. */
export const sentErrorClasses: Map<string, ErrorClass | undefined> = new Map();

/** If `value` is an error class, lets the errors that tasks throw be its instances. */
export function noteErrorClass(value: unknown): void {
  if (!isErrorClass(value)) return;
  const isTaken = sentErrorClasses.has(value.name) && sentErrorClasses.get(value.name) !== value;
  sentErrorClasses.set(value.name, isTaken ? undefined : value);
}
