/** Checks the statement of `query`, and makes a relation of it. */

import type { Formula, Operator, Schema } from "../common/contract.ts";
import { emptyQuery, literal, RESERVED, select, withTables } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import { planBlock } from "./blocks.ts";
import { type Catalog, haveSameTypes } from "./catalog.ts";
import { isCollated } from "./functions.ts";
import { parseSelect, withUniqueTables } from "./guards.ts";
import type { Relation } from "./relations.ts";
import { withKeysOnce } from "./repeated_keys.ts";
import { spelledOut } from "./rewrites.ts";
import { cut, relationOf } from "./subqueries.ts";
import { nodesOf } from "./syntax.ts";

/**
 * Returns the relation of a statement. It has the columns that DuckDB gives to a table made from it.
 *
 * @throws {Refusal | QueryError} If the statement can't run.
 */
export async function checkStatement(
  catalog: Catalog,
  { statement, tables }: Operator & { readonly kind: "query" },
  inputs: readonly Relation[],
): Promise<Relation> {
  const { session } = catalog;
  const given = await parseSelect(session, statement);
  const names = new Map(
    tables.map((name, i) => [name, inputs[i] ? catalog.add(inputs[i]).table_name as string : name]),
  );
  const renamed = withUniqueTables(withKeysOnce(given), names, () => catalog.newName());
  const standIns = inputs.map(({ schema }, i) => [tables[i] as string, emptyQuery(schema)] as const);
  const schema = await describeText(session, statement, standIns);

  const columns = inputs.flatMap(({ schema }) => schema.map(({ name }) => name));
  const whole = await spelledOut(session, renamed, columns);
  // Neither hashes nor pieces know of collations.
  const hasCollation = nodesOf(whole).some(isCollated);
  const query = hasCollation ? undefined : await cut(catalog, whole);
  if (query && haveSameTypes(schema, await catalog.describe(query))) {
    return relationOf(catalog, query, schema);
  }
  const indivisible = hasCollation ? "it has a collation" : "its subqueries would give other types alone";
  return catalog.newRelation(
    schema,
    (wanted) => planBlock(catalog, whole, { output: { schema, wanted }, indivisible, isOpaque: true }),
  );
}

/**
 * Returns the columns of a statement that has passed the guards. DuckDB names a column after its expression,
 * which may change when it is printed and parsed again, so this binds the user's own text. In the names,
 * parameters are shown as `$1`, `$2` and so on.
 */
async function describeText(
  session: Session,
  { text, parameters }: Formula,
  standIns: readonly (readonly [name: string, query: string])[],
): Promise<Schema> {
  // `query` takes a text that ends in a semicolon or a comment, but only the parameters of its caller.
  const declared = [`${RESERVED}parameters`, select(parameters.map((name) => `$${name}`))] as const;
  const schema = await session.describe(withTables([...standIns, declared], `from query(${literal(text)})`));
  const numbered = (text: string, name: string) =>
    parameters.includes(name) ? `$${parameters.indexOf(name) + 1}` : text;
  return schema.map(({ name, type }) => ({ name: name.replace(/\$(\w+)/g, numbered), type }));
}
