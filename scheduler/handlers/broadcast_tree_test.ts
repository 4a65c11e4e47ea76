import { assertEquals, assertRejects } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { BroadcastTree } from "./broadcast_tree.ts";

const WORKERS = Array.from({ length: 28 }, (_, i) => `tcp://127.0.0.1:${i + 1}` as Address);

Deno.test("BroadcastTree doubles the senders with each round of copies", async () => {
  const sources = new BroadcastTree();
  const sending: (() => void)[] = [];
  let sent = 0;
  const all = WORKERS.map((worker) =>
    sources.inTurn(worker, (source) => {
      if (source === null) sent++;
      return new Promise((resolve) => sending.push(() => resolve(true)));
    })
  );
  const rounds: number[] = [];
  for (await nextTurn(); sending.length > 0; await nextTurn()) {
    rounds.push(sending.length);
    for (const end of sending.splice(0)) end();
  }
  await Promise.all(all);
  assertEquals([rounds, sent], [[4, 8, 16], 12]);
});

Deno.test("BroadcastTree never offers a worker that did not store the values, and continues after errors", async () => {
  const sources = new BroadcastTree();
  const named = new Set<Address | null>();
  await Promise.all(WORKERS.map((worker, i) => {
    const giving = sources.inTurn(worker, (source) => {
      named.add(source);
      return i < 4 ? Promise.reject(new Error("gone")) : Promise.resolve(false);
    });
    return i < 4 ? assertRejects(() => giving, Error, "gone") : giving;
  }));
  assertEquals([...named], [null]);
});
