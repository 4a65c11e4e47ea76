/** A worker without an import map runs the same modules that the client program's imports resolve to. */

import { assertEquals, assertMatch } from "@std/assert";
import { dirname } from "node:path";
import { readModuleGraph } from "../../client/functions/modules/module_graph.ts";
import { Scheduler, Worker } from "../../mod.ts";
import { runToEnd } from "../support/processes.ts";

const says = (text: string) => `export const said = () => "${text}";`;
const from = (name: string) => `export { said } from "${name}";`;

const MODULES: Readonly<Record<string, readonly [name: string, said: string]>> = {
  "plain.ts": ["flavour", "top"],
  "old/scoped.ts": ["flavour", "scoped"],
  "old/outer.ts": ["only-top", "top"],
  "old/deep/scoped.ts": ["flavour", "deep"],
  "old/folder.ts": ["lib/scoped.ts", "scoped"],
  "old/path.ts": ["../lib/top.ts", "deep"],
  "path.ts": ["./stub.ts", "real"],
  "url.ts": ["https://nowhere.invalid/lib.ts", "real"],
  "packages/a/own.ts": ["flavour", "member"],
  "packages/a/alone.ts": ["only-member", "member"],
  "packages/a/outer.ts": ["only-top", "top"],
  "packages/a/sibling.ts": ["sibling", "sibling"],
  "of_npm/own.ts": ["flavour", "member"],
  "member.ts": ["@maps/a", "member"],
  "no_member/own.ts": ["flavour", "top"],
};

function filesOf(program: string): Record<string, string> {
  const links = ["assert", "cli", "streams", "yaml"].map((name) =>
    import.meta.resolve(`../../vendor/std-${name}`)
  );
  const own = JSON.parse(Deno.readTextFileSync(new URL("../../deno.json", import.meta.url))).imports;
  const imports = {
    ...own,
    "flavour": "./lib/top.ts",
    "only-top": "./lib/top.ts",
    "./stub.ts": "./lib/real.ts",
    "https://nowhere.invalid/lib.ts": "./lib/real.ts",
  };
  const member = {
    "flavour": "../../lib/member.ts",
    "only-member": "../../lib/member.ts",
    "sibling": "jsr:@maps/b@^1",
  };
  return {
    "deno.jsonc": `{ // with "comments", and last commas
      "workspace": ["./packages/*"], "nodeModulesDir": "none",
      "links": ${JSON.stringify(links)}, "imports": ${JSON.stringify(imports)},
      "scopes": { /* the longest counts */
        "./old/": { "flavour": "./lib/scoped.ts", "lib/": "./lib/", "./lib/top.ts": "./lib/deep.ts", },
        "./old/deep/": { "flavour": "./lib/deep.ts" },
      },
    }`,
    "packages/a/deno.json": JSON.stringify({ name: "@maps/a", exports: "./own.ts", imports: member }),
    "packages/b/deno.json": JSON.stringify({ name: "@maps/b", version: "1.0.0", exports: "./mod.ts" }),
    "packages/b/mod.ts": says("sibling"),
    "package.json": JSON.stringify({ workspaces: ["of_npm"] }),
    "of_npm/package.json": "{}",
    "of_npm/deno.json": JSON.stringify({ imports: { flavour: "../lib/member.ts" } }),
    "no_member/deno.json": JSON.stringify({ imports: { flavour: "../lib/member.ts" } }),
    "stub.ts": says("stub"),
    ...Object.fromEntries(
      ["top", "scoped", "deep", "real", "member"].map((name) => [`lib/${name}.ts`, says(name)]),
    ),
    ...Object.fromEntries(Object.entries(MODULES).map(([path, [name]]) => [path, from(name)])),
    "main.js": program,
    "packages/a/main.js": program,
  };
}

Deno.test("remoteModule: import map scopes, workspaces and mapped paths resolve as they do in the client program", async () => {
  const folder = await Deno.realPath(await Deno.makeTempDir({ prefix: "import-maps-" }));
  await using _folder = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0 });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
  const program = `import { Client, remoteModule } from "${import.meta.resolve("../../mod.ts")}";
await using client = await Client.connect("${scheduler.address}");
for (const path of ${JSON.stringify(Object.keys(MODULES))}) {
  const url = "file://${folder}/" + path;
  const there = await client.submit(remoteModule(url).said).result().catch((error) => error.message);
  console.log(path, (await import(url)).said(), there);
}`;
  for (const [path, text] of Object.entries(filesOf(program))) {
    await Deno.mkdir(dirname(`${folder}/${path}`), { recursive: true });
    await Deno.writeTextFile(`${folder}/${path}`, text);
  }
  for (const main of ["main.js", "packages/a/main.js"]) {
    const { code, stdout, stderr } = await runToEnd({
      command: [Deno.execPath(), "run", "--no-lock", "-A", `${folder}/${main}`],
    });
    assertEquals(code, 0, stderr);
    assertEquals(
      stdout.trim().split("\n"),
      Object.entries(MODULES).map(([path, [, said]]) => `${path} ${said} ${said}`),
    );
  }
});

Deno.test("remoteModule: an alias of an npm package is sent as an npm specifier, not as its cache path", async () => {
  const folder = await Deno.makeTempDir({ prefix: "import-maps-" });
  await using _folder = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
  await Deno.writeTextFile(`${folder}/tasks.js`, 'export { parse } from "acorn";');
  const url = `file://${folder}/tasks.js`;
  const { imports, scopes, files = {} } = readModuleGraph(url) ?? {};
  assertEquals(Object.keys(files), [url]);
  assertMatch({ ...imports, ...scopes?.[url] }["acorn"] ?? "", /^npm:acorn@\d+\.\d+\.\d+$/);
});
