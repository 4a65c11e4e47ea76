/**
 * All checks of a change: format, lint, types (also of the programs in the documentation), documentation of
 * the public API, layers, published files, and the tests.
 *
 * Run with `deno task test`. Arguments choose steps: `deno task test lint types`. `--slowest N` lists the N
 * test modules that took longest. `--folders comm,tests/tls` runs only the tests in these folders.
 *
 * @module
 */

import { delimiter, dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { wholeNumber } from "../cli/flags.ts";
import { checkCheckout } from "./arch.ts";
import { checkoutFiles, publishedFiles, readManifest, root } from "./package.ts";
import { toolFlags } from "./flags.ts";
import { run, say, TIME_LIMIT } from "./run.ts";
import { checkPublish } from "./stage.ts";
import { closingLine, type Counts, denoCounts, type ModuleTime, moduleTimes, none, sum } from "./summary.ts";
import { groupsOf, testModules } from "./test_groups.ts";

/** A step by name; it returns what it counted. */
type Step = readonly [name: string, run: (testModules: readonly string[]) => Promise<Counts>];

/** Steps at once, before the tests: each of them keeps one core busy. */
const LANES = 2;
/** Groups of test modules at once: one more than there are cores, since some of them wait for a while. */
const MODULES = Deno.env.get("DENO_JOBS") ?? String(navigator.hardwareConcurrency + 1);

const held: Counts = { ...none, passed: 1 };
const broke: Counts = { ...none, failed: 1 };

/** Returns a step that runs one command of deno, and passes if it ends with 0. */
function command(name: string, ...args: readonly string[]): readonly [string, () => Promise<Counts>] {
  return [name, async () => {
    const { code, output } = await run([Deno.execPath(), ...args], { cwd: root, quiet: true });
    if (code !== 0) say(output.trimEnd());
    return code === 0 ? held : broke;
  }];
}

function found(problems: readonly string[]): Counts {
  for (const problem of problems) say(problem);
  return problems.length === 0 ? held : broke;
}

async function documentation(): Promise<Counts> {
  const { exports } = await readManifest();
  const [, lint] = command("docs", "doc", "--lint", ...Object.values(exports));
  return await lint();
}

/**
 * Checks the types of the programs in README.md, in the guides, and in the comments of the published modules.
 * Tests run them.
 */
async function examples(): Promise<Counts> {
  const guides = (await checkoutFiles()).filter((path) => /^docs\/guides\/.*\.md$/.test(path));
  const modules = (await publishedFiles(await readManifest())).filter((path) => path.endsWith(".ts"));
  const [, check] = command(
    "examples",
    "check",
    "--no-lock",
    "--doc-only",
    "README.md",
    ...guides,
    ...modules,
  );
  return await check();
}

async function publish(): Promise<Counts> {
  const { problems, output, downloadFailure } = await checkPublish();
  if (problems.length > 0) say(output.trimEnd());
  else if (downloadFailure !== undefined) {
    say(`skipped: publish: ${downloadFailure}`);
    return { ...none, skipped: 1 };
  }
  return found(problems);
}

/** Modules that measure the whole process; no other one may run beside them. */
const ALONE = "_alone_test.ts";

/** How long each test module took. */
const times: ModuleTime[] = [];

/** Runs the modules that must be alone in their process, one by one. That leaves a core for other steps. */
async function testsAlone(modules: readonly string[]): Promise<Counts> {
  const alone = modules.filter((path) => path.endsWith(ALONE));
  return alone.length === 0 ? none : await testRun(...alone);
}

/** Runs all other test modules side by side. */
async function tests(modules: readonly string[]): Promise<Counts> {
  const others = modules.filter((path) => !path.endsWith(ALONE));
  if (others.length === 0) return none;
  // In the checkout: a program's lock file is looked for above its main module.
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
    const group = `${folder}/group_${String(i).padStart(2, "0")}.ts`; // no `_test`: it may be left behind
    await Deno.writeTextFile(group, modules.map((path) => `import "${new URL(path, root)}";\n`).join(""));
    return group;
  }));
}

/** A test fails if it leaves a timer, an operation or a resource open. Deno looks only if it is asked. */
const LEAKS = ["--sanitize-ops", "--sanitize-resources", "--preload", "tests/support/after_each.ts"] as const;

/** A child process that a test starts as `deno` is the same Deno as the test. */
const PATH = [dirname(Deno.execPath()), Deno.env.get("PATH") ?? ""].join(delimiter);

async function testRun(...args: readonly string[]): Promise<Counts> {
  const report = await Deno.makeTempFile({ prefix: "dask-tests-", suffix: ".xml" });
  try {
    // The step "types" checks them.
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
      env: { NO_COLOR: "1", DENO_JOBS: MODULES, PATH },
      limit: 45, // for a test that never yields: a busy machine takes several times as long as an idle one
    });
    times.push(...moduleTimes(await Deno.readTextFile(report)));
    const counts = denoCounts(output) ?? none;
    if (counts.passed + counts.failed === 0) {
      say("no test ran");
      return broke;
    }
    // A run can fail without a failed test, because of a leak or a module that doesn't load.
    return code !== 0 && counts.failed === 0 ? sum(counts, broke) : counts;
  } finally {
    await Deno.remove(report);
  }
}

const steps: readonly Step[] = [
  command("types", "check"),
  ["examples", examples],
  ["alone", testsAlone],
  ["publish", publish],
  command("format", "fmt", "--check"),
  command("lint", "lint"),
  command(
    "page",
    "check",
    "--no-lock",
    "--config",
    "comm/http/dashboard/browser.json",
    "comm/http/dashboard/page.js",
  ),
  ["docs", documentation],
  ["layers", async () => found((await checkCheckout()).problems)],
];

/** Runs one step, and says how it went. */
async function runStep([name, step]: Step, modules: readonly string[]): Promise<Counts> {
  const started = performance.now();
  const counts = await step(modules);
  const seconds = ((performance.now() - started) / 1000).toFixed(1);
  say(`== ${name}: ${counts.failed === 0 ? "ok" : "FAILED"}, ${seconds} s`);
  return counts;
}

async function main(args: readonly string[]): Promise<number> {
  const { text, positional } = toolFlags(args, {
    slowest: { type: "string", value: "N", help: "List the N test modules that took longest" },
    folders: { type: "string", value: "LIST", help: "Run only the tests in these folders, such as comm,rpc" },
  }, true);
  const folders = text["folders"]?.split(",");
  const modules = testModules(await checkoutFiles(), folders);
  const wanted = positional.length === 0 && folders !== undefined ? ["tests"] : positional;
  const slowest = wholeNumber("slowest", text["slowest"] ?? "0", 0, 10_000);
  const names = [...steps.map(([name]) => name), "tests"];
  const unknown = wanted.filter((name) => !names.includes(name));
  if (unknown.length > 0) {
    say(`no such step: ${unknown.join(", ")}; there are ${names.join(", ")}`);
    return 2;
  }
  const isWanted = (name: string) =>
    wanted.length === 0 || wanted.includes(name) || (name === "alone" && wanted.includes("tests"));
  let total = none;
  const waiting = steps.filter(([name]) => isWanted(name)).values();
  await Promise.all(Array.from({ length: LANES }, async () => {
    for (const step of waiting) {
      const counts = await runStep(step, modules);
      total = sum(total, counts);
    }
  }));
  // Not beside the others, which would make them slow.
  if (isWanted("tests")) total = sum(total, await runStep(["tests", tests], modules));
  times.sort((a, b) => b.seconds - a.seconds);
  for (const { module, seconds } of times.slice(0, slowest)) {
    say(`${seconds.toFixed(1).padStart(7)} s  ${module}`);
  }
  say("");
  say(closingLine(total));
  return total.failed === 0 ? 0 : 1;
}

if (import.meta.main) Deno.exit(await main(Deno.args));
