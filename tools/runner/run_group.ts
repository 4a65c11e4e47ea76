/**
 * Runs a group of test modules in a `deno test` process. A test that fails or hangs may leave timers and
 * sockets behind, which would fail later tests. So the process stops at the first failure, and a new one
 * continues with the next test.
 */

import { fileURLToPath } from "node:url";
import { root } from "../common/package.ts";
import { pathWithDeno, run, TEST_SILENCE_MINUTES } from "../common/run.ts";
import { type Counts, denoCounts, none, notesIn, skipsIn, sum } from "../common/summary.ts";
import { type Activity, type GroupPlan, PLAN_VARIABLE } from "./group_plan.ts";

/** Minutes that a test may take. The longest takes about one on an idle machine. */
const TEST_MINUTES = 10;

/** Flags that make a test fail if it leaks a timer, an operation or a resource. */
const LEAK_CHECKS = ["--sanitize-ops", "--sanitize-resources", "--preload", "tests/support/after_each.ts"];

/** How the modules of a group are run. */
export interface GroupOptions {
  /** Additional environment variables. */
  readonly env?: Readonly<Record<string, string>>;
  /** A command that runs the command in its further arguments. */
  readonly wrapper?: readonly [string, ...string[]];
  /** Whether a test fails if it leaks a timer, an operation or a resource. Default: false. */
  readonly checksLeaks?: boolean;
  /** Only tests whose name contains this text run. Default: all. */
  readonly filter?: string;
  /** Milliseconds after which a test fails. Default: ten minutes. */
  readonly timeout?: number;
}

/** The outcome of a group. */
export interface GroupResult {
  /** Number of tests by result. */
  readonly counts: Counts;
  /** The lines to print: notes, skips, and the name and output of each failure. */
  readonly lines: readonly string[];
  /** CPU seconds of each module of which a test has run, with those of its child processes. */
  readonly cpuSeconds: ReadonlyMap<string, number>;
}

/** What one process did. */
interface Attempt {
  readonly code: number;
  readonly output: string;
  readonly activities: readonly Activity[];
}

async function attempt(modules: readonly string[], done: number, options: GroupOptions): Promise<Attempt> {
  const { env, wrapper = [], checksLeaks = false, filter = "", timeout = TEST_MINUTES * 60_000 } = options;
  const folder = await Deno.makeTempDir({ prefix: "dask-tests-" });
  try {
    const plan: GroupPlan = { modules, done, filter, timeout, log: `${folder}/activities.jsonl` };
    await Deno.writeTextFile(plan.log, "");
    // Deno adds to its lock file whatever a test loads, such as DuckDB.
    await Deno.copyFile(new URL("deno.lock", root), `${folder}/deno.lock`);
    const flags = ["-A", "--no-check", "--fail-fast", `--lock=${folder}/deno.lock`];
    const main = fileURLToPath(new URL("group_main.ts", import.meta.url));
    // A module that runs alone is the main module, as under a plain `deno test`.
    const entry = modules.length === 1 ? ["--preload", main, ...modules] : [main];
    const command = [Deno.execPath(), "test", ...flags, ...checksLeaks ? LEAK_CHECKS : [], ...entry] as const;
    const { code, output } = await run([...wrapper, ...command], {
      cwd: root,
      env: { ...env, NO_COLOR: "1", PATH: pathWithDeno(), [PLAN_VARIABLE]: JSON.stringify(plan) },
      quiet: true,
      silenceLimit: TEST_SILENCE_MINUTES,
    });
    const lines = (await Deno.readTextFile(plan.log)).split("\n").slice(0, -1);
    return { code, output, activities: lines.map((line) => JSON.parse(line)) };
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Returns the output from the start of the test `name`. The earlier tests passed, and their logs mislead. */
function outputFrom(output: string, name: string | undefined): string {
  return output.slice(name === undefined ? 0 : output.indexOf(`\n${name} ...`) + 1).trimEnd();
}

/** Runs the tests of `modules`, whose paths are absolute or from the checkout's root. */
export async function runGroup(modules: readonly string[], options: GroupOptions = {}): Promise<GroupResult> {
  let counts = none;
  const lines: string[] = [];
  const cpuSeconds = new Map<string, number>();
  let [remaining, done] = [modules, 0];
  while (remaining.length > 0) {
    const { code, output, activities } = await attempt(remaining, done, options);
    const tests = activities.filter(({ test }) => test !== undefined);
    for (const [i, { module, cpu }] of activities.entries()) {
      if (module === undefined || !tests.some((test) => test.module === module)) continue;
      cpuSeconds.set(module, (cpuSeconds.get(module) ?? 0) + (activities[i + 1]?.cpu ?? cpu) - cpu);
    }
    const closing = denoCounts(output);
    const hasFailed = code !== 0 || closing?.failed !== 0;
    const skips = skipsIn(output);
    const passed = closing?.passed ?? Math.max(tests.length - 1, 0);
    counts = sum(counts, { passed, failed: hasFailed ? 1 : 0, skipped: skips.length });
    lines.push(...notesIn(output), ...skips.map((name) => `skipped: ${name}`));
    if (!hasFailed) break;

    const { module, test } = tests.at(-1) ?? activities.at(-1) ?? {};
    if (code === 0 || module === undefined) {
      // Deno did not start, a hook failed before the first test, or Deno only printed an uncaught error.
      lines.push(`failed: ${remaining.join(", ")}: an error outside of the tests`, output.trimEnd());
      break;
    }
    lines.push(
      `failed: ${module}: ${test?.name ?? "it hangs or crashes while it loads"}`,
      outputFrom(output, test?.name),
    );
    if (test !== undefined) done = test.index + 1;
    else remaining = remaining.filter((other) => other !== module);
  }
  return { counts, lines, cpuSeconds };
}
