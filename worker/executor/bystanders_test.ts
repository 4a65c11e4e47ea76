import { assertEquals } from "@std/assert";
import { type Bystander, clearBystanders, spareBystanders } from "./bystanders.ts";
import type { ExecutionRequest } from "./executor.ts";

function task(hasSeceded: boolean): Bystander {
  return { request: { functionHash: "own" } as ExecutionRequest, hasSeceded, doubts: 0 };
}

Deno.test("spareBystanders gives up a task at the third end, or the twelfth that names another function", () => {
  const endsOf = (functionHash: string | undefined) => {
    const tasks = [task(true), task(false)];
    let ends = 1;
    while (spareBystanders(tasks, functionHash).length > 0) ends++;
    return ends;
  };
  assertEquals([undefined, "own", "other"].map(endsOf), [3, 3, 12]);
});

Deno.test("clearBystanders lets a task outlive any number of ends that others are convicted of", () => {
  const waiting = task(true);
  for (let i = 0; i < 20; i++) {
    assertEquals(spareBystanders([waiting, task(false)], undefined), [waiting]);
    clearBystanders([waiting]);
  }
});
