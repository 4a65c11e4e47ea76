/**
 * Runs statements on a cluster in this process, shows their plans, and compares their results with one
 * DuckDB's. Each argument is a statement, or with `--tpch` or `--tpcds` also the number of a query:
 *
 *     deno task query --tiny "select k, count(*) from a join b using (k) group by k"
 *     deno task query --tpcds --broadcast 10000 --partitions 4 51 97
 *
 * By default, the tables are those of `tests/support/table/awkward_tables.ts`.
 */

import { silenceLogs } from "../runtime/config/logging.ts";
import { overrideLimits } from "../collections/table/graph/limits.ts";
import { startCluster } from "../tests/support/clusters/cluster.ts";
import { Folder } from "../tests/support/files/files.ts";
import { writeAwkwardTables } from "../tests/support/table/awkward_tables.ts";
import { openDatabase, TINY } from "../tests/support/table/database.ts";
import { tpcBenchmark } from "../tests/support/table/tpc.ts";
import { toolFlags } from "./common/flags.ts";
import { printLine } from "./common/run.ts";

const { on, text, positional } = toolFlags(Deno.args, {
  tpch: { type: "boolean", help: "Use the tables of TPC-H. Without arguments, run all its queries" },
  tpcds: { type: "boolean", help: "The same for TPC-DS" },
  scale: { type: "string", value: "FACTOR", help: "Their scale factor. Default: that of the tests" },
  seed: { type: "string", value: "N", help: "The TABLE_SEED of the awkward tables. Default: 0" },
  tiny: { type: "boolean", help: `Use the limits ${JSON.stringify(TINY)}` },
  broadcast: { type: "string", value: "BYTES", help: "The largest relation that is sent to all tasks" },
  partitions: { type: "string", value: "N", help: "The number of partitions of each shuffle" },
  plan: { type: "boolean", help: "Show the statement and its plan. Default: on; --no-plan turns it off" },
}, true);

const name = (["tpch", "tpcds"] as const).find((name) => on[name]);
const benchmark = name && await tpcBenchmark(name, text["scale"] ? Number(text["scale"]) : undefined);
const queries = benchmark?.queries ?? new Map<number, string>();
using _logs = silenceLogs("warning");
using folder = new Folder();
if (benchmark === undefined) await writeAwkwardTables(folder.path, Number(text["seed"] ?? 0));
await using cluster = await startCluster();
using database = await openDatabase(cluster.client, benchmark?.folder ?? folder.path);
using _limits = overrideLimits({
  ...on["tiny"] && TINY,
  ...text["broadcast"] && { broadcastBytes: Number(text["broadcast"]) },
  ...text["partitions"] && { partitions: Number(text["partitions"]) },
});

for (const given of positional.length > 0 ? positional : queries.keys()) {
  const statement = queries.get(Number(given)) ?? `${given}`;
  try {
    if (on["plan"] !== false) printLine(`${statement}\n\n${await database.query(statement).explain()}\n`);
    const { rows } = await database.compare(statement, {});
    printLine(`EQUAL (${rows.length} rows): ${given}`);
  } catch (error) {
    printLine(`FAILED: ${given}\n${Deno.inspect(error)}\n`);
    Deno.exitCode = 1;
  }
}
