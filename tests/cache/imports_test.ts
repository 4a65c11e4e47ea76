/** Programs whose imports can't be pinned: the cache must not hide a change of what they import. */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { fileURLToPath, pathToFileURL } from "node:url";
import { Folder } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";

const CONFIG = fileURLToPath(new URL("../../deno.json", import.meta.url));

/** Runs a program with a cluster of its own. Returns what `body` returns, and the program's log. */
async function run(
  folder: Folder,
  head: string,
  body: string,
  ...more: string[]
): Promise<[result: unknown, log: string]> {
  const main = folder.file(
    "main.ts",
    `import { Client, delayed, remoteModule } from "jsr:@dask/distributed";
    import { from } from "jsr:@dask/distributed/bag";
    ${head}
    await using client = await Client.connect(undefined, { nWorkers: 1, threadsPerWorker: 1 });
    const cached = client.with({ cache: "cache", pure: true });
    console.log(JSON.stringify(await (async () => { ${body} })()));`,
  );
  const flags = ["-A", "--no-check", "--no-lock", "--config", CONFIG, ...more];
  const { code, stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", ...flags, main],
    cwd: folder.path,
  });
  assertEquals(code, 0, stderr);
  return [JSON.parse(stdout), stderr];
}

Deno.test("The cache serves no function whose imports can't be pinned, but still serves the others", async () => {
  using folder = new Folder();
  let rate = 0;
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () =>
      new Response(`export const rate = () => ${rate};`, { headers: { "content-type": "text/javascript" } }),
  );
  const web = `http://127.0.0.1:${server.addr.port}`;
  const file = pathToFileURL(`${folder.path}/rules/de.ts`).href;
  const modules = {
    "by_url": `export const get = async (name: string) =>
      (await import(new URL("./rules/" + name + ".ts", import.meta.url).href)).rate();`,
    "by_path": "export const get = async (name: string) => (await import(`./rules/${name}.ts`)).rate();",
    "indirect":
      `import { get as inner } from "./by_url.ts"; export const get = (name: string) => inner(name);`,
    "by_require": `import { createRequire } from "node:module";
      export const get = (name: string) => createRequire(import.meta.url)("./rules/" + name + ".json");`,
    "of_web": `import { rate } from "${web}/rate.js"; export const get = () => rate();`,
  };
  for (const [name, text] of Object.entries(modules)) folder.file(`${name}.ts`, text);
  const head = Object.keys(modules).map((name) => `import { get as ${name} } from "./${name}.ts";`).join(
    "\n",
  );
  const calls = {
    ...Object.fromEntries(
      Object.keys(modules).map((name) => [name, `cached.submit(${name}, "de").result()`]),
    ),
    argument: `cached.submit(async (url: string) => (await import(url)).rate(), "${file}").result()`,
    literal: `cached.submit(async () => (await import("${web}/literal.js")).rate()).result()`,
    remote: `cached.submit(remoteModule("${web}/remote.js").rate).result()`,
    dependent: `cached.submit((x: number) => x, cached.submit(by_url, "de")).result()`,
    graph: `cached.compute(delayed((x: number) => +x)(delayed(by_path)("de"))).result()`,
    bag: `from(cached, ["de"]).map(by_url).toArray().then(([first]) => first)`,
  };
  // A URL with a version promises that its content stays. This one breaks that, which shows the hit.
  const pinned = `cached.submit(async () => (await import("${web}/1.2.3/rate.js")).rate()).result()`;
  const fields = Object.entries({ ...calls, pinned }).map(([name, call]) => `${name}: await ${call}`);
  for (rate of [16, 19]) {
    folder.file("rules/de.ts", `export const rate = () => ${rate};`);
    folder.file("rules/de.json", String(rate));
    const [results, log] = await run(folder, head, `return { ${fields.join(",\n")} };`, `--reload=${web}`);
    assertEquals(results, {
      ...Object.fromEntries(Object.keys(calls).map((name) => [name, rate])),
      pinned: 16,
    });
    assertMatch(log, /not cached, because "file:.*by_url.ts" computes the name of a module/);
    assertStringIncludes(log, `not cached, because the version of "${web}/literal.js" is unknown`);
  }
});

Deno.test("A computed relative import resolves from the program's module, or is refused", async () => {
  using folder = new Folder();
  const path = folder.file("rules/de.ts", "export const rate = 19;");
  const [results] = await run(
    folder,
    `const byTemplate = async (name: string) => (await import(\`./rules/\${name}.ts\`)).rate;
    const bySum = async (name: string) => (await import("./rules/" + name + ".ts")).rate;
    const byArgument = async (path: string) => (await import(path)).rate;
    const byUrl = async (path: string) => (await import(new URL(path, import.meta.url).href)).rate;
    const inside = (name: string) => async () => (await import(\`./rules/\${name}.ts\`)).rate;`,
    `const calls = [
      [byTemplate, "de"], [bySum, "de"], [byUrl, "./rules/de.ts"], [byArgument, ${JSON.stringify(path)}],
      [byArgument, "./rules/de.ts"], [byArgument, "./load_function.ts"], [inside("de")],
    ];
    const call = async ([fn, ...args]) => await client.submit(fn, ...args).result();
    return await Promise.all(calls.map((one) => call(one).catch(String)));`,
  );
  const [missing, ofPackage, local] = (results as string[]).slice(4);
  assertEquals((results as number[]).slice(0, 4), [19, 19, 19, 19]);
  for (const error of [missing, ofPackage]) {
    assertMatch(String(error), /Cannot import "\.\/.*import\.meta\.url/s);
  }
  assertMatch(String(local), /^FunctionSourceError.*import\("\.\/rules\/…"\)/s);
});
