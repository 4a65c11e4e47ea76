import { assertEquals } from "@std/assert";
import { blame, type Suspect } from "./crash_attribution.ts";
import type { ExecutionRequest } from "../executor.ts";

function task(hasSeceded = false): Suspect {
  return { request: { functionHash: "own" } as ExecutionRequest, hasSeceded, isAlone: false, suspicion: 0 };
}

const UNEXPLAINED = { functionHash: undefined, mayBeOlder: false };

Deno.test("blame fails a sole task at once, unless an earlier task may be the cause", () => {
  const only = [task()];
  assertEquals(blame(only, UNEXPLAINED, only), only);
  assertEquals(blame(only, { ...UNEXPLAINED, mayBeOlder: true }, only), []);
  assertEquals(blame(only, { ...UNEXPLAINED, mayBeOlder: true }, only), only);
});

Deno.test("blame has suspects run alone, but not those that have seceded", () => {
  const tasks = [task(), task(true), task()];
  assertEquals(blame(tasks, UNEXPLAINED, tasks), []);
  assertEquals(tasks.map(({ isAlone }) => isAlone), [true, false, true]);
});

Deno.test("blame fails a seceded task at the third crash, or at the twelfth that names another function", () => {
  const endsOf = (functionHash: string | undefined) => {
    const tasks = [task(true)];
    let ends = 1;
    while (blame(tasks, { ...UNEXPLAINED, functionHash }, tasks).length === 0) ends++;
    return ends;
  };
  assertEquals([undefined, "own", "other"].map(endsOf), [3, 3, 12]);
});

Deno.test("blame does not fail a suspect while a task that has seceded was beside it", () => {
  const [suspect, waiting] = [task(), task(true)];
  const all = [suspect, waiting];
  for (let i = 0; i < 4; i++) assertEquals(blame(all, UNEXPLAINED, all), []);
  assertEquals(blame([suspect], UNEXPLAINED, all), [suspect]);
});

Deno.test("blame never fails a seceded task for crashes that are traced to other tasks", () => {
  const waiting = task(true);
  for (let i = 0; i < 20; i++) {
    const culprit = task();
    const all = [waiting, culprit];
    assertEquals(blame(all, UNEXPLAINED, all), []);
    assertEquals(blame([culprit], UNEXPLAINED, all), [culprit]);
  }
});
