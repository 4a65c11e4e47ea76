import { assertEquals } from "@std/assert";
import { LocalCluster } from "../../mod.ts";

/** What libraries test to find out whether they run in a browser, a Web Worker or a child process. */
function signs(): unknown {
  const names = ["location", "postMessage", "importScripts", "WorkerGlobalScope", "WorkerLocation", "window"];
  return {
    types: names.map((name) => typeof Reflect.get(globalThis, name)),
    isWorkerScope: self.constructor.name.includes("Worker"),
    send: typeof process.send,
    url: new URL("file:///a.mjs", globalThis.location?.origin).href,
  };
}

Deno.test("A task sees no globals of a Web Worker, like a program", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, processes: false });
  await using client = await cluster.connectClient();
  assertEquals(await client.submit(signs).result(), signs());
});
