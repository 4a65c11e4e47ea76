/**
 * Entry point of `deno task test [NAME...]`. Without a name, it runs the suite `unit`.
 * `deno task test --help` lists the checks and suites; `test_suites.ts` defines the suites.
 */

import { fileURLToPath } from "node:url";
import { wholeNumber } from "../cli/flags/flags.ts";
import { MANUAL_PAGES } from "./docs/manual_pages.ts";
import { gateModules } from "./common/commit_sample.ts";
import { checkoutFiles, publishedFiles, readManifest, root } from "./common/package.ts";
import { toolFlags } from "./common/flags.ts";
import { pathWithDeno, printLine, run, TEST_SILENCE_MINUTES, TIME_LIMIT } from "./common/run.ts";
import { checkPublish } from "./release/publish.ts";
import { listNames, runSubcommand, USAGE_ERROR } from "./common/subcommands.ts";
import {
  closingLine,
  type Counts,
  denoCounts,
  type ModuleTime,
  moduleTimes,
  none,
  notesIn,
  progressReader,
  skipsIn,
  sum,
} from "./common/summary.ts";
import { groupsOf, testModules } from "./suites/test_groups.ts";
import { MODULE_SUITES, PROGRAM_SUITES, suiteOf } from "./suites/test_suites.ts";

/** A named part of a run, which returns its counts. */
type Step = readonly [name: string, run: () => Promise<Counts>];

/** Number of static checks that run in parallel. Each keeps one core busy. */
const LANES = 2;
/**
 * Number of test groups that run in parallel: one more than there are cores, because some tests mostly wait.
 */
const MODULES = Deno.env.get("DENO_JOBS") ?? String(navigator.hardwareConcurrency + 1);

const PASSED: Counts = { ...none, passed: 1 };
const FAILED: Counts = { ...none, failed: 1 };

/** Runs `deno` with `args`, and prints its output only if it fails. */
async function deno(...args: readonly string[]): Promise<Counts> {
  const { code, output } = await run([Deno.execPath(), ...args], { cwd: root, quiet: true });
  if (code !== 0) printLine(output.trimEnd());
  return code === 0 ? PASSED : FAILED;
}

function found(problems: readonly string[]): Counts {
  for (const problem of problems) printLine(problem);
  return problems.length === 0 ? PASSED : FAILED;
}

async function documentation(): Promise<Counts> {
  const { exports } = await readManifest();
  return await deno("doc", "--lint", ...Object.values(exports));
}

/**
 * Type-checks the examples in README.md, the manual and the docstrings of published modules. The tests in
 * `tests/docs/` run them.
 */
async function examples(): Promise<Counts> {
  const pages = MANUAL_PAGES.map((name) => `docs/${name}`);
  const modules = (await publishedFiles(await readManifest())).filter((path) => path.endsWith(".ts"));
  return await deno("check", "--no-lock", "--doc-only", "README.md", ...pages, ...modules);
}

async function publish(): Promise<Counts> {
  const { problems, output, downloadFailure } = await checkPublish();
  if (problems.length > 0) printLine(output.trimEnd());
  else if (downloadFailure !== undefined) {
    printLine(`skipped: publish: ${downloadFailure}`);
    return { ...none, skipped: 1 };
  }
  return found(problems);
}

/**
 * Suffix of test modules that measure the whole process, and so must not run in parallel with other modules.
 */
const ALONE = "_alone_test.ts";

/** How long each test module took. */
const times: ModuleTime[] = [];

/** Runs the `*_alone_test.ts` modules one at a time, which leaves a core for the static checks. */
async function testsAlone(modules: readonly string[]): Promise<Counts> {
  const alone = modules.filter((path) => path.endsWith(ALONE));
  return alone.length === 0 ? none : await testRun(...alone);
}

/** Runs all other test modules in parallel. */
async function tests(modules: readonly string[]): Promise<Counts> {
  const others = modules.filter((path) => !path.endsWith(ALONE));
  if (others.length === 0) return none;
  // The groups must be inside the checkout, because Deno looks for the lock file above the main module.
  const cache = fileURLToPath(new URL(".cache", root));
  await Deno.mkdir(cache, { recursive: true });
  const folder = await Deno.makeTempDir({ dir: cache, prefix: "tests-" });
  try {
    return await testRun("--parallel", ...await writeGroups(folder, groupsOf(others)));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Writes a module for each group, which imports its test modules. Returns their paths. */
function writeGroups(folder: string, groups: readonly (readonly string[])[]): Promise<string[]> {
  return Promise.all(groups.map(async (modules, i) => {
    const group = `${folder}/group_${String(i).padStart(2, "0")}.ts`; // not `_test.ts`: a crash may leave it
    await Deno.writeTextFile(group, modules.map((path) => `import "${new URL(path, root)}";\n`).join(""));
    return group;
  }));
}

/**
 * Flags that make a test fail if it leaks a timer, an operation or a resource. Deno does not check by
 * default.
 */
const LEAKS = ["--sanitize-ops", "--sanitize-resources", "--preload", "tests/support/after_each.ts"] as const;

/** Number of passed tests between two lines of progress. */
const PROGRESS = 250;

/**
 * Runs `deno test`. Many tests provoke errors, which the roles log, so its output is printed only if it
 * fails.
 */
async function testRun(...args: readonly string[]): Promise<Counts> {
  const report = await Deno.makeTempFile({ prefix: "dask-tests-", suffix: ".xml" });
  try {
    // `--no-check`, because the step "types" checks the types.
    const command = [
      Deno.execPath(),
      "test",
      "-A",
      "--no-check",
      ...LEAKS,
      ...TIME_LIMIT,
      `--junit-path=${report}`,
      ...args,
    ] as const;
    const { code, output } = await run(command, {
      cwd: root,
      env: { NO_COLOR: "1", DENO_JOBS: MODULES, PATH: pathWithDeno() },
      onLine: progressReader(PROGRESS, printLine),
      silenceLimit: TEST_SILENCE_MINUTES,
    });
    times.push(...moduleTimes(await Deno.readTextFile(report)));
    const counts = denoCounts(output) ?? none;
    const remarks = [...notesIn(output), ...skipsIn(output).map((name) => `skipped: ${name}`)];
    for (const line of code === 0 && counts.failed === 0 ? remarks : [output.trimEnd()]) printLine(line);
    if (code === 0 && counts.failed > 0) printLine('the output above has an "Uncaught" error');
    if (counts.passed + counts.failed === 0) {
      printLine("no test ran");
      return FAILED;
    }
    // A run can fail without a failed test, because of a leak or a module that doesn't load.
    return code !== 0 && counts.failed === 0 ? sum(counts, FAILED) : counts;
  } finally {
    await Deno.remove(report);
  }
}

function dashboardTypes(): Promise<Counts> {
  const folder = "scheduler/http/page";
  return deno("check", "--no-lock", "--config", `${folder}/browser.json`, `${folder}/page.js`);
}

/** Lints the package by its own rules, and the stand-alone programs, which print, by Deno's default rules. */
async function lint(): Promise<Counts> {
  const programs = [
    "--no-config",
    "--rules-exclude=no-unversioned-import",
    "examples",
    "bench/jobs",
    "bench/peers",
  ];
  return sum(await deno("lint"), await deno("lint", ...programs));
}

/** The static checks, by name. The slow ones come first, so that both lanes finish at about the same time. */
const CHECKS = {
  types: { help: "Types of all modules", run: () => deno("check") },
  examples: { help: "Types of the examples in README.md, the manual and docstrings", run: examples },
  publish: { help: "A dry run of publishing", run: publish },
  arch: { help: "Import layers, purity and line width", run: () => deno("run", "-A", "tools/arch.ts") },
  lint: { help: "deno lint", run: lint },
  format: { help: "deno fmt --check", run: () => deno("fmt", "--check") },
  page: { help: "Types of the dashboard's scripts", run: dashboardTypes },
  docs: { help: "Docstrings of the public API", run: documentation },
} as const;

const USAGE = `Usage: deno task test [NAME...] [--folders LIST] [--slowest N]

Without a name, runs the suite \`unit\`. \`bash .ci/run\` runs all checks and suites.

Static checks (\`static\` runs them all):
${listNames(CHECKS)}

Suites:
${listNames(MODULE_SUITES)}

Suites that run one at a time, with options of their own (deno task test NAME [OPTIONS]):
${listNames(PROGRAM_SUITES)}

Options:
  --folders LIST  Run only the tests in these folders or files, such as comm,tests/tls
  --slowest N     List the N test modules that took longest`;

/** Runs one step, and prints its result and duration. */
async function runStep([name, step]: Step): Promise<Counts> {
  const started = performance.now();
  const counts = await step();
  const seconds = ((performance.now() - started) / 1000).toFixed(1);
  printLine(`== ${name}: ${counts.failed === 0 ? "ok" : "FAILED"}, ${seconds} s`);
  return counts;
}

/** Returns the test modules that the suite names and `--folders` select. */
async function selectModules(names: readonly string[], folders: string | undefined): Promise<string[]> {
  const modules = testModules(await checkoutFiles(), folders?.split(","));
  const suites = names.filter((name) => Object.hasOwn(MODULE_SUITES, name));
  if (suites.length === 0 && folders !== undefined) return modules;
  const selected = modules.filter((path) => suites.includes(suiteOf(path)));
  if (suites.length > 0 && selected.length === 0) {
    throw new Error(`The folders ${folders} have no tests of the suite ${suites.join(" or ")}`);
  }
  return folders === undefined ? gateModules(selected) : selected;
}

async function main(args: readonly string[]): Promise<number> {
  const programSuite = Object.entries(PROGRAM_SUITES).find(([name]) => name === args[0])?.[1];
  if (programSuite !== undefined) return await runSubcommand(programSuite, args.slice(1));
  if (args.includes("--help")) {
    printLine(USAGE);
    return 0;
  }
  const { text, positional } = toolFlags(args, {
    slowest: { type: "string", value: "N", help: "List the N test modules that took longest" },
    folders: { type: "string", value: "LIST", help: "Run only the tests in these folders or files" },
  }, true);
  const slowest = wholeNumber("slowest", text["slowest"] ?? "0", 0, 10_000);
  const asked = positional.flatMap((name) => name === "static" ? Object.keys(CHECKS) : [name]);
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

  const steps = Object.entries(CHECKS)
    .filter(([name]) => names.includes(name))
    .map(([name, { run }]): Step => [name, run]);
  if (modules.length > 0) {
    printLine(`Test modules: ${modules.length}`);
    steps.unshift(["alone", () => testsAlone(modules)]);
  }
  let total = none;
  const waiting = steps.values();
  await Promise.all(Array.from({ length: LANES }, async () => {
    for (const step of waiting) {
      const counts = await runStep(step);
      total = sum(total, counts);
    }
  }));
  // After the static checks, whose load would slow the tests down.
  if (modules.length > 0) total = sum(total, await runStep(["tests", () => tests(modules)]));
  times.sort((a, b) => b.seconds - a.seconds);
  for (const { module, seconds } of times.slice(0, slowest)) {
    printLine(`${seconds.toFixed(1).padStart(7)} s  ${module}`);
  }
  printLine("");
  printLine(closingLine(total));
  return total.failed === 0 ? 0 : 1;
}

if (import.meta.main) Deno.exit(await main(Deno.args));
