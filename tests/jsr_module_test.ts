/** A module from the Web as a task's, where the package itself came from a registry. */

import { assertEquals } from "@std/assert";
import { runToEnd } from "./support/processes.ts";
import { checkoutPackages } from "../tools/release/jsr_package.ts";
import { startRegistry } from "./support/servers/jsr_registry.ts";

const MODULE = `const half = (x) => x / 2;
export function quarter(x) { return half(half(x)); }
`;

Deno.test("remoteModule imports an HTTP module and a local file on workers that were installed from a registry", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-module-" });
  await using registry = await startRegistry(await checkoutPackages());
  await using site = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    () => new Response(MODULE, { headers: { "content-type": "text/javascript" } }),
  );
  try {
    const host = `127.0.0.1:${site.addr.port}`;
    await Deno.writeTextFile(`${folder}/tasks.js`, MODULE);
    await Deno.writeTextFile(
      `${folder}/main.ts`,
      `import { LocalCluster, remoteModule } from "jsr:@dask/distributed";
type Tasks = { quarter: (x: number) => number };
await using cluster = await LocalCluster.start({ nWorkers: 1 });
await using client = await cluster.connectClient();
const web = remoteModule<Tasks>("http://${host}/tasks.js");
const file = remoteModule<Tasks>(import.meta.resolve("./tasks.js"));
console.log(await client.gather([client.submit(web.quarter, 10), client.submit(file.quarter, 100)]));
`,
    );
    const { code, stdout, stderr } = await runToEnd({
      command: [
        Deno.execPath(),
        "run",
        "--no-prompt",
        "--allow-net",
        "--allow-read",
        `--allow-import=${host},${new URL(registry.url).host}`,
        "main.ts",
      ],
      cwd: folder,
      env: { JSR_URL: registry.url, DENO_DIR: `${folder}/cache`, DENO_NO_UPDATE_CHECK: "1" },
    });
    assertEquals([stdout, code], ["[ 2.5, 25 ]\n", 0], stderr);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

/** A project whose tasks import packages by its import map and by a range. `ms` is CommonJS. */
const PROJECT = {
  "main.ts": `import { LocalCluster, remoteModule } from "jsr:@dask/distributed";
const processes = Deno.args[0] === "processes";
await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, processes });
await using client = await cluster.connectClient();
const { versions } = remoteModule(import.meta.resolve("./tasks.js"));
const { own } = remoteModule("jsr:@my/lib@1");
// Deno writes the lock file when a thread starts, or refuses if it is frozen. An actor has a thread.
const result = await client.submit(versions).result();
using _actor = await client.actor(class {});
console.log(result, await client.submit(own).result());`,
  "tasks.js": `import { own } from "@my/lib";
import ms from "ms";
import { version } from "npm:acorn@^8.18.0";
export const versions = () => [own(), ms(2000), version.split(".")[0]].join(" ");`,
};

/** Installs {@linkcode PROJECT} with these settings, and returns what a run with these arguments prints. */
async function runProject(settings: object, ...args: string[]): Promise<string> {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "dask-project-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const files = new Map([["mod.ts", new TextEncoder().encode('export const own = () => "1.2.0";')]]);
  const library = { name: "@my/lib", version: "1.2.0", exports: { ".": "./mod.ts" }, files };
  const registry = stack.use(await startRegistry([...await checkoutPackages(), library]));
  const imports = { "@my/lib": "jsr:@my/lib@1", "ms": "npm:ms@^2.1.3" };
  await Deno.writeTextFile(`${folder}/deno.json`, JSON.stringify({ imports, ...settings }));
  for (const [name, text] of Object.entries(PROJECT)) await Deno.writeTextFile(`${folder}/${name}`, text);
  const env = { JSR_URL: registry.url, DENO_DIR: `${folder}/cache`, DENO_NO_UPDATE_CHECK: "1" };
  const deno = async (...args: string[]) => {
    const { code, stdout, stderr } = await runToEnd({
      command: [Deno.execPath(), ...args],
      cwd: folder,
      env,
    });
    assertEquals(code, 0, stderr);
    return stdout;
  };
  await deno("cache", "main.ts", "tasks.js");
  const lock = await Deno.readTextFile(`${folder}/deno.lock`);
  const printed = await deno("run", "-A", "main.ts", ...args);
  assertEquals(await Deno.readTextFile(`${folder}/deno.lock`), lock);
  return printed;
}

Deno.test("remoteModule adds nothing to the lock file for packages that are already in it", async () => {
  assertEquals(await runProject({}), "1.2.0 2s 8 1.2.0\n");
});

Deno.test("remoteModule: packages in node_modules work in threads, and in processes that are not configured for that folder", async () => {
  for (const where of ["threads", "processes"]) {
    assertEquals(await runProject({ nodeModulesDir: "auto" }, where), "1.2.0 2s 8 1.2.0\n");
  }
});

Deno.test("workerClient needs neither npm nor local files on a worker that was installed from a registry", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "dask-sandbox-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const registry = stack.use(await startRegistry(await checkoutPackages()));
  await Deno.writeTextFile(
    `${folder}/main.ts`,
    `import { LocalCluster, workerClient } from "jsr:@dask/distributed";
const taskPermissions = "net,import=${new URL(registry.url).host}";
const sizes = { nWorkers: 1, threadsPerWorker: 1 };
await using cluster = await LocalCluster.start({ ...sizes, processes: true, executor: "processes", taskPermissions });
await using client = await cluster.connectClient();
console.log(await client.submit(async (url) => {
  await using own = await workerClient();
  await import("jsr:@dask/distributed");
  const isRead = await import(url, { with: { type: "text" } }).then(() => true, () => false);
  return [await own.submit((x) => 2 * x, 21).result(), isRead];
}, "file://${folder}/cache/npm/..%2f..%2fmain.ts").result());`,
  );
  const { code, stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", "main.ts"],
    cwd: folder,
    env: { JSR_URL: registry.url, DENO_DIR: `${folder}/cache`, DENO_NO_UPDATE_CHECK: "1" },
  });
  assertEquals([stdout, code], ["[ 42, false ]\n", 0], stderr);
});
