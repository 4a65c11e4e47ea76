/**
 * Entry point of `deno task test [NAME...]`. Without a name, it runs the suite `unit`.
 * `deno task test --help` lists the checks and suites; `suites/test_suites.ts` defines the suites.
 */

import { wholeNumber } from "../cli/flags/flags.ts";
import { toolFlags } from "./common/flags.ts";
import { checkoutFiles } from "./common/package.ts";
import { printLine } from "./common/run.ts";
import { listNames, runSubcommand, USAGE_ERROR } from "./common/subcommands.ts";
import { closingLine } from "./common/summary.ts";
import { moduleReport } from "./runner/module_report.ts";
import { runSuites } from "./runner/run_suites.ts";
import { modulesIn } from "./runner/test_groups.ts";
import { CHECKS } from "./suites/static_checks.ts";
import { isTestModule, MODULE_SUITES, PROGRAM_SUITES, suiteOf } from "./suites/test_suites.ts";

/** Names that stand for several others. */
const ALIASES = new Map([["static", Object.keys(CHECKS)], ["modules", Object.keys(MODULE_SUITES)]]);

const USAGE = `Usage: deno task test [NAME...] [--folders LIST] [--filter TEXT] [--slowest N]

Without a name, runs the suite \`unit\`. \`bash .ci/run\` is the gate.

Static checks (\`static\` runs them all):
${listNames(CHECKS)}

Suites of test modules (\`modules\` runs them all):
${listNames(MODULE_SUITES)}

Suites that run one at a time, with options of their own (deno task test NAME [OPTIONS]):
${listNames(PROGRAM_SUITES)}

Options:
  --folders LIST  Run only the tests in these folders or files, such as comm,tests/tls
  --filter TEXT   Run only the tests whose name contains this text
  --slowest N     List the N test modules that took the most CPU time`;

/** Returns the test modules that the suite names and `--folders` select. */
async function selectModules(names: readonly string[], folders: string | undefined): Promise<string[]> {
  const all = (await checkoutFiles()).filter(isTestModule);
  const modules = folders === undefined ? all : modulesIn(all, folders.split(","));
  const suites = names.filter((name) => Object.hasOwn(MODULE_SUITES, name));
  if (suites.length === 0 && folders !== undefined) return modules;
  const selected = modules.filter((path) => suites.includes(suiteOf(path)));
  if (suites.length > 0 && selected.length === 0) {
    throw new Error(`The folders ${folders} have no tests of the suite ${suites.join(" or ")}`);
  }
  return selected;
}

async function main(args: readonly string[]): Promise<number> {
  const programSuite = Object.entries(PROGRAM_SUITES).find(([name]) => name === args[0])?.[1];
  if (programSuite !== undefined) return await runSubcommand(programSuite, args.slice(1));
  if (args.includes("--help")) {
    printLine(USAGE);
    return 0;
  }
  const { text, positional } = toolFlags(args, {
    slowest: { type: "string", value: "N", help: "List the N test modules that took the most CPU time" },
    folders: { type: "string", value: "LIST", help: "Run only the tests in these folders or files" },
    filter: { type: "string", value: "TEXT", help: "Run only the tests whose name contains this text" },
  }, true);
  const slowest = wholeNumber("slowest", text["slowest"] ?? "0", 0, 10_000);
  const asked = positional.flatMap((name) => ALIASES.get(name) ?? [name]);
  const unknown = asked.find((name) => !Object.hasOwn({ ...CHECKS, ...MODULE_SUITES }, name));
  if (unknown !== undefined) {
    const isProgram = Object.hasOwn(PROGRAM_SUITES, unknown);
    printLine(
      `${isProgram ? `The suite ${unknown} must be the only name` : `Unknown name "${unknown}"`}\n\n${USAGE}`,
    );
    return USAGE_ERROR;
  }
  const isDefault = positional.length === 0 && text["folders"] === undefined;
  const names = isDefault ? ["unit"] : asked;
  const modules = await selectModules(names, text["folders"]);
  const checks = Object.entries(CHECKS)
    .filter(([name]) => names.includes(name))
    .map(([name, { run }]) => [name, run] as const);

  const { counts, cpuSeconds } = await runSuites({ checks, modules, filter: text["filter"] ?? "" });
  printLine("");
  if (modules.length > 0) { for (const line of moduleReport(modules, cpuSeconds, slowest)) printLine(line); }
  const isEmpty = counts.passed + counts.failed + counts.skipped === 0;
  if (isEmpty) printLine("No test ran");
  printLine(closingLine(isEmpty ? { ...counts, failed: 1 } : counts));
  return counts.failed === 0 && !isEmpty ? 0 : 1;
}

if (import.meta.main) Deno.exit(await main(Deno.args));
