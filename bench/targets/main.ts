/**
 * Measures every target of `docs/performance.md`, beside Python's Dask where the target is a ratio. Prints
 * each row when it has it, and writes it to that page at once; in the end prints the whole table.
 *
 * `deno task bench:targets [ROW…] [--quick] [--tables] [--json FILE] [--no-write]`. The exit code is 1 if a
 * row could not be measured, not if a target is missed. Only for Linux.
 *
 * @module
 */

import { setLogLevel } from "../../config/logging.ts";
import { toolFlags } from "../../tools/flags.ts";
import { pythonWithDask } from "../../tools/interop.ts";
import { say } from "../../tools/run.ts";
import { makeCertificates } from "../clusters.ts";
import { aroundSection, circumstances, PAGE, remember, replaceSection } from "../report.ts";
import { calls } from "./calls.ts";
import { costs } from "./costs.ts";
import type { Family, Row, Setting } from "./family.ts";
import { firstTasks } from "./first_tasks.ts";
import { graphs } from "./graphs.ts";
import { type Line, markdownOf, sectionOf, tableOf, verdictOf } from "./judge.ts";
import { roles } from "./roles.ts";
import { stateMachine } from "./state_machine.ts";

/** The state machine comes last, because it leaves this process with a large heap. */
const FAMILIES: readonly Family[] = [graphs, calls, firstTasks, costs, roles, stateMachine];

/** Returns the lines of a row, or one that says why there are none. */
async function attempt(row: Row): Promise<Line[]> {
  try {
    return await row();
  } catch (error) {
    say(Deno.inspect(error));
    // The message may have paths of this machine, so it is not for the page.
    return [{ what: "the measurement failed", target: "", readings: "the run printed why" }];
  }
}

async function main(): Promise<number> {
  const { text, on, positional } = toolFlags(Deno.args, {
    quick: { type: "boolean", help: "Tiny sizes, once each; writes nothing" },
    tables: { type: "boolean", help: "Also measure what the tables of bench and bench:schedulers need" },
    json: { type: "string", value: "FILE", help: "Write the rows to this file" },
    write: { type: "boolean", help: "Write the table to docs/performance.md [on]" },
  }, true);
  setLogLevel("distributed", "error");
  const isQuick = on["quick"] ?? false;
  await using certificates = await makeCertificates();
  await using cleanup = new AsyncDisposableStack();
  const common = {
    isQuick,
    rounds: isQuick ? 1 : 3,
    writes: !isQuick && on["write"] !== false,
    fillsTables: on["tables"] ?? false,
    python: await pythonWithDask(),
    certificates,
    loadBefore: Deno.loadavg()[0] ?? 0,
  };
  const order = FAMILIES.flatMap((family) => Object.keys(family({ ...common, wanted: new Set() }, cleanup)));
  const unknown = positional.find((name) => !order.includes(name));
  if (unknown !== undefined) {
    say(`There is no row "${unknown}"; there are ${order.join(", ")}`);
    return 2;
  }
  const setting: Setting = { ...common, wanted: new Set(positional.length === 0 ? order : positional) };
  const facts = `${await circumstances(setting.python)} Medians of at least ${setting.rounds}, in turn; ` +
    `load before: ${setting.loadBefore.toFixed(2)}.`;
  say(isQuick ? "A trial: sizes are far below those in the names of rows, and numbers mean nothing." : facts);

  const measured = new Map<string, Line[]>();
  const [, old] = await aroundSection(PAGE, "targets");
  const begin = performance.now();
  for (const family of FAMILIES) {
    await using stack = new AsyncDisposableStack();
    for (const [name, row] of Object.entries(family(setting, stack))) {
      if (!setting.wanted.has(name)) continue;
      const lines = await attempt(row);
      measured.set(name, lines);
      for (const line of lines) say(markdownOf(name, line));
      say(`  after ${((performance.now() - begin) / 1000).toFixed(0)} s`);
      if (setting.writes) await replaceSection(PAGE, "targets", sectionOf(order, measured, facts, old));
    }
  }

  say(`\n${tableOf(order, measured)}`);
  const rows = Object.fromEntries(
    measured.entries().map((
      [name, lines],
    ) => [name, lines.map((line) => ({ ...line, verdict: verdictOf(line) }))]),
  );
  if (text["json"] !== undefined) {
    await Deno.writeTextFile(text["json"], `${JSON.stringify({ facts, rows }, null, 2)}\n`);
  }
  if (setting.writes) {
    await remember("targets", facts, rows);
    say("\nwritten to docs/performance.md");
  }
  return Object.values(rows).flat().some(({ verdict }) => verdict === "not measured") ? 1 : 0;
}

Deno.exit(await main());
