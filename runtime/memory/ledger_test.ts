import { assertEquals } from "@std/assert";
import { Ledger } from "./ledger.ts";

Deno.test("Ledger gives all threads one cache budget, and gets back the part of a thread that ends", () => {
  const main = new Ledger();
  const memory = main.forThread();
  const thread = new Ledger(memory);
  main.publish({ limit: 400, pauseBytes: 320, killBytes: 380 });
  main.addCached(30);
  thread.addCached(50);
  thread.addWanted(7);
  assertEquals([main.cacheRoom, thread.cacheRoom, main.wanted], [20, 20, 7]);
  main.settle(memory);
  assertEquals([main.cacheRoom, main.wanted], [70, 0]);
});
