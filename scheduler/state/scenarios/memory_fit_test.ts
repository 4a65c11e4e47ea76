/** Tasks that are large compared with the memory limits of workers. */

import { assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

/** Returns a scheduler whose workers have nannies and these limits. */
function cluster(...limits: readonly (readonly [Address, number])[]): SchedulerFixture {
  const fixture = new SchedulerFixture();
  for (const [address, limit] of limits) addWorker(fixture, address, limit);
  return fixture;
}

function addWorker({ state, now }: SchedulerFixture, address: Address, memory_limit: number): void {
  const nanny = `${address}0` as Address;
  state.addWorker({ address, name: address, status: "running", nthreads: 1, memory_limit, nanny }, now);
}

/**
 * Makes `count` results of `nbytes` on worker A. Returns a function that submits a task for each, with `args`
 * bytes of arguments, and returns where these tasks are.
 */
function submit(fixture: SchedulerFixture, count: number, nbytes: number, args = 1): () => string[] {
  const names = Array.from({ length: count }, (_, i) => i);
  fixture.client(ALICE, updateGraph(names.map((i) => [`in-${i}`, [], "make"]), { workers: [A] }));
  for (const i of names) fixture.finish(`in-${i}`, nbytes);
  return () => {
    const graph = updateGraph(names.map((i) => [`use-${i}`, [`in-${i}`]]));
    const groups = graph.groups.map((group) => ({
      ...group,
      tasks: group.tasks.map(([key, , references]) => [key, new Uint8Array(args), references] as const),
    }));
    fixture.client(ALICE, { ...graph, groups });
    return names.map((i) => placeOf(fixture, `use-${i}`));
  };
}

function placeOf(fixture: SchedulerFixture, key: string): string {
  return fixture.state.tasks.get(key as Key)?.processingOn?.address ?? fixture.stateOf(key);
}

Deno.test("A task that a worker might refuse goes to a larger worker, if there is one", () => {
  assertEquals(submit(cluster([A, 1e6], [B, 4e6]), 1, 3e5)(), [A]);
  assertEquals(submit(cluster([A, 1e6], [B, 4e6]), 1, 6e5)(), [B]);
  assertEquals(submit(cluster([A, 1e6], [B, 1e6]), 1, 6e5)(), [A]);
});

Deno.test("Large tasks do not crowd onto a worker whose limit is only slightly higher", () => {
  assertEquals(submit(cluster([A, 1e6], [B, 1.01e6]), 1, 4e5)(), [A]);
});

Deno.test("A large task is not sent ahead of its last input, because a refusal would be ignored", () => {
  const sentAhead = (nbytes: number) => {
    const fixture = new SchedulerFixture({ pipelineDepth: 2 });
    addWorker(fixture, A, 1e6);
    fixture.client(ALICE, updateGraph([["large", [], "make"]]));
    fixture.finish("large", nbytes);
    const sent = fixture.client(ALICE, updateGraph([["first"], ["use", ["first", "large"]]]));
    return sent.includes(`${A} compute-task use`);
  };
  assertEquals([sentAhead(100), sentAhead(6e5)], [true, false]);
});

Deno.test("A large task waits for a larger worker that is paused, until that worker leaves", () => {
  const fixture = cluster([A, 1e6], [B, 4e6]);
  const use = submit(fixture, 1, 6e5);
  fixture.worker(B, { op: "worker-status-change", status: "paused", stimulus_id: "pause" });
  assertEquals(use(), ["no-worker"]);
  fixture.removeWorker(B);
  assertEquals(placeOf(fixture, "use-0"), A);
});

Deno.test("A task fails if its arguments would get any worker killed", () => {
  assertEquals(submit(cluster([A, 1e6]), 1, 8, 2e6)(), ["erred"]);
  assertEquals(submit(cluster([A, 1e6], [B, 4e6]), 1, 8, 2e6)(), [B]);
});

Deno.test("Tasks whose arguments outweigh their inputs wait in the scheduler's queue", () => {
  const sent = (nbytes: number, args: number) =>
    submit(cluster([A, 1e9]), 20, nbytes, args)().filter((place) => place === A).length;
  assertEquals([sent(8, 2e5), sent(8, 100), sent(1e6, 2e5)], [2, 20, 20]);
});
