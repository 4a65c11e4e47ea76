import { assertEquals } from "@std/assert";
import { Worker } from "node:worker_threads";
import { THREAD_GLOBALS } from "./executor_global_names.ts";

Deno.test("Every name in THREAD_GLOBALS exists in a worker thread", async () => {
  const worker = new Worker(
    new URL(
      `data:text/javascript,import { parentPort } from "node:worker_threads";` +
        `parentPort.postMessage(Object.getOwnPropertyNames(globalThis))`,
    ),
  );
  const names = await new Promise<string[]>((resolve, reject) => {
    worker.once("message", resolve);
    worker.once("error", reject);
  });
  await worker.terminate();
  const there = new Set(names);
  there.add("self"); // which `worker/executor/guest/entry.ts` defines
  assertEquals([...THREAD_GLOBALS].filter((name) => !there.has(name)), []);
});
