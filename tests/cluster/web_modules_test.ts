/** What modules from the Web import in turn is as in the program's lock file, too. */

import { assertEquals, assertMatch } from "@std/assert";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { runToEnd } from "../../testing/processes.ts";
import { startRegistry } from "../../testing/registry/registry.ts";

/** Of the program: `lock` writes its lock file, `ask` prints what a module's `version` gives on a worker. */
const PROLOGUE = `import { LocalCluster, remoteModule } from "${import.meta.resolve("../../mod.ts")}";
await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1 });
await using client = await cluster.connectClient();
const lock = (specifiers) =>
  Deno.writeTextFileSync(new URL("deno.lock", import.meta.url), JSON.stringify({ remote, specifiers }));
const print = async (act) => console.log(await act().catch((error) => error.message));
const ask = (url) => print(() => client.submit(remoteModule(url).version).result());
`;

const sha256 = (text: string) => createHash("sha256").update(text).digest("hex");

/**
 * Runs a program, and returns its lines.
 *
 * @param served Texts that workers get, by path.
 * @param locked Texts that the program's lock file has in their place.
 */
async function linesOf(
  program: string,
  served: Readonly<Record<string, string>>,
  locked: Readonly<Record<string, string>> = {},
): Promise<string[]> {
  const folder = await Deno.makeTempDir({ prefix: "web-modules-" });
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
  await using registry = await startRegistry(["1.0.0", "1.1.0", "1.2.0"].map((version) => ({
    name: "@web-modules/lib",
    version,
    exports: { ".": "./mod.ts" },
    files: new Map([["mod.ts", new TextEncoder().encode(`export const version = () => "${version}";`)]]),
  })));
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, (request) => {
    const headers = { "content-type": "text/javascript" };
    return new Response(served[new URL(request.url).pathname], { headers });
  });
  const site = `http://127.0.0.1:${server.addr.port}`;
  const texts = Object.entries({ ...served, ...locked });
  const remote = Object.fromEntries(texts.map(([path, text]) => [site + path, sha256(text)]));
  await Deno.writeTextFile(
    `${folder}/main.js`,
    `const site = "${site}", remote = ${JSON.stringify(remote)};\n${PROLOGUE}${program}`,
  );
  const config = fileURLToPath(import.meta.resolve("../../deno.json"));
  const { code, stdout, stderr } = await runToEnd({
    // Without a lock file of its own, as a worker elsewhere; and with nothing of an earlier server there.
    command: [Deno.execPath(), "run", "--no-lock", "--config", config, "-A"]
      .concat(`--reload=${site},${registry.url}`, `${folder}/main.js`) as [string, ...string[]],
    env: { JSR_URL: registry.url },
  });
  assertEquals(code, 0, stderr);
  return stdout.trim().split("\n");
}

Deno.test("remoteModule: workers check what a module from the Web imports while it runs", async () => {
  const later = (name: string) => `export const version = async () => (await import(${name})).version();`;
  const [same, ...others] = await linesOf(
    `lock({});
for (const name of ["same", "named", "computed"]) await ask(site + "/" + name + ".js");
await print(async () => await (await client.actor(remoteModule(site + "/actor.js").make)).version());
const local = import.meta.resolve("./local.js");
Deno.writeTextFileSync(new URL(local), \`${later('"${site}/changed.js"')}\`);
await ask(local);`,
    {
      "/same.js": later('"./kept.js"'),
      "/kept.js": 'export const version = () => "kept";',
      "/named.js": later('"./between.js"'),
      "/between.js": 'export { version } from "./changed.js";',
      "/computed.js": later('"./changed" + ".js"'),
      "/actor.js": `${later('"./changed.js"')}\nexport const make = () => ({ version });`,
      "/changed.js": 'export const version = () => "new";',
    },
    { "/changed.js": 'export const version = () => "old";' },
  );
  assertEquals([same, others.length], ["kept", 4]);
  for (const line of others) assertMatch(line, /changed\.js" has another text here than the deno\.lock/);
});

Deno.test("remoteModule: a module from the Web gets packages in the version of the program's lock file", async () => {
  const lines = await linesOf(
    `lock({ "jsr:@web-modules/lib@1": "1.1.0" });
await client.submit(async () => void await import("jsr:@web-modules/lib@^1")).result(); // takes the newest
await ask(site + "/early.js");
await ask(site + "/late.js");
lock({ "jsr:@web-modules/lib@1": "1.0.0" });
await ask(site + "/early.js");`,
    {
      "/early.js": 'export { version } from "jsr:@web-modules/lib@^1";',
      "/late.js": 'export const version = async () => (await import("jsr:@web-modules/lib@^1")).version();',
    },
  );
  assertEquals(lines.slice(0, 2), ["1.1.0", "1.1.0"]);
  assertMatch(
    lines[2] ?? "",
    /early\.js" imports "jsr:@web-modules\/lib@\^1".*lib@1\.0\.0.*restart the worker/,
  );
});
