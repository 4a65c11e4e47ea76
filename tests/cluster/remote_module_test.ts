import {
  assert,
  assertEquals,
  assertInstanceOf,
  assertMatch,
  assertNotEquals,
  assertRejects,
  assertThrows,
} from "@std/assert";
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { remoteModule, TaskError } from "../../mod.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { runToEnd } from "../support/processes.ts";

const URL_OF_TASKS = import.meta.resolve("../support/fixtures/tasks.ts");

Deno.test("remoteModule: workers import the module, and its functions can use its top-level declarations", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const tasks = remoteModule<typeof import("../support/fixtures/tasks.ts")>(URL_OF_TASKS);
  const pure = client.with({ pure: true });
  const norm = pure.submit(tasks.norm, -3);
  assertEquals(await norm.result(), 3);
  assertEquals(await client.submit(tasks.norm, norm).result(), 3);
  assertEquals(await client.submit(tasks.later, "x").result(), "x 1");
  assertEquals(await client.submit(tasks.default).result(), "default");
  assertEquals(await client.gather(client.map(tasks.count, [1, 2, 3])), [1, 2, 3]);
  assertEquals(norm.key, pure.submit(tasks.norm, -3).key);
  assertEquals(norm.key.split("-")[0], "norm");
});

Deno.test("remoteModule accepts data: URLs and npm: packages", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const twice = remoteModule<{ twice: (x: number) => number }>(
    "data:text/javascript,export const twice = (x) => 2 * x;",
  );
  assertEquals(await client.submit(twice.twice, 4).result(), 8);
  const acorn = remoteModule<{ isNewLine: (code: number) => boolean }>("npm:acorn@8.19.2");
  assertEquals(await client.submit(acorn.isNewLine, 10).result(), true);
});

Deno.test("remoteModule: a failed import or a missing export fails the task with the reason", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const tasks = remoteModule<{ missing: () => void; number: () => void }>(URL_OF_TASKS);
  await assertRejects(() => client.submit(tasks.missing).result(), TaskError, "exports nothing of that name");
  await assertRejects(
    () => client.submit(tasks.number).result(),
    TaskError,
    "exports no function by that name",
  );
  const nowhere = remoteModule<{ f: () => void }>("node:nowhere");
  await assertRejects(() => client.submit(nowhere.f).result(), TaskError, "Cannot import");
});

Deno.test("remoteModule rejects URLs that workers can't resolve, and local calls of its functions", () => {
  assertThrows(() => remoteModule("./tasks.ts"), TypeError, `import.meta.resolve("./tasks.ts")`);
  assertThrows(() => remoteModule("blob:null/1"), TypeError, "not from blob:");
  assertThrows(() => remoteModule("npm:ms"), TypeError, "Give the exact version, such as npm:ms@1.2.3");
  const tasks = remoteModule<typeof import("../support/fixtures/tasks.ts")>(URL_OF_TASKS);
  assertThrows(() => tasks.norm(1), TypeError, `Cannot call "norm"`);
  assertEquals((tasks as { then?: unknown }).then, undefined);
  assertEquals(tasks.norm, tasks.norm);
});

/** A folder with `tasks.ts`, which imports `helper.ts` and a package; gone at the end of its scope. */
async function makeModules(
  helper: string,
): Promise<AsyncDisposable & { url: string; write(text: string): void }> {
  const folder = await Deno.makeTempDir({ prefix: "remote-module-" });
  const write = (text: string) => Deno.writeTextFileSync(`${folder}/helper.ts`, text);
  write(helper);
  await Deno.writeTextFile(
    `${folder}/same.ts`,
    "let calls = 0;\nexport const count = (): number => ++calls;\n",
  );
  await Deno.writeTextFile(
    `${folder}/tasks.ts`,
    `import { version } from "./helper.ts";
import { count } from "./same.ts";
import { isNewLine } from "acorn";
export const answer = (_: number): string => version + isNewLine(10);
export const calls = (_: number): number => count();
`,
  );
  return {
    url: `file://${folder}/tasks.ts`,
    write,
    [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }),
  };
}

type Tasks = { answer: (x: number) => string; calls: (x: number) => number };

Deno.test("remoteModule: after a change of an imported module, all workers run the new version", async () => {
  await using modules = await makeModules('export const version: string = "v1 ";');
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const before = remoteModule<Tasks>(modules.url);
  const twenty = Array.from({ length: 20 }, (_, i) => i);
  const pure = client.with({ pure: true });
  const old = pure.map(before.answer, twenty);
  assertEquals(new Set(await client.gather(old)), new Set(["v1 true"]));
  const counter = client.with({ pure: false, workers: ["w0"] }); // each worker has a count of its own
  const calls = await client.gather(counter.map(before.calls, twenty));
  modules.write('export const version: string = "v2 ";');
  const after = remoteModule<Tasks>(modules.url);
  const renewed = pure.map(after.answer, twenty);
  assertEquals(new Set(await client.gather(renewed)), new Set(["v2 true"]));
  assertNotEquals(old[0]?.key, renewed[0]?.key);
  // A module that did not change is not loaded again: it counts on.
  const more = await client.gather(counter.map(after.calls, twenty));
  assert(Math.min(...more) > Math.max(...calls));
});

Deno.test("remoteModule: a CommonJS module is also loaded in the job's version", async () => {
  await using folder = await makeModules("");
  const url = new URL("versions.js", folder.url);
  await Deno.writeTextFile(
    url,
    'import common from "./common.cjs";\nexport const version = () => common.version;\n',
  );
  await Deno.writeTextFile(new URL("common.cjs", url), 'module.exports = require("./inner.cjs");\n');
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const seen: string[] = [];
  for (const version of ["a", "b", "a", "c"]) {
    await Deno.writeTextFile(new URL("inner.cjs", url), `exports.version = "${version}";\n`);
    const module = remoteModule<{ version(): string }>(url.href);
    seen.push(await cluster.client.submit(module.version).result());
  }
  assertEquals(seen, ["a", "b", "a", "c"]);
});

Deno.test("remoteModule: a JSON file that a CommonJS module requires is loaded in the job's version", async () => {
  await using folder = await makeModules("");
  const url = new URL("versions.js", folder.url);
  await Deno.writeTextFile(
    url,
    'import data from "./common.cjs";\nexport const version = () => data.version;\n',
  );
  await Deno.writeTextFile(new URL("common.cjs", url), 'module.exports = require("./data.json");\n');
  await using cluster = await sharedCluster({ nWorkers: 1 });
  for (const version of ["a", "b"]) {
    await Deno.writeTextFile(new URL("data.json", url), JSON.stringify({ version }));
    const module = remoteModule<{ version(): string }>(url.href);
    assertEquals(await cluster.client.submit(module.version).result(), version);
  }
  await Deno.writeTextFile(new URL("data.json", url), '{"version": "c"}');
  const outdated = remoteModule<{ version(): string }>(url.href);
  await Deno.writeTextFile(new URL("data.json", url), '{"version": "d"}');
  await assertRejects(
    () => cluster.client.submit(outdated.version).result(),
    TaskError,
    "differs on this worker",
  );
});

/** Makes modules whose `get` requires a file only when it is called. */
async function makeRequiring(data: string) {
  const folder = await makeModules("");
  const write = (name: string, text: string) => Deno.writeTextFileSync(new URL(name, folder.url), text);
  const exported = "export const get = () => load().version, nothing = () => 0;";
  write("load.cjs", `module.exports = () => require("./${data}");`);
  write("common.js", `import load from "./load.cjs";\n${exported}`);
  write(
    "created.js",
    `import { createRequire } from "node:module";
const require = createRequire(import.meta.url), load = () => require("./${data}");\n${exported}`,
  );
  const start = data.endsWith(".mjs") ? "export const " : "exports.";
  return {
    path: fileURLToPath(new URL(data, folder.url)),
    write: (version: string) => write(data, `${start}version = "${version}";`),
    job: (name = "common.js") =>
      remoteModule<{ get(): string; nothing(): number }>(new URL(name, folder.url).href),
    [Symbol.asyncDispose]: () => folder[Symbol.asyncDispose](),
  };
}

Deno.test("remoteModule: a lazily required file is loaded in the version of the job that requires it", async (t) => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const run = (fn: () => unknown) => cluster.client.with({ pure: false }).submit(fn).result();
  for (const name of ["common.js", "created.js"]) {
    await t.step(`${name}: after a change was undone`, async () => {
      await using files = await makeRequiring("data.cjs");
      for (const version of ["a", "b", "a"]) {
        files.write(version);
        await run(files.job(name).nothing);
      }
      assertEquals(await run(files.job(name).get), "a");
    });
    await t.step(`${name}: after a later job was loaded`, async () => {
      await using files = await makeRequiring("data.cjs");
      const [a, b, c] = ["a", "b", "c"].map((version) => (files.write(version), files.job(name)));
      assert(a !== undefined && b !== undefined && c !== undefined);
      files.write("a");
      assertEquals(await run(a.get), "a");
      files.write("b");
      await run(b.nothing);
      files.write("c");
      assertEquals([await run(c.get), await run(a.get)], ["c", "a"]);
      await assertRejects(() => run(b.get), TaskError, "differs on this worker");
    });
  }
  await t.step("a task without a version is not checked", async () => {
    await using files = await makeRequiring("data.cjs");
    files.write("a");
    await run(files.job().nothing);
    files.write("b");
    const plain = async (path: string) => (await import("node:module")).createRequire(path)(path).version;
    assertEquals(await cluster.client.submit(plain, files.path).result(), "b");
  });
  await t.step("a second version of an ES module is refused", async () => {
    await using files = await makeRequiring("data.mjs");
    files.write("a");
    assertEquals(await run(files.job().get), "a");
    files.write("b");
    await assertRejects(() => run(files.job().get), TaskError, "restart the worker");
  });
});

Deno.test("remoteModule: a task that has frozen Error gets an explanation when it can't require a file of its job", async () => {
  await using folder = await makeModules("");
  const url = new URL("frozen.js", folder.url);
  await Deno.writeTextFile(
    url,
    `import { createRequire } from "node:module";
const require = createRequire(import.meta.url);
export const get = () => (Object.freeze(Error), require("./data.json"));`,
  );
  await Deno.writeTextFile(new URL("data.json", url), "1");
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { get } = remoteModule<{ get(): number }>(url.href);
  await assertRejects(() => cluster.client.submit(get).result(), TaskError, "has frozen or replaced Error");
});

Deno.test("remoteModule: a required native addon is not treated as JavaScript", async () => {
  await using folder = await makeModules("");
  const url = new URL("addon.js", folder.url);
  await Deno.writeTextFile(url, 'import load from "./load.cjs";\nexport const run = () => load();\n');
  await Deno.writeTextFile(new URL("load.cjs", url), 'module.exports = () => require("./a.node");\n');
  await Deno.writeTextFile(new URL("a.node", url), 'module.exports = "it ran as JavaScript";\n');
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { run } = remoteModule<{ run(): string }>(url.href);
  await assertRejects(() => cluster.client.submit(run).result(), Error, "a.node");
});

Deno.test("remoteModule: after a file is deleted, tasks fail instead of running an earlier version", async () => {
  await using modules = await makeModules("");
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const answer = () => cluster.client.submit(remoteModule<Tasks>(modules.url).answer, 1).result();
  for (const version of ["v1 ", "v2 "]) {
    modules.write(`export const version = "${version}";`);
    assertEquals(await answer(), `${version}true`);
  }
  await Deno.remove(new URL("helper.ts", modules.url));
  await assertRejects(answer, TaskError, 'helper.ts": the client has no such file');
  modules.write('export const version = "v3 ";');
  assertEquals(await answer(), "v3 true");
  await Deno.remove(new URL(modules.url));
  assertThrows(answer, TypeError, "there is no such file");
});

Deno.test("remoteModule refuses a file that the client lacks permission to read, and names the flag", async () => {
  await using modules = await makeModules("");
  const [main, tasks] = [new URL("main.ts", modules.url), fileURLToPath(modules.url)];
  await Deno.writeTextFile(tasks, 'import "./helper.ts";');
  await Deno.writeTextFile(
    main,
    `import { remoteModule } from "${import.meta.resolve("../../mod.ts")}";
remoteModule("${modules.url}");`,
  );
  const config = fileURLToPath(import.meta.resolve("../../deno.json"));
  for (const [flags, name] of [[[], "tasks"], [[`--allow-read=${tasks}`], "helper"]] as const) {
    const { stderr } = await runToEnd({
      command: [Deno.execPath(), "run", "--no-lock", "--config", config, ...flags, main.href],
    });
    assertMatch(
      stderr,
      new RegExp(`TypeError: .*${name}\\.ts".*: this program may not.* --allow-read=${dirname(tasks)}`),
    );
  }
});

Deno.test("remoteModule: a worker rejects a module version that it does not have, and does not cache a fixed error", async () => {
  await using modules = await makeModules('export const version: string = "v1 ";');
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const seen = remoteModule<Tasks>(modules.url);
  modules.write("export const version: string = ;");
  await assertRejects(() => client.submit(seen.answer, 1).result(), TaskError, "differs on this worker");
  const broken = remoteModule<Tasks>(modules.url);
  await assertRejects(() => client.submit(broken.answer, 1).result(), TaskError, "Cannot import");
  modules.write('export const version: string = "v3 ";');
  assertEquals(await client.submit(remoteModule<Tasks>(modules.url).answer, 1).result(), "v3 true");
});

Deno.test("remoteModule: workers import packages in the version of the program's lock file", async () => {
  const folder = await Deno.makeTempDir({ prefix: "remote-module-" });
  const text = 'import { version } from "npm:acorn@^7";\nexport const found = () => version;\n';
  await Deno.writeTextFile(`${folder}/tasks.js`, text);
  // Not true, so that a worker that looks for itself finds another one.
  await Deno.writeTextFile(`${folder}/deno.lock`, '{ "specifiers": { "npm:acorn@7": "8.19.2" } }');
  const tasks = remoteModule<{ found: () => string }>(`file://${folder}/tasks.js`, { upload: true });
  await Deno.remove(folder, { recursive: true }); // else Deno notes the range in the lock file of the tests
  await using cluster = await sharedCluster({ nWorkers: 1 });
  assertEquals(await cluster.client.submit(tasks.found).result(), "8.19.2");
});

Deno.test("remoteModule: workers reject an HTTP module that does not match the program's lock file", async () => {
  const folder = await Deno.makeTempDir({ prefix: "remote-module-" });
  const texts: Record<string, string> = {
    "/tasks.js": 'export { version } from "./version.js";',
    "/version.js": 'export const version = () => "v1";',
  };
  await using site = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, (request) => {
    return new Response(texts[new URL(request.url).pathname], {
      headers: { "content-type": "text/javascript" },
    });
  });
  const url = `http://127.0.0.1:${site.addr.port}`;
  const lock = () => {
    const hashes = Object.entries(texts).map(([path, text]) =>
      [url + path, createHash("sha256").update(text).digest("hex")] as const
    );
    Deno.writeTextFileSync(`${folder}/deno.lock`, JSON.stringify({ remote: Object.fromEntries(hashes) }));
  };
  await Deno.writeTextFile(
    `${folder}/main.ts`,
    `import { LocalCluster, remoteModule } from "${import.meta.resolve("../../mod.ts")}";
await using cluster = await LocalCluster.start({ nWorkers: 1 });
await using client = await cluster.connectClient();
const { version } = remoteModule<{ version: () => string }>("${url}/tasks.js");
console.log(await client.submit(version).result().catch((error) => error.message));
`,
  );
  const config = fileURLToPath(import.meta.resolve("../../deno.json"));
  const run = async () => {
    // Without a lock file of its own, so that Deno does not check the texts, too.
    const flags = ["--no-lock", "--no-check", "--config", config, "-A"];
    const command = [Deno.execPath(), "run", ...flags, `${folder}/main.ts`] as const;
    return (await runToEnd({ command: [...command] })).stdout.trim();
  };
  try {
    lock();
    assertEquals(await run(), "v1"); // and has them in its cache now
    texts["/version.js"] = 'export const version = () => "v2";';
    lock();
    assertMatch(
      await run(),
      /version\.js" differs on this worker from the hash in the client's deno\.lock/,
    );
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("remoteModule: an error in an imported module is reported with its location", async () => {
  await using modules = await makeModules('export const version: string = "v1 ";');
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const mistakes: readonly (readonly [text: string, reason: RegExp])[] = [
    ["export const version: string = ;", /(?:Expression expected|Unexpected token)[^]*helper\.ts:1:32/],
    [
      'import "./gone.ts";\nexport const version: string = "";',
      /"file:\/\/.*\/gone\.ts": the client has no such/,
    ],
    [
      'import "no-name";\nexport const version: string = "";',
      /no import map with that name. Import "npm:no-name"/,
    ],
  ];
  for (const [text, reason] of mistakes) {
    modules.write(text);
    const { answer } = remoteModule<Tasks>(modules.url);
    assertMatch((await assertRejects(() => client.submit(answer, 1).result(), TaskError)).message, reason);
  }
});

Deno.test("remoteModule: workers import WebAssembly with its dependencies, before and after other modules", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const folder = await Deno.makeTempDir({ prefix: "remote-module-" });
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
  // The sections: type, import of "add" from "./one.js", function, export of another "add", code.
  const text = (value: string) => [value.length, ...new TextEncoder().encode(value)];
  const wasm = [
    [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    [1, 7, 1, 0x60, 2, 0x7f, 0x7f, 1, 0x7f],
    [2, 16, 1, ...text("./one.js"), ...text("add"), 0, 0],
    [3, 2, 1, 0],
    [7, 7, 1, ...text("add"), 0, 1],
    [10, 9, 1, 7, 0, 0x20, 0, 0x20, 1, 0x6a, 0x0b],
  ].flat();
  await Deno.writeFile(`${folder}/add.wasm`, new Uint8Array(wasm));
  await Deno.writeTextFile(`${folder}/one.js`, "export const add = () => 1;");
  await Deno.writeTextFile(`${folder}/tasks.js`, 'export { add } from "./add.wasm";');
  const url = `file://${folder}/add.wasm`;
  const sum = async (url: string) =>
    ((await import(url)) as { add: (a: number, b: number) => number }).add(1, 2);
  const other = `file://${folder}/other.wasm`;
  await Deno.copyFile(`${folder}/add.wasm`, `${folder}/other.wasm`);
  assertEquals(await client.submit(sum, url).result(), 3);
  const tasks = remoteModule<{ add: (a: number, b: number) => number }>(`file://${folder}/tasks.js`);
  assertEquals(await client.submit(tasks.add, 2, 3).result(), 5);
  assertEquals(await client.submit(sum, other).result(), 3);
  // Deno can't import the source, so the error says what can be done. It has two ways to refuse.
  await Deno.copyFile(`${folder}/add.wasm`, `${folder}/new.wasm`);
  for (const name of ["add", "new"]) {
    const module = `import source m from "./${name}.wasm"; export const f = () => m;`;
    await Deno.writeTextFile(`${folder}/${name}.js`, module);
    const { f } = remoteModule<{ f: () => unknown }>(`file://${folder}/${name}.js`);
    const { message } = await assertRejects(() => client.submit(f).result(), TaskError);
    assertEquals(message.match(/has loaded a remoteModule.*?WebAssembly\.compile/g)?.length, 1, message);
  }
  const compile = async (url: string) =>
    WebAssembly.Module.exports(await WebAssembly.compile(await Deno.readFile(new URL(url)))).length;
  assertEquals(await client.submit(compile, url).result(), 1);
});

Deno.test("remoteModule with upload names the file that contains an error", async () => {
  await using modules = await makeModules("export const version: string = ;");
  const { message } = assertThrows(
    () => remoteModule<Tasks>(modules.url, { upload: true }).answer,
    TypeError,
  );
  assertMatch(
    message,
    /^Cannot upload "file:.*helper\.ts": [^]*(?:Expression expected|Unexpected token)[^]*helper\.ts:1:32/,
  );
});

Deno.test("remoteModule with upload: workers need no local files, and a changed module is a new version", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const results: unknown[] = [];
  for (const version of ["one", "two"]) {
    const tasks = await (async () => {
      await using modules = await makeModules(`export const version: string = "${version}";`);
      return remoteModule<{ answer: (x: number) => string }>(modules.url, { upload: true });
    })(); // the files are gone
    results.push(await client.submit(tasks.answer, 1).result());
  }
  assertEquals(results, ["onetrue", "twotrue"]);
});

Deno.test("remoteModule with upload: uploaded sources work before and after a job that uploaded none", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  await using modules = await makeModules('export const version: string = "late";');
  const write = (name: string, text: string) => Deno.writeTextFileSync(new URL(name, modules.url), text);
  write("tasks.ts", 'export const now = () => 0, late = async () => (await import("./helper.ts")).version;');
  write("other.ts", 'export { now } from "./tasks.ts";');
  const job = (name: string, upload: boolean) =>
    remoteModule<{ now(): number; late(): string }>(new URL(name, modules.url), { upload });
  const [before, uploaded, after] = [job("tasks.ts", false), job("tasks.ts", true), job("other.ts", false)];
  for (const name of ["tasks.ts", "helper.ts"]) await Deno.remove(new URL(name, modules.url));
  const run = (fn: () => unknown) => cluster.client.submit(fn).result();
  await assertRejects(() => run(before.now), TaskError, "Cannot import");
  assertEquals(await run(uploaded.now), 0);
  assertEquals(await run(after.now), 0);
  assertEquals(await run(uploaded.late), "late");
});

Deno.test("remoteModule with upload: workers need no local copy of a package in node_modules", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  await using modules = await makeModules("");
  const folder = new URL("node_modules/library/", modules.url);
  for (const version of [1, 2]) {
    await Deno.mkdir(folder, { recursive: true });
    await Deno.writeTextFile(new URL("tasks.js", folder), 'export { get } from "./helper.js";');
    await Deno.writeTextFile(new URL("helper.js", folder), `export const get = () => ${version};`);
    const { get } = remoteModule<{ get(): number }>(new URL("tasks.js", folder), { upload: true });
    await Deno.remove(folder, { recursive: true });
    assertEquals(await cluster.client.submit(get).result(), version);
  }
});

Deno.test("remoteModule: a worker that lacks a file suggests the upload option", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  await using modules = await makeModules('export const version: string = "";');
  const { answer } = remoteModule<Tasks>(modules.url);
  await Deno.remove(new URL("helper.ts", modules.url));
  const { message } = await assertRejects(() => cluster.client.submit(answer, 1).result(), TaskError);
  assertMatch(message, /helper\.ts": this worker has no such file.*upload: true/);
});

Deno.test("remoteModule with upload: errors give the line in the source file", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  await using modules = await makeModules(
    "export type Text = string;\nexport const version: Text = (undefined as any).x;",
  );
  const { answer } = remoteModule<Tasks>(modules.url, { upload: true });
  const { cause } = await assertRejects(() => cluster.client.submit(answer, 1).result(), Error);
  assertInstanceOf(cause, TypeError);
  assertMatch(cause.stack ?? "", /at file:\S+\/helper\.ts:2:49/);
});

Deno.test("remoteModule refuses to upload anything but a readable file", () => {
  const upload = (url: string) => () => remoteModule(url, { upload: true });
  assertThrows(upload("npm:acorn@8.19.2"), TypeError, "it must be a file that this program can read");
  assertThrows(upload("file:///nowhere/tasks.ts"), TypeError, "there is no such file");
});

Deno.test("A function that imports a specifier that its worker can't resolve fails with advice", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const future = cluster.client.submit(async (name: string) => await import(name), "no-such-name");
  const { message } = await assertRejects(() => future.result(), Error);
  assertMatch(message, /^Module "no-such-name" not found: .* Import "npm:no-such-name" or a URL/);
});

Deno.test("remoteModule: a package can require an ES module that has imports, as Express's dependencies do", async () => {
  await using modules = await makeModules('export { default as version } from "./load.cjs";');
  await Deno.mkdir(new URL("node_modules/mixed", modules.url), { recursive: true });
  const files = {
    "load.cjs": 'module.exports = require("mixed").version + require("./space.json");',
    "space.json": '" "',
    "node_modules/mixed/package.json": '{ "main": "main.cjs" }',
    "node_modules/mixed/main.cjs": 'module.exports = require("./outer.mjs");',
    "node_modules/mixed/outer.mjs": 'export * from "./middle.mjs";',
    "node_modules/mixed/middle.mjs": 'export { default as version } from "./inner.cjs";',
    "node_modules/mixed/inner.cjs": 'module.exports = require("./version.json");',
    "node_modules/mixed/version.json": '"v1"',
  };
  for (const [name, text] of Object.entries(files)) {
    await Deno.writeTextFile(new URL(name, modules.url), text);
  }
  await using cluster = await sharedCluster({ nWorkers: 1 });
  assertEquals(await cluster.client.submit(remoteModule<Tasks>(modules.url).answer, 1).result(), "v1 true");
  modules.write('export const version = "v2 ";');
  const { answer } = remoteModule<Tasks>(modules.url);
  modules.write('export const version = "v3 ";');
  await assertRejects(() => cluster.client.submit(answer, 1).result(), TaskError, "differs on this worker");
});

Deno.test("remoteModule: a required ES module can import local and npm modules, as in jsdom", async () => {
  await using modules = await makeModules('export { default as version } from "./load.cjs";');
  const files = {
    "load.cjs": `const { constant } = require(${
      JSON.stringify(fileURLToPath(import.meta.resolve("fast-check")))
    });
module.exports = typeof constant + require("./outer.mjs").space;`,
    "outer.mjs": 'export * from "./inner.mjs";',
    "inner.mjs": 'export const space = " ";',
  };
  for (const [name, text] of Object.entries(files)) {
    await Deno.writeTextFile(new URL(name, modules.url), text);
  }
  await using cluster = await sharedCluster({ nWorkers: 1 });
  assertEquals(
    await cluster.client.submit(remoteModule<Tasks>(modules.url).answer, 1).result(),
    "function true",
  );
});

Deno.test("remoteModule: a module that a callback imports during a require is loaded in the job's version", async () => {
  await using modules = await makeModules('export const version = "v1";');
  const url = new URL("late.js", modules.url);
  await Deno.writeTextFile(new URL("calls.cjs", url), "module.exports = globalThis.callback();");
  await Deno.writeTextFile(
    url,
    `import { createRequire } from "node:module";
const require = createRequire(import.meta.url);
globalThis.callback = () => import("./helper.ts");
export const version = async () => (await require("./calls.cjs")).version;
export const kind = (path) => typeof require(path).constant;`,
  );
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { version, kind } = remoteModule<{ version(): string; kind(path: string): string }>(url);
  assertEquals(
    await cluster.client.submit(kind, fileURLToPath(import.meta.resolve("fast-check"))).result(),
    "function",
  );
  modules.write('export const version = "v2";');
  await assertRejects(() => cluster.client.submit(version).result(), Error, "differs on this worker");
});
