/**
 * Runs graphs of many shapes alternately on clusters of this package and of Python's Dask, and compares their
 * results and times.
 *
 * `deno task bench graphs [NAME…] [--rounds N] [--protocol tls|tcp] [--json FILE]`; the names are those of
 * `graph.ts`.
 */

import { choiceFrom, UsageError, wholeNumber } from "../../cli/flags.ts";
import { pythonWithDask } from "../../tools/suites/interop.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { printLine } from "../../tools/common/run.ts";
import { makeCertificates, type Protocol } from "../clusters.ts";
import { GraphComparison, graphsTable, type Timing } from "./comparison.ts";
import { workloads } from "./graph.ts";
import { describeEnvironment } from "../report.ts";

/** Maximum number of tasks in a graph that also runs on Dask. Larger graphs would take it minutes. */
const DASK_TASKS = 20_000;

const { text, positional } = toolFlags(Deno.args, {
  rounds: { type: "string", value: "N", help: "How often each graph runs [3]" },
  protocol: { type: "string", value: "tls|tcp", help: "Only over this scheme" },
  json: { type: "string", value: "FILE", help: "Write all times to this file" },
}, true);
const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);
const protocols: readonly Protocol[] = text["protocol"] === undefined
  ? ["tls", "tcp"]
  : [choiceFrom("protocol", text["protocol"], ["tls", "tcp"])];
const names = positional.length === 0 ? Object.keys(workloads) : positional;
for (const name of names) {
  if (workloads[name] === undefined) {
    throw new UsageError(`There is no graph "${name}"; there are ${Object.keys(workloads).join(", ")}`);
  }
}

await using certificates = await makeCertificates();
const python = await pythonWithDask();
const [loadBefore = 0] = Deno.loadavg();

const timings: Timing[] = [];
/** Seconds by graph, protocol and kind. */
const seconds: Record<string, Record<string, Record<string, readonly number[]>>> = {};
await using comparison = new GraphComparison(certificates, python);
for (const name of names) {
  const isForDask = (workloads[name]?.graph().tasks.length ?? 0) <= DASK_TASKS;
  const kinds = isForDask ? ["deno", "python"] as const : ["deno"] as const;
  const entries = protocols.flatMap((protocol) => kinds.map((kind) => ({ name, kind, protocol, part: 1 })));
  printLine(name);
  for (const timing of await comparison.run(entries, rounds)) {
    timings.push(timing);
    ((seconds[name] ??= {})[timing.protocol] ??= {})[timing.kind] = timing.seconds;
  }
}

const table = graphsTable(timings);
const facts = `${await describeEnvironment(python)} Medians of ${rounds} alternating rounds; load before: ${
  loadBefore.toFixed(2)
}.`;
printLine(`\n${facts}\n\n${table}`);
if (text["json"] !== undefined) {
  await Deno.writeTextFile(text["json"], `${JSON.stringify({ facts, seconds }, null, 2)}\n`);
}
