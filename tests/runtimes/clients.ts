/**
 * Clients on Node and Bun, installed from a registry into empty folders, and on Deno: the same program prints
 * the same. Run by `deno task test runtimes`.
 */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { readdir } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { Scheduler, type Security, Worker } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { startDecoy } from "../support/network/relayed.ts";
import { JoinPki } from "../support/pki/join_pki.ts";
import { rolePermissions, runToEnd } from "../support/processes.ts";
import { type Installed, installedRuntimes, withProgram } from "../support/runtimes/installed.ts";
import { checkPool, POOL_PROGRAM } from "../support/runtimes/pool_check.ts";

const runtimes = installedRuntimes();
const root = new URL("../../", import.meta.url);
const PROGRAM = new URL("../support/runtimes/program.ts", import.meta.url);

/** A scheduler and a worker, with certificates in files, or without. */
async function cluster(stack: AsyncDisposableStack, withTls: boolean): Promise<readonly [string, string]> {
  if (!withTls) {
    const scheduler = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" }));
    stack.use(await Worker.start(scheduler.address, { nthreads: 1 }));
    return [scheduler.address, ""];
  }
  const folder = await Deno.makeTempDir({ prefix: "dask-certs-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const made = await runToEnd({
    command: [Deno.execPath(), "run", "-A", new URL("security_create.ts", root).href, folder],
  });
  assertEquals(made.code, 0, made.stderr);
  const security: Security = {
    tlsCaFile: `${folder}/ca.pem`,
    tlsSchedulerCert: `${folder}/scheduler.pem`,
    tlsSchedulerKey: `${folder}/scheduler.key`,
    tlsWorkerCert: `${folder}/worker.pem`,
    tlsWorkerKey: `${folder}/worker.key`,
  };
  const scheduler = stack.use(await Scheduler.start({ host: "127.0.0.1", port: 0, security }));
  stack.use(await Worker.start(scheduler.address, { nthreads: 1, security }));
  return [scheduler.address, folder];
}

/** What the program prints, but for its last lines. */
const PRINTED = [
  '"gather" [1,4,9] 14',
  '"asCompleted" 14',
  '"values" [3,5] "1180591620717411303424" "1970-01-01T00:00:00.000Z" 100000 7',
  '"instants" ["1970-01-01T00:00:00.999999999Z","1970-01-01T00:00:01.000000001Z"]',
  '"large" 3000000 true',
  '"scatter" 140000000',
  '"fused" "fused" [{"id":0,"name":"n0"},{"id":0,"name":"n0"}]',
  '"remoteModule" "log.txt"',
  '"error" true true "no more TEA"',
  '"replay" 1 ["tea"] "no more TEA" "log.txt"',
];

function check(
  { code, stdout, stderr }: { code: number; stdout: string; stderr: string },
  tls: string,
  canCapture = false,
): void {
  const lines = stdout.trimEnd().split("\n");
  assertEquals(lines.slice(0, PRINTED.length), PRINTED, stderr);
  assertEquals(lines.slice(-4), [
    canCapture ? '"captured" 42' : '"refused" "FunctionSourceError"',
    '"closure" 0.043 "https://example.com/b/c"',
    `"tls" "${tls}"`,
    '"closed"',
  ], stderr);
  assertEquals([code, stderr], [0, ""]);
}

/** The line of the program that throws, from 1. */
const text = await Deno.readTextFile(PROGRAM);
const line = text.slice(0, text.indexOf("// the line of the error")).split("\n").length;

for (const [withTls, tls] of [[true, "TLSv1.3"], [false, "none"]] as const) {
  Deno.test(`A program prints the same output on Deno, Node and Bun, ${withTls ? "with TLS" : "in plain text"}`, async () => {
    await using stack = new AsyncDisposableStack();
    const args = await cluster(stack, withTls);
    const copy = await Deno.makeTempDir({ prefix: "dask-program-" });
    stack.defer(() => Deno.remove(copy, { recursive: true }));
    await Deno.writeTextFile(
      `${copy}/program.ts`,
      text.replace('"../../../mod.ts"', '"jsr:@dask/distributed"'),
    );
    const config = ["--config", fileURLToPath(new URL("deno.json", root))];
    const onDeno = await runToEnd({
      command: [Deno.execPath(), "run", ...rolePermissions, ...config, `${copy}/program.ts`, ...args],
    });
    check(onDeno, tls);
    assertMatch(onDeno.stdout, new RegExp(`^"stack" "at .*program\\.ts:${line}:\\d+\\)"$`, "m"));
    for (const runtime of runtimes) {
      const program = await withProgram(runtime, PROGRAM);
      const ran = await runToEnd({ command: [runtime.program, program, ...args], cwd: runtime.folder });
      check(ran, tls, runtime.name === "Node");
      assertMatch(ran.stdout, STACKS[runtime.name]);
    }
  });
}

/** Bun has no way to find a function in its file: the error says where it was submitted. */
const STACKS: Readonly<Record<Installed["name"], RegExp>> = {
  Node: new RegExp(`^"stack" "at .*program\\.ts:${line}:\\d+\\)"$`, "m"),
  Bun:
    /^"stack" "at .*\(line 3 of the function as it was sent; first submitted at file:.*program\.ts:\d+:\d+\)"$/m,
};

for (const runtime of runtimes) {
  Deno.test(`On ${runtime.name}, functions of TypeScript modules run on a worker that lacks the files`, async () => {
    await using stack = new AsyncDisposableStack();
    const [address] = await cluster(stack, false);
    const files = {
      "rates.ts": `const rates = new Map<string, number>([["VAT", 0.5]]);
        export const label = process.argv[2];
        export const gross = (net: number): number => net * (1 + (rates.get("VAT") ?? 0));`,
      "awaits.ts": `const tag: string = await Promise.resolve("p");
        export function render(text: string): string { return "<" + tag + ">" + text; }`,
      "imports.ts": `import { rmSync } from "node:fs";
        import { Client } from "@dask/distributed";
        import { render } from "./awaits.ts";
        import { gross } from "./rates.ts";
        const client = await Client.connect("${address}");
        const limit = Number(process.argv[2] ?? 10);
        const SIZES = [2, 3];
        const isLarge = (x: number) => x > limit;
        const futures = [client.submit(gross, 10), client.submit(render, "x"), client.submit(() => SIZES[1])];
        for (const name of ["rates.ts", "awaits.ts"]) rmSync(name);
        console.log((await client.gather(futures)).join());
        await client.close();`,
    };
    for (const [name, text] of Object.entries(files)) {
      await Deno.writeTextFile(`${runtime.folder}/${name}`, text);
    }
    const { stdout, stderr } = await runToEnd({
      command: [runtime.program, "imports.ts"],
      cwd: runtime.folder,
    });
    assertEquals(stdout, "15,<p>x,3\n", stderr);
  });

  Deno.test(`On ${runtime.name}, the client's key is not in the Buffer pool, and no pool is sent`, async () => {
    await checkPool([runtime.program, await withProgram(runtime, POOL_PROGRAM)], runtime.name === "Node");
  });

  Deno.test(`On ${runtime.name}, starting a scheduler, worker or cluster fails with advice`, async () => {
    const program = `${runtime.folder}/refused.mjs`;
    await Deno.writeTextFile(
      program,
      `import { Client, LocalCluster, Scheduler, Worker } from "@dask/distributed";
      for (const start of [
        () => Scheduler.start(), () => Worker.start("tcp://127.0.0.1:1"), () => LocalCluster.start(),
        () => Client.connect(),
      ]) await start().catch((error) => console.log(error.code, error.message));`,
    );
    const { stdout, stderr } = await runToEnd({ command: [runtime.program, program], cwd: runtime.folder });
    const lines = stdout.trimEnd().split("\n");
    assertEquals(lines.length, 4, stderr);
    assertMatch(lines[3] ?? "", /^NEEDS_DENO Client.connect without an address .*run "npm install deno"/);
    for (const [at, what] of ["Scheduler.start", "Worker.start", "LocalCluster.start"].entries()) {
      assertStringIncludes(lines[at] ?? "", `NEEDS_DENO ${what}`);
      assertStringIncludes(lines[at] ?? "", `needs Deno, and this is ${runtime.name}`);
    }
  });
}

Deno.test("TypeScript resolves the installed package's types from its declaration files", async () => {
  const [node] = runtimes;
  if (node === undefined) throw new Error("there is no Node");
  const right = await withProgram(node, PROGRAM);
  const wrong = `${node.folder}/wrong.ts`;
  await Deno.writeTextFile(
    wrong,
    `import { Client } from "@dask/distributed";
    const client = await Client.connect("tcp://127.0.0.1:1");
    const text: string = await client.submit((x: number) => x + 1, 1).result();
    client.submit((x: number) => x + 1, "one");
    console.log(text);`,
  );
  const program = ts.createProgram([right, wrong], {
    strict: true,
    noEmit: true,
    skipLibCheck: true, // as for all packages that JSR makes
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.NodeNext,
    lib: ["lib.esnext.d.ts"],
    types: ["node"],
    typeRoots: [`${node.folder}/node_modules/@types`],
  });
  const found = ts.getPreEmitDiagnostics(program).map(({ file, start = 0 }) =>
    `${file?.fileName === wrong ? "wrong" : file?.fileName}:${
      (file?.getLineAndCharacterOfPosition(start).line ?? 0) + 1
    }`
  );
  assertEquals(found, ["wrong:3", "wrong:4"]);
});

/** Runs a program on Node, in the folder with the package. */
async function onNode(name: string, program: string, flags: readonly string[], ...args: readonly string[]) {
  const [node] = runtimes;
  if (node === undefined) throw new Error("there is no Node");
  await Deno.writeTextFile(`${node.folder}/${name}`, program);
  return await runToEnd({ command: [node.program, ...flags, name, ...args], cwd: node.folder });
}

/** Bundles a program with this package as CommonJS, to stdout. */
async function bundled(stack: AsyncDisposableStack, program: string) {
  const source = await Deno.makeTempFile({ suffix: ".js" });
  stack.defer(() => Deno.remove(source));
  await Deno.writeTextFile(source, program.replace("@dask/distributed", `${root}mod.ts`));
  const config = fileURLToPath(new URL("deno.json", root));
  return await runToEnd({
    command: [Deno.execPath(), "bundle", "--config", config, "--format=cjs", source],
  });
}

/** A client starts its thread for signs of life after a second; timers keep their order. */
const OUTLASTS_A_SECOND = `import { Client } from "@dask/distributed";
Client.connect(process.argv[2]).then(async (client) => {
  await new Promise((resolve) => setTimeout(resolve, 1001));
  console.log(await client.submit((x) => x + 1, 1).result());
  await client.close();
});`;

Deno.test("A client works in a CommonJS bundle, which has no import.meta", async () => {
  await using stack = new AsyncDisposableStack();
  const [address] = await cluster(stack, false);
  const made = await bundled(stack, OUTLASTS_A_SECOND);
  const { stdout, stderr } = await onNode("bundle.cjs", made.stdout, [], address);
  assertEquals(stdout, "2\n", made.stderr + stderr.slice(-1000));
});

Deno.test("On Node, a client without permission to start threads works without one", async () => {
  await using stack = new AsyncDisposableStack();
  const [address] = await cluster(stack, false);
  const flags = ["--permission", "--allow-net", "--allow-fs-read=*"];
  const { stdout, stderr } = await onNode("permission.mjs", OUTLASTS_A_SECOND, flags, address);
  assertEquals(stdout, "2\n", stderr);
});

for (const { name, program, folder } of runtimes) {
  Deno.test(`On ${name}, a long typed array with an extra property is refused`, async () => {
    await using stack = new AsyncDisposableStack();
    const [address] = await cluster(stack, false);
    await Deno.writeTextFile(
      `${folder}/extra.mjs`,
      `import { Client } from "@dask/distributed";
      const client = await Client.connect(process.argv[2]);
      try {
        const samples = Object.assign(new Float64Array(1e6), { sampleRate: 8000 });
        console.log(await client.submit((x) => x.sampleRate, samples).result());
      } catch (error) {
        console.log(error.message);
      }
      await client.close();`,
    );
    const { stdout, stderr } = await runToEnd({ command: [program, "extra.mjs", address], cwd: folder });
    assertStringIncludes(stdout, "sampleRate", stderr);
  });

  Deno.test(`On an old version of ${name}, a client is refused with the version that it needs`, async () => {
    const [old, needed] = name === "Node" ? ["24.24.0", "26"] : ["1.4.5", "1.5"];
    await Deno.writeTextFile(
      `${folder}/old.mjs`,
      `import { Client } from "@dask/distributed";
      Object.defineProperty(process.versions, "${name.toLowerCase()}", { value: "${old}" });
      await Client.connect("tcp://127.0.0.1:1", { timeout: 1 }).catch((e) => console.log(e.code, e.message));`,
    );
    const { stdout, stderr } = await runToEnd({ command: [program, "old.mjs"], cwd: folder });
    assertStringIncludes(stdout, `OLD_RUNTIME @dask/distributed needs ${name} ${needed} or later`, stderr);
  });
}

Deno.test("On Node, a client in a separate vm context, as under Jest, is rejected with advice", async () => {
  const program = `import { readFileSync } from "node:fs";
  import { createContext, SourceTextModule, SyntheticModule } from "node:vm";
  const context = createContext({ console });
  const url = new URL("node_modules/@dask/distributed/internal/js_runtime_compat.js", import.meta.url);
  const runtime = new SourceTextModule(readFileSync(url, "utf8"), { context });
  await runtime.link(async (name) => {
    const all = await import(new URL(name, url));
    const module = new SyntheticModule(Object.keys(all), () => {
      for (const key in all) module.setExport(key, all[key]);
    }, { context });
    return module;
  });
  await runtime.evaluate();
  runtime.namespace.refuseOtherRealm();`;
  const { stderr } = await onNode("realm.mjs", program, ["--experimental-vm-modules"]);
  assertStringIncludes(stderr, "Run Jest with --runner=jest-light-runner");
});

Deno.test("A bundler does not need to rename the identifiers that workers recognize by name", async () => {
  await using stack = new AsyncDisposableStack();
  const { stdout, stderr } = await bundled(
    stack,
    `import { Client, currentTask, Reschedule, workerClient } from "@dask/distributed";
    console.log(Client, [currentTask, Reschedule, workerClient]);`,
  );
  const [lastCall = ""] = stdout.match(/^console\.log\(Client.*/m) ?? [];
  assertStringIncludes(lastCall, "[currentTask, Reschedule, workerClient]", stderr);
});

Deno.test("On Node, TCP keep-alive does not close a connection before its timeout", async () => {
  await using stack = new AsyncDisposableStack();
  const program = `import { Socket } from "node:net";
  import { Client } from "@dask/distributed";
  const [address, folder] = process.argv.slice(2);
  const idle = new Set();
  Socket.prototype.setKeepAlive = (_, ms) => idle.add(ms);
  process.on("exit", () => console.log([...idle].join()));
  process.env.DASK_DISTRIBUTED__COMM__TIMEOUTS__TCP = "1s";
  const [tlsCaFile, tlsClientCert, tlsClientKey] = ["/ca.pem", "/client.pem", "/client.key"].map((name) => folder + name);
  await using client = await Client.connect(address, { security: { tlsCaFile, tlsClientCert, tlsClientKey } });
  await client.event("any").set();
  await new Promise((resolve) => setTimeout(resolve, 900)); // its link is idle`;
  const { stdout, stderr } = await onNode("idle.mjs", program, [], ...await cluster(stack, true));
  assertEquals(stdout, "20000\n", stderr);
});

Deno.test("On Deno, the package in node_modules has a journal, and runs tasks in threads, in processes and under a nanny", async () => {
  const [node] = runtimes;
  if (node === undefined) throw new Error("there is no Node");
  await Deno.writeTextFile(
    `${node.folder}/on_deno.mjs`,
    `import { Client, Nanny, Scheduler, Worker, workerClient } from "@dask/distributed";
    const place = { host: "127.0.0.1", port: 0, protocol: "tcp" };
    await using scheduler = await Scheduler.start({ ...place, journal: "jobs" });
    await using client = await Client.connect(scheduler.address);
    const nested = async (x) => await (await workerClient()).submit((y) => y + 1, x).result();
    for (const [role, options, task] of [
      [Nanny, {}, nested],
      [Worker, { executor: "processes" }, nested],
      [Worker, { executor: "processes", taskPermissions: "none" }, (x) => x + 1],
    ]) {
      await using _worker = await role.start(scheduler.address, { nthreads: 1, ...options });
      console.log(await client.submit(task, Math.random()).result() >= 1);
    }`,
  );
  const { stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", "on_deno.mjs"],
    cwd: node.folder,
  });
  assertEquals(stdout, "true\ntrue\ntrue\n", stderr);
});

Deno.test("Every published module is reachable from the exports, so that it is compiled and cached", async () => {
  const folder = `${runtimes[0]?.folder}/node_modules/@dask/distributed`;
  const files = new Set(await readdir(folder, { recursive: true }));
  const sources = [...files].filter((path) => /(?<!\.d)\.ts$/.test(path));
  assert(sources.length > 100);
  assertEquals(sources.filter((path) => !files.has(path.replace(/ts$/, "js"))), []);
  // JSR's server refuses a static text import, although a dry run of publishing accepts it.
  const importsText = (path: string) =>
    /^import [^;]*type: "text"/m.test(Deno.readTextFileSync(`${folder}/${path}`));
  assertEquals(sources.filter(importsText), []);
});

for (const [runtime, way] of runtimes.flatMap((one) => [[one, "directly"], [one, "by relay"]] as const)) {
  Deno.test(`On ${runtime.name}, a client fetches results ${way} from a worker that joined by token`, async () => {
    using folder = new Folder();
    const pki = await JoinPki.make();
    // Without `gather`, the client can't fall back to the scheduler.
    const config = { "distributed.scheduler.blocked-handlers": ["gather"] };
    await using scheduler = await Scheduler.start({
      host: "127.0.0.1",
      port: 0,
      security: pki.security,
      config,
    });
    await using decoy = await startDecoy(pki.security);
    await using _worker = await Worker.start(scheduler.address, {
      nthreads: 1,
      security: (await pki.joined()).security,
      ...way === "by relay" && decoy.options,
    });
    const { tlsCaFile, tlsClientCert, tlsClientKey } = pki.security;
    const file = folder.file("security.json", JSON.stringify({ tlsCaFile, tlsClientCert, tlsClientKey }));
    const program = `${runtime.folder}/joined.mjs`;
    await Deno.writeTextFile(
      program,
      `import { readFileSync } from "node:fs";
      import { Client } from "@dask/distributed";
      const security = JSON.parse(readFileSync(process.argv[3], "utf8"));
      const client = await Client.connect(process.argv[2], { security, directToWorkers: true });
      console.log(String((await client.submit(() => new Uint8Array(3e6)).result()).length));
      await client.close();`,
    );
    const ran = await runToEnd({
      command: [runtime.program, program, scheduler.address, file],
      cwd: runtime.folder,
    });
    assertEquals([ran.code, ran.stdout, ran.stderr], [0, "3000000\n", ""]);
  });
}
