/** Jobs on real processes whose scheduler is killed. `deno task soak scheduler` makes more such runs. */

import { assert, assertEquals } from "@std/assert";
import { runWithKills } from "../support/journal/kill_run.ts";
import { WORKLOADS } from "../support/journal/kill_workloads.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";

for (const [seed, [name, workload]] of gateSample([...Object.entries(WORKLOADS).entries()], 2)) {
  Deno.test(`Scheduler with a journal finishes the ${name} workload after three kills, and repeats no committed task`, async () => {
    const signal = AbortSignal.timeout(300_000); // a hung run then fails with the logs of all roles
    const { unfinished, forbidden } = await runWithKills(workload, { seed, safeAfter: "commit", signal });
    assertEquals(unfinished.length, 3);
    assert(unfinished.some((tasks) => tasks > 0), "Every kill came after the job's end");
    assertEquals(forbidden, []);
  });
}
