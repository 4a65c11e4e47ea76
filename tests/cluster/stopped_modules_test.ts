/** Stop checks in modules: loops stop, later tasks see no damaged state, and stacks keep their positions. */

import { assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { pathToFileURL } from "node:url";
import { LocalCluster, remoteModule, TaskError } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { waitForFile } from "../support/worker/executor_harness.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";
import { runToEnd } from "../support/processes.ts";

type Tasks = Record<"run" | "other", (...args: string[]) => unknown>;

function moduleOf(folder: Folder, name: string, text: string, upload = true): Tasks {
  Deno.writeTextFileSync(`${folder.path}/${name}`, text);
  return remoteModule<Tasks>(pathToFileURL(`${folder.path}/${name}`), { upload });
}

/** Its loop ends with the file, so that a failed test leaves no busy thread. */
const LOOP = `function isThere(path) { try { return Deno.statSync(path).isFile; } catch { return false; } }
function loop(path) { Deno.writeTextFileSync(path, "begun"); while (isThere(path)); }`;

Deno.test("cancel stops functions of a module that call each other", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  using folder = new Folder();
  const { run, other } = moduleOf(
    folder,
    "tasks.js",
    `const ping = (n) => n < 2 ? Math.abs(n) : pong(n - 1) + pong(n - 2);
    function pong(n) { return ping(n); }
    export function run(path) { Deno.writeTextFileSync(path, "begun"); return ping(60); }
    export const other = () => ping(5);`,
  );
  const future = cluster.client.submit(run, `${folder.path}/begun`);
  await waitForFile(`${folder.path}/begun`);
  using log = new LogWatch();
  await future.cancel();
  assertEquals(
    [await cluster.client.submit(other).result(), log.lines.filter((line) => /thread/.test(line))],
    [5, []],
  );
});

for (const tasksPerThread of [1, 2]) {
  Deno.test(`cancel stops a loop in a module without state and keeps the thread, of ${tasksPerThread} at a time`, async () => {
    using log = new LogWatch();
    await using cluster = await LocalCluster.start({
      nWorkers: 1,
      threadsPerWorker: 1,
      tasksPerThread,
      // On a busy machine, a loop of system calls may need over a second to reach its next stop check.
      config: { "distributed.worker.cancel-grace": "1m" },
    });
    await using client = await cluster.connectClient();
    using folder = new Folder();
    const text = `${LOOP}
      export async function run(path) { await 0; loop(path); }
      export const other = () => isThere.toString();`;
    for (const [name, upload] of [["a.js", true], ["b.ts", true], ["c.ts", false]] as const) {
      const { run, other } = moduleOf(folder, name, text, upload);
      const future = client.submit(run, `${folder.path}/${name}.begun`);
      await waitForFile(`${folder.path}/${name}.begun`);
      await future.cancel();
      assertMatch(
        String(await client.submit(other).result()),
        /^function isThere\(path\) \{\s+try \{\s+return/,
      );
    }
    assertEquals(log.lines.filter((line) => /replacing thread|did not exit/.test(line)), []);
  });

  Deno.test(`cancel stops a loop in a module with state, which later tasks don't see, of ${tasksPerThread} at a time`, async () => {
    using log = new LogWatch();
    await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, tasksPerThread });
    await using client = await cluster.connectClient();
    using folder = new Folder();
    const { run } = moduleOf(
      folder,
      "tasks.js",
      `${LOOP}
      let table;
      export function run(path) {
        if (table !== undefined) return table;
        table = ["first"];
        if (path) try { loop(path); } catch (error) { Deno.writeTextFileSync(path + ".stopped", "yes"); throw error; }
        table.push("second");
        return table;
      }`,
    );
    const future = client.submit(run, `${folder.path}/begun`);
    await waitForFile(`${folder.path}/begun`);
    await future.cancel();
    await waitForFile(`${folder.path}/begun.stopped`);
    assertEquals(await client.submit(run).result(), ["first", "second"]);
    assertStringIncludes(await log.line(/was cancelled/), "replacing thread");
  });
}

Deno.test("Stop checks change no position in the stack of a module", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  using folder = new Folder();
  const text = [
    "// é\r",
    "const fail = (x) => { for (const y of [x]) if (y) [1].map(() => { throw new Error(y); }); };",
    "",
    "export const run = (x) => new Array(1).fill(x).map((y) => fail(y)); export const other = () => 1;",
  ].join("\n");
  const positions = (stack = "") => stack.match(/\w+\.[jt]s:\d+:\d+/g)?.filter((at) => at.startsWith("own"));
  for (
    const [name, own] of [["own.js", text], ["own.ts", `type T = 1;\n\n${text.replaceAll("(x)", "(x: T)")}`]]
  ) {
    const { run } = moduleOf(folder, name as string, (own as string).replace("fill(x: T)", "fill(x)"));
    const local = await import(pathToFileURL(`${folder.path}/${name}`).href);
    const expected = positions((await assertRejects(async () => await local.run("no"), Error)).stack);
    const { stack } = await assertRejects(() => cluster.client.submit(run, "no").result(), TaskError);
    assertEquals([positions(stack), expected?.length], [expected, 4]);
  }
});

Deno.test("deno test --coverage reports the modules that were submitted", async () => {
  using folder = new Folder();
  const names = ["imported", "uploaded", "named"];
  for (const name of names) {
    const text = "const VAT: number = 0.2;\nexport const gross = (net: number) => net * (1 + VAT);\n";
    Deno.writeTextFileSync(`${folder.path}/${name}.ts`, text);
  }
  Deno.writeTextFileSync(
    `${folder.path}/a_test.ts`,
    `import { Client, remoteModule } from "${import.meta.resolve("../../mod.ts")}";
    ${names.map((name) => `import * as ${name} from "./${name}.ts";`).join("\n")}
    Deno.test("gross", async () => {
      await using client = await Client.connect();
      const remote = (name, upload) => remoteModule(import.meta.resolve(name), { upload }).gross;
      for (const gross of [imported.gross, remote("./uploaded.ts", true), remote("./named.ts", false)]) {
        await client.submit(gross, 10).result();
      }
      for (const { gross } of [imported, uploaded, named]) gross(10);
    });`,
  );
  const config = ["--no-check", "--no-lock", "--config", `${import.meta.dirname}/../../deno.json`];
  const command = [Deno.execPath(), "test", "-A", ...config, "--coverage=cov", "a_test.ts"] as const;
  const ran = await runToEnd({ command, cwd: folder.path });
  assertEquals(ran.code, 0, ran.stdout + ran.stderr);
  const rows = ran.stdout.matchAll(/\/(imported|uploaded|named)\.ts .*\| +([\d.]+) \|$/gm);
  const covered = Array.from(rows, ([, name, lines]) => [name, lines]);
  assertEquals(covered.sort(), names.sort().map((name) => [name, "100.0"]), ran.stderr);
});
