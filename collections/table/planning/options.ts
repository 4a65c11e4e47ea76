/** The options of a Table's methods. */

import type { JoinKeys, SortOrder } from "./arguments.ts";
import type { Expression } from "./sql.ts";
import type { JoinKind } from "../tasks/common/contract.ts";

/** Options of the methods that move rows between partitions. */
export interface PartitionOptions {
  /** Shuffles the rows into this many partitions. Default: the number follows their bytes. */
  partitions?: number;
}

/** Options of `Table.join`. */
export interface JoinOptions<How extends JoinKind = JoinKind, Suffix extends string = string>
  extends PartitionOptions {
  /**
   * The kind of join, as in SQL. `"semi"` and `"anti"` give only the left columns, and `"cross"` takes `[]`
   * as its keys. Default: `"inner"`.
   */
  how?: How;
  /**
   * A further condition for a match, as in SQL's `ON`. It names columns as the result does, with the
   * `suffix`. Default: none.
   */
  where?: Expression;
  /**
   * Is added to the name of each right column that the left side has too. Default: such a join is refused.
   */
  suffix?: Suffix;
}

/** Options of `Table.joinAsof`. */
export interface AsofOptions<
  By = JoinKeys,
  How extends "left" | "inner" = "left" | "inner",
  Suffix extends string = string,
> extends PartitionOptions, Pick<JoinOptions<How, Suffix>, "suffix"> {
  /** Columns that must be equal, as in `join`. Default: none, and each task reads the whole right side. */
  by?: By;
  /**
   * Whether a left row without a match is kept, with nulls, or dropped. Default: `"left"`, which keeps it.
   */
  how?: How;
  /** Whether to match the last row at or before, or the first at or after. Default: `"backward"`. */
  direction?: "backward" | "forward";
}

/** Options of `Table.sort`. */
export interface SortOptions extends PartitionOptions {
  /** Keeps only this many first rows, which needs no shuffle. They must fit into one task. Default: all. */
  limit?: number;
}

/** Options of `Table.distinct` with keys. */
export interface DistinctOptions<Order = SortOrder> extends PartitionOptions {
  /**
   * Keeps the first row of each key in this order. Default: the first of a sorted Table, and otherwise any.
   */
  order?: Order;
}

/** Options of `Table.sample`. */
export interface SampleOptions {
  /** A whole number, from 0. Default: a random one, which all jobs of the resulting Table share. */
  seed?: number;
}

/** A value that `Table.pivot` makes a column for. Give a time as text, such as `"2026-01-31"`. */
export type PivotValue = string | number | bigint | boolean | null;

/** Options of `Table.pivot`. */
export interface PivotOptions {
  /** The values that get columns, in this order; others are left out. Default: all, in ascending order. */
  values?: readonly PivotValue[];
}

/** Options of `Table.unpivot`. */
export interface UnpivotOptions<Name extends string = string, Value extends string = string> {
  /** The column that gets the names of the former columns. Default: `"name"`. */
  name?: Name;
  /** The column that gets their values. Default: `"value"`. */
  value?: Value;
}

/** Options of `Table.explode`. */
export interface ExplodeOptions<KeepsEmpty extends boolean = boolean> {
  /** Whether a list that is empty or `NULL` gives one row with `NULL`. Default: false, and it gives none. */
  keepEmpty?: KeepsEmpty;
}

/** Options of `Table.intersect` and `Table.except`. */
export interface SetOptions {
  /** Counts equal rows, as `INTERSECT ALL` and `EXCEPT ALL` do. Default: false, and no two are equal. */
  all?: boolean;
}
