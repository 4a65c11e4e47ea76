/** Type-level helpers that substitute Futures for values, and results for Futures. */

import type { Future } from "../futures/future.ts";

/**
 * Whether an array type is a tuple: it has a type for each position, or for its first or last positions.
 *
 * @internal
 */
export type IsTuple<T extends readonly unknown[]> = number extends T["length"]
  ? T extends readonly [unknown, ...unknown[]] | readonly [...unknown[], unknown] ? true : false
  : true;

/** Values that are passed to tasks as they are, without searching them for Futures. */
export type WholeValue =
  | string
  | number
  | bigint
  | boolean
  | symbol
  | null
  | undefined
  | Date
  | URL
  | Blob
  | ArrayBuffer
  | ArrayBufferView
  | ((...args: never[]) => unknown);

// Below, arrays that are not tuples have their own case, because TypeScript expands `X[]` lazily. Otherwise
// recursive types, such as that of all JSON, would expand forever.

// TypeScript always expands tuples eagerly. To keep recursive types finite, the types below treat tuples
// nested more than three deep as arrays.

/**
 * `T`, or a Future of `T`, or `T` with Futures instead of nested values.
 *
 * @internal
 */
export type Unresolved<T, Tuples extends readonly 0[] = [0, 0, 0]> =
  | T
  | Future<T>
  | (T extends WholeValue ? never
    : T extends ReadonlyMap<infer K, infer V> ? ReadonlyMap<K, Unresolved<V>>
    : T extends readonly unknown[]
      ? [IsTuple<T>, Tuples] extends [true, readonly [0, ...infer Rest extends readonly 0[]]]
        ? { readonly [I in keyof T]: Unresolved<T[I], Rest> }
      : readonly Unresolved<T[number]>[]
    : T extends object ? { readonly [P in keyof T]: Unresolved<T[P]> }
    : never);

/**
 * The type of a value after all Futures in it were replaced by their results.
 *
 * @internal
 */
export type Resolved<T, Tuples extends readonly 0[] = [0, 0, 0]> = T extends Future<infer R> ? R
  : T extends WholeValue ? T
  : T extends readonly unknown[]
    ? [IsTuple<T>, Tuples] extends [true, readonly [0, ...infer Rest extends readonly 0[]]]
      ? { -readonly [I in keyof T]: Resolved<T[I], Rest> }
    : Resolved<T[number]>[]
  : T extends Map<infer K, infer V> ? Map<K, Resolved<V>>
  : T extends Set<infer V> ? Set<Resolved<V>>
  : T extends IterableIterator<infer V> | AsyncIterable<infer V> ? Resolved<V>[]
  : T extends object ? { -readonly [P in keyof T]: Resolved<T[P]> }
  : T;

/**
 * Like {@linkcode Resolved}, with `undefined` for the results of tasks that failed or were cancelled.
 *
 * @internal
 */
export type ResolvedIfFinished<T> = T extends Future<infer R> ? R | undefined
  : T extends WholeValue ? T
  : T extends readonly unknown[]
    ? IsTuple<T> extends true ? { -readonly [I in keyof T]: ResolvedIfFinished<T[I]> }
    : ResolvedIfFinished<T[number]>[]
  : T extends Map<infer K, infer V> ? Map<K, ResolvedIfFinished<V>>
  : T extends Set<infer V> ? Set<ResolvedIfFinished<V>>
  : T extends IterableIterator<infer V> | AsyncIterable<infer V> ? ResolvedIfFinished<V>[]
  : T extends object ? { -readonly [P in keyof T]: ResolvedIfFinished<T[P]> }
  : T;

/**
 * What {@linkcode Client.gather} returns with these options: with `errors: "skip"`, Futures without a result
 * are left out of a list, and are `undefined` elsewhere.
 *
 * ```ts
 * import type { Future, Gathered } from "jsr:@dask/distributed";
 *
 * const results: Gathered<Future<number>[], { errors: "skip" }> = [1, 2];
 * console.log(results.length); // 2
 * ```
 */
export type Gathered<T, Options> = Options extends { readonly errors: "skip" }
  ? T extends readonly (infer V)[] ? (V extends Future<infer R> ? R : ResolvedIfFinished<V>)[]
  : ResolvedIfFinished<T>
  : Resolved<T>;

/**
 * Arguments of a task: `P`, in which Futures can stand for values.
 *
 * @internal
 */
export type TaskArgs<P extends readonly unknown[]> = { [I in keyof P]: Unresolved<P[I]> };

/**
 * The parameters that a function receives for the arguments `A` of `submit`: results in place of Futures.
 *
 * @internal
 */
export type ArgsOf<A extends readonly unknown[]> = { -readonly [I in keyof A]: Resolved<A[I]> };

/**
 * `unknown` if `F` accepts as many arguments as `A` has, otherwise `never`.
 *
 * @internal
 */
export type Fitting<A extends readonly unknown[], F extends (...args: never[]) => unknown> =
  A["length"] extends Parameters<F>["length"] ? unknown : never;

/**
 * The parameters that a function receives from the iterables `I` of `map`: one element of each, with results
 * in place of Futures.
 *
 * @internal
 */
export type RowOf<I extends readonly unknown[]> = {
  -readonly [N in keyof I]: I[N] extends Iterable<infer V> | AsyncIterable<infer V> ? Resolved<V> : never;
};

/**
 * Arguments of `map`: for each parameter an iterable of its values, or of Futures of them; not a string.
 *
 * @internal
 */
export type MapArgs<P extends readonly unknown[]> = { [I in keyof P]: Iterable<Unresolved<P[I]>> & object };

/**
 * Like {@linkcode MapArgs}, but iterables may be async, such as a `ReadableStream`.
 *
 * @internal
 */
export type MapStreamArgs<P extends readonly unknown[]> = {
  [I in keyof P]: Iterable<Unresolved<P[I]>> & object | AsyncIterable<Unresolved<P[I]>>;
};
