import { assertEquals } from "@std/assert";
import { sum } from "../../../internal/sum.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler_simulation.ts";

/** Workers of one thread hold so many results of 1 MB. Each gets a task of 50 ms; `roots` follow. */
function round(held: readonly number[], roots = 0): { tasks: number[]; copies: number } {
  const fixture = new SchedulerFixture({});
  const inputs = held.flatMap((count, w) => {
    const address = `tls://10.0.1.${w}:1` as Address;
    fixture.addWorker(address);
    return Array.from({ length: count }, (_, i) => {
      const key = `load-${100 * w + i}`;
      fixture.client(ALICE, updateGraph([[key, [], "load"]], { workers: [address] }));
      fixture.finish(key, 1e6);
      return key;
    });
  });
  fixture.client(ALICE, updateGraph([["use-999", [], "use"]]));
  fixture.finish("use-999", 8, 0.05);
  const uses = inputs.map((input, i) => [`use-${i}`, [input], "use"] as const);
  const others = Array.from({ length: roots }, (_, i) => [`root-${i}`, [], "root"] as const);
  fixture.client(ALICE, updateGraph([...uses, ...others]));
  const workers = [...fixture.state.workers.values()];
  const runners = uses.map(([key]) => fixture.state.runnerOf(key as Key));
  return {
    tasks: workers.map(({ address }) => runners.filter((runner) => runner === address).length),
    copies: sum(workers, (ws) => ws.needsWhat.size),
  };
}

Deno.test("DeferredPlacements keeps tasks with their inputs, if these are evenly placed", () => {
  assertEquals(round([4, 4, 4, 4]), { tasks: [4, 4, 4, 4], copies: 0 });
  assertEquals(round(new Array<number>(32).fill(3)).copies, 0);
});

Deno.test("DeferredPlacements moves only a worker's surplus tasks", () => {
  assertEquals(round([6, 4, 4, 2]), { tasks: [4, 4, 4, 4], copies: 2 });
  assertEquals(round([8, 0, 0, 0]), { tasks: [2, 2, 2, 2], copies: 6 });
});

Deno.test("DeferredPlacements places its tasks before later ones of another function fill the workers", () => {
  assertEquals(round([8, 0, 0, 0], 50).tasks, [2, 2, 2, 2]);
});

/** A holds results of 1 MB, `x-0` to `x-2`, and B those of `sizes`, from `x-3` on. `use` takes 50 ms. */
function withResults(sizes: readonly number[], memory_limit: number | null = null): SchedulerFixture {
  const fixture = new SchedulerFixture({});
  for (const address of [A, B]) {
    const worker = { address, name: address, status: "running", nthreads: 1, memory_limit } as const;
    fixture.state.addWorker(worker, fixture.now);
  }
  for (const [i, nbytes] of [1e6, 1e6, 1e6, ...sizes].entries()) {
    fixture.client(ALICE, updateGraph([[`x-${i}`]], { workers: [i < 3 ? A : B] }));
    fixture.finish(`x-${i}`, nbytes);
  }
  fixture.client(ALICE, updateGraph([["use-999", [], "use"]]));
  fixture.finish("use-999", 8, 0.05);
  return fixture;
}

Deno.test("DeferredPlacements fails a task whose inputs are too large before a sibling can release it", () => {
  const fixture = withResults([3e6, 3e6], 2e6);
  const uses = Array.from({ length: 5 }, (_, i) => [`use-${i}`, [`x-${i}`, "gate"], "use"] as const);
  const tooLarge = ["use-3", "use-4"] as Key[];
  fixture.client(ALICE, updateGraph([["gate"]], { workers: [A] }));
  fixture.client(ALICE, updateGraph(uses));
  fixture.client(ALICE, updateGraph([["total", tooLarge]]));
  fixture.client(ALICE, { op: "client-releases-keys", keys: tooLarge });
  fixture.finish("gate");
  assertEquals(fixture.stateOf("total"), "erred");
  fixture.client(ALICE, updateGraph([["again", ["use-3"]]]));
  assertEquals(fixture.stateOf("again"), "erred");
});

Deno.test("DeferredPlacements keeps siblings with small inputs from a worker whose own tasks are to come", () => {
  const fixture = withResults(new Array<number>(7).fill(1e8));
  const small = ["x-10", "x-11", "x-12", "x-13"];
  fixture.give(A, ...small);
  fixture.client(ALICE, updateGraph(Array.from({ length: 14 }, (_, i) => [`use-${i}`, [`x-${i}`], "use"])));
  assertEquals(Array.from(fixture.state.workers.values(), (ws) => ws.busy), [7, 7]);
});
