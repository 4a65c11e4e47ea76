/** Tasks that Dask marks as loading or making data. */

import { assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { pythonGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const READS = ["read-0", "read-1", "read-2"];

/** Returns the workers of three tasks that take one input. Of two workers, the first has that input. */
function placesOfReads(producers: readonly string[], nbytes: number, workerSaturation = 1): string[] {
  const fixture = new SchedulerFixture({ workerSaturation });
  for (const address of [A, B]) {
    const worker = { address, name: address, status: "running", nthreads: 1, memory_limit: null } as const;
    fixture.state.addWorker({ ...worker, runtime: "python" }, fixture.now);
  }
  const reads = READS.map((key) => [key, ["file"]] as const);
  const graph = pythonGraph([["file", [], { workers: [A] }], ...reads], READS);
  const rows = graph.rows.map((row) => ({ ...row, isDataProducer: producers.includes(row.key) }));
  fixture.client(ALICE, { ...graph, rows } as never);
  fixture.finish("file", nbytes);
  const { tasks } = fixture.state;
  return READS.map((key) => tasks.get(key as Key)?.processingOn?.address ?? fixture.stateOf(key)).sort();
}

Deno.test("isRootish holds for data producers, however few their siblings are", () => {
  assertEquals(placesOfReads([], 48), [A, A, A]);
  assertEquals(placesOfReads(READS, 48), ["queued", A, B]);
});

Deno.test("isRootish applies the usual rules to data producers with a large input, or if queuing is off", () => {
  assertEquals(placesOfReads(READS, 1e6), [A, A, A]);
  assertEquals(placesOfReads(READS, 48, Infinity), [A, A, A]);
});

Deno.test("isRootish does not hold for tasks that only share their name with a data producer", () => {
  assertEquals(placesOfReads(["read-2"], 48), [A, A, B]);
});
