/**
 * The types of a Table's rows, for the compiler. A row type is *open* if it has an index signature, as
 * {@linkcode Row} has: any name compiles, and the results of its methods are open too. A name that is not a
 * literal always compiles. Names ignore case, as in SQL.
 *
 * To test that a Table is covariant, the compiler passes `any` for the type parameters of each method. The
 * cases `unknown extends …` are for that.
 */

import type { PathOf } from "../formats/common/format.ts";
import type { ParquetRow, ParquetType, ParquetValue } from "../formats/common/parquet_columns.ts";

/** A row of a Table whose columns are not declared. The manual lists the JavaScript type of each SQL type. */
export type Row = Record<string, unknown>;

/**
 * A name with its type.
 *
 * @internal
 */
export type Entry<Name, Value> = { name: Name; value: Value };

/**
 * The properties `K` of `T`, as a union.
 *
 * @internal
 */
export type Entries<T, K = keyof T> = K extends keyof T ? Entry<K, T[K]> : never;

/**
 * The object that has the properties `E`.
 *
 * @internal
 */
export type FromEntries<E extends Entry<unknown, unknown>> =
  & { [One in E as One["name"] & (string | number)]: One["value"] }
  & unknown;

/**
 * The properties of `T`, in a type that does not refer to `T`. Otherwise the compiler would show how it was
 * made, and would give up on a long chain of methods.
 *
 * @internal
 */
export type Flat<T> = [T] extends [unknown] ? FromEntries<
    | Entries<{ [K in keyof T as string extends K ? never : K]: T[K] }>
    | (string extends keyof T ? Entry<string, unknown> : never)
  >
  : never;

/**
 * Whether nothing is known of `R`. Asked first, it spares generic callers a type that is not resolved.
 *
 * @internal
 */
export type IsPlain<R> = string extends keyof R ? Row extends R ? true : false : false;

/**
 * The keys of `R`, as strings.
 *
 * @internal
 */
export type Names<R> = `${keyof R & (string | number)}`;

/**
 * Whether `N` stands for more names than it lists, as `string` does.
 *
 * @internal
 */
export type IsDynamic<N extends string> = [N] extends [never] ? false
  : Record<never, never> extends Record<N, true> ? true
  : false;

/**
 * Whether the key `K` is one of the names `N`.
 *
 * @internal
 */
export type IsAmong<K, N extends string> = Lowercase<`${K & (string | number)}`> extends Lowercase<N> ? true
  : false;

/**
 * Those of the literal names `N` that `R` certainly lacks.
 *
 * @internal
 */
export type Missing<R, N> = string extends keyof R ? never
  : N extends string ? IsDynamic<N> extends true ? never : IsAmong<N, Names<R>> extends true ? never : N
  : never;

/**
 * `A` if `R` has the names `N`; otherwise `Else`, for the compiler's message.
 *
 * @internal
 */
export type Checked<R, N, A, Else> = string extends keyof R ? A : [Missing<R, N>] extends [never] ? A : Else;

/**
 * A name of `R`, or an expression.
 *
 * @internal
 */
export type NameIn<R, N> = Checked<R, N, N, Names<R>>;

/**
 * A list of names of `R`, and of expressions.
 *
 * @internal
 */
export type NamesIn<R, A extends readonly unknown[]> = Checked<
  R,
  A[number],
  A,
  readonly (Names<R> | Exclude<A[number], Missing<R, A[number]>>)[]
>;

/**
 * An object whose keys are names of `R`.
 *
 * @internal
 */
export type KeysIn<R, O> = Checked<R, Names<O>, O, { readonly [K in Names<R>]?: O[keyof O] }>;

/**
 * The order of a sort of `R`.
 *
 * @internal
 */
export type OrderIn<R, O> = string extends keyof R ? O
  : [O] extends [readonly (readonly [infer N, infer Direction])[]]
    ? Checked<R, N, O, readonly (readonly [Names<R> | Exclude<N, Missing<R, N>>, Direction])[]>
  : KeysIn<R, O>;

/**
 * The keys of a join of `L` and `R`.
 *
 * @internal
 */
export type JoinKeysIn<L, R, On> = string extends keyof L & keyof R ? On
  : On extends string ? Checked<L, On, NameIn<R, On>, Names<L>>
  : On extends readonly string[] ? Checked<L, On[number], NamesIn<R, On>, NamesIn<L, On>>
  : Checked<
    L,
    Names<On>,
    Checked<R, On[keyof On], On, { readonly [K in keyof On]: Names<R> }>,
    { readonly [K in Names<L>]?: string }
  >;

/**
 * The type of the column `N`.
 *
 * @internal
 */
export type ValueOf<R, N> = N extends string ? IsDynamic<N> extends true ? unknown
  : { [K in keyof R as IsAmong<K, N> extends true ? "value" : never]: R[K] } extends { value: infer V } ? V
  : unknown
  : unknown;

/**
 * The columns `T`, which a method has made from `R`. It is open if one of them is.
 *
 * @internal
 */
export type Result<R, T> = string extends keyof R | keyof T
  ? Flat<{ [K in keyof T as unknown extends T[K] ? never : K]: T[K] } & Row>
  : Flat<T>;

/**
 * `R` without the columns `N`.
 *
 * @internal
 */
export type Without<R, N extends string> = IsDynamic<N> extends true ? Row
  : { [K in keyof R as IsAmong<K, N> extends true ? never : K]: R[K] };

/**
 * `R` with the columns `T` added or replaced.
 *
 * @internal
 */
export type With<R, T> = Result<R, Without<R, Names<T>> & T>;

/**
 * Columns of these names whose types are unknown.
 *
 * @internal
 */
export type Unknown<N extends string> = IsDynamic<N> extends true ? Row : { [K in N]: unknown };

/**
 * The columns that the expressions among `C` compute.
 *
 * @internal
 */
export type Computed<C> = Unknown<C extends string ? never : Names<C>>;

/**
 * `R` with the columns that the expressions `C` compute. As in a spread, a name that is not a literal counts
 * as new, so that a loop can add columns to a variable.
 *
 * @internal
 */
export type Extended<R, C> = IsPlain<R> extends true ? Row
  : unknown extends C ? Row
  : string extends keyof C ? Result<R, R & Row>
  : With<R, Computed<C>>;

/**
 * The result of `select`, where a name is spelled as it is given.
 *
 * @internal
 */
export type Selected<R, C> = IsPlain<R> extends true ? Row : IsDynamic<Extract<C, string>> extends true ? Row
: Result<R, { [N in Extract<C, string>]: ValueOf<R, N> } & Computed<C>>;

/**
 * The keys `C` of groups, where a name is spelled as in `R`, and the columns `T`.
 *
 * @internal
 */
export type Grouped<R, C, T> = IsPlain<R> extends true ? Row
  : IsDynamic<Extract<C, string>> extends true ? Row
  : Result<
    R,
    { [K in keyof R as IsAmong<K, Extract<C, string>> extends true ? K : never]: R[K] } & Computed<C> & T
  >;

/**
 * The result of `rename`.
 *
 * @internal
 */
export type Renamed<R, M extends Readonly<Record<string, string>>> = IsDynamic<Names<M> | M[keyof M]> extends
  true ? Row
  : Result<R, Without<R, Names<M>> & { -readonly [K in keyof M as M[K]]: ValueOf<R, Names<Pick<M, K>>> }>;

/**
 * The result of `explode`.
 *
 * @internal
 */
export type Exploded<R, N extends string, KeepsEmpty> = IsDynamic<N> extends true ? Row : Flat<
  {
    [K in keyof R]: IsAmong<K, N> extends false ? R[K]
      : NonNullable<R[K]> extends readonly (infer Item)[] ? Item | (true extends KeepsEmpty ? null : never)
      : unknown;
  }
>;

/**
 * The result of `unpivot`.
 *
 * @internal
 */
export type Unpivoted<R, Kept, Name extends string, Value extends string> = IsDynamic<Name | Value> extends
  true ? Row
  : Result<R, Kept & { [K in Name]: string } & Unknown<Value>>;

/**
 * The type of a column that has the values of two. SQL converts them if their types differ.
 *
 * @internal
 */
export type Common<A, B> = [NonNullable<A>, NonNullable<B>] extends [NonNullable<B>, NonNullable<A>] ? A | B
  : unknown;

/**
 * The rows of `R` and of each of `Others`, if they have the same names.
 *
 * @internal
 */
export type Combined<R, Others> = unknown extends Others ? Row
  : IsPlain<R> extends true ? Row
  : [Others] extends [never] ? R
  : false extends
    (Others extends unknown ? [keyof R, keyof Others] extends [keyof Others, keyof R] ? true : false : never)
    ? Row
  : Result<R, { [K in keyof R]: Common<R[K], Others[K & keyof Others]> }>;

/**
 * The names that are keys on both sides of a join.
 *
 * @internal
 */
export type Merged<On> = On extends string ? On
  : On extends readonly string[] ? On[number]
  : string extends On[keyof On] ? string
  : { [K in keyof On]: IsAmong<K, On[K] & string> extends true ? On[K] & string : never }[keyof On];

/**
 * `null` if a join may be of one of these kinds.
 *
 * @internal
 */
export type NullIf<How, Kinds> = How extends Kinds ? null : never;

/**
 * The left columns in the result of a join whose merged keys are `M`.
 *
 * @internal
 */
export type LeftPart<L, R, M extends string, How> = {
  [K in keyof L]: IsAmong<K, M> extends false ? L[K] | NullIf<How, "right" | "full">
    : [How] extends ["right"] ? ValueOf<R, Names<Pick<L, K>>>
    : [NullIf<How, "right" | "full">] extends [never] ? L[K]
    : Common<L[K], ValueOf<R, Names<Pick<L, K>>>>;
};

/**
 * The right columns. If the left ones are not all known, it is not known which get the suffix.
 *
 * @internal
 */
export type RightPart<L, R, How, Suffix extends string> = [string, Suffix] extends [keyof L, never]
  ? { [K in keyof R]: R[K] | NullIf<How, "left" | "full"> }
  : string extends keyof L ? Row
  : {
    [K in keyof R as IsAmong<K, Names<L>> extends true ? `${K & (string | number)}${Suffix}` : K]:
      | R[K]
      | NullIf<How, "left" | "full">;
  };

/**
 * The result of a join whose merged keys are `M`.
 *
 * @internal
 */
export type Joined<L, R, M extends string, How, Suffix extends string> = unknown extends How ? Row
  : IsPlain<L> | IsPlain<R> extends true ? Row
  : [How] extends ["semi" | "anti"] ? L
  : IsDynamic<M | Suffix> extends true ? Row
  : [NullIf<How, "semi" | "anti">] extends [never]
    ? Result<L, LeftPart<L, R, M, How> & RightPart<L, Without<R, M>, How, Suffix>>
  : Row;

/**
 * What a Table gives for a column type, unless `as` has declared it.
 *
 * @internal
 */
export type TableValue<T> = ParquetType extends T ? unknown
  : T extends `${infer Base}?` ? TableValue<Base> | null
  : T extends `${infer Item}[]` ? TableValue<Item>[]
  : T extends `decimal(${string}` ? number
  : T extends `${"instant" | "timestamp"}(${string}` ? Date
  : T extends `time(${string}` ? bigint
  : T extends string ? ParquetValue<T>
  : T extends readonly [infer Item] ? TableValue<Item>[] | null
  : TableRow<T> | null;

/**
 * The rows of a Table that has the columns `C`.
 *
 * @internal
 */
export type TableRow<C> = string extends keyof C ? Row : Flat<{ -readonly [K in keyof C]: TableValue<C[K]> }>;

/**
 * The rows that `as` gives for the columns `C`.
 *
 * @internal
 */
export type DeclaredRow<C> = string extends keyof C ? Row : Flat<ParquetRow<C>>;

/**
 * The options of a reader that decide the type of its rows.
 *
 * @internal
 */
export interface Declaring<C, T, Path> {
  /** See the reader's options. */
  readonly columns?: C | undefined;
  /** See the reader's options. */
  readonly types?: T | undefined;
  /** See the reader's options. */
  readonly includePath?: Path;
}

/**
 * The rows of a reader with the options `columns`, `types` and `includePath`.
 *
 * @internal
 */
export type ReadRow<C, T, Path> = boolean extends Path ? Row
  : string extends keyof C ? Result<Row, { [K in keyof TableRow<T>]: TableRow<T>[K] | null } & PathOf<Path>>
  : Result<unknown, TableRow<C> & PathOf<Path>>;

/**
 * The rows that `fromRows` makes of objects, with the columns `C` if it has any.
 *
 * @internal
 */
export type FromRows<T, C> = [C] extends [never]
  ? [keyof T] extends [never] ? Row : string extends keyof T ? Row : Flat<
    { [K in keyof T & (string | number)]: Exclude<T[K], undefined> | (undefined extends T[K] ? null : never) }
  >
  : DeclaredRow<C>;

/**
 * The function of `derive` for the inputs `I`. As for a method, a parameter may be narrower than its column,
 * which lets it say what an expression gives.
 *
 * @internal
 */
export type Deriver<R, I extends readonly unknown[], T, Args extends unknown[]> = {
  fn(
    ...values: [Args] extends [never] ? { -readonly [K in keyof I]: ValueOf<R, I[K]> } : Args
  ): ParquetValue<T> | (null extends ParquetValue<T> ? undefined : never);
}["fn"];
