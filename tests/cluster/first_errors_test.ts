/** The first error that ordinary code gets has advice that works, and is not repeated. */

import { assertEquals, assertMatch, assertNotMatch, assertStringIncludes, assertThrows } from "@std/assert";
import { functionBody } from "../../client/functions/function_source.ts";
import { closure, FunctionSourceError, wait } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { times } from "../support/fixtures/pricing.ts";
import { LogWatch } from "../support/logs.ts";
import { WITHOUT_SYS } from "../support/without_sys.ts";

const LIMIT = Math.random();

function isAbove(x: number): boolean {
  return x > LIMIT;
}

/** Returns the lines of code that a refusal recommends, in order. */
function codeIn(send: () => unknown): string[] {
  const { message } = assertThrows(send, FunctionSourceError);
  return message.split("\n").filter((line) => line.startsWith("  ")).map((line) => line.trim());
}

const adviceFor = (fn: (x: never) => unknown) => codeIn(() => functionBody(fn));
const importOf = (name: string) => `import { ${name} } from "./tasks.ts";`;

Deno.test("A refusal recommends closure for values that workers can't rebuild", WITHOUT_SYS, () => {
  const [advice = ""] = adviceFor((x: number) => x + LIMIT);
  assertMatch(advice, /^closure\(\{ LIMIT \}, \(x\) ?=> ?x \+ LIMIT\)$/);
  assertEquals(adviceFor(isAbove), ["closure({ LIMIT }, isAbove)"]);
  assertThrows(
    () => functionBody(isAbove),
    FunctionSourceError,
    "another value in each thread (`Math.random()` at",
  );
  assertEquals(adviceFor(times(4)).map((line) => line.split("(")[0]), ["closure"]);
});

Deno.test("A refusal recommends an import only for a function that is in none of the program's files", () => {
  const task = new Function("text", `return ${"internal"}State(text)`);
  assertEquals(adviceFor(task as never).at(-1), importOf("anonymous"));
});

Deno.test("A refused value of a closure gets advice of its own, with the user's line", WITHOUT_SYS, () => {
  const count = (xs: number[]) => xs.filter(isAbove).length;
  const { message } = assertThrows(() => closure({ isAbove }, count), FunctionSourceError);
  assertStringIncludes(message, `Submitted at ${import.meta.url}:`);
  assertEquals(codeIn(() => closure({ isAbove }, count)), ["closure({ LIMIT }, isAbove)"]);
});

Deno.test("A closing client only counts failures that are equal to one that the program has seen", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const futures = cluster.client.map((_: number) => new (class Amount {})(), [1, 2, 3, 4]);
  await wait(futures);
  await futures[0]?.exception();
  await cluster.client.close({ cancel: true });
  const text = log.lines.join("\n");
  assertNotMatch(text, /never checked/);
  assertMatch(text, /Further tasks failed with an error that the program has already received: 3$/m);
  assertEquals(futures.length, 4);
});
