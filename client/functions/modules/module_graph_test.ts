import { assert, assertEquals, assertNotEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { captureLog, LogWatch } from "../../../tests/support/logs.ts";
import { readModuleGraph } from "./module_graph.ts";

/** Writes files into a temporary folder, which is deleted on disposal. */
async function write(files: Readonly<Record<string, string>>) {
  const folder = await Deno.makeTempDir({ prefix: "module-graph-" });
  const put = (name: string, text: string) => Deno.writeTextFileSync(`${folder}/${name}`, text);
  for (const [name, text] of Object.entries(files)) put(name, text);
  return {
    put,
    url: (name: string) => `file://${folder}/${name}`,
    [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }),
  };
}

Deno.test("readModuleGraph follows imports of every form, but not type imports or comments", async () => {
  await using files = await write({
    "a.ts": `import type { T } from "./types.ts";
// import "./comment.ts";
import "./b.ts";
export * from "./c.js";
export const d = (x: unknown): x is T => import("./d.tsx") !== undefined;
`,
    "b.ts":
      `import data from "./e.json" with { type: "json" };\nimport "./a.ts";\nexport default data as unknown;`,
    "c.js": "export const c = 1;",
    "d.tsx": `import { c } from "./c.js";\nexport const view = <b>{c}</b>;`,
    "e.json": `{ "x": 1 }`,
    "types.ts": "export type T = 1;",
    "comment.ts": "",
  });
  const found = readModuleGraph(files.url("a.ts"))?.files ?? {};
  assertEquals(Object.keys(found).sort(), ["a.ts", "b.ts", "c.js", "d.tsx", "e.json"].map(files.url));
});

Deno.test("readModuleGraph changes the version of a changed file's importers, and of no other file", async () => {
  await using files = await write({
    "a.ts": `import "./b.ts";\nimport "./c.ts";`,
    "b.ts": `import "./d.ts";`,
    "c.ts": "",
    "d.ts": "",
  });
  const version = (name: string) => readModuleGraph(files.url("a.ts"))?.files[files.url(name)]?.[0];
  const names = ["a.ts", "b.ts", "c.ts", "d.ts"];
  const before = names.map(version);
  assertEquals(names.map(version), before);
  files.put("d.ts", "export {};");
  const after = names.map(version);
  for (const i of [0, 1, 3]) assertNotEquals(after[i], before[i]);
  assertEquals(after[2], before[2]);
});

Deno.test("readModuleGraph follows WebAssembly imports, and distinguishes binaries", async () => {
  await using files = await write({ "a.js": 'import "./b.wasm";', "c.js": "" });
  // A WebAssembly module that imports "./c.js", and has a custom section that starts with `byte`.
  const imports = [2, 13, 1, 6, ...new TextEncoder().encode("./c.js"), 1, 0x63, 3, 0x7f, 0];
  const put = (byte: number) => {
    const wasm = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0, ...imports, 0, 3, 1, 0x78, byte];
    Deno.writeFileSync(new URL(files.url("b.wasm")), new Uint8Array(wasm));
    return readModuleGraph(files.url("a.js"))?.files ?? {};
  };
  const [first, second] = [put(0xfe), put(0xff)]; // neither is UTF-8
  assertEquals(Object.keys(first).sort(), ["a.js", "b.wasm", "c.js"].map(files.url));
  assertNotEquals(first[files.url("a.js")], second[files.url("a.js")]);
});

Deno.test("readModuleGraph resolves names by the program's import map", async () => {
  await using files = await write({
    "a.ts": `import "lib";\nimport "~/b.ts";\nimport "npm:x@1.0.0";`,
    "b.ts": "",
  });
  const map: Record<string, string> = { "lib": "npm:lib@1.2.3", "~/b.ts": files.url("b.ts") };
  const graph = readModuleGraph(files.url("a.ts"), (name) => map[name] ?? "");
  assertEquals(graph?.imports, { ...map, "npm:x@1.0.0": "npm:x@1.0.0" });
  assert(files.url("b.ts") in (graph?.files ?? {}));
});

/** A lock file as Deno writes it: `8` stands for `^8`. */
const LOCK = JSON.stringify({
  version: "5",
  specifiers: {
    "npm:lib@8": "8.19.0_peer@1.0.0",
    "npm:lib@^8.1.0": "8.20.0",
    "npm:lib@0.3": "0.3.4",
    "npm:lib@*": "9.0.0",
    "jsr:@a/b@1": "1.0.5",
  },
});

Deno.test("readModuleGraph takes exact versions of packages from the lock file", async () => {
  await using files = await write({
    "a.ts": `import "npm:lib@^8";
import "npm:lib@^8.1/sub.js";
import "npm:lib@^0.3.0";
import "npm:lib";
import "npm:lib@1.0.0";
import "b/c";
import "jsr:@dask/distributed/task";
export const later = () => import("npm:lib@8.x");`,
    "deno.lock": LOCK,
  });
  const graph = () => readModuleGraph(files.url("a.ts"), () => "jsr:@a/b@^1/c");
  const before = graph();
  assertEquals(before?.imports, {
    "npm:lib@^8": "npm:lib@8.19.0",
    "npm:lib@^8.1/sub.js": "npm:lib@8.20.0/sub.js",
    "npm:lib@^0.3.0": "npm:lib@0.3.4",
    "npm:lib": "npm:lib@9.0.0",
    "npm:lib@1.0.0": "npm:lib@1.0.0",
    "b/c": "jsr:@a/b@1.0.5/c",
    "jsr:@dask/distributed/task": "jsr:@dask/distributed/task",
    "npm:lib@8.x": "npm:lib@8.19.0",
  });
  files.put("deno.lock", LOCK.replace("8.20.0", "8.21.0"));
  // Workers cache modules by their version.
  assertNotEquals(graph()?.files[files.url("a.ts")]?.[0], before?.files[files.url("a.ts")]?.[0]);
});

Deno.test("readModuleGraph refuses unpinned packages, and names the importer", async () => {
  await using files = await write({
    "a.ts": `import "./b.ts";\nimport type { T } from "npm:types";`,
    "b.ts": `// import("npm:comment")\nexport const later = () => import("npm:lib@^7");`,
    "c.ts": `import "lib";`,
    "deno.lock": LOCK,
  });
  const refused = (name: string) =>
    assertThrows(() => readModuleGraph(files.url(name), () => "npm:lib@^7"), TypeError).message;
  const [b, c] = [refused("a.ts"), refused("c.ts")];
  assertStringIncludes(b, `"${files.url("b.ts")}" imports "npm:lib@^7"`);
  assertStringIncludes(b, "Give the exact version, such as npm:lib@1.2.3");
  assertStringIncludes(c, `"${files.url("c.ts")}" imports "lib", which is "npm:lib@^7"`);
});

Deno.test("readModuleGraph only warns about an unpinned package in a file that it can't parse", async () => {
  await using files = await write({ "a.tsx": `import "npm:lib@^7";\nexport const view = <b />;` });
  const lines = captureLog(() => readModuleGraph(files.url("a.tsx")));
  assertEquals(lines.length, 1);
  assertStringIncludes(lines[0] ?? "", "workers could import different versions");
});

Deno.test("readModuleGraph warns about specifiers that the import map lacks", async () => {
  await using files = await write({ "a.ts": `import "no-such-name";` });
  const lines = captureLog(() => readModuleGraph(files.url("a.ts")));
  assertEquals(lines.length, 1);
  assert(lines[0]?.includes(`imports "no-such-name", which the import map of this program does not have`));
});

Deno.test("readModuleGraph warns once about a computed import specifier", async () => {
  await using files = await write({
    "a.ts": "export const load = (name: string) => import(`./${name}.ts`);",
  });
  const lines = await captureLog(() => {
    for (let i = 0; i < 2; i++) readModuleGraph(files.url("a.ts"));
  });
  assertEquals(lines.length, 1);
  assertStringIncludes(lines[0] ?? "", `"${files.url("a.ts")}" computes the name of a module`);
});

Deno.test("readModuleGraph says why a module's imports are not pinned", async () => {
  const cases: readonly (readonly [name: string, text: string, why: string])[] = [
    ["a.ts", "export const load = (name: string) => import(name);", "computes the name"],
    ["a.tsx", "export const view = (name: string) => <b>{import(name)}</b>;", "computes the name"],
    ["a.tsx", `export const view = () => <b>{import("node:fs")}</b>;`, ""],
    ["a.cjs", `require("fs"); require("left-pad");`, `"left-pad" is unknown`],
    ["a.ts", `import "unmapped";`, `"unmapped" is unknown`],
    ["a.ts", `import "https://example.invalid/mod.ts";`, `mod.ts" is unknown`],
    ["a.ts", `import "https://example.invalid/1.2.3/mod.ts"; import "fs";`, ""],
    ["a.ts", `import "${new URL("../../../task.ts", import.meta.url)}";`, ""],
  ];
  using _warnings = new LogWatch();
  for (const [name, text, why] of cases) {
    await using files = await write({ [name]: text });
    const unpinned = readModuleGraph(files.url(name))?.unpinned;
    if (why === "") assertEquals(unpinned, undefined, text);
    else assertStringIncludes(unpinned ?? "", why, text);
  }
});

Deno.test("readModuleGraph follows require calls under any alias", async () => {
  await using files = await write({ "data.json": "1", "read.json": "1" });
  const path = new URL(files.url("data.json")).pathname;
  const head = 'import * as all from "node:module";\nimport { createRequire as make } from "node:module";\n';
  const modules = {
    "a.ts": `${head}const load = make(import.meta.url);\nload("./data.json");`,
    "b.ts":
      `${head}let load;\nexport const f = () => load("./data.json");\nload = all.createRequire(import.meta.url);`,
    "c.ts": `${head}make(import.meta.url)("./data");`,
    "d.cjs": "require(`./data.json`); // require(name)",
    "e.cjs": `module.require("${path}"); require("node:fs").readFileSync("./read.json");`,
    "f.cjs": 'with (Math) require("./data.json"); return;',
    "g.js": 'var __require = ((x) => x)(globalThis.require); __require("./data.json");',
    "h.cjs": '(0, require)("./data.json");',
    "i.cjs": 'const load = require, again = load; again("./data.json");',
    "j.js":
      'const { createRequire: make } = await import("node:module"); make(import.meta.url)("./data.json");',
    "k.cjs": 'const load = (0, module_1.createRequire)(__filename); load("./data.json");',
    "l.js": `${head}const load = globalThis.require ?? make(import.meta.url); load("./data.json");`,
    "n.js": `${head}this.load = make(import.meta.url);\nthis.load("./data.json");`,
    "o.cjs": 'localRequire("./data.json"); require.resolve("./read.json"); // require("./read.json")',
    "m.ts": `${head}const load = make(import.meta.url); load("./data.json").load(text); it.require(name);`,
  };
  const lines = await captureLog(() => {
    for (const [name, text] of Object.entries(modules)) {
      files.put(name, text);
      const found = Object.keys(readModuleGraph(files.url(name))?.files ?? {});
      assertEquals(found.sort(), [files.url(name), files.url("data.json")].sort(), name);
    }
  });
  assertEquals(lines, []);
});

Deno.test("readModuleGraph follows a folder that is required by a dot alone", async () => {
  await using files = await write({ "a.cjs": 'require(".");', "index.js": "" });
  const found = Object.keys(readModuleGraph(files.url("a.cjs"))?.files ?? {});
  assertEquals(found.sort(), [files.url("a.cjs"), files.url("index.js")]);
});

Deno.test("readModuleGraph warns about a computed require specifier", async () => {
  await using files = await write({ "a.cjs": 'require(__dirname + "/b.json");' });
  const [line = ""] = await captureLog(() => void readModuleGraph(files.url("a.cjs")));
  assertStringIncludes(line, `"${files.url("a.cjs")}" computes the name of a module`);
});

Deno.test("readModuleGraph describes a package that is only in the lock file, dependencies first", async () => {
  const npm = {
    "@a/peer@1.0.0": { integrity: "p" },
    "lib@1.0.0_@a+peer@1.0.0": {
      integrity: "l",
      dependencies: ["@a/peer", "snake_case@2.0.0", "old@npm:snake_case@1.0.0"],
      optionalDependencies: ["lib-darwin"],
    },
    "lib-darwin@1.0.0": { integrity: "d", os: ["darwin"] },
    "snake_case@1.0.0": { integrity: "1" },
    "snake_case@2.0.0": { integrity: "2" },
  };
  await using files = await write({
    "a.ts": 'import "npm:lib@1.0.0/sub";',
    "deno.lock": JSON.stringify({ npm }),
  });
  const dependencies = {
    "@a/peer": "npm:@a/peer@1.0.0",
    snake_case: "npm:snake_case@2.0.0",
    old: "npm:snake_case@1.0.0",
  };
  assertEquals(Object.entries(readModuleGraph(files.url("a.ts"))?.packages?.npm ?? {}), [
    ["npm:@a/peer@1.0.0", { dependencies: {}, integrity: "p" }],
    ["npm:snake_case@2.0.0", { dependencies: {}, integrity: "2" }],
    ["npm:snake_case@1.0.0", { dependencies: {}, integrity: "1" }],
    ["npm:lib-darwin@1.0.0", { dependencies: {}, integrity: "d" }],
    ["npm:lib@1.0.0", { dependencies, integrity: "l" }],
  ]);
});

Deno.test("readModuleGraph includes the lock file's entries for remote modules", async () => {
  const lock = {
    specifiers: { "npm:lib@1": "1.2.3" },
    remote: { "https://a.example/v2/lib.ts": "12ab", "https://a.example/v2/more.ts": "34cd" },
    redirects: { "https://a.example/lib.ts": "https://a.example/v2/lib.ts" },
  };
  await using files = await write({
    "a.ts": `import "./b.ts";`,
    "b.ts": `import "https://a.example/lib.ts";`,
    "c.ts": `import "npm:lib@1.2.3";`,
    "deno.lock": JSON.stringify({ version: "5", ...lock }),
  });
  const web = { ...lock, roots: ["https://a.example/lib.ts"] };
  assertEquals(captureLog(() => assertEquals(readModuleGraph(files.url("a.ts"))?.web, web)), []);
  assertEquals(readModuleGraph(files.url("c.ts"))?.web, undefined);
});

Deno.test("readModuleGraph warns about an unpinned remote module", () => {
  const warnings = (url: string) => captureLog(() => readModuleGraph(url));
  assertStringIncludes(
    warnings("https://a.example/lib.ts")[0] ?? "",
    `different contents of "https://a.example/lib.ts"`,
  );
  assertEquals(warnings("https://a.example/lib@1.2.3/mod.ts"), []);
});

Deno.test("readModuleGraph compiles a file again only if its source has changed", async () => {
  await using files = await write({ "a.ts": 'import "./b.ts";', "b.ts": "", "c.ts": "" });
  const read = () => readModuleGraph(files.url("a.ts"), undefined, true);
  const first = read();
  const { compile } = runtime;
  const compiled = new Set<string>();
  Object.assign(runtime, { compile: (text: string) => (compiled.add(text), compile?.(text)) });
  using _ = { [Symbol.dispose]: () => Object.assign(runtime, { compile }) };
  assertEquals([read(), compiled.size], [first, 0]);
  files.put("b.ts", 'import "./c.ts";');
  assertStringIncludes(read()?.texts?.[files.url("b.ts")] ?? "", "c.ts");
  assertEquals([...compiled], ['import "./c.ts";', ""]);
});
