/**
 * How the rows of a recomputed task are compared with the lost ones. The checksum is a sum of the hashes of
 * rows, so their order does not count. It leaves out the states of aggregates, and *approximate* columns: the
 * floating-point numbers and lists that come from an aggregate or a window function, which may take its rows
 * in another order. These would hide a change in what `derive` has returned in the same task, so it also
 * covers the rows that go into them.
 */

import type { Clause, Schema, Step } from "./contract.ts";
import { columnOf, folded, namesOf, RESERVED, STATE } from "./sql_text.ts";

/** The SQL function that adds a hash to the checksum of the running task, and returns true. */
export const ADD_TO_CHECKSUM = { name: `${RESERVED}add_to_checksum`, id: -1 } as const;

/** The columns of an input, and which of them are approximate. */
export type Compared = Pick<Step, "schema" | "approximate">;

/** Returns the names that are approximate in each input that has them. A join's sides may share a name. */
export function approximateInAll(inputs: readonly Compared[]): string[] {
  return inputs.flatMap(({ approximate }) => approximate).filter((name) =>
    inputs.every(({ schema, approximate }) => approximate.includes(name) || !columnOf(schema, name))
  );
}

/** Returns an expression for an unsigned 32-bit hash of a row. */
export function rowHash(schema: Schema, approximate: readonly string[]): string {
  const exact = schema.filter(({ name }) => !approximate.includes(folded(name)) && !name.startsWith(STATE));
  return `(hash(${["0", ...namesOf(exact)].join(", ")}) >> 32)::uinteger`;
}

/** Returns a clause that keeps all rows, and adds them to the task's checksum. */
export function comparedRows(schema: Schema, approximate: readonly string[]): Clause {
  const { name, id } = ADD_TO_CHECKSUM;
  return `select * where ${name}(${id}, ${rowHash(schema, approximate)})`;
}
