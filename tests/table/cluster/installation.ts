/**
 * DuckDB is optional: who downloads it, which permissions it needs, and the examples of the documentation.
 */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { existsSync } from "node:fs";
import packageJson from "../../../package.json" with { type: "json" };
import { DUCKDB } from "../../../collections/table/tasks/engine/duckdb.ts";
import { FLECHETTE } from "../../../collections/table/tasks/engine/flechette.ts";
import { checkoutPackages } from "../../../tools/release/jsr_package.ts";
import { blocksOf } from "../../support/docs/markdown.ts";
import { Folder } from "../../support/files/files.ts";
import { runToEnd } from "../../support/processes.ts";
import { startRegistry } from "../../support/servers/jsr_registry.ts";
import { openReference } from "../../support/table/reference.ts";

const read = (path: string) => Deno.readTextFileSync(new URL(`../../../${path}`, import.meta.url));
const SPECIFIER = `npm:${DUCKDB.name}@${DUCKDB.version}`;
const ARROW_SPECIFIER = `npm:${FLECHETTE.name}@${FLECHETTE.version}`;

const program = (end: string, cluster = "{ nWorkers: 1, processes: false }") => `
import { LocalCluster } from "jsr:@dask/distributed";
import { from } from "jsr:@dask/distributed/bag";
import { fromBag } from "jsr:@dask/distributed/table";
await using cluster = await LocalCluster.start(${cluster});
await using client = await cluster.connectClient();
const bag = from(client, [{ n: 1 }, { n: 2 }]);
const table = fromBag(bag, { n: "number" }).derive("m", "number", ["n"], (n) => n + 1).filter("m > 2");
console.log(await ${end}.catch((error) => error.message));`;

Deno.test("DuckDB and Flechette are no dependencies of the package, and have one version each", () => {
  for (const path of ["deno.json", "deno.lock"]) assert(!/duckdb|flechette/.test(read(path)), path);
  assertEquals(packageJson.peerDependencies, {
    [DUCKDB.name]: DUCKDB.version,
    [FLECHETTE.name]: FLECHETTE.version,
  });
  for (const specifier of [SPECIFIER, ARROW_SPECIFIER]) {
    assertStringIncludes(read("docs/reference/table.md"), specifier);
  }
});

Deno.test("A Table, with the package from a registry and an empty cache", async (t) => {
  using folder = new Folder();
  await using registry = await startRegistry(await checkoutPackages());
  const env = { JSR_URL: registry.url, DENO_DIR: `${folder.path}/cache` };
  const deno = async (...args: string[]) => {
    const { code, stdout, stderr } = await runToEnd({
      command: [Deno.execPath(), ...args],
      cwd: folder.path,
      env,
    });
    assertEquals(code, 0, stderr);
    return stdout.trim();
  };
  const run = (text: string, ...flags: string[]) =>
    deno("run", "--no-prompt", ...flags, folder.file("main.js", text));
  const has = (scope: string) =>
    Deno.readDirSync(`${env.DENO_DIR}/npm`).some(({ name }) =>
      existsSync(`${env.DENO_DIR}/npm/${name}/${scope}`)
    );
  const BASIC = ["--allow-net", "--allow-read", "--allow-sys"];

  await t.step("downloads nothing until it runs, and names a missing permission", async () => {
    assertEquals(await run(program("bag.count()"), "-A"), "2");
    assertMatch(await run(program("table.count()"), ...BASIC), /^A Table runs DuckDB.*--allow-ffi/);
    assert(!has("@duckdb"));
  });

  await t.step("runs offline after the documented command", async () => {
    assertStringIncludes(
      await run(program("table.count()"), "-A", "--cached-only"),
      `deno cache ${SPECIFIER}`,
    );
    await deno("cache", SPECIFIER);
    assert(has("@duckdb"));
    assertEquals(await run(program("table.count()"), "-A", "--cached-only"), "1");
    assertMatch(
      await run(program("table.count()"), ...BASIC, "--allow-ffi"),
      /^A Table needs a temporary folder.*--allow-write/,
    );
  });

  await t.step("downloads the library for Arrow only for toArrow", async () => {
    assert(!has("@uwdata"));
    const toArrow = program("table.toArrow().then((bytes) => bytes.constructor.name)");
    assertStringIncludes(await run(toArrow, "-A", "--cached-only"), `deno cache ${ARROW_SPECIFIER}`);
    assertEquals(await run(toArrow, ...BASIC, "--allow-ffi", "--allow-write"), "Uint8Array");
    assert(has("@uwdata"));
  });

  await t.step("runs in task processes, but not in their sandbox", async () => {
    const processes = '{ nWorkers: 1, threadsPerWorker: 1, executor: "processes" }';
    assertEquals(await run(program("table.count()", processes), "-A"), "1");
    const sandboxed = program(
      "table.count()",
      processes.replace("}", `, taskPermissions: { import: ["${new URL(registry.url).host}"] } }`),
    );
    assertMatch(await run(sandboxed, "-A"), /^A Table runs DuckDB.*Requires ffi access/);
  });

  await t.step("runs the examples of the README and the manual", async () => {
    using duckdb = await openReference();
    await duckdb.rows(
      `copy (select 'https://h' || i % 2 || '.example/' || i as url, i as user_id, 2026 as year from range(5) t(i))
      to '${folder.path}/visits' (format parquet, partition_by (year))`,
    );
    folder.file("users.csv", "id,country\n0,NO\n1,NO\n2,FR\n");
    const orders = folder.file(
      "orders.csv",
      "id,Order Date,city,net\n1,2026-01-05,Oslo,2\n1,2026-02-05,Oslo,2.5\n",
    );
    const examples = ["README.md", "docs/reference/table.md"].flatMap((page) => blocksOf(read(page)))
      .filter(({ text }) => text.includes("distributed/table"));
    const outputs = [/h0\.example/, /h0\.example/, /"north", month: "2026-02", orders: 1, net: 2\.5/];
    assertEquals(examples.length, outputs.length);
    const mains = examples.map(({ text }, i) => folder.file(`example${i}.ts`, text));
    await deno("check", ...mains);
    for (const [i, output] of outputs.entries()) {
      assertMatch(
        await deno("run", "--no-prompt", ...BASIC, "--allow-write", "--allow-ffi", mains[i] as string),
        output,
      );
    }
    Deno.removeSync(orders); // the next example reads all CSV files
    const [, args] = /^dask (sql ".*?[^\\])$/ms.exec(read("docs/reference/table.md")) ?? [];
    const { stdout, stderr } = await runToEnd({
      command: ["sh", "-c", `"$0" run -A jsr:@dask/distributed/dask ${args}`, Deno.execPath()],
      cwd: folder.path,
      env,
    });
    assertMatch(stdout, /^country +visits\n.*\nFR +1\nNO +2\n$/, stderr);
  });
});
