/** A real client keeps real time while a `TestCluster` or fake timers replace the globals. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { runToEnd } from "../support/processes.ts";

/** Runs a program with a real `client`, and returns what it prints. */
async function outputOf(body: string): Promise<string> {
  const program = `
import { Client, TimeoutError } from "${import.meta.resolve("../../mod.ts")}";
import { TestCluster } from "${import.meta.resolve("../../testing.ts")}";
const client = await Client.connect(undefined, { nWorkers: 1, threadsPerWorker: 1 });
const inc = (x) => x + 1;
${body}
await client.close({ cancel: true });`;
  const config = fileURLToPath(new URL("../../deno.json", import.meta.url));
  const command = [Deno.execPath(), "eval", "-c", config, program] as const;
  const { code, stdout, stderr } = await runToEnd({ command });
  assertEquals([code, /Uncaught.*/.exec(stderr)?.[0]], [0, undefined], stderr);
  return stdout;
}

Deno.test("Client survives a release of its Future in the virtual time of a TestCluster", async () => {
  const output = await outputOf(`
const held = client.submit(inc, 1);
await held.result();
{
  await using cluster = await TestCluster.start();
  await cluster.advance("10m");
  // The finalizer of a collected Future does the same, and may run in this async context.
  await cluster.run(() => held[Symbol.dispose]());
}
console.log(await client.submit(inc, 41).result());`);
  assertEquals(output, "42\n");
});

Deno.test("Client keeps real time and timers if fake ones are installed after it connected", async () => {
  const output = await outputOf(`
await client.submit(inc, 1).result();
const { setTimeout, setInterval } = globalThis;
performance.now = Date.now = globalThis.setTimeout = globalThis.setInterval = () => 0;
const results = await client.gather(client.map(inc, Array.from({ length: 500 }, (_, i) => i)));
const late = client.with({ resources: { none: 1 } }).submit(inc, 0).result({ timeout: "20ms" });
console.log(results.at(-1), await late.catch((error) => error instanceof TimeoutError));
Object.assign(globalThis, { setTimeout, setInterval });`);
  assertEquals(output, "500 true\n");
});
