/** Checks `query`. */

import type { Operator, Schema } from "../common/contract.ts";
import { emptyQuery, namesOf, RESERVED, select, withTables } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import { parseSelect, withUniqueTables } from "../statements/guards.ts";
import { printQuery } from "../statements/syntax.ts";
import { type Checked, plainNames } from "./checked.ts";

/** Checks a statement, which runs as one task. */
export async function checkStatement(
  session: Session,
  { statement, tables }: Operator & { readonly kind: "query" },
  inputs: readonly Schema[],
): Promise<Checked> {
  const query = await parseSelect(session, statement);
  let count = 0;
  withUniqueTables(query, new Map(tables.map((name) => [name, name])), () => RESERVED + count++);
  const sql = await printQuery(session, query);
  const schema = await session.describe(
    withTables(tables.map((name, i) => [name, emptyQuery(inputs[i] ?? [])]), sql),
  );
  return {
    schema,
    passes: [],
    plan: (wanted) => ({
      work: { kind: "query", tables, sql: `${select(namesOf(wanted))} from (${sql})` },
      description: "runs as one task",
      needs: inputs.map(plainNames),
    }),
  };
}
