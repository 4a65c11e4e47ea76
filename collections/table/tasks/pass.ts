/** Runs the query of a pass on one partition. */

import { createHash } from "node:crypto";
import { toBytes } from "../../common/tasks/pieces.ts";
import { RowCounter, type StepCounter } from "../../common/tasks/row_counter.ts";
import { bytesText } from "../../../internal/units.ts";
import { compareBy } from "../../../protocol/values/serialize.ts";
import { taskMemory } from "../../../runtime/memory/task_memory.ts";
import type { Pass, PassInput, PassSettings, Schema } from "./common/contract.ts";
import { endPass } from "./ends.ts";
import { Memo } from "./engine/memo.ts";
import { QueryError, type Session, withSession } from "./engine/session.ts";
import { withFunctions } from "./engine/user_functions.ts";
import { Inputs } from "./inputs.ts";

/** The columns of recent passes, which are the same for all their partitions. */
const schemas = new Memo<Schema>(256);

/** Returns the result that the end of the pass describes. */
export async function runPass(pass: Pass, input: PassInput, { stage }: PassSettings): Promise<unknown> {
  using counter = new RowCounter();
  const counted = counter.timedStep(stage);
  return await withSession(pass.values, async (session) => {
    const { bytes } = taskMemory.nativeShare();
    taskMemory.reserve(bytes, () => `the DuckDB of a Table needs ${bytesText(bytes)}`);
    const inputs = new Inputs(session, true);
    try {
      return await attempt(session, pass, input, inputs, counted);
    } catch (error) {
      if (!(error instanceof QueryError && inputs.parsesText)) throw error;
      // The Bag's reader skips a bad row, or names its line. Any other error will come again.
      return await attempt(session, pass, input, new Inputs(session, false), counted);
    }
  });
}

async function attempt(
  session: Session,
  pass: Pass,
  input: PassInput,
  inputs: Inputs,
  counted: StepCounter,
): Promise<unknown> {
  const views: string[] = [];
  for (const [name, format] of Object.entries(pass.formats)) {
    views.push(`${name} as not materialized (${await inputs.query(format, input.data[name] ?? [])})`);
  }
  const query = views.length === 0 ? pass.sql : `with ${views.join(", ")} ${pass.sql}`;
  const key = toBytes([pass.sql, pass.formats, pass.values, inputs.pieceSchemas], "pass");
  const describe = () =>
    schemas.get(createHash("sha256").update(key).digest("hex"), () => session.describe(query));
  const end = () => endPass(session, { sql: query, describe }, pass, input, inputs.skipped);
  const [{ result, rows, summaries }, checksum] = await withFunctions(session, pass.functions, end)
    .finally(() => inputs.checkFiles());
  counted.add(rows);
  if (summaries === undefined) return result;
  return compareBy(summaries.reduce((total, one) => (total + one.checksum) | 0, checksum), result);
}
