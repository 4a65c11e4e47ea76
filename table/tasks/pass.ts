/** Runs the query of a pass on one partition. */

import { bytesText } from "../../internal/units.ts";
import { taskMemory } from "../../runtime/memory/task_memory.ts";
import type { Pass, PassInput } from "./common/contract.ts";
import { endPass } from "./ends.ts";
import { QueryError, type Session, withSession } from "./engine/session.ts";
import { withFunctions } from "./engine/user_functions.ts";
import { Inputs } from "./inputs.ts";

/** Returns the result that the end of the pass describes. */
export function runPass(pass: Pass, input: PassInput): Promise<unknown> {
  return withSession(pass.values, async (session) => {
    const { bytes } = taskMemory.nativeShare();
    taskMemory.reserve(bytes, () => `the DuckDB of a Table needs ${bytesText(bytes)}`);
    const table = session.newName();
    let inputs = new Inputs(session, true);
    let checksum: number;
    try {
      checksum = await computeRows(session, pass, input, inputs, table);
    } catch (error) {
      if (!(error instanceof QueryError && inputs.parsesText)) throw error;
      // The Bag's reader skips a bad row, or names its line. Any other error will come again.
      checksum = await computeRows(session, pass, input, inputs = new Inputs(session, false), table);
    }
    return await endPass(session, table, pass, input, inputs.skipped, checksum);
  });
}

/**
 * Stores the result of a pass's query as a temporary table, which DuckDB can spill. Returns the checksum from
 * `withFunctions`.
 */
async function computeRows(
  session: Session,
  { sql, formats, functions }: Pass,
  { data }: PassInput,
  inputs: Inputs,
  table: string,
): Promise<number> {
  const views: string[] = [];
  for (const [name, format] of Object.entries(formats)) {
    views.push(`${name} as not materialized (${await inputs.query(format, data[name] ?? [])})`);
  }
  const statement = `create temp table ${table} as with ${views.join(", ")} ${sql}`;
  return await withFunctions(session, functions, () => session.rows(statement)).finally(() =>
    inputs.checkFiles()
  );
}
