/**
 * The module that `deno test` runs for a group of test modules. It imports them, gives each test a time
 * limit, for which Deno has no default, and logs what runs, so that a crash can be blamed on its test.
 */

import { appendFileSync, readFileSync } from "node:fs";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { type Activity, type GroupPlan, PLAN_VARIABLE } from "./group_plan.ts";

/** The property of a test's function that names the place to show for it, instead of this wrapper. */
const LOCATION = Symbol.for("Deno.test.location");

/** Name of the test that fails for a module that can't be imported. */
const LOADS = "The module loads";

/** For a test that uses `tests/support/clusters/shared_cluster.ts`, whose cluster outlives it. */
const NO_LEAK_CHECKS = { sanitizeOps: false, sanitizeResources: false };

const plan: GroupPlan = JSON.parse(Deno.env.get(PLAN_VARIABLE) ?? "");
const register = Deno.test;

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  if (Deno.build.os !== "linux") return (user + system) / 1e6;
  // The fields `cutime` and `cstime`, in hundredths of a second. The second field may contain spaces.
  const fields = readFileSync("/proc/self/stat", "utf8").replace(/^.*\) /s, "").split(" ");
  return (user + system) / 1e6 + (Number(fields[13]) + Number(fields[14])) / 100;
}

function begin(activity: Omit<Activity, "cpu">): void {
  appendFileSync(plan.log, `${JSON.stringify({ ...activity, cpu: cpuSeconds() })}\n`);
}

/** Turns the arguments of any overload of `Deno.test` into a definition. */
function toDefinition(args: readonly unknown[]): Deno.TestDefinition {
  const parts = args.map((arg) =>
    typeof arg === "string" ? { name: arg } : typeof arg === "function" ? { fn: arg } : arg
  );
  const definition: Deno.TestDefinition = Object.assign({}, ...parts);
  return { ...definition, name: definition.name ?? definition.fn.name };
}

/** Rethrows an error. Deno would print neither of the two errors in a failure of `using`. */
function rethrow(error: unknown): never {
  if (!(error instanceof SuppressedError)) throw error;
  throw new AggregateError([error.suppressed, error.error], "The test failed, and so did its clean-up");
}

/** Stands for the ways to define a test that would get past the runner. */
function refuse(): never {
  throw new TypeError(
    "The runner has no `each`, `ignore()` or `only`: use a loop, `ignore: true` or --filter",
  );
}

/** Imports a module, and returns its tests. */
async function load(module: string): Promise<{ module: string; definition: Deno.TestDefinition }[]> {
  const url = pathToFileURL(module).href;
  const definitions: Deno.TestDefinition[] = [];
  const collect = (...args: readonly unknown[]): void => {
    const definition = toDefinition(args);
    if (definition.only === true) refuse();
    const frames = new Error().stack?.match(/file:\S+:\d+:\d+/g) ?? [];
    const location = frames.find((frame) => frame.startsWith(url));
    const run = (t: Deno.TestContext) => Promise.try(definition.fn, t).catch(rethrow);
    const fn = Object.assign(run, { [LOCATION]: location });
    const leaks = String(definition.fn).includes("sharedCluster(") && NO_LEAK_CHECKS;
    if (definition.name.includes(plan.filter)) definitions.push({ ...definition, ...leaks, fn });
  };
  Object.assign(Deno, {
    test: Object.assign(collect, register, { each: refuse, ignore: refuse, only: refuse }),
  });
  begin({ module });
  await import(url).catch((error) => definitions.push({ name: LOADS, fn: () => Promise.reject(error) }));
  return definitions.map((definition) => ({ module, definition }));
}

const tests = [];
for (const module of plan.modules) tests.push(...await load(module));
Object.assign(Deno, { test: register }); // which refuses a test that is defined too late
begin({});
// What a test without leak checks leaves running would fail a later one that has them.
const isUnchecked = ({ sanitizeOps }: Deno.TestDefinition): number => Number(sanitizeOps === false);
tests.sort((a, b) => isUnchecked(a.definition) - isUnchecked(b.definition));

/** The tests that have yet to start. Deno's hooks are not told which test they run for. */
const waiting: Omit<Activity, "cpu">[] = [];
for (const [index, { module, definition }] of [...tests.entries()].slice(plan.done)) {
  register({ timeout: plan.timeout, ...definition });
  if (definition.ignore !== true) waiting.push({ module, test: { name: definition.name, index } });
}
register.beforeEach(() => begin(waiting.shift() ?? {}));
register.afterAll(() => begin({}));
