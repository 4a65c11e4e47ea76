import { assert, assertEquals } from "@std/assert";
import { makeCertificates } from "../clusters.ts";
import { trace } from "./main.ts";
import { type Mark, type Marks, STEPS, stepsOfTasks, stepsTable } from "./steps.ts";

/** Marks of tasks that begin at these milliseconds, and whose steps take one each. */
function marksOf(begins: readonly number[]): Record<keyof Marks, Mark[]> {
  const marks: Record<keyof Marks, Mark[]> = { client: [], scheduler: [], worker: [] };
  for (const begin of begins) {
    marks.client.push(["submit", begin]);
    for (const [i, [, role, name]] of STEPS.entries()) marks[role].push([name, begin + 1 + i]);
  }
  return marks;
}

const MILLISECONDS = STEPS.map(() => 1000);

Deno.test("marks between tasks belong to none", () => {
  const marks = marksOf([0, 100]);
  marks.scheduler.push(["read", 50], ["handle", 51]);
  marks.scheduler.sort(([, one], [, other]) => one - other);
  assertEquals(stepsOfTasks(marks), [MILLISECONDS, MILLISECONDS]);
});

Deno.test("a task that lacks a mark does not take those of the next", () => {
  const marks = marksOf([0, 100]);
  marks.worker.splice(marks.worker.findIndex(([name]) => name === "post"), 1);
  assertEquals(stepsOfTasks(marks), [undefined, MILLISECONDS]);
});

Deno.test("a column has the tasks between its quantiles", () => {
  const tasks = [1, 2, 4, 100].map((us) => STEPS.map(() => us));
  const lines = stepsTable([
    { title: "middle", tasks, between: [0.25, 0.5] },
    { title: "slowest", tasks, between: [0.98, 1] },
  ]).split("\n");
  assertEquals(lines[2], `| ${STEPS[0]?.[0]} | 3 | 100 |`);
  assertEquals(lines.at(-1), "| sum | 57 | 1,900 |");
});

Deno.test({
  name: "tasks of a real cluster leave all marks",
  ignore: Deno.build.os === "windows", // it has no SIGUSR2
  async fn() {
    await using certificates = await makeCertificates();
    const marks = await trace(certificates, 3);
    for (const [what, role, end] of STEPS) assert(marks[role].some(([name]) => name === end), what);
  },
});
