import { assertEquals, assertMatch } from "@std/assert";
import { deserializeValue } from "../../../../protocol/values/serialize.ts";
import { Harness, success } from "../../../../tests/support/worker/executor_harness.ts";
import { LogWatch } from "../../../../tests/support/logs.ts";
import type { Executor } from "../../executor.ts";

/** A task. Changes a part of array iteration, unless `how` is `"keep"`, and returns `[42]`. */
function changeIteration(part: string, how: string, when: string): unknown {
  const change = () => {
    const owner = part === "next" ? Object.getPrototypeOf([].values()) : Array.prototype;
    const key = part === "next" ? "next" : Symbol.iterator;
    const endAtOnce = () => ({ done: true, next: () => ({ done: true }) });
    const fail = () => {
      throw new Error("the task's getter");
    };
    if (how === "delete") Reflect.deleteProperty(owner, key);
    if (how === "replace") Reflect.set(owner, key, endAtOnce);
    if (how === "getter") Reflect.defineProperty(owner, key, { get: fail });
    return [42];
  };
  if (when === "after an await") return Promise.resolve().then(change);
  if (when === "at once") return change();
  return new Promise((resolve) => {
    setTimeout(() => resolve([42]), 0);
    change();
  });
}

/** A task that needs array iteration, also to receive its arguments. */
const total = (...lists: number[][]) => Math.max(...lists.map(([first = 0, second = 0]) => first + second));

const NAMES = {
  iterator: /changed Array\.prototype\[Symbol\.iterator\]/,
  next: /changed Array Iterator\.prototype\.next/,
};

/** Runs the changing task between two others of the same batch, and checks all three results. */
async function checkBatch(harness: Harness<Executor>, args: readonly string[]): Promise<void> {
  const other = () => harness.request(total, [[1, 2], [3, 4]]);
  const requests = [other(), harness.request(changeIteration, args), other()];
  harness.executor.execute(requests);
  const outcomes = await Promise.all(requests.map(({ key }) => harness.outcome(key)));
  assertEquals(outcomes.map((outcome) => deserializeValue(success(outcome).result)), [7, [42], 7]);
}

const EXECUTORS = [
  ["threads", "start", ["delete", "replace", "getter"]],
  ["processes", "startProcesses", ["replace"]],
] as const;

for (const [executor, start, hows] of EXECUTORS) {
  for (const [part, name] of Object.entries(NAMES)) {
    Deno.test(`A task that changes the array ${part} gets its result and harms no other (${executor})`, async (t) => {
      using log = new LogWatch();
      await using harness = await Harness[start]();
      for (const how of hows) {
        for (const when of ["at once", "before a timer", "after an await"]) {
          await t.step(`${how}, ${when}`, async () => {
            await checkBatch(harness, [part, how, when]);
            // The built-ins are not checked after every run of a function that is known to be short.
            for (let i = 0; i < 20; i++) await checkBatch(harness, [part, "keep", when]);
            await checkBatch(harness, [part, how, when]);
          });
        }
      }
      assertMatch(await log.line(/changed/), name);
    });
  }
}
