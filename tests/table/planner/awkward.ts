/** Every statement with a feature of SQL that is hard to split, against one DuckDB. */

import { Folder } from "../../support/files/files.ts";
import { AWKWARD_STATEMENTS } from "../../support/table/awkward_statements.ts";
import { writeAwkwardTables } from "../../support/table/awkward_tables.ts";
import { TINY } from "../../support/table/database.ts";
import { openPlanner } from "../../support/table/planner.ts";

for (const [feature, statements] of Object.entries(AWKWARD_STATEMENTS)) {
  Deno.test(`The planner gives DuckDB's result for ${feature}`, async (t) => {
    using folder = new Folder();
    await writeAwkwardTables(folder.path);
    await using planner = await openPlanner(folder.path);
    for (const statement of statements) {
      await t.step(statement, async () => void await planner.compare(statement, TINY));
    }
  });
}
