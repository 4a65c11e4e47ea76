/**
 * The README's commands, from a registry and an empty cache, under the permissions that they name.
 */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { runToEnd, TestProcess } from "./support/processes.ts";
import { checkoutPackages } from "../tools/release/jsr_package.ts";
import { startRegistry } from "./support/servers/jsr_registry.ts";

const readme = await Deno.readTextFile(new URL("../README.md", import.meta.url));
const blocks = [...readme.matchAll(/^```(\w+)(?: ignore)?\n(.*?)^```$/gms)].map(([, language, text]) => ({
  language,
  text: text ?? "",
}));

/** The only block that begins like this. */
function block(language: string, start: string): string {
  const found = blocks.filter((one) => one.language === language && one.text.startsWith(start));
  assertEquals(found.length, 1, `blocks of README.md that begin with "${start}"`);
  return found[0]?.text ?? "";
}

/** Words of a command of one or more lines, with this Deno for `deno`, and no prompt. */
function words(command: string): [string, ...string[]] {
  const [program, run, ...rest] = command.replaceAll("\\\n", " ").trim().split(/\s+/);
  assertEquals([program, run], ["deno", "run"]);
  return [Deno.execPath(), "run", "--no-prompt", ...rest];
}

const WRITTEN_ADDRESS = "tls://10.0.0.5:8786";

Deno.test("README.md's two machines run from a registry and an empty cache, and its program prints the documented output", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-readme-" });
  try {
    await using registry = await startRegistry(await checkoutPackages());
    const env = {
      JSR_URL: registry.url,
      DENO_DIR: `${folder}/cache`,
      DENO_NO_UPDATE_CHECK: "1",
      DENO_INSTALL_ROOT: folder,
      PATH: [`${folder}/bin`, dirname(Deno.execPath()), Deno.env.get("PATH")].join(":"),
    };
    const start = { cwd: folder, env };
    const shell = (line: string): [string, ...string[]] => ["sh", "-c", `exec ${line}`];
    const run = async (line: string) => {
      const { code, stderr } = await runToEnd({ ...start, command: shell(line) });
      assertEquals(code, 0, stderr);
    };
    const [creating = "", inviting, scheduling, working = ""] = block("sh", "dask certs")
      .replaceAll(/ *#.*/g, "").split("\n");
    await run(block("sh", "deno install"));
    await run(creating);
    await using scheduler = new TestProcess({
      ...start,
      command: shell(`${scheduling} --host 127.0.0.1 --port 0`),
      name: "scheduler",
    });
    const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tls:\S+)/, { deadline: 120 });

    await run(`${inviting} --address ${address}`);
    const other = await Deno.makeTempDir({ dir: folder });
    await Deno.copyFile(`${folder}/token`, `${other}/token`);
    await using worker = new TestProcess({ cwd: other, env, command: shell(working), name: "worker" });
    await worker.line(/Registered to:\s+tls:/, { deadline: 120 });

    const settings = await Deno.readTextFile(`${folder}/certs/client.yaml`);
    assertStringIncludes(settings, WRITTEN_ADDRESS);
    await Deno.writeTextFile(`${folder}/certs/client.yaml`, settings.replace(WRITTEN_ADDRESS, address));
    const program = block("ts", "// main.ts: deno run");
    await Deno.writeTextFile(`${folder}/main.ts`, program);
    const command = /^\/\/ main\.ts: (.*)$/m.exec(program)?.[1] ?? "";
    const { code, stdout, stderr } = await runToEnd({ ...start, command: words(command) });
    const printed = /^console\.log.*\/\/ (.*)$/m.exec(program)?.[1];
    assertEquals(stdout, `${printed}\n`, stderr);
    assertEquals(code, 0, stderr);
    assert(registry.requests.some((path) => path.endsWith("/worker.ts")));

    for (const role of [worker, scheduler]) {
      role.kill("SIGTERM");
      assertEquals((await role.ended).code, 0, role.stderr);
    }
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

/** Each of its roles is in another place: a process, a process under a nanny, this program's memory. */
const everywhere = `
import { Client, LocalCluster, Nanny, Scheduler } from "jsr:@dask/distributed";
import { TestCluster } from "jsr:@dask/distributed/testing";
const inc = (x: number) => x + 1;
{
  await using cluster = await LocalCluster.start({ nWorkers: 1, processes: true });
  await using client = await cluster.connectClient();
  console.log(await client.submit(inc, 1).result());
}
{
  await using cluster = await LocalCluster.start({ nWorkers: 0, security: false });
  await using _nanny = await Nanny.start(cluster.schedulerAddress, { nthreads: 1, executor: "processes" });
  await using client = await Client.connect(cluster.schedulerAddress);
  console.log(await client.submit(inc, 2).result());
}
{
  await using cluster = await TestCluster.start();
  await using client = await cluster.connectClient();
  console.log(await client.submit(inc, 3).result());
}
for (const isRestart of [false, true]) {
  const place = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;
  await using scheduler = await Scheduler.start({ ...place, journal: "jobs" });
  await using client = await Client.connect(scheduler.address);
  if (isRestart) console.log(await client.variable("kept").get());
  else await client.variable("kept").set(5);
}`;

Deno.test("Nannies, processes, the test kit and a journal start from a registry", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-everywhere-" });
  try {
    await using registry = await startRegistry(await checkoutPackages());
    await Deno.writeTextFile(`${folder}/main.ts`, everywhere);
    const { code, stdout, stderr } = await runToEnd({
      cwd: folder,
      env: { JSR_URL: registry.url, DENO_DIR: `${folder}/cache`, DENO_NO_UPDATE_CHECK: "1" },
      command: [Deno.execPath(), "run", "--no-prompt", "-A", "main.ts"],
    });
    assertEquals([code, stdout], [0, "2\n3\n4\n5\n"], stderr);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("README.md's first program runs from a registry and an empty cache", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-readme-" });
  try {
    await using registry = await startRegistry(await checkoutPackages());
    const program = block("ts", "// local.ts");
    await Deno.writeTextFile(`${folder}/local.ts`, program);
    const command = /^\/\/ local\.ts: (.*)$/m.exec(program)?.[1] ?? "";
    const { code, stdout, stderr } = await runToEnd({
      command: words(command.replace("deno run", "deno run --check")),
      cwd: folder,
      env: { JSR_URL: registry.url, DENO_DIR: `${folder}/cache`, DENO_NO_UPDATE_CHECK: "1" },
    });
    const printed = /^console\.log.*\/\/ (.*)$/m.exec(program)?.[1];
    assertEquals([code, stdout], [0, `${printed}\n`], stderr);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("README.md's link to a clone warns of nothing, keeps the project's own imports, and reads only both folders", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-readme-" });
  try {
    const program = block("ts", "// local.ts");
    await Deno.writeTextFile(`${folder}/local.ts`, program);
    await Deno.writeTextFile(`${folder}/main.ts`, `import "own";`);
    const [links = ""] = /"links": \[.*?\]/.exec(readme) ?? [];
    const clone = fileURLToPath(new URL("..", import.meta.url)).replace(/[/\\]$/, "");
    const config = `{ "imports": { "own": "./local.ts" }, ${links.replaceAll("CLONE", clone)} }`;
    await Deno.writeTextFile(`${folder}/deno.json`, config);
    // Deno checks a linked package with the project's compiler options, which are laxer than this package's.
    const command = words(`deno run --check --allow-net --allow-sys --allow-read=${clone},. main.ts`);
    const { code, stdout, stderr } = await runToEnd({ command, cwd: folder, env: { NO_COLOR: "1" } });
    const printed = /^console\.log.*\/\/ (.*)$/m.exec(program)?.[1];
    assertEquals([code, stdout], [0, `${printed}\n`], stderr);
    assertEquals(stderr.replaceAll(/^(?:Check|Download) .*\n/gm, ""), "");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("The dashboard's page and all its assets load from a registry and an empty cache", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-page-" });
  try {
    await using registry = await startRegistry(await checkoutPackages());
    await using scheduler = new TestProcess({
      command: [
        ...[Deno.execPath(), "run", "--no-prompt", "--allow-net", "--allow-read"] as const,
        "jsr:@dask/distributed/scheduler",
        ...["--protocol", "tcp", "--host", "127.0.0.1", "--port", "0", "--dashboard-address", "127.0.0.1:0"],
      ],
      cwd: folder,
      env: { JSR_URL: registry.url, DENO_DIR: `${folder}/cache`, DENO_NO_UPDATE_CHECK: "1" },
      name: "scheduler",
    });
    const [, link = ""] = await scheduler.line(/dashboard at:\s+(\S+)/, { deadline: 120 });
    const page = await (await fetch(link)).text();
    const files = [...page.matchAll(/(?:src|href)="([^":#]+)"/g)].map(([, name = ""]) => name);
    assert(["uplot.css", "page.css", "uplot.js", "page.js"].every((name) => files.includes(name)));
    for (const name of files) {
      const response = await fetch(new URL(name, link));
      assertEquals(response.status, 200, name);
      const script = await response.text();
      const modules = Array.from(
        script.matchAll(/^import .* from "\.\/([^"]+)";$/gm),
        ([, module]) => module,
      );
      assertEquals(
        modules.filter((module = "") => !files.includes(module)),
        [],
        `${name} is not asked for at once`,
      );
    }
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

/** Its tasks run in a thread, under a nanny, and in a process. */
const offline = `
import { LocalCluster, workerClient } from "jsr:@dask/distributed";
for (const options of [{}, { processes: true }, { executor: "processes" }] as const) {
  await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, ...options });
  await using client = await cluster.connectClient();
  console.log(await client.submit(async () => {
    await using inner = await workerClient();
    return await inner.submit(() => 1).result();
  }).result());
}`;

Deno.test("Threads and processes need nothing beyond what `deno cache` has fetched", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "dask-offline-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  await Deno.writeTextFile(`${folder}/main.ts`, offline);
  await Deno.writeTextFile(`${folder}/deno.json`, "{}");
  const env = { JSR_URL: "", DENO_DIR: `${folder}/cache`, DENO_NO_UPDATE_CHECK: "1" };
  const deno = (...args: string[]) => runToEnd({ command: [Deno.execPath(), ...args], cwd: folder, env });
  {
    await using registry = await startRegistry(await checkoutPackages());
    env.JSR_URL = registry.url;
    const cached = await deno("cache", "main.ts");
    assertEquals(cached.code, 0, cached.stderr);
  }
  const { code, stdout, stderr } = await deno("run", "--cached-only", "--frozen", "-A", "main.ts");
  assertEquals([code, stdout], [0, "1\n1\n1\n"], stderr);
});
