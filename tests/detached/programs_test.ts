// What the program of a detached job can do, and may do.
import {
  assert,
  assertEquals,
  assertMatch,
  assertNotMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { fileURLToPath, pathToFileURL } from "node:url";
import { readProgram } from "../../cli/commands/job/upload.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { JobCluster } from "../support/clusters/job_cluster.ts";

const CONNECT = `import { Client } from "@dask/distributed";
  await using client = await Client.connect(undefined, { config: "absent.yaml", nWorkers: 7 });`;
const ATTEMPT =
  `const attempt = async (f) => console.log(await Promise.try(f).then(() => "allowed", String));`;

Deno.test("dask job submit", async (t) => {
  await using cluster = await JobCluster.start();
  const run = (name: string, source: string, ...args: string[]) => {
    cluster.write(name, source);
    return cluster.submit([name, "--wait", ...args], { FROM_HERE: "copied-secret" });
  };

  await t.step("says what to grant if no worker may start processes", async () => {
    assertMatch((await run("none.ts", "")).stderr, /no TypeScript worker is running.*--allow-run=deno/);
    await using _worker = await cluster.startWorker([]);
    const { code, stderr } = await run("none.ts", "");
    assertMatch(
      stderr,
      /no worker can run it.\n +tls:.*: it may not start processes. Give the worker --allow-run=deno/,
    );
    assertEquals(code, 1);
    await assertRejects(() => cluster.record("none.ts"), Error, "has no job");
  });

  const key = JSON.parse(Deno.readTextFileSync(cluster.path("worker.yaml"))).distributed.comm.tls.worker.key;
  const worker = await cluster.startWorker(
    [`--allow-run=${Deno.execPath()}`, "--allow-env", "--allow-sys"],
    ["--name", "w"],
    { DASK_DISTRIBUTED__COMM__TLS__WORKER__KEY: key, TZ: "America/Lima" },
  );

  await t.step("runs a program as deno run does", async () => {
    cluster.write("lib/fail.ts", `export function fail(): never {\n  throw new RangeError("bad day");\n}`);
    const { code, stdout, stderr } = await run(
      "main.ts",
      `#!/usr/bin/env deno
      import { fail } from "lib/fail.ts";
      import process from "node:process";
      const { main, url } = import.meta;
      console.log(JSON.stringify([main, url, Deno.mainModule, Deno.args, process.argv.slice(2), Deno.cwd()]));
      for (let i = 0; i < 1000; i++) process.stdout.write(\`progress \${i}\\r\`); // the next line replaces it
      console.log(await new Response(Deno.stdin.readable).text() === "");
      setTimeout(fail, 1);`,
      ...["--", "--day", "a b", "--"],
    );
    const [url, args] = [pathToFileURL(`${cluster.project}/main.ts`).href, ["--day", "a b", "--"]];
    assertEquals(stdout, `${JSON.stringify([true, url, url, args, args, cluster.project])}\ntrue\n`);
    assertMatch(stderr, /Uncaught RangeError: bad day\n(?:.*\n)*? +at \S*fail .*project\/lib\/fail.ts:2:9/);
    const { state, exitCode, owner, worker } = await cluster.record("main.ts");
    assertEquals([code, state, exitCode, worker], [1, "failed", 1, "w"]);
    assertStringIncludes(owner, "CN=ann");
  });

  await t.step(
    "shows where an error after a top-level await came from, or why a module can't load",
    async () => {
      const source = `${CONNECT}
      const cause = await client.submit(() => { throw new TypeError("in a task"); }).exception();
      throw new RangeError("in the program", { cause });`;
      const { code, stderr } = await run("late.ts", source);
      assertMatch(stderr, /\) RangeError: in the program\n[^]*late.ts:4:13\n[^]*in a task\n[^]*late.ts:3:/);
      assertEquals(code, 1);
      const unlinked = await run("unlinked.ts", 'import { absent } from "lib/fail.ts"; absent();');
      assertMatch(unlinked.stderr, /does not provide an export named 'absent'/);
      assertEquals(unlinked.code, 1);
    },
  );

  await t.step("gives a program the files that it imports as text, unchanged", async () => {
    const texts = ["SELECT 'é';\r\n", 'import "./absent.ts"; let x: number;', "export const n: number = 1;"];
    ["query.sql", "template.ts", "both.ts"].forEach((name, i) =>
      cluster.write(`lib/${name}`, texts[i] ?? "")
    );
    cluster.write("lib/uses_both.ts", 'export { n } from "./both.ts";');
    const { stdout, stderr } = await run(
      "texts.ts",
      `import query from "lib/query.sql" with { type: "text" };
      import template from "./lib/template.ts" with { type: "text" };
      import both from "./lib/both.ts" with { type: "text" };
      import { n } from "./lib/uses_both.ts";
      console.log(JSON.stringify([query, template, both, n]));`,
    );
    assertEquals(stdout, `${JSON.stringify([...texts, 1])}\n`, stderr);
  });

  await t.step("exits with the program's code, also if that leaves its client open", async () => {
    const source =
      `${CONNECT} client.submit(() => new Promise(() => {})); await client.nthreads(); Deno.exit(7);`;
    assertEquals((await run("exit.ts", source, "--name", "seven")).code, 7);
    const { state, tasks } = await cluster.record("seven");
    assertEquals([state, tasks.pending], ["failed", 0]);
  });

  await t.step("runs functions, modules, Bags, actors and scattered values, with two clients", async () => {
    cluster.write("lib/rates.json", '{ "USD": 2 }');
    cluster.write("lib/half.js", "const by = 2; export const half = (x) => x / by;");
    cluster.write(
      "lib/named.ts",
      `import { currentTask } from "@dask/distributed"; export const negate = (x: number) => -x * currentTask().attempt;`,
    );
    cluster.write(
      "lib/tasks.ts",
      `import rates from "./rates.json" with { type: "json" };
      export const convert = (x: number) => x * rates.USD;
      export class Counter { n = 0; add(x: number) { return this.n += convert(x); } }`,
    );
    const { stdout, stderr } = await run(
      "all.ts",
      `import { remoteModule } from "@dask/distributed";
      import * as bag from "@dask/distributed/bag";
      import { convert, Counter } from "lib/tasks.ts";
      import { half } from "./lib/half.js";
      ${CONNECT}
      await using other = await Client.connect();
      const offset = 10;
      const named = remoteModule(import.meta.resolve("./lib/named.ts"), { upload: true });
      const large = await client.scatter(new Uint8Array(5e6).fill(1));
      const counter = await client.actor(Counter);
      console.log(JSON.stringify([
        await client.gather(client.map((x: number) => x + offset, [1, 2])),
        await other.submit(convert, 4).result(),
        await client.submit(half, 4).result(),
        await client.submit(named.negate, 4).result(),
        (await client.submit((bytes: Uint8Array) => bytes.map((x) => 2 * x), large).result()).at(-1),
        await counter.add(3),
        await bag.from(client, [1, 2, 3]).map(convert).toArray(),
      ]));`,
    );
    assertEquals(stdout, "[[11,12],8,2,-4,2,6,[2,4,6]]\n", stderr);
    const { state, functions } = await cluster.record("all.ts");
    assertEquals([state, functions.find(({ name }) => name === "convert")?.done], ["finished", 1]);
  });

  await t.step("runs an example from the checkout, in another directory", async () => {
    const main = fileURLToPath(new URL("../../examples/sweep/main.ts", import.meta.url));
    const { code, stdout, stderr } = await cluster.submit([main, "--wait", "--cwd", "/", "--", "100"]);
    assertEquals([code, stdout.match(/^strike .* ± \d/gm)?.length], [0, 12], stderr);
  });

  await t.step("passes variables, which no log or file of the cluster gets, and no credential", async () => {
    const source = `const { GIVEN, FROM_HERE } = Deno.env.toObject();
      console.log(GIVEN.length, FROM_HERE.length, JSON.stringify(Deno.env.toObject()).includes("PRIVATE KEY"));`;
    const { stdout } = await run("env.ts", source, "--env", "GIVEN=given=secret", "--env", "FROM_HERE");
    assertEquals(stdout, "12 13 false\n");
    const stored = Array.from(
      Deno.readDirSync(cluster.path("state")),
      ({ name }) => Deno.readTextFileSync(cluster.path(`state/${name}`)),
    ).join();
    assertStringIncludes(stored, "env.ts");
    const dump = Deno.inspect(await cluster.ask("admin", SCHEDULER_OPERATIONS.dump_state, { exclude: [] }), {
      depth: 99,
    });
    assertNotMatch(stored + dump + cluster.scheduler.stderr + worker.stderr, /(?:given=|copied-)secret/);
  });

  await t.step("gives an administrator's program only submit access, and not the worker's", async () => {
    cluster.write(
      "rights.ts",
      `${CONNECT} ${ATTEMPT}
      await attempt(() => client.submit(() => 1).result());
      await attempt(() => client.run(() => 1));
      await attempt(() => client.retireWorkers({ names: ["w"] }));
      const [address] = Object.keys(await client.nthreads());
      await attempt(() => globalThis[Symbol.for("@dask/distributed/detachedProgram")].open(address, "worker"));`,
    );
    const command = cluster.follow("rights.ts", [], "admin");
    await command.ended;
    const [submit, run = "", retire = "", direct = ""] = command.stdout.split("\n");
    assertEquals(submit, "allowed", command.stderr);
    for (const line of [run, retire]) {
      assertStringIncludes(line, 'a detached job has at most "submit" access');
    }
    assertStringIncludes(direct, "reaches workers through the scheduler");
  });

  await t.step("gives a job and its tasks the time zone of whoever submits it", async () => {
    cluster.write(
      "hour.ts",
      `import { Client } from "@dask/distributed";
      await using client = await Client.connect();
      const hour = () => new Date(0).getHours();
      console.log("hours", hour(), await client.submit(hour).result());`,
    );
    const submissions = [["Asia/Tokyo", 9], ["XYZ+3", 21], ["UTC", 1, "--env", "TZ=Africa/Lagos"]] as const;
    for (const [TZ, hour, ...flags] of submissions) {
      const { stdout, stderr } = await cluster.submit(["hour.ts", "--wait", ...flags], { TZ });
      assertStringIncludes(stdout, `hours ${hour} ${hour}`, stderr);
    }
  });

  await t.step("starts one job for a repeated request", async () => {
    const program = encodeMsgpack(await readProgram(cluster.write("once.ts", "")));
    const request = { submission: "same", name: "once", program, args: [], env: {}, cwd: "/" };
    const submit = () => cluster.ask("ann", SCHEDULER_OPERATIONS.submit_job, request);
    const [id, ...others] = [...await Promise.all([submit(), submit()]), await submit()];
    assertEquals(others, [id, id]);
    await worker.line(new RegExp(`job ${id} has ended`));
    assertEquals(worker.stderr.split(`Started the program of job ${id}`).length, 2);
  });

  await t.step("refuses a bad program, directory or variable before anything starts", async () => {
    const cases: readonly (readonly [string, string[], RegExp])[] = [
      ['import "./absent.ts";', [], /bad.ts", which imports ".\/absent.ts": Module not found/],
      ["const = 1;", [], /Cannot upload ".*bad.ts": /],
      ["const d = () => {}; class A { @d m() {} }", [], /Cannot upload ".*bad.ts": it has decorators/],
      ["", ["--cwd", "/no/such"], /lacks the working directory "\/no\/such".*--cwd/],
      ["", ["--env", "NOT_SET_HERE"], /--env NOT_SET_HERE: that variable is not set/],
    ];
    for (const [source, args, pattern] of cases) {
      const { code, stderr } = await run("bad.ts", source, ...args);
      assertMatch(stderr, pattern);
      assert(code > 0);
    }
    await assertRejects(() => cluster.record("bad.ts"), Error, "has no job");
  });

  await t.step("keeps a program and its tasks in the worker's sandbox", async () => {
    worker.kill();
    await worker.ended;
    const data = cluster.write("data/a.txt", "a");
    const flags = ["--executor", "processes", "--task-permissions", `read=${cluster.project}/data,env=DA*`];
    await cluster.startWorker([`--allow-run=${Deno.execPath()}`, "--allow-env"], flags);
    const { code, stdout, stderr } = await run(
      "sandbox.ts",
      `import { convert } from "lib/tasks.ts";
      ${CONNECT} ${ATTEMPT}
      const read = (path) => Deno.readTextFileSync(path);
      console.log(read("${data}"), Deno.env.get("DAY"), await client.submit(convert, 2).result(), import.meta.main);
      await attempt(() => read("${cluster.path("worker.yaml")}"));
      await attempt(() => import(Deno.args[0], { with: { type: "text" } }));
      await attempt(() => Deno.env.get("HOME"));
      await attempt(() => client.submit(read, "${cluster.path("worker.yaml")}").result());
      await attempt(() => client.with({ permissions: "net" }));
      Deno.exitCode = 4;`,
      ...["--env", "DAY=5", "--", cluster.path("worker.yaml")],
    );
    assertMatch(
      stdout,
      /^a 5 4 true\n(?:.*Requires (?:read|env) access.*\n){4}.*can't have the permission "net"/,
      stderr,
    );
    assertEquals(code, 4);
  });

  await t.step("shows an error with its cause in a sandbox too", async () => {
    const { code, stderr } = await cluster.submit(["late.ts", "--wait"]);
    assertMatch(stderr, /RangeError: in the program\n[^]*late.ts:4:13[^]*in a task\n[^]*late.ts:3:/);
    assertEquals(code, 1);
    assertMatch(
      (await cluster.submit(["unlinked.ts", "--wait"])).stderr,
      /not provide an export named 'absent'/,
    );
  });

  await t.step("refuses a variable that the sandbox lacks, with which Deno could leave it", async () => {
    const { code, stderr } = await run("proxy.ts", "", "--env", "HTTP_PROXY=http://127.0.0.1:1");
    assertMatch(stderr, /its sandbox lacks the permission "env=HTTP_PROXY".*--task-permissions/);
    assertEquals(code, 1);
  });
});
