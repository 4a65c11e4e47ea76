/**
 * The contract between a Table and its tasks. The client sends its *operators* to one task, which checks them
 * with DuckDB and answers with *steps*: SQL for only the needed columns. The client then decides where rows
 * move, and joins the steps between two moves into one query. A *pass* runs that query on one partition.
 */

import type { Hidden, Pack, Piece as BagPiece, Skipped } from "../../../collection/tasks/contract.ts";
import type { Parts, RangeOf } from "../../../collection/tasks/parts.ts";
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

/** The values of parameters, by name. */
export type Values = Readonly<Record<string, unknown>>;

/** The kinds of join. */
export type JoinKind = "inner" | "left" | "full" | "semi" | "anti";

/** The direction of a column in a sort. Nulls come last, unless it says otherwise. */
export type Direction = `${"asc" | "desc"}${"" | " nulls first" | " nulls last"}`;

/** What makes a Table from files, or from other Tables. */
export type Operator =
  | { readonly kind: "files"; readonly source: Hidden; readonly packs: readonly Hidden[] }
  | { readonly kind: "given"; readonly schema: Schema; readonly approximate?: readonly string[] }
  | { readonly kind: "filter"; readonly condition: Formula }
  | { readonly kind: "select"; readonly columns: readonly Assignment[]; readonly keepsOthers: boolean }
  | { readonly kind: "derive"; readonly column: Column; readonly inputs: readonly Formula[] }
  | { readonly kind: "aggregate"; readonly by: readonly string[]; readonly columns: readonly Assignment[] }
  | { readonly kind: "distinct" }
  | { readonly kind: "window"; readonly by: readonly string[]; readonly columns: readonly Assignment[] }
  | { readonly kind: "join"; readonly on: readonly (readonly [string, string])[]; readonly how: JoinKind }
  | {
    readonly kind: "sort";
    readonly order: readonly (readonly [string, Direction])[];
    readonly limit?: number;
  }
  | { readonly kind: "limit"; readonly count: number }
  | { readonly kind: "concat" }
  /** `tables` has the folded name of each input. */
  | { readonly kind: "query"; readonly statement: Formula; readonly tables: readonly string[] };

/** An operator in a query. */
export interface QueryNode {
  /** The method that the user has called, for errors. */
  readonly method: string;
  readonly operator: Operator;
  /** The positions of the nodes that it reads. They come before it. */
  readonly inputs: readonly number[];
}

/** What becomes of the rows of a query. Each use allows other types. */
export type Use =
  | { readonly kind: "table" | "javascript" }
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
  | { readonly kind: "query"; readonly tables: readonly string[]; readonly sql: string }
  | { readonly kind: "rows"; readonly clause: Clause; readonly call?: Call }
  | {
    readonly kind: "groups";
    readonly keys: Schema;
    readonly clause: Clause;
    /** If it can be split: what each partition does first, and what then replaces `clause`. */
    readonly split?: { readonly partial: Clause; readonly final: readonly Clause[] };
  }
  /** Its clause follows `from <left> join <right>`; see `joined`. */
  | { readonly kind: "join"; readonly keys: readonly [Schema, Schema]; readonly clause: Clause }
  /** `key` is an expression whose bytes are in the order of the rows. */
  | { readonly kind: "sort"; readonly key: string; readonly clause: Clause }
  | { readonly kind: "limit"; readonly clause: Clause }
  | { readonly kind: "concat"; readonly clauses: readonly Clause[] };

/** A checked node. */
export type Step = Work & {
  /** The columns that later steps need. */
  readonly schema: Schema;
  /** The folded names of the columns that depend on the order of rows; see `analysis/approximate.ts`. */
  readonly approximate: readonly string[];
  /** For `explain`. */
  readonly description: string;
};

/** The step of each node, or the reason why the query can't run. */
export type Analysis = { readonly steps: readonly Step[] } | { readonly refusal: string };

/** A call of the user's function in SQL. */
export interface Call {
  /** Its first argument in SQL, by which the function is found. */
  readonly id: number;
  readonly column: Column;
  readonly inputTypes: readonly string[];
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
  | { readonly kind: "files"; readonly schema: Schema }
  | { readonly kind: "bag"; readonly fields: readonly Field<Declared>[] }
  | { readonly kind: "staged"; readonly destination: Destination; readonly schema: Schema };

/** One partition of an input: its pieces, its packs, the pieces of a Bag, or staged pieces. */
export type InputData = readonly (Piece | RangeOf<Piece> | Pack | BagPiece | StagedFile)[];

/** What a pass does with its rows, and so the type of its result. */
export type End =
  | { readonly kind: "rows" } // an Output of an array
  | { readonly kind: "piece" | "bag" } // a Piece; a piece of a Bag
  /** A Piece with a part for each range between `bounds`, by the column `TARGET`. */
  | { readonly kind: "divide" }
  /** An Output of a Part. For a single file, it only stores the rows, which `merge` then writes. */
  | { readonly kind: "write"; readonly destination: Destination }
  | { readonly kind: "merge"; readonly destination: Destination }; // a Part

/** The work of a task. */
export interface Pass {
  readonly sql: string;
  /** The tables that `sql` reads, by name. */
  readonly formats: Readonly<Record<string, InputFormat>>;
  readonly values: Values;
  readonly functions: readonly Derived[];
  readonly end: End;
  /** The folded names of the columns that are not compared after a recomputation. */
  readonly approximate: readonly string[];
}

/** The argument of a task. */
export interface PassInput {
  readonly data: Readonly<Record<string, InputData>>;
  /** Position of the partition in its Table. */
  readonly index: number;
  /** For the end `divide`: part `i` gets the targets from `bounds[i]` up to `bounds[i + 1]`. */
  readonly bounds?: readonly number[];
}
