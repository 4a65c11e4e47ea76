import { assertEquals } from "@std/assert";
import { FairQueue } from "./fair_queue.ts";

/** Keeps the process busy. */
function work(milliseconds: number): void {
  const start = performance.now();
  while (performance.now() - start < milliseconds);
}

Deno.test("FairQueue serves the peer with the least usage first, and never queues cheap requests", async () => {
  const turns = new FairQueue();
  const order: string[] = [];
  const ask = async (peer: string, milliseconds: number) => {
    const turn = turns.enter(peer);
    if (turn !== undefined) await turn;
    order.push(peer);
    work(milliseconds);
    turns.charge(peer, milliseconds);
  };
  const greedy = ["greedy 1", "greedy 2", "greedy 3"].map(() => ask("greedy", 10));
  await Promise.all([...greedy, ask("modest", 0), ask("other", 0)]);
  assertEquals(order, ["greedy", "modest", "other", "greedy", "greedy"]);
  await new Promise((resolve) => setImmediate(resolve)); // the last one was expensive
  assertEquals([turns.enter("greedy"), turns.enter("modest")], [undefined, undefined]);
});

Deno.test("FairQueue does not starve an expensive request behind many cheap ones", async () => {
  const turns = new FairQueue();
  turns.charge("modest", 6);
  let isOver = false;
  const flood = async () => {
    while (!isOver) {
      await turns.enter("flood");
      work(0.1);
      turns.charge("flood", 0.1);
    }
  };
  const floods = [flood(), flood()];
  await turns.enter("modest");
  isOver = true;
  await Promise.all(floods);
});

Deno.test("FairQueue limits the head start of a new peer", async () => {
  const turns = new FairQueue();
  const order: string[] = [];
  const ask = async (peer: string) => {
    await turns.enter(peer);
    order.push(peer);
    turns.charge(peer, 60);
  };
  turns.charge("old", 1000);
  await Promise.all(["old", "old", "new", "new", "new", "new"].map(ask));
  assertEquals(order, ["new", "new", "old", "new", "old", "new"]);
});
