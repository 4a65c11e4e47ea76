/** Checks the operators that sort rows, or choose some by their order. */

import type { Order, Schema } from "../common/contract.ts";
import { namesOf, NUMBER, select } from "../common/sql_text.ts";
import type { Session } from "../engine/session.ts";
import type { Catalog } from "../statements/catalog.ts";
import { type Compiled, compiled, type Of, plainNames } from "./checked.ts";
import { nested, type Operand } from "./nesting.ts";
import { parseKeys } from "./projections.ts";

/** The bits of a hash that a sample compares with its fraction, which is a double. */
const DRAW_BITS = 53;

/** Checks `sort`. */
export async function checkSort(
  session: Session,
  { order, limit }: Of<"sort">,
  input: Schema,
): Promise<Compiled> {
  return compiled(
    input,
    `${await orderBy(session, order, input)}${limit === undefined ? "" : ` limit ${limit}`}`,
  );
}

/** Returns the result of `distinct` on some keys. */
export async function distinctOn(
  catalog: Catalog,
  { by, order }: Of<"distinctOn">,
  input: Operand,
  hasPartitions: boolean,
): Promise<Operand> {
  const { schema, isOrdered } = input.relation;
  const keys = (await parseKeys(catalog.session, by, schema)).map(({ sql }) => sql);
  const [rows, first] = order.length > 0
    ? [input, await orderBy(catalog.session, order, schema)]
    : isOrdered
    ? [numbered(catalog, input, "distinct", false), `order by ${NUMBER}`]
    : [input, ""];
  const clause = `select distinct on (${keys.join(", ")}) ${namesOf(schema).join(", ")} ${first}`;
  return await nested(catalog, { ...compiled(schema, clause), isUnsorted: true }, [rows], hasPartitions);
}

/**
 * Returns the result of `sample`. A row is drawn by the hash of its number, so equal rows are independent.
 * Files give their rows in the same order each time. Any other rows may come in another order when a task
 * runs again, so they are numbered by their values.
 */
export function sampled(catalog: Catalog, { size, seed }: Of<"sample">, input: Operand): Promise<Operand> {
  const { schema, isRepeatable } = input.relation;
  const draw = `hash(hash(${seed}::bigint, ${NUMBER}))`;
  const chosen = "rows" in size
    ? `order by ${draw} limit ${size.rows}`
    : `where ${draw} >> ${64 - DRAW_BITS} < ${Math.round(size.fraction * 2 ** DRAW_BITS)}`;
  const rows = numbered(catalog, input, "sample", !isRepeatable);
  return nested(catalog, compiled(schema, `${select(namesOf(schema))} ${chosen}`), [rows], false);
}

/**
 * Adds the column `NUMBER`. It asks for all rows and columns, because the partitions of its input would
 * otherwise depend on what later steps need. Within a task, DuckDB still skips the columns that nothing
 * reads.
 */
function numbered(
  catalog: Catalog,
  { relation, forms }: Operand,
  name: string,
  isByValues: boolean,
): Operand {
  const number = { name: NUMBER, type: "BIGINT" };
  const own = catalog.newRelation([...relation.schema, number], (wanted) => ({
    work: { kind: "number", isByValues },
    schema: wanted.includes(number) ? wanted : [...wanted, number],
    name,
    description: `numbers the rows of each partition${isByValues ? " by their values" : ""}`,
    inputs: [{ relation, columns: plainNames(relation.schema), conditions: [] }],
    approximate: ([before]) => before?.approximate ?? [],
  }));
  return { relation: own, forms };
}

async function orderBy(session: Session, order: Order, input: Schema): Promise<string> {
  const keys = await parseKeys(session, order.map(([key]) => key), input);
  return `order by ${keys.map(({ sql }, i) => `${sql} ${order[i]?.[1]}`).join(", ")}`;
}
