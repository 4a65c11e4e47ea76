/**
 * The contract between a Bag and its tasks. A *pass* is what one task does with one partition: it gets rows
 * from a start, streams them through steps, and consumes them in an end. The tasks of all partitions share
 * the pass, which is sent as the values of a closure, and differ in their {@linkcode PassInput}.
 */

import type { Pack, Pieces } from "../../common/tasks/contract.ts";
import type { Destination } from "../../formats/common/format.ts";
import type { RetryPolicy } from "../../../protocol/messages/types/retry_policy.ts";

/** A function of the user. */
export type UserFunction = (...args: unknown[]) => unknown;

/** Rows in batches. */
export type Batches = AsyncIterable<unknown[]> | Iterable<unknown[]>;

/** How a pass makes rows from its input. All kinds but `rows` read the pieces of a shuffle. */
export type Start =
  | { readonly kind: "rows" }
  | { readonly kind: "groups" }
  | Omit<Fold, "fold"> & { readonly kind: "totals" }
  | { readonly kind: "firsts" }
  | { readonly kind: "sorted"; readonly sign: number }
  | { readonly kind: "pairs"; readonly keepsUnmatched: boolean };

/** An operation that calls a function of the user for rows. */
export interface FunctionStep {
  readonly kind: "map" | "filter" | "flatMap" | "mapBatches" | "mapPartitions";
  readonly fn: UserFunction;
  /** For `mapBatches`: the number of rows in a batch. */
  readonly size?: number;
}

/** An operation within a partition. `lookUp` joins the rows with the next of the input's `tables`. */
export type Step =
  | FunctionStep
  | { readonly kind: "lookUp"; readonly key: UserFunction; readonly keepsUnmatched: boolean };

/** How a step is run. None of it changes a complete result, so it is not part of the keys of a cache. */
export interface StepSettings {
  /** The name under which the function is shown. */
  readonly label: string;
  /** Whether the user has given any option, so that each call has its own `currentTask()`. */
  readonly hasOptions?: boolean;
  /** Whether each call needs a permit from the scheduler. */
  readonly isLimited?: boolean;
  readonly retries?: number;
  readonly retry_policy?: RetryPolicy;
  /** Milliseconds that an attempt may take. */
  readonly timeout?: number;
  /** Id of the program's function that gets failed rows. Without one, such a row fails the task. */
  readonly handler?: string;
}

/** The settings of a pass. */
export interface PassSettings {
  /** The name under which the rows of the start are counted; absent if an earlier pass has counted them. */
  readonly start?: string;
  /** Those of each step. */
  readonly steps: readonly StepSettings[];
}

/** A reduction of rows. Each use starts from a new copy of `initial`. */
export interface Fold {
  readonly fold: UserFunction;
  readonly initial: unknown;
  readonly combine: UserFunction;
}

/** An end whose results can be merged into one. */
export type Aggregate =
  | { readonly kind: "count" }
  | Fold & { readonly kind: "reduce" }
  | { readonly kind: "topK"; readonly count: number; readonly score: UserFunction | undefined };

/** The start of a shuffle: assigns each row to a partition by its key. */
export interface Keying {
  /** Default: each row is its own key. */
  readonly key: UserFunction | undefined;
  /** What to send of each key's rows: their fold, or the first. Default: all of them. */
  readonly reduce?: Fold | "first";
}

/** What a pass does with its rows, and so the type of its result. */
export type End =
  | Aggregate // an Output
  | { readonly kind: "rows"; readonly limit: number } // an Output of an array
  | { readonly kind: "write"; readonly destination: Destination } // an Output of a Part
  | { readonly kind: "piece"; readonly isCheckedLater?: true } // a Piece
  | { readonly kind: "part" } // one part, so that the client learns its size
  | { readonly kind: "run"; readonly key: UserFunction; readonly sign: number; readonly samples: number }
  | { readonly kind: "slices" } // consecutive rows in each of `input.slices` parts
  | Keying & { readonly kind: "table" } // a Piece with keys
  | Keying & { readonly kind: "shuffle"; readonly bounds: readonly number[] }; // see `packParts`

/** The work of a task. */
export interface Pass {
  readonly start: Start;
  readonly steps: readonly Step[];
  readonly end: End;
}

/** The data of a partition. In the client, `P` is the task or Future that will give a piece. */
export interface Partition<P = Pieces> {
  /** The parts of files that have the rows. */
  readonly pack?: Pack;
  /** Otherwise, the rows. */
  readonly pieces?: readonly P[];
  /** For the start `pairs`: the rows of the right side. */
  readonly right?: readonly P[];
  /** The right side of each `lookUp` step. */
  readonly tables?: readonly P[];
}

/** The argument of a task. */
export interface PassInput<P = Pieces> extends Partition<P> {
  /**
   * Position of the partition in its Bag, if the pass uses it. It would otherwise cause misses of a cache.
   */
  readonly index?: number;
  /** For the end `slices`: their number. */
  readonly slices?: number;
}
