import { assert, assertEquals } from "@std/assert";
import { Random } from "../../../../internal/random.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import { TaskPrefix } from "./task_prefix.ts";
import { Workload } from "./workload.ts";

Deno.test("Workload keeps its total duration correct while tasks come and go, and durations change", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new Random(seed);
    const prefixes = Array.from({ length: 10 * seed }, (_, i) => new TaskPrefix(`f${i}`, -1));
    const workers = [1, 40].map((alike) => ({ alike, workload: new Workload(), tasks: [] as TaskPrefix[] }));
    for (let step = 0; step < 3000; step++) {
      const { alike, workload, tasks } = random.pick(workers);
      const prefix = random.pick(prefixes);
      const isGrowing = step % 1000 < 400;
      if (random.chance(isGrowing ? 0.9 : 0.1)) {
        tasks.push(prefix);
        workload.add(prefix, alike);
      } else {
        for (const gone of tasks.splice(random.below(tasks.length + 1), 1)) workload.remove(gone);
      }
      if (random.chance(0.5)) random.pick(prefixes).addDuration(random.next());
      else random.pick(prefixes).addExecTime(2 * random.next());
      const seconds = tasks.reduce((sum, { duration }) => sum + duration, 0);
      assert(Math.abs(workload.seconds - seconds) < 1e-9, `seed ${seed}, step ${step}`);
      const [nthreads, most] = [1 + random.below(50), random.next()];
      const capped = tasks.reduce((sum, { duration }) => sum + Math.min(duration, most), 0);
      if (Math.abs(capped - nthreads * most) < 1e-9) continue;
      assertEquals(workload.fills(nthreads, most), capped > nthreads * most, `seed ${seed}, step ${step}`);
    }
  }
});

Deno.test("A prefix stops updating a workload that has few prefixes again, or none of its tasks", () => {
  const workload = new Workload();
  const prefixes = Array.from({ length: 100 }, (_, i) => new TaskPrefix(`f${i}`, -1));
  for (const prefix of prefixes) workload.add(prefix);
  for (const prefix of prefixes.slice(3)) workload.remove(prefix);
  let corrections = 0;
  workload.correct = () => void corrections++;
  for (const prefix of prefixes) prefix.addDuration(1);
  assertEquals([corrections, workload.seconds], [0, 3]);
});

Deno.test("Placing a task does not read the durations of all other functions", () => {
  const count = 1000;
  const fixture = new SchedulerFixture({ validate: false });
  for (const worker of [A, B]) fixture.addWorker(worker);
  const duration = Object.getOwnPropertyDescriptor(TaskPrefix.prototype, "duration") as PropertyDescriptor;
  let looks = 0;
  Object.defineProperty(TaskPrefix.prototype, "duration", {
    get() {
      looks++;
      return duration.get?.call(this);
    },
  });
  try {
    fixture.client(ALICE, updateGraph(Array.from({ length: count }, (_, i) => [`x${i}`, [], `f${i}`])));
    for (let i = 0; i < count; i++) fixture.finish(`x${i}`);
  } finally {
    Object.defineProperty(TaskPrefix.prototype, "duration", duration);
  }
  assert(looks < 50 * count, `${looks / count} looks for each task`);
});

Deno.test("Workload has a valid sum after tasks with an infinite default duration", () => {
  const workload = new Workload();
  const prefixes = Array.from(
    { length: 100 },
    (_, i) => new TaskPrefix("f", i % 2 ? Infinity : -1, Infinity),
  );
  for (const prefix of prefixes) workload.add(prefix);
  for (const prefix of prefixes.slice(50)) workload.remove(prefix);
  for (let i = 0; i < 40; i++) workload.add(new TaskPrefix("g", 1));
  for (const prefix of prefixes.slice(0, 50)) workload.remove(prefix);
  assertEquals(workload.seconds, 40);
});
