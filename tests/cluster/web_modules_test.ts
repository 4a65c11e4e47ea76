/** The transitive imports of remote modules must match the client program's lock file too. */

import { assertEquals, assertMatch } from "@std/assert";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { runToEnd } from "../support/processes.ts";
import { startRegistry } from "../support/servers/jsr_registry.ts";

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

const packageOf = (name: string, version: string, text: string) => ({
  name: `@web-modules/${name}`,
  version,
  exports: { ".": "./mod.ts" },
  files: new Map([["mod.ts", new TextEncoder().encode(text)]]),
});

/**
 * Runs a program, and returns its lines.
 *
 * @param served Texts that workers get, by path.
 * @param locked Texts that the program's lock file has in their place.
 * @param cached Texts that Deno's cache has of them when the program starts, with `--reload`.
 */
async function linesOf(
  program: string,
  served: Readonly<Record<string, string>>,
  locked: Readonly<Record<string, string>> = {},
  cached: Readonly<Record<string, string>> = {},
): Promise<string[]> {
  const folder = await Deno.makeTempDir({ prefix: "web-modules-" });
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
  await using registry = await startRegistry([
    ...["1.0.0", "1.1.0", "1.2.0"].map((v) => packageOf("lib", v, `export const version = () => "${v}";`)),
    ...["web", "local"].flatMap((name) => [
      packageOf(`${name}-reader`, "1.0.0", `export const seen = globalThis.${name}Setting;`),
      packageOf(`${name}-unused`, "1.0.0", `globalThis.${name}Unused = "ran";`),
    ]),
  ]);
  let current = cached;
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, async (request) => {
    const path = request.url.slice(new URL(request.url).origin.length);
    if (request.method === "PUT") current = { ...current, [path]: await request.text() };
    const text = current[path];
    const headers = { "content-type": text?.startsWith("\0asm") ? "application/wasm" : "text/javascript" };
    return new Response(text, { headers });
  });
  const site = `http://127.0.0.1:${server.addr.port}`;
  const env = { JSR_URL: registry.url };
  const urls = Object.keys(cached).map((path) => site + path);
  if (urls.length > 0) {
    const flags = ["--no-config", "--allow-import", `--reload=${site}`];
    const { code, stderr } = await runToEnd({ command: [Deno.execPath(), "cache", ...flags, ...urls], env });
    assertEquals(code, 0, stderr);
  }
  current = served;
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
    env,
  });
  assertEquals(code, 0, stderr);
  return stdout.trim().split("\n");
}

Deno.test("remoteModule: workers verify the dynamic imports of an HTTP module", async () => {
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
  for (const line of others) assertMatch(line, /changed\.js" differs on this worker from the hash in/);
});

Deno.test("remoteModule: an HTTP module imports packages in the versions of the program's lock file", async () => {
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

Deno.test("remoteModule: a package runs when its import is reached, and not before", async () => {
  const texts = (name: string) => ({
    setup: `globalThis.${name}Setting = "set";`,
    main: `import "./setup.js";
import { seen } from "jsr:@web-modules/${name}-reader@^1";
export const version = () => seen + " " + globalThis.${name}Unused;
export const never = () => import("jsr:@web-modules/${name}-unused@^1");`,
  });
  const [web, local] = [texts("web"), texts("local")];
  const names = ["web-reader", "web-unused", "local-reader", "local-unused"];
  const lines = await linesOf(
    `lock(${
      JSON.stringify(Object.fromEntries(names.map((name) => [`jsr:@web-modules/${name}@1`, "1.0.0"])))
    });
await ask(site + "/main.js");
Deno.writeTextFileSync(new URL("setup.js", import.meta.url), ${JSON.stringify(local.setup)});
Deno.writeTextFileSync(new URL("local.js", import.meta.url), ${JSON.stringify(local.main)});
await ask(import.meta.resolve("./local.js"));`,
    { "/main.js": web.main, "/setup.js": web.setup },
  );
  assertEquals(lines, ["set undefined", "set undefined"]);
});

Deno.test("remoteModule: a file skips the lock file check only if both its name and its content are WebAssembly", async () => {
  const empty = "\0asm\x01\0\0\0";
  const importing = (name: string) => `import "./${name}";\nexport const version = () => "ran";`;
  const [real, ...others] = await linesOf(
    `lock({});\nfor (const name of ["a", "b", "c"]) await ask(site + "/" + name + ".js");`,
    {
      "/a.js": importing("real.wasm?v=1"),
      "/real.wasm?v=1": empty,
      "/b.js": importing("script.wasm"),
      "/script.wasm": "export {};",
      "/c.js": importing("binary.js"),
      "/binary.js": empty,
    },
    { "/real.wasm?v=1": "bytes that are no text", "/script.wasm": "other", "/binary.js": "other" },
  );
  assertEquals([real, others.length], ["ran", 2]);
  for (const line of others) assertMatch(line, /differs on this worker from the hash in/);
});

Deno.test("remoteModule: an HTTP module whose source has changed fails only its importers", async () => {
  const changed = 'globalThis.changed = "ran"; export const version = () => "new";';
  const lines = await linesOf(
    `lock({});
for (const name of ["unused", "used", "changed", "unused"]) await ask(site + "/" + name + ".js");
await print(() => client.submit(() => String(globalThis.changed)).result());
remote[site + "/changed.js"] = "${sha256(changed)}";
lock({});
await ask(site + "/used.js");`,
    {
      "/unused.js": 'export const version = () => "fine", never = () => import("./changed.js");',
      "/used.js": 'export { version } from "./changed.js";',
      "/changed.js": changed,
    },
    { "/changed.js": "export {};" },
  );
  assertEquals(
    lines.map((line) => /changed\.js" differs on this worker/.test(line) ? "refused" : line),
    ["fine", "refused", "refused", "fine", "undefined", "new"],
  );
});

Deno.test("remoteModule: with --reload, the server's current source is verified, not the cached one", async () => {
  const before = {
    "/root.js": 'export const version = () => "old";',
    "/importer.js": 'export { version } from "./imported.js";',
    "/imported.js": 'export const version = () => "old";',
    "/late.js": `export const version = async () => (await import("./between.js")).version();
export const make = () => ({ version });`,
    "/between.js": 'export { version } from "./later.js";',
    "/later.js": 'export const version = () => "old";',
  };
  const changed = 'globalThis.changed = "ran"; export const version = () => "new";';
  const lines = await linesOf(
    `lock({});
for (const name of ["root", "importer", "root", "late"]) await ask(site + "/" + name + ".js");
await print(async () => await (await client.actor(remoteModule(site + "/late.js").make)).version());
await print(() => client.submit(() => String(globalThis.changed)).result());`,
    { ...before, "/root.js": changed, "/imported.js": changed, "/later.js": changed },
    before,
    before,
  );
  assertEquals(
    lines.map((line) => /(\w+)\.js" differs on this worker/.exec(line)?.[1] ?? line),
    ["root", "imported", "root", "later", "later", "undefined"],
  );
});

Deno.test("remoteModule: --reload helps a worker whose cache is older than the lock file", async () => {
  const texts = (age: string) => ({
    "/root.js": `import { inner } from "./same.js"; export const version = () => "${age} " + inner();`,
    "/same.js": 'export { inner } from "./inner.js";',
    "/inner.js":
      `import { version } from "jsr:@web-modules/lib@^1"; export const inner = () => "${age} " + version();`,
  });
  const program = 'lock({ "jsr:@web-modules/lib@1": "1.1.0" });\nawait ask(site + "/root.js");';
  assertEquals(await linesOf(program, texts("new"), {}, texts("old")), ["new new 1.1.0"]);
});

Deno.test("remoteModule: the source that a thread has loaded is checked, even if the cache has changed since", async () => {
  const changed = 'export const version = () => "new";';
  const lines = await linesOf(
    `lock({});
await print(() => client.submit(remoteModule(site + "/early.js").other).result());
await (await fetch(site + "/late.js", { method: "PUT", body: '${changed}' })).text();
const args = ["cache", "--no-config", "--allow-import", "--reload=" + site, site + "/late.js"];
await new Deno.Command(Deno.execPath(), { args }).output();
await ask(site + "/early.js");
remote[site + "/late.js"] = "${sha256(changed)}";
lock({});
await ask(site + "/late.js");`,
    {
      "/early.js": `export const version = async () => (await import("./late.js")).version();
export const other = () => "other";`,
      "/late.js": 'export const version = () => "old";',
    },
  );
  assertEquals(lines.slice(0, 2), ["other", "old"]);
  assertMatch(lines[2] ?? "", /late\.js" differs on this worker/);
});
