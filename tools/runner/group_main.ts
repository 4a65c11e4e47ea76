/**
 * The module that `deno test` runs for a group of test modules. It imports them, gives each test a time
 * limit, for which Deno has no default, and logs what runs, so that a crash can be blamed on its test.
 */

import { appendFileSync, readFileSync } from "node:fs";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";
import { type Activity, type GroupPlan, PLAN_VARIABLE } from "./group_plan.ts";

/** The property of a test's function that names the place to show for it, instead of this wrapper. */
const LOCATION = Symbol.for("Deno.test.location");

/** Name of the test that fails for a module that can't be imported. */
const LOADS = "The module loads";

const plan: GroupPlan = JSON.parse(Deno.env.get(PLAN_VARIABLE) ?? "");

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
  return Object.assign({}, ...parts);
}

/** The tests that have yet to start, in Deno's order. Its hooks are not told which test they run for. */
const waiting: Omit<Activity, "cpu">[] = [];
const register = Deno.test;

/** Imports a module, and registers its tests from the one at position `first`. */
async function load(module: string, first: number): Promise<void> {
  const url = pathToFileURL(module).href;
  let count = 0;
  const wrapper = (...args: readonly unknown[]): void => {
    const definition = toDefinition(args);
    const test = { name: definition.name, index: count++ };
    if (test.index < first || !(test.name.includes(plan.filter) || test.name === LOADS)) return;
    const frames = new Error().stack?.match(/file:\S+:\d+:\d+/g) ?? [];
    const fn = (t: Deno.TestContext) => definition.fn(t);
    const location = frames.find((frame) => fileURLToPath(frame).startsWith(fileURLToPath(url)));
    register({ timeout: plan.timeout, ...definition, fn: Object.assign(fn, { [LOCATION]: location }) });
    if (definition.ignore !== true) waiting.push({ module, test });
  };
  Object.assign(Deno, { test: Object.assign(wrapper, register) });
  begin({ module });
  await import(url).catch((error) => wrapper(LOADS, () => Promise.reject(error)));
}

register.beforeEach(() => begin(waiting.shift() ?? {}));
register.afterAll(() => begin({}));
for (const [i, module] of plan.modules.entries()) await load(module, i === 0 ? plan.done : 0);
