/** What the check of an operator finds, and the parts that the checks share. */

import { quoted } from "../../../formats/common/reader.ts";
import type { Clause, Column, Schema, Work } from "../common/contract.ts";
import { applied, columnOf, emptyQuery, folded, identifier, RESERVED } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import type { Condition } from "../statements/relations.ts";
import { Refusal } from "../statements/syntax.ts";

/** An operator whose columns are known. */
export interface Checked {
  readonly schema: Schema;
  /**
   * For each input: the columns on which a condition may be tested before this operator, instead of after.
   */
  readonly passes: readonly Schema[];
  /** The conditions that it puts on its own input. */
  readonly conditions?: readonly Condition[];
  /** Plans the work that gives exactly the columns `wanted`, which are some of `schema`. */
  plan(wanted: Schema, conditions: readonly Condition[]): Planned | Promise<Planned>;
}

/** The work of an operator. */
export interface Planned {
  readonly work: Work;
  readonly description: string;
  /** For each input: the names that the work may use as its columns. */
  readonly needs: readonly (readonly string[])[];
}

/** Returns the columns that some clauses make of the columns `input`. */
export function describe(session: Session, input: Schema, ...clauses: readonly Clause[]): Promise<Schema> {
  return session.describe(applied(emptyQuery(input), ...clauses));
}

/** Returns the columns of these names, or throws DuckDB's error, which suggests similar ones. */
export async function columnsNamed(
  session: Session,
  input: Schema,
  names: readonly string[],
): Promise<Schema> {
  const unknown = names.find((name) => columnOf(input, name) === undefined);
  if (unknown === undefined) return names.map((name) => columnOf(input, name) as Column);
  await describe(session, input, `select ${identifier(unknown)}`);
  throw new Refusal(`there is no column ${quoted(unknown)}`); // it is a keyword, such as `user`
}

/** Throws unless DuckDB can tell all of these names of columns apart, and from this package's own. */
export function checkNames(columns: readonly { readonly name: string }[], advice: string): void {
  const seen = new Set<string>();
  for (const { name } of columns) {
    if (name === "" || name.includes("\0") || folded(name).startsWith(RESERVED)) {
      throw new Refusal(`a column can't have the name ${quoted(name)}. ${advice}`);
    }
    if (seen.has(folded(name))) {
      throw new Refusal(`two columns have the name ${quoted(name)}, as SQL ignores case. ${advice}`);
    }
    seen.add(folded(name));
  }
}

/** Returns the names of some columns, unquoted. */
export function plainNames(columns: readonly { readonly name: string }[]): string[] {
  return columns.map(({ name }) => name);
}

/** Returns the columns as keys of a shuffle, which are expressions. */
export function keysOf(columns: Schema): Schema {
  return columns.map(({ name, type }) => ({ name: identifier(name), type }));
}
