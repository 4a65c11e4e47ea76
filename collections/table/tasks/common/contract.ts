/**
 * The contract between a Table and its tasks. The client sends its *operators* to one task, which checks them
 * with DuckDB and answers with *steps*: SQL for only the needed columns. The client then decides where rows
 * move, and joins the steps between two moves into one query. A *pass* runs that query on one partition.
 */

import type { Hidden, Pack, Piece as BagPiece, Skipped } from "../../../common/tasks/contract.ts";
import type { Parts, RangeOf } from "../../../common/tasks/parts.ts";
import type { Destination, StagedFile } from "../../../formats/common/format.ts";
import type { Declared, Field } from "../../../formats/common/parquet_columns.ts";

/** A column, with its type in SQL. */
export type Column = Field<string>;

/** The columns of a Table, in order. */
export type Schema = readonly Column[];

/** An SQL expression of the user. */
export interface Formula {
  readonly text: string;
  /** The names of the parameters that stand for its values. */
  readonly parameters: readonly string[];
}

/** A column to compute. Without a formula, it is the input's column of that name. */
export interface Assignment {
  readonly name: string;
  readonly formula?: Formula;
}

/** A key: the name of a column, or an expression. */
export type Term = string | Formula;

/** Keys with their directions, the most significant first. */
export type Order = readonly (readonly [Term, Direction])[];

/**
 * The types that `as` has declared. They say how JavaScript gets the values of these columns, where their SQL
 * types leave that open.
 */
export type Forms = readonly Field<Declared>[];

/** The values of parameters, by name. */
export type Values = Readonly<Record<string, unknown>>;

/** The kinds of join. */
export type JoinKind = "inner" | "left" | "right" | "full" | "semi" | "anti" | "cross";

/** The direction of a column in a sort. Nulls come last, unless it says otherwise. */
export type Direction = `${"asc" | "desc"}${"" | " nulls first" | " nulls last"}`;

/** What makes a Table from files, or from other Tables. */
export type Operator =
  | { readonly kind: "files"; readonly source: Hidden; readonly packs: readonly Hidden[] }
  | {
    readonly kind: "given";
    readonly schema: Schema;
    readonly approximate?: readonly string[];
    /** Whether it stands for a reader, whose files are checked apart. */
    readonly isFiles?: boolean;
    readonly isOrdered?: boolean;
    readonly forms?: Forms | undefined;
  }
  | { readonly kind: "filter"; readonly condition: Formula }
  | { readonly kind: "select"; readonly columns: readonly Assignment[]; readonly keepsOthers: boolean }
  | { readonly kind: "derive"; readonly column: Column; readonly inputs: readonly Formula[] }
  | { readonly kind: "rename"; readonly names: readonly (readonly [from: string, to: string])[] }
  | { readonly kind: "drop"; readonly names: readonly string[] }
  | { readonly kind: "as"; readonly fields: Forms }
  | {
    readonly kind: "aggregate";
    readonly by: readonly Assignment[];
    readonly columns: readonly Assignment[];
  }
  /** The halves of `pivot`. Each value gets a column for each suffix. */
  | { readonly kind: "cells"; readonly by: readonly Assignment[]; readonly columns: readonly Assignment[] }
  | {
    readonly kind: "spread";
    readonly values: readonly (string | number | bigint | boolean | null)[];
    readonly suffixes: readonly string[];
  }
  | {
    readonly kind: "unpivot";
    readonly names: readonly string[];
    /** Whether those are the columns that stay. */
    readonly isExcept: boolean;
    readonly into: { readonly name: string; readonly value: string };
  }
  | { readonly kind: "explode"; readonly name: string; readonly keepsEmpty: boolean }
  | { readonly kind: "distinct" }
  | { readonly kind: "distinctOn"; readonly by: readonly Term[]; readonly order: Order }
  | { readonly kind: "window"; readonly by: readonly Term[]; readonly columns: readonly Assignment[] }
  | {
    readonly kind: "join";
    readonly on: readonly (readonly [string, string])[];
    readonly how: Exclude<JoinKind, "cross">;
    readonly where?: Formula | undefined;
    readonly suffix?: string | undefined;
    /** For an as-of join: how the last pair of `on` is compared. */
    readonly asof?: ">=" | "<=";
  }
  | { readonly kind: "sort"; readonly order: Order; readonly limit: number | undefined }
  | { readonly kind: "limit" | "offset"; readonly count: number }
  | {
    readonly kind: "sample";
    readonly size: { readonly fraction: number } | { readonly rows: number };
    readonly seed: number;
  }
  | { readonly kind: "concat" }
  | { readonly kind: "describe" }
  | { readonly kind: "intersect" | "except"; readonly all: boolean }
  /** `tables` has the folded name of each input, and then those of the Tables that it does not read. */
  | { readonly kind: "query"; readonly statement: Formula; readonly tables: readonly string[] };

/** An operator in a query. */
export interface QueryNode {
  /** The method that the user has called, for errors. */
  readonly method: string;
  readonly operator: Operator;
  /** The positions of the nodes that it reads. They come before it. */
  readonly inputs: readonly number[];
  /** Whether it has the option `partitions`, which the client applies to the steps of this node. */
  readonly hasPartitions?: boolean;
}

/** What becomes of the rows of a query. Each use allows other types. */
export type Use =
  | { readonly kind: "table" | "javascript" | "arrow" }
  | { readonly kind: "files"; readonly format: string; readonly partitionBy: readonly string[] };

/** A query to check. Its last node is its result. */
export interface Query {
  readonly nodes: readonly QueryNode[];
  readonly values: Values;
  readonly use: Use;
}

/** SQL that follows `from <input>`, such as `select a where b`. */
export type Clause = string;

/** How to compute a node. `keys` are expressions on its input, which must be equal within a task. */
export type Work =
  /** `packs` has the positions of the packs to read, and `share` about how much of their bytes is read. */
  | { readonly kind: "files"; readonly packs: readonly number[]; readonly share: number }
  | { readonly kind: "given" }
  | Block
  | { readonly kind: "rows"; readonly clause: Clause; readonly call?: Call }
  | {
    readonly kind: "groups";
    readonly keys: Schema;
    readonly clause: Clause;
    /**
     * If it can be split: what each partition does first, what then replaces `clause`, and any longer list of
     * keys by which the rows between them can be shuffled.
     */
    readonly split?: { readonly partial: Clause; readonly final: readonly Clause[]; readonly keys?: Schema };
  }
  /** `key` is an expression whose bytes are in the order of the rows. */
  | { readonly kind: "sort"; readonly key: string; readonly clause: Clause; readonly hasLimit: boolean }
  | { readonly kind: "limit"; readonly clause: Clause; readonly count: number }
  | { readonly kind: "offset"; readonly count: number }
  /** Adds the column `NUMBER`. Within a partition, it follows the order of the rows, or else their values. */
  | { readonly kind: "number"; readonly isByValues: boolean }
  | { readonly kind: "concat"; readonly clauses: readonly Clause[] };

/** A use of a relation in a {@linkcode Block}. */
export interface Leaf {
  /** The name by which the block reads it. */
  readonly table: string;
  /** The user's name for it, if any. */
  readonly label: string;
  /** Keeps the needed columns, and the rows that can matter. The block relies on it. */
  readonly clause: Clause;
  /** Whether that clause has a condition. */
  readonly isFiltered: boolean;
  /** Whether it may be split among tasks; see `statements/joins.ts`. */
  readonly isPreserved: boolean;
  /** Whether it has the values of an `IN` that rows must fulfil. */
  readonly isValueList: boolean;
}

/** An expression on the columns of a leaf. */
export interface Key {
  /** The position of the leaf. */
  readonly leaf: number;
  readonly sql: string;
  /** The type in which it is hashed. */
  readonly type: string;
}

/** A task needs only the rows of `to` whose key equals that of one of its rows of `from`. */
export interface Edge {
  readonly from: Key;
  readonly to: Key;
}

/** A query that each task runs whole, on its share of the inputs. It has a leaf for each input. */
export interface Block {
  readonly kind: "block";
  readonly sql: string;
  readonly leaves: readonly Leaf[];
  readonly edges: readonly Edge[];
  /**
   * The leaves of a full join or a set operation can be split only by one hash. For each value that goes into
   * it, this has the key of each of them.
   */
  readonly together: readonly (readonly Key[])[];
  /** The left joins in which equal keys alone make a match. */
  readonly leftJoins: readonly (readonly Edge[])[];
  /** The columns of the result that repeat a column of a leaf. */
  readonly copies: readonly (Pick<Key, "leaf" | "sql"> & { readonly name: string })[];
  /** Whether its rows must be stored before they are used, because they may differ in each run. */
  readonly isStored: boolean;
  /**
   * Whether it has a recursion, and so must copy its leaves first. Each round would read them again, and
   * DuckDB waits forever if it does that with several files and has no threads for I/O.
   */
  readonly isRecursive?: boolean;
  /** Why it runs as one task. It completes "because …". */
  readonly indivisible?: string;
}

/** A part of the work of an operator. */
export type Step = Work & {
  /** The position of the operator. */
  readonly node: number;
  /** The positions of the steps that it reads. They come before it. */
  readonly inputs: readonly number[];
  /** What it does, for the names of tasks. */
  readonly name: string;
  /** The columns that later steps need. */
  readonly schema: Schema;
  /** The folded names of the columns that depend on the order of rows; see `comparison.ts`. */
  readonly approximate: readonly string[];
  /** Whether the rows of its relation are sorted. */
  readonly isOrdered: boolean;
  /** Only for the last step. */
  readonly forms?: Forms;
  /** For `explain`. */
  readonly description: string;
};

/** The steps of a query, of which the last gives its result, or the reason why the query can't run. */
export type Analysis = { readonly steps: readonly Step[] } | { readonly refusal: string };

/** A call of the user's function in SQL. */
export interface Call {
  /** Its first argument in SQL, by which the function is found. */
  readonly id: number;
  readonly column: Column;
  readonly inputTypes: readonly string[];
  /** The declared type of each input that is a column with one. */
  readonly inputForms: readonly (Declared | undefined)[];
}

/** A function of `derive`. */
export interface Derived extends Call {
  readonly type: Declared;
  readonly fn: (...values: never[]) => unknown;
}

/** The size of some rows. */
export interface Size {
  readonly rows: number;
  /** About how many bytes they have without compression. */
  readonly bytes: number;
}

/** Rows between two tasks. Each part that has rows is a file; see `engine/pieces.ts`. */
export type Piece = Parts<PieceNote>;

/** What the parts of a {@linkcode Piece} share. */
export interface PieceNote {
  readonly schema: Schema;
  /** Counts that travel with the rows, so that they reach the client although tasks may run twice. */
  readonly skipped: Skipped;
}

/** What all partitions of an input share. */
export type InputFormat =
  | { readonly kind: "pieces" }
  /** One row, with the number of the partition. */
  | { readonly kind: "position" }
  | { readonly kind: "files"; readonly schema: Schema }
  | { readonly kind: "bag"; readonly fields: readonly Field<Declared>[] }
  | { readonly kind: "staged"; readonly destination: Destination; readonly schema: Schema };

/** One partition of an input: its pieces, its packs, the pieces of a Bag, staged pieces, or its number. */
export type InputData = readonly (Piece | RangeOf<Piece> | Pack | BagPiece | StagedFile | number)[];

/** What a pass does with its rows, and so the type of its result. */
export type End =
  | { readonly kind: "rows" } // an Output of an array
  | { readonly kind: "columns" | "arrow" } // an Output of the ColumnArray of each column; of an ArrowPart
  | { readonly kind: "piece" | "bag" } // a Piece; a piece of a Bag
  /** A Piece with a part for each range between `bounds`, by the column `TARGET`. */
  | { readonly kind: "divide" }
  /** An Output of a Part. For a single file, it only stores the rows, which `merge` then writes. */
  | { readonly kind: "write"; readonly destination: Destination }
  | { readonly kind: "merge"; readonly destination: Destination }; // a Part

/** The rows of a partition in Arrow's IPC format. A stream is one `schema`, all `batches`, and one `end`. */
export interface ArrowPart {
  readonly schema: Uint8Array;
  readonly batches: readonly Uint8Array[];
  readonly end: Uint8Array;
  readonly rows: number;
}

/** The work of a task. */
export interface Pass {
  readonly sql: string;
  /** The tables that `sql` reads, by name. */
  readonly formats: Readonly<Record<string, InputFormat>>;
  readonly values: Values;
  readonly functions: readonly Derived[];
  readonly end: End;
  /** For an end that gives rows to JavaScript. */
  readonly forms: Forms;
  /** The folded names of the columns that are not compared after a recomputation. */
  readonly approximate: readonly string[];
}

/** What a pass needs besides. It does not change the result. */
export interface PassSettings {
  /** The name under which the job's record counts the task's rows and time. */
  readonly stage: string;
}

/** The argument of a task. */
export interface PassInput {
  readonly data: Readonly<Record<string, InputData>>;
  /** Position of the partition in its Table. */
  readonly index: number;
  /** For the end `divide`: part `i` gets the targets from `bounds[i]` up to `bounds[i + 1]`. */
  readonly bounds?: readonly number[];
}
