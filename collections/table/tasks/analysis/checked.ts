/** What the check of an operator finds, and the parts that the checks share. */

import { quoted } from "../../../formats/common/reader.ts";
import type { Clause, Column, Forms, Operator, Schema } from "../common/contract.ts";
import { applied, columnOf, emptyQuery, folded, identifier, RESERVED } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import { Refusal } from "../statements/syntax.ts";

/** The operator of a kind. */
export type Of<Kind> = Operator & { readonly kind: Kind };

/** An operator that has passed its check. */
export interface Compiled {
  readonly schema: Schema;
  /** The `SELECT` that gives its rows. It reads each input by its {@linkcode inputName}. */
  readonly statement: string;
  /** For a join: the names of the keys of each input. */
  readonly joinKeys?: readonly (readonly string[])[];
  /** Whether it may take sorted rows in any order. */
  readonly ignoresOrder?: boolean;
  /** Whether its `ORDER BY` only chooses the rows of `DISTINCT ON`. */
  readonly isUnsorted?: boolean;
  /** The declared types of its columns, besides those that it only passes on. */
  readonly forms?: Forms;
}

/** Returns the name by which the statement of an operator reads one of its inputs. */
export function inputName(position: number): string {
  return `${RESERVED}side_${position}`;
}

/** Returns the operator that applies a clause to its only input, and so gives the columns `schema`. */
export function compiled(schema: Schema, clause: Clause): Compiled & { readonly clause: Clause } {
  return { schema, clause, statement: `from ${inputName(0)} ${clause}` };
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
  if (/\w\(|::|[+*|]/.test(unknown)) {
    throw new Refusal(
      `there is no column ${quoted(unknown)}, and a string here is a name. For an expression, write ` +
        '{ name: "…" } in select and aggregate, and sql`…` in sort, window and distinct',
    );
  }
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
