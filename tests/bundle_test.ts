/** Programs that `deno bundle` has bundled into one file together with this package. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { LocalCluster } from "../mod.ts";
import { runToEnd } from "./support/processes.ts";

const PROGRAM = `import { Client, Nanny, SSHCluster, Worker } from "${import.meta.resolve("../mod.ts")}";
const [address] = Deno.args;
let threads = 0;
globalThis.Worker = class extends globalThis.Worker {
  constructor(...args) { super(...args); threads++; }
};
await using client = await Client.connect(address);
console.log(await client.gather(client.map((x) => x * x, [1, 2, 3])));
// A client starts its thread for signs of life after a second; timers keep their order.
await new Promise((resolve) => setTimeout(resolve, 1001));
console.log(threads);
const starts = [
  () => Client.connect(),
  () => Worker.start(address, { executor: "processes" }),
  () => Nanny.start(address),
  () => SSHCluster.start({ hosts: ["a.invalid", "b.invalid"] }),
];
for (const start of starts) console.log(await start().catch(({ code }) => code));
`;

Deno.test("A bundled program works as a client, and runs no file from its folder", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "dask-bundle-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const [source, bundle] = [`${folder}/main.js`, `${folder}/bundle.js`];
  await Deno.writeTextFile(source, PROGRAM);
  const config = fileURLToPath(new URL("../deno.json", import.meta.url));
  const deno = (...args: string[]) => runToEnd({ command: [Deno.execPath(), ...args] });
  const made = await deno("bundle", "--config", config, "--minify", "--keep-names", "-o", bundle, source);
  assertEquals(made.code, 0, made.stderr);
  const cluster = stack.use(await LocalCluster.start({ nWorkers: 1, processes: false, protocol: "tcp" }));
  const { stdout, stderr } = await deno("run", "-A", bundle, cluster.schedulerAddress);
  assertEquals(stdout, `[ 1, 4, 9 ]\n0\n${"BUNDLED\n".repeat(4)}`, stderr);
});
