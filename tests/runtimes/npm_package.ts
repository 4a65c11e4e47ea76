/**
 * The npm package, built and installed into empty folders as the manual says, without JSR. Run by
 * `deno task test runtimes`.
 */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { FLECHETTE } from "../../collections/table/tasks/engine/flechette.ts";
import { readPage } from "../../tools/docs/manual_pages.ts";
import { checkoutFiles, readManifest, root } from "../../tools/common/package.ts";
import { runToEnd, TestProcess } from "../support/processes.ts";
import { installedRuntimes, mustRun } from "../support/runtimes/installed.ts";

const [node = "", bun = ""] = installedRuntimes().map(({ program }) => program);
/** Has Node, and no Deno. */
const env = { PATH: `${dirname(node)}:/usr/bin:/bin` };

let folder: string, clone: string;
/** Projects into which npm and Bun have installed the tarball. */
let ofNpm: string, ofBun: string;

Deno.test.beforeAll(async () => {
  folder = await Deno.makeTempDir({ prefix: "dask-npm-" });
  clone = `${folder}/clone`;
  // A copy rather than `git clone`, so that uncommitted changes are tested.
  for (const path of [...await checkoutFiles(), ".gitignore"]) {
    await Deno.mkdir(dirname(`${clone}/${path}`), { recursive: true });
    await Deno.copyFile(fileURLToPath(root) + path, `${clone}/${path}`);
  }
  const [, building = "", installing = ""] = /^(npm install .*npm pack) .*\n(npm install [^#]*)/m
    .exec(await readPage("reference/platforms.md")) ?? [];
  [ofNpm, ofBun] = [await project("npm"), await project("bun")];
  for (const [cwd, line] of [[clone, building], [ofNpm, installing.replace("CLONE", clone)]] as const) {
    assertMatch(line, /^npm install/);
    const { code, stderr } = await runToEnd({ command: ["sh", "-c", line], cwd });
    assertEquals([code, stderr.match(/^npm (?:warn|error).*/gm)], [0, null], stderr);
  }
  await mustRun(ofBun, bun, "add", `${clone}/dask-distributed-${(await readManifest()).version}.tgz`);
});
Deno.test.afterAll(() => Deno.remove(folder, { recursive: true }));

async function project(name: string): Promise<string> {
  await Deno.mkdir(`${folder}/${name}`);
  await Deno.writeTextFile(`${folder}/${name}/package.json`, `{ "type": "module" }`);
  return `${folder}/${name}`;
}

Deno.test("package.json has the version and the exports of deno.json, and no dependency that Deno would see", async () => {
  const { version, exports } = await readManifest();
  const manifest = JSON.parse(await Deno.readTextFile(new URL("package.json", root)));
  const compiled = Object.entries(exports).map(([name, path]) => [name, `./dist/${path.slice(2, -3)}.js`]);
  assertEquals([manifest.version, manifest.exports], [version, Object.fromEntries(compiled)]);
  assertEquals([manifest.dependencies, manifest.devDependencies], [undefined, undefined]);
});

const LOCAL = `import { Client } from "@dask/distributed";
const client = await Client.connect();
const squares = client.map((x) => x * x, [1, 2, 3]);
console.log(await client.submit((xs) => xs.reduce((a, b) => a + b), squares).result());
console.log(client.schedulerAddress.replace(/:\\d+$/, ""));
console.log(await client.submit(() => Deno.execPath().includes("node_modules")).result());
await client.close();`;

Deno.test("Client.connect without an address runs tasks with npm's Deno, from Node, Bun and that Deno", async () => {
  for (
    const [cwd, ...command] of [
      [ofNpm, node, "local.js"],
      [ofBun, bun, "local.js"],
      [ofNpm, `${ofNpm}/node_modules/.bin/deno`, "run", "-A", "local.js"],
    ] as [string, string, ...string[]][]
  ) {
    await Deno.writeTextFile(`${cwd}/local.js`, LOCAL);
    const { code, stdout, stderr } = await runToEnd({ command, cwd, env });
    assertEquals([code, stdout, stderr], [0, "14\ntls://127.0.0.1\ntrue\n", ""], command[0]);
  }
});

Deno.test("README.md's first program runs on Node, without jsr: and without a warning", async () => {
  const readme = await Deno.readTextFile(new URL("README.md", root));
  const [program = "", printed] = /^\/\/ local\.ts.*?\/\/ (\d+)\n(?=```)/ms.exec(readme) ?? [];
  await Deno.writeTextFile(`${ofNpm}/first.mts`, program.replace("jsr:", ""));
  const { stdout, stderr } = await runToEnd({ command: [node, "first.mts"], cwd: ofNpm, env });
  assertEquals([stdout, stderr], [`${printed}\n`, ""]);
});

Deno.test("npm installs the package from a git repository", async () => {
  // npm runs `prepare` twice in its own clone, which starts without `dist/`. The second build is identical.
  const manifest = JSON.parse(await Deno.readTextFile(`${clone}/package.json`));
  manifest.scripts.prepare = `test -d dist || ${manifest.scripts.prepare}`;
  await Deno.writeTextFile(`${clone}/package.json`, JSON.stringify(manifest));
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  for (const args of [["init", "--quiet"], ["add", "."], [...author, "commit", "-qm", "Test"]]) {
    await mustRun(clone, "git", ...args);
  }
  await mustRun(clone, "git", "check-ignore", "dist");
  const cwd = await project("git");
  await mustRun(cwd, "npm", "install", "--no-audit", "--no-fund", `git+file://${clone}`);
  await Deno.writeTextFile(`${cwd}/local.js`, LOCAL);
  const { stdout, stderr } = await runToEnd({ command: [node, "local.js"], cwd, env });
  assertEquals(stdout, "14\ntls://127.0.0.1\ntrue\n", stderr);
});

Deno.test("A Bag of the npm package reads CSV, and writes and reads Parquet, from Node", async () => {
  await Deno.writeTextFile(`${ofNpm}/sales.csv`, "city,amount\nOslo,1\nOslo,2\n");
  await Deno.writeTextFile(
    `${ofNpm}/bag.js`,
    `import { Client } from "@dask/distributed";
    import { readCsv, readParquet } from "@dask/distributed/bag";
    await using client = await Client.connect();
    await readCsv(client, "sales.csv", { columns: { city: "string", amount: "number" } }).writeParquet("out");
    const sum = (a, b) => a + b;
    const totals = readParquet(client, "out").reduceBy((row) => row.city, (n, row) => n + row.amount, 0, sum);
    console.log(JSON.stringify(await totals.toArray()));`,
  );
  const { stdout, stderr } = await runToEnd({ command: [node, "bag.js"], cwd: ofNpm, env });
  assertEquals(stdout, `[["Oslo",3]]\n`, stderr);
});

Deno.test("A Table of the npm package runs from Node, once its optional peer is installed", async (t) => {
  await Deno.writeTextFile(`${ofNpm}/amounts.csv`, "amount\n1\n2\n");
  await Deno.writeTextFile(
    `${ofNpm}/table.js`,
    `import { Client } from "@dask/distributed";
    import { readCsv } from "@dask/distributed/table";
    await using client = await Client.connect();
    const totals = readCsv(client, "amounts.csv", { columns: { amount: "number" } })
      .derive("twice", "number", ["amount"], (amount) => 2 * amount)
      .aggregate([], { total: "sum(twice)" });
    console.log(await totals.toArray().then(JSON.stringify, (error) => error.message));`,
  );
  const run = () => runToEnd({ command: [node, "table.js"], cwd: ofNpm, env });
  const advice = (await run()).stdout;
  const [, peer = ""] = /`npm install (@duckdb\S+)`/.exec(advice) ?? [];
  assertMatch(peer, /^@duckdb/, advice);
  await mustRun(ofNpm, "npm", "install", "--no-audit", "--no-fund", peer);
  const { stdout, stderr } = await run();
  assertEquals(stdout, `[{"total":6}]\n`, stderr);

  await t.step("and Node and Bun get its columns, its Arrow and its first rows", async () => {
    await mustRun(
      ofNpm,
      "npm",
      "install",
      "--no-audit",
      "--no-fund",
      `${FLECHETTE.name}@${FLECHETTE.version}`,
    );
    await Deno.writeTextFile(
      `${ofNpm}/columns.js`,
      `import { Client } from "@dask/distributed";
      import { query } from "@dask/distributed/table";
      import { tableFromIPC } from "${FLECHETTE.name}";
      await using client = await Client.connect();
      const table = query(client, "select 9223372036854775807 - i as id, i / 2 as half from range(2) t(i)");
      const { id, half } = await table.toColumns();
      console.log(id.constructor.name, id.join(), half.constructor.name, half.join());
      console.log(tableFromIPC(await table.toArrow(), { useBigInt: true }).toColumns().id.join());
      console.log(table);
      await table.select("half").show(1);`,
    );
    const ids = "9223372036854775807,9223372036854775806";
    for (const program of [node, bun]) {
      const { stdout, stderr } = await runToEnd({ command: [program, "columns.js"], cwd: ofNpm, env });
      assertEquals(stdout.split("\n"), [
        `BigInt64Array ${ids} Float64Array 0,0.5`,
        ids,
        "Table { steps: query, rows: call show() or toArray() }",
        ...["  half", "DOUBLE", "──────", "   0.0", "(1 row shown; there are more)", ""],
      ], stderr);
    }
  });
});

Deno.test("A Bag of the npm package uses CSV and Parquet in a sandbox without npm", async () => {
  const data = `${folder}/data`;
  await Deno.mkdir(data);
  await Deno.writeTextFile(`${data}/in.csv`, "city\nOslo\n");
  await Deno.writeTextFile(
    `${ofNpm}/sandbox.js`,
    `import { LocalCluster } from "@dask/distributed";
    import { readCsv, readParquet } from "@dask/distributed/bag";
    const taskPermissions = "read=${data},write=${data}";
    await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, executor: "processes", taskPermissions });
    await using client = await cluster.connectClient();
    await readCsv(client, "${data}/in.csv").writeParquet("${data}/out");
    console.log(JSON.stringify(await readParquet(client, "${data}/out").toArray()));`,
  );
  const command = [`${ofNpm}/node_modules/.bin/deno`, "run", "-A", "sandbox.js"] as const;
  const { stdout, stderr } = await runToEnd({ command, cwd: ofNpm, env });
  assertEquals(stdout, `[{"city":"Oslo"}]\n`, stderr);
});

Deno.test("The dask command of the npm package starts a cluster with a sandbox, and stops at SIGTERM", async () => {
  const dask = `${ofBun}/node_modules/.bin/dask`;
  const place = { cwd: ofBun, env };
  const made = await runToEnd({ ...place, command: [dask, "certs", "certs"] });
  assertStringIncludes(made.stdout, "  dask worker --config certs/worker.yaml\n", made.stderr);
  await using scheduler = new TestProcess({
    ...place,
    command: [dask, "scheduler", "--config", "certs/scheduler.yaml", "--host", "127.0.0.1", "--port", "0"],
    name: "scheduler",
  });
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tls:\S+)/, { deadline: 120 });
  const sandbox = ["--nthreads=1", "--no-nanny", "--executor=processes", "--task-permissions=none"];
  await using worker = new TestProcess({
    ...place,
    command: [dask, "worker", address, "--config", "certs/worker.yaml", ...sandbox],
    name: "worker",
  });
  await worker.line(/Registered to:\s+tls:/, { deadline: 120 });
  await Deno.writeTextFile(
    `${ofBun}/main.js`,
    `import { Client } from "@dask/distributed";
    await using client = await Client.connect("${address}", { config: "certs/client.yaml" });
    console.log(await client.submit((x) => x + 1, 41).result());`,
  );
  const { stdout, stderr } = await runToEnd({ ...place, command: [node, "main.js"] });
  assertEquals(stdout, "42\n", stderr);
  for (const role of [worker, scheduler]) {
    role.kill("SIGTERM");
    assertEquals((await role.ended).code, 0, role.stderr);
    assertMatch(role.stderr, /Received signal SIGTERM/);
  }
});

Deno.test("The types of the npm package pass tsc --strict, and a wrong argument gets a short error", async () => {
  await mustRun(ofNpm, "npm", "install", "--no-audit", "--no-fund", "@types/node@26.6.13");
  const file = `${ofNpm}/typed.ts`;
  const entries = Object.keys((await readManifest()).exports).map((name) =>
    `@dask/distributed${name.slice(1)}`
  );
  await Deno.writeTextFile(
    file,
    `${entries.map((entry, i) => `export * as entry${i} from "${entry}";`).join("\n")}
    import { Client } from "@dask/distributed";
    const client = await Client.connect(undefined, { nWorkers: 1 });
    const gross = (net: number) => net * 1.2;
    export const text: string = await client.submit(gross, 10).result();
    client.submit(gross, "10");`,
  );
  const program = ts.createProgram([file], {
    strict: true,
    target: ts.ScriptTarget.ES2024,
    module: ts.ModuleKind.NodeNext,
    typeRoots: [`${ofNpm}/node_modules/@types`],
  });
  const errors = ts.getPreEmitDiagnostics(program).map(({ messageText }) =>
    ts.flattenDiagnosticMessageText(messageText, "\n")
  );
  assertEquals(errors, [
    "Type 'number' is not assignable to type 'string'.",
    "No overload matches this call.\n  The last overload gave the following error.\n" +
    "    Argument of type 'string' is not assignable to parameter of type 'number | Future<number>'.",
  ]);
});

Deno.test("Client.connect on Node takes the options of a LocalCluster", async () => {
  await Deno.writeTextFile(
    `${ofNpm}/sized.js`,
    `import { Client } from "@dask/distributed";
    await using client = await Client.connect(undefined, { nWorkers: 2, tasksPerThread: 3 });
    console.log(Object.values(await client.nthreads()).join());`,
  );
  const { stdout, stderr } = await runToEnd({ command: [node, "sized.js"], cwd: ofNpm, env });
  assertEquals(stdout, "3,3\n", stderr);
});
