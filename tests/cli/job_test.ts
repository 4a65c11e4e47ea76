/** `dask job list`, `show`, `logs` and `cancel`, with the programs and the cluster as real processes. */

// deno-lint-ignore-file no-console -- the tasks print

import { assert, assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Client, Scheduler, Worker } from "../../mod.ts";
import type { JobList, JobRecord } from "../../protocol/messages/monitoring/jobs.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { ProcessCluster } from "../support/clusters/process_cluster.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";
import { rolePermissions, startRole, TestProcess } from "../support/processes.ts";

const CONFIG = fileURLToPath(new URL("../../deno.json", import.meta.url));
const PACKAGE = new URL("../../mod.ts", import.meta.url).href;

/** A user whose settings file has the scheduler's address and a certificate. */
class User {
  readonly #folder: string;
  readonly #settings: string;

  constructor(address: string, certificates: Certificates) {
    const [ca, cert, key] = certificates.files("client");
    const tls = { "ca-file": ca, client: { cert, key } };
    this.#folder = certificates.folder;
    this.#settings = `${this.#folder}/user.json`;
    const settings = { "scheduler-address": address, distributed: { comm: { tls } } };
    Deno.writeTextFileSync(this.#settings, JSON.stringify(settings));
  }

  /** Starts `dask ARGS`. */
  start(...args: string[]): TestProcess {
    return startRole("dask.ts", args, ["--allow-env"], { DASK_CONFIG: this.#settings });
  }

  /** Runs `dask ARGS` to its end. */
  async dask(...args: string[]): Promise<{ code: number; stdout: string; stderr: string }> {
    await using process = this.start(...args);
    const { code } = await process.ended;
    return { code, stdout: process.stdout, stderr: process.stderr };
  }

  /** Starts a script that has a `client` with these options. */
  script(file: string, body: string, options: object = {}): TestProcess {
    const path = `${this.#folder}/${file}`;
    const connect = `await using client = await Client.connect(undefined, ${JSON.stringify(options)});`;
    Deno.writeTextFileSync(path, `import { Client } from "${PACKAGE}";\n${connect}\n${body}`);
    return new TestProcess({
      command: [Deno.execPath(), "run", "--config", CONFIG, ...rolePermissions, "--allow-env", path],
      env: { DASK_CONFIG: this.#settings },
    });
  }
}

Deno.test("dask job shows a job's state, counts, errors and output after its program and worker have gone", async () => {
  await using cluster = await ProcessCluster.start(1, { journal: true });
  const user = new User(cluster.address, cluster.certificates);
  await using program = user.script(
    "night ly.ts",
    `function load(day: number) {
      console.log("loading", day, "\\x1b[31mred\\x1b[0m \\x1b[2J\\nsecond line");
      if (day === 2) throw new RangeError("no \\x1b[2J data");
    }
    await Promise.all(client.map(load, [1, 2, 3]).map((future) => future.exception()));
    await client.with({ key: "flood" }).submit(() => {
      for (let i = 0; i < 50_000; i++) console.warn(i);
    }).result();
    console.log(client.id);`,
  );
  assertEquals((await program.ended).code, 0, program.stderr);
  for (const role of [cluster.scheduler, ...cluster.workers]) role.kill("SIGKILL");
  await cluster.scheduler.ended;
  cluster.launchScheduler();
  await cluster.listening();

  const [list, show, logs, flood, status] = await Promise.all([
    user.dask("job", "list"),
    user.dask("job", "show", program.stdout.trim()),
    user.dask("job", "logs", "night ly.ts"),
    user.dask("job", "logs", "night ly.ts", "--key", "flood", "--lines", "2", "--timestamps"),
    user.dask("status"),
  ]);
  const row =
    /^[\da-f]{12} +night ly\.ts +\S*CN=client\S* +failed +[\d-]{10} [\d:]{8} +[\d.]+ s +0 +3 +1 +0 +0$/m;
  assertMatch(list.stdout, row, list.stderr);
  assertMatch(status.stdout, row);
  assertMatch(show.stdout, /^State +failed\n[^]*^Tasks +3 done, 1 failed$/m);
  assertMatch(show.stdout, /^load +0 +2 +1 +0 +0 +0 +0 +[\d.]+ m?s +[\d.]+ m?s$/m);
  assertMatch(
    show.stdout,
    /^Task load-\S+ \(load, index 1 of its map\) failed on w0 at .*\n {2}RangeError.* data/m,
  );
  assertMatch(show.stdout, /^load-\S+ +load +2 +w0 +[\d.]+ m?s$/m);
  assertMatch(logs.stdout, /^(load-\S+): loading 2 red \\u\{1b\}\[2J\n\1: second line$/m);
  assert(![list, show, logs].some(({ stdout }) => stdout.includes("\x1b")));
  // Each line is either there or counted, at the place where it is missing.
  let next = 0;
  for (
    const [, line, dropped] of logs.stderr.matchAll(/^flood: (\d+)$|^\(([\d,]+) lines? w\w+ dropped\)$/gm)
  ) {
    if (dropped === undefined) assertEquals(Number(line), next++);
    else next += Number(dropped.replaceAll(",", ""));
  }
  assertEquals(next, 50_000);
  assertMatch(flood.stderr, /^[\d-]{10} [\d:]{8} flood: 49998\n.* flood: 49999\n$/);
});

Deno.test("dask job logs --follow continues across a restart of the scheduler, and ends with the job", async () => {
  await using cluster = await ProcessCluster.start(1, { journal: true });
  const user = new User(cluster.address, cluster.certificates);
  const client = await Client.connect(cluster.address, {
    security: cluster.certificates.security,
    name: "long",
  });
  await using _closing = { [Symbol.asyncDispose]: () => client.close({ cancel: true }) };
  const step = async (folder: string) => {
    console.log("before");
    while (Array.from(Deno.readDirSync(folder)).length === 0) await new Promise((go) => setTimeout(go, 10));
    console.log("during");
  };
  const future = client.with({ key: "step" }).submit(step, cluster.taskFolder);
  const [worker] = cluster.workers as [TestProcess];
  await worker.line(/: before/);
  await using follower = user.start("job", "logs", "long", "--follow");
  await follower.line(/before/, { stream: "stdout" });
  cluster.scheduler.kill("SIGKILL");
  await worker.line(/Keeping all results/);
  await Deno.writeTextFile(`${cluster.taskFolder}/go`, "");
  await worker.line(/: during/);
  cluster.launchScheduler();
  await future.result();
  await client.with({ key: "last" }).submit(() => console.log("after")).result();
  await client.close();
  assertEquals((await follower.ended).code, 0, follower.stderr);
  assertEquals(follower.stdout, "step: before\nstep: during\nlast: after\n");
  assertMatch(follower.stderr, /; trying again for 300 s\)\n[^]*\(job \w+ has ended: finished\)\n$/);
});

Deno.test("a job's state tells how its program ended, and a cancelled program learns who cancelled it", async () => {
  await using cluster = await ProcessCluster.start(1);
  const user = new User(cluster.address, cluster.certificates);
  const work = "await client.submit(() => 1).result();";
  const waits = `console.log("waits"); await client.event("never").wait();`;
  await using closes = user.script("closes.ts", work);
  await using fails = user.script("fails.ts", `${work} Deno.exitCode = 3;`);
  await using throws = user.script("throws.ts", `${work} throw new Error("its own");`);
  await using late = user.script("late.ts", `${work} await client.close(); Deno.exit(4);`);
  await using exits = user.script("exits.ts", `${work} Deno.exit(0);`, { reconnect: 0 });
  await using killed = user.script("killed.ts", work + waits, { name: "twin", reconnect: "100ms" });
  await Promise.all([closes.ended, fails.ended, throws.ended, late.ended, exits.ended]);
  assertEquals([(await throws.ended).code, (await late.ended).code], [1, 4]);
  assertMatch(throws.stderr, /Uncaught.*its own/);
  await killed.line(/waits/, { stream: "stdout" });
  // This program starts last, because its endless task takes the only thread.
  await using cancelled = user.script(
    "cancelled.ts",
    `${work}
    const endless = client.submit(() => new Promise(() => {}));
    try { ${waits} }
    catch (error) { console.log(error.code); }
    await endless.result();`,
    { name: "twin" },
  );
  await cancelled.line(/waits/, { stream: "stdout" });

  const [ambiguous, unknown, ended] = await Promise.all([
    user.dask("job", "cancel", "twin"),
    user.dask("job", "show", "nightly"),
    user.dask("job", "cancel", "closes.ts"),
  ]);
  assertEquals([ambiguous.code, unknown.code, ended.code], [1, 1, 1]);
  assertMatch(ambiguous.stderr, /^dask: 2 running jobs have the name "twin". Give the id of one:\n\nid /);
  assertMatch(unknown.stderr, /^dask: The scheduler has no job with the id or name "nightly"/);
  assertMatch(ended.stderr, /^dask: Job \w+ \(closes\.ts\) has already ended: finished\n$/);

  killed.kill("SIGINT");
  await cluster.scheduler.line(/Remove client Client-twin/);
  assertMatch(
    (await user.dask("job", "cancel", "twin")).stdout,
    /^Job \w+ \(twin\) was cancelled by \S*CN=client/,
  );
  assertEquals((await cancelled.ended).code, 1);
  assertMatch(cancelled.stderr, /Uncaught.*CancelledError.*its job was cancelled by \S*CN=client/);
  assertEquals(cancelled.stdout, "waits\nJOB_CANCELLED\n");
  const { jobs } = JSON.parse((await user.dask("job", "list", "--json")).stdout) as JobList;
  assertEquals(jobs.map(({ name, state, exitCode }) => `${name} ${state} ${exitCode}`).sort(), [
    "closes.ts finished null",
    "exits.ts lost null",
    "fails.ts failed 3",
    "late.ts failed 4",
    "throws.ts failed 1",
    "twin cancelled null",
    "twin lost null",
  ]);
});

Deno.test("dask job gives an observer counts, but neither errors nor output, and lets it cancel nothing", async () => {
  const pki = await RuledPki.make();
  const security = await pki.security("schedulers");
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const { address } = scheduler;
  await using _worker = await Worker.start(address, { nthreads: 1, security: await pki.security("workers") });
  await using client = await Client.connect(address, {
    security: await pki.security("users"),
    name: "private",
  });
  await client.submit(() => {
    console.log("secret");
    throw new Error("secret");
  }).exception();
  await using certificates = await Certificates.make(await pki.lenient("watchers"));
  const observer = new User(address, certificates);
  const [show, logs, cancel] = await Promise.all([
    observer.dask("job", "show", "private", "--json"),
    observer.dask("job", "logs", "private", "--follow"),
    observer.dask("job", "cancel", "private"),
  ]);
  const { state, tasks, failures } = JSON.parse(show.stdout) as JobRecord;
  assertEquals([state, tasks.failed, failures[0]?.error], ["running", 1, null]);
  for (const { code, stdout, stderr } of [logs, cancel]) {
    assertEquals([code, stdout], [1, ""]);
    assertMatch(stderr, /^dask: .*CN=watchers.* submit/);
  }
});

Deno.test("dask top lists the running jobs, and says how many it leaves out", async () => {
  await using cluster = await ProcessCluster.start(1);
  await using clients = new AsyncDisposableStack();
  for (let i = 0; i < 14; i++) {
    const options = { security: cluster.certificates.security, name: `job ${i}` };
    const client = clients.use(await Client.connect(cluster.address, options));
    await client.submit(() => 1).result();
    if (i >= 12) await client.close();
  }
  await using top = new User(cluster.address, cluster.certificates).start("top");
  await top.line(/^worker /m, { stream: "stdout" });
  assertMatch(top.stdout, / job 11 .* running [^]* job 2 .*\n… and 2 more jobs\n/);
});
