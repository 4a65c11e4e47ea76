/** `SlurmCluster` on the Slurm of `tests/support/slurm/with_slurm.sh`: two nodes with two CPUs each. */

import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import {
  Client,
  DistributedError,
  Security,
  SlurmCluster,
  type SlurmClusterOptions,
  Worker,
} from "../../mod.ts";
import { SlurmCommands } from "../../launcher/slurm/commands.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { decodeToken, encodeToken } from "../../security/join/token.ts";
import { Enrolment } from "../../worker/join/enrolment.ts";
import { tokenIn } from "../../launcher/slurm/job_task.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";
import { pollUntil } from "../support/poll.ts";
import { programCommand, runToEnd, TestProcess } from "../support/processes.ts";
import { SkippingClock } from "../support/skipping_clock.ts";

assertEquals(
  Deno.env.get("SLURM_CONF"),
  "/run/slurm/slurm.conf",
  'Run these tests with "deno task test slurm"',
);

async function sh(...command: [string, ...string[]]): Promise<string> {
  const { code, stdout, stderr } = await runToEnd({ command });
  assertEquals(code, 0, stderr);
  return stdout.trim();
}

/** Waits until `count` jobs are in these states, and returns their ids. */
async function untilJobs(count: number, states = "pending,running"): Promise<string[]> {
  for (;;) {
    const ids = (await sh("squeue", "--noheader", "--sort=i", "--format=%i", `--states=${states}`)).match(
      /\d+/g,
    );
    if ((ids?.length ?? 0) === count) return ids ?? [];
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

/** Starts a cluster with a log folder of its own. Disposing of it checks that no job is left. */
async function startCluster(options: Partial<SlurmClusterOptions> = {}) {
  await using stack = new AsyncDisposableStack();
  const [folder, log] = [stack.use(new Folder()), stack.use(new LogWatch())];
  stack.defer(async () => {
    assertEquals(await sh("squeue", "--noheader", "--states=pending,running"), "");
    await untilJobs(0, "completing");
  });
  const request = { cores: 1, walltime: "30m", logDirectory: folder.path, ...options };
  const cluster = stack.use(await SlurmCluster.start(request));
  const client = await cluster.connectClient();
  const owned = stack.move();
  return { cluster, client, folder, log, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

async function workersOf(client: Client) {
  return Object.entries((await client.schedulerInfo()).workers);
}

Deno.test("SlurmCluster scales up and down, with the threads, memory and interface of the request", async () => {
  await using test = await startCluster({ cores: 2, memory: "1GiB", walltime: "00:30:00", interface: "ib0" });
  const { cluster, client } = test;
  await cluster.scale(2);
  assertMatch(cluster.schedulerAddress, /^tls:\/\/10\.94\.0\.1:/);
  assertEquals(await sh("squeue", "--noheader", "--format=%C %m %l"), "2 1G 30:00\n2 1G 30:00");
  assertEquals(
    (await workersOf(client)).map(([at, one]) => [new URL(at).hostname, one.nthreads, one.memoryLimit])
      .sort(),
    [["10.94.0.11", 2, 896 * 2 ** 20], ["10.94.0.12", 2, 896 * 2 ** 20]],
  );
  const values = [await client.scatter(1, { workers: ["0"] }), await client.scatter(2, { workers: ["1"] })];
  await cluster.scale(1);
  await untilJobs(1, "pending,running,completing");
  assertEquals(await client.submit((all: number[]) => all.join(), values).result(), "1,2");
});

Deno.test("SlurmCluster lets a few jobs wait for longer than a lost worker may take, and says why", async () => {
  const config = { "distributed.deploy.lost-worker-timeout": "500ms" };
  await using test = await startCluster({ directives: ["--hold"], maxPending: 2, config });
  const { cluster, log } = test;
  const scaled = cluster.scale(3);
  await log.line(/Slurm job \d+ waits in the queue, for the reason "JobHeld\w+"/);
  await sh("scontrol", "release", (await untilJobs(2, "pending")).join());
  await untilJobs(2, "running");
  await sh("scontrol", "release", (await untilJobs(1, "pending")).join());
  await scaled;
  assertEquals([...cluster.workers.keys()], ["0", "1", "2"]);
  const limits = (await workersOf(test.client)).map(([, one]) => Number(one.memoryLimit) / 2 ** 20);
  assertEquals(limits, [372, 372, 372]); // from the partition's 500 MiB per CPU

  const waiting = assertRejects(() => cluster.scale(4), DistributedError, "closed");
  await untilJobs(1, "pending");
  await cluster.close();
  await waiting;
});

Deno.test("SlurmCluster keeps the results of a job that scancel ends, and adapt replaces it", async () => {
  await using test = await startCluster();
  const { cluster, client, log } = test;
  await cluster.scale(2);
  const value = await client.scatter("kept", { workers: ["0"] });
  cluster.adapt({ minimum: 2, maximum: 2 });
  const [first = ""] = await untilJobs(2);
  await sh("scancel", first);
  await log.line(new RegExp(`Worker "0" failed: Slurm job ${first} ended with the state CANCELLED`));
  await untilJobs(2);
  assertEquals(await client.submit((text: string) => text, value).result(), "kept");
});

Deno.test("SlurmCluster.start fails for a wrong partition, with Slurm's reason", async () => {
  const error = await assertRejects(() => startCluster({ queue: "bacth" }), DistributedError);
  assertEquals(error.code, "SLURM");
  assertStringIncludes(error.message, "invalid partition specified: bacth");
});

Deno.test("SlurmCluster.scale reports a failed job's id, state and log, and stops submitting", async () => {
  await using test = await startCluster({ remoteFlags: ["--alow-net"], maxPending: 3 });
  const error = await assertRejects(() => test.cluster.scale(50), DistributedError);
  assertMatch(
    error.message,
    /^Slurm job (\d+) ended with the state FAILED.*dask-worker-\1\.log ends with:.*--alow-net/s,
  );
  await test.log.line(/Submitting to Slurm is paused for 30 s/);
  assert([...Deno.readDirSync(test.folder.path)].length <= 5);
});

Deno.test("SlurmCluster.scale names the cause if the nodes don't have the log folder", async () => {
  Deno.mkdirSync("/run/local/logs");
  await using test = await startCluster({ logDirectory: "/run/local/logs" });
  await assertRejects(() => test.cluster.scale(1), DistributedError, "a folder that the nodes share");
});

Deno.test("SlurmCluster passes text to Slurm unchanged, and the token only in the stored script", async () => {
  using outer = new Folder();
  const text = `it's "a" $(touch ${outer.path}/ran) #1 100%j`;
  const logDirectory = `${outer.path}/my "logs" $HOME %j`;
  Deno.mkdirSync(logDirectory);
  await using test = await startCluster({
    logDirectory,
    directives: [`--comment=${text} \\`],
    prologue: ["set -euxv", "export GREETING=hello", "cd /"],
    remoteFlags: ["-NRE", "--allow-run", `--allow-write=/${text}`],
  });
  const { cluster, client } = test;
  await cluster.scale(1);
  const [id = ""] = await untilJobs(1);
  assertEquals(await sh("squeue", "--noheader", "--format=%k"), `${text} \\`);
  const mayWrite = (path: string) => Deno.permissions.querySync({ name: "write", path }).state === "granted";
  assertEquals(await client.gather(client.map(mayWrite, [`/${text}`, "/other"])), [true, false]);
  assertEquals(await client.submit(() => Deno.env.get("GREETING")).result(), "hello");
  assertEquals([...Deno.readDirSync(outer.path)].length, 1);

  const script = await sh("scontrol", "write", "batch_script", id, "-");
  const secret = tokenIn(script);
  assertEquals(script.replace(secret, "(the worker's join token)"), cluster.jobScript().trim());
  assertEquals(encodeToken(decodeToken(secret)), secret, "the script has more than a token");
  const log = `${logDirectory}/dask-worker-${id}.log`;
  assertEquals((Deno.statSync(log).mode ?? 0) & 0o777, 0o600);

  // The namespace has only the processes of these tests. The patterns are in a file, not in arguments.
  const patterns = test.folder.file("patterns", `${secret.slice(-60)}\n`);
  const search = 'grep -lsrFf "$0" "$0" "$1" /proc/[0-9]*/cmdline /proc/[0-9]*/environ; true';
  assertEquals(await sh("sh", "-c", search, patterns, logDirectory), patterns);
  assertStringIncludes(Deno.readTextFileSync(log), "+ exec");

  const untrusted = { ...await Security.temporary(), tlsCaFile: cluster.security?.tlsCaFile ?? "" };
  await assertRejects(
    () => Client.connect(cluster.schedulerAddress, { security: untrusted }),
    DistributedError,
  );
});

Deno.test("SlurmCluster's tokens are worthless once their job has joined, was cancelled or has failed", async () => {
  await using test = await startCluster({ directives: ["--hold"] });
  const { cluster, client } = test;
  const scaled = assertRejects(() => cluster.scale(3), DistributedError, "CANCELLED");
  const ids = await untilJobs(3, "pending");
  const tokenOf = async (id: string) => tokenIn(await sh("scontrol", "write", "batch_script", id, "-"));
  const tokens = await Promise.all(ids.map(tokenOf));
  const [joined = "", ...others] = ids;
  await sh("scancel", ...others);
  await sh("scontrol", "release", joined);
  await scaled;

  const unwanted = new AbortController();
  const aborted = assertRejects(() => cluster.scale(2, { signal: unwanted.signal }));
  tokens.push(await tokenOf((await untilJobs(1, "pending")).join()));
  unwanted.abort();
  await aborted;

  for (const join of tokens) {
    await assertRejects(() => Worker.start(undefined, { join }), Error, "already used, or its job has ended");
    const settings = () => new Enrolment(undefined, {}, systemPlatform).settings(decodeToken(join));
    await assertRejects(settings, Error, "already used, or its job has ended");
  }
  // The worker's identity outlives its process, which therefore needs no token.
  await client.restart();
  assertEquals(await client.submit(() => 1).result(), 1);
});

/** Sets environment variables until it is disposed of. */
function setVariables(variables: Record<string, string>): Disposable {
  const stack = new DisposableStack();
  for (const [name, value] of Object.entries(variables)) {
    const before = Deno.env.get(name);
    stack.defer(() => before === undefined ? Deno.env.delete(name) : Deno.env.set(name, before));
    Deno.env.set(name, value);
  }
  return stack;
}

Deno.test("SlurmCluster's options take precedence over SBATCH_* variables", async () => {
  using _ = setVariables({ SBATCH_ACCOUNT: "other", SBATCH_TIMELIMIT: "2", SBATCH_PARTITION: "absent" });
  await using test = await startCluster({ account: "mine", queue: "main", directives: ["--hold"] });
  test.cluster.adapt({ minimum: 1, maximum: 1 });
  await untilJobs(1, "pending");
  assertEquals(await sh("squeue", "--noheader", "--format=%a %l %P"), "mine 30:00 main");
});

Deno.test("SlurmCluster ignores the size of the submitting job, and variables that redirect its commands", async () => {
  await using test = await startCluster({ directives: ["--mem-per-cpu=900M"] });
  using _ = setVariables({
    SLURM_MEM_PER_NODE: "600",
    SLURM_CLUSTERS: "absent",
    SBATCH_ARRAY_INX: "1-3",
    SQUEUE_PARTITION: "absent",
    SCANCEL_INTERACTIVE: "true",
    SCANCEL_NAME: "other",
  });
  await test.cluster.scale(1);
  assertEquals((await workersOf(test.client)).map(([, one]) => one.memoryLimit), [772 * 2 ** 20]);
  await test.cluster.close();
});

Deno.test("SlurmCluster leaves out and replaces directives, and sizes the worker by the options", async () => {
  await using test = await startCluster({
    cores: 2,
    memory: "1GiB",
    directives: ["--mem=0", "--job-name=mine", "--time=20"],
    omitDirectives: ["--cpus-per-task"],
  });
  await test.cluster.scale(1);
  assertEquals(await sh("squeue", "--noheader", "--format=%j %C %m %l"), "mine 1 0 20:00");
  const sizes = (await workersOf(test.client)).map(([, one]) => [one.nthreads, one.memoryLimit]);
  assertEquals(sizes, [[2, 896 * 2 ** 20]]);
});

Deno.test("SlurmCluster.adapt needs a maximum, from its options or the configuration", async () => {
  await using plain = await startCluster();
  assertThrows(() => plain.cluster.adapt({ minimum: 1 }), TypeError, 'needs a "maximum"');
  await using limited = await startCluster({ config: { "distributed.adaptive.maximum": 2 } });
  assertThrows(() => limited.cluster.adapt({ minimum: 3 }), RangeError, "at most 2 workers");
});

Deno.test("SlurmCommands gives up on a command that hangs", async () => {
  using folder = new Folder();
  for (const name of ["sbatch", "squeue", "scancel"]) {
    Deno.chmodSync(folder.file(name, "#!/bin/sh\nexec sleep 600\n"), 0o755);
  }
  using _ = setVariables({ PATH: `${folder.path}:${Deno.env.get("PATH")}` });
  const clock = new SkippingClock();
  const slurm = new SlurmCommands([], clock);
  const calls = [
    slurm.submit(""),
    slurm.list(undefined, new AbortController().signal),
    slurm.cancel(undefined, ["1"]),
  ];
  const failures = calls.map((call) => assertRejects(() => call, Error, "did not answer within 150 s"));
  await clock.skip(150_000);
  await Promise.all(failures);
});

/** Returns the command of a program that starts a cluster, with net, read and the permissions in `flags`. */
function program(options: object, body: string, ...flags: string[]) {
  const source = `import { SlurmCluster } from "${import.meta.resolve("../../mod.ts")}";
    await using cluster = await SlurmCluster.start(${
      JSON.stringify({ cores: 1, walltime: "30m", ...options })
    });
    ${body}`;
  return programCommand(source, "-NR", ...flags);
}

Deno.test("SlurmCluster.start refuses to send its jobs to loopback", async () => {
  assertStringIncludes(
    (await runToEnd({ command: program({}, "", "--allow-run") })).stderr,
    "Add --allow-sys",
  );
});

Deno.test("SlurmCluster's tasks may write if the program may, and not otherwise", async () => {
  using folder = new Folder();
  const body = `await cluster.scale(1);
    const client = await cluster.connectClient();
    console.log(await client.submit(() => Deno.permissions.querySync({ name: "write" }).state).result());`;
  for (const [flag, state] of [["--allow-write", "granted"], ["--allow-env", "prompt"]] as const) {
    const command = program({ logDirectory: folder.path }, body, "--allow-run", "--allow-sys", flag);
    const { stdout, stderr } = await runToEnd({ command });
    assertEquals(stdout, `${state}\n`, stderr);
  }
});

// One test, because both parts wait for about a minute.
Deno.test("The jobs of a killed program end by themselves, while another's successor takes over", async () => {
  using folder = new Folder();
  const body = `await cluster.scale(1); console.log("running"); await cluster.scale(2);`;
  const command = program(
    { logDirectory: folder.path, directives: ["--hold"] },
    body,
    "--allow-sys",
    "--allow-run=bash",
  );
  await using killed = new TestProcess({ command });
  const [running = ""] = await untilJobs(1, "pending");
  await sh("scontrol", "release", running);
  await killed.line(/running/, { stream: "stdout" });
  const [pending = ""] = await untilJobs(1, "pending");
  killed.kill("SIGKILL");
  await killed.ended;
  await sh("scontrol", "release", pending);

  await using test = await startCluster({ walltime: "1m" });
  const { cluster, client } = test;
  await cluster.scale(1);
  const value = await client.scatter(new Uint8Array(1e6));
  await pollUntil(() => cluster.workers.size === 1 && !cluster.workers.has("0"), 100);
  await sh("sh", "-c", `while squeue -h -j ${running},${pending} | grep -q .; do sleep 0.5; done`);
  assertEquals(await client.submit((bytes: Uint8Array) => bytes.length, value).result(), 1e6);
  for (const id of [running, pending]) {
    assertEquals(await sh("squeue", "--noheader", "--states=all", `--jobs=${id}`, "--format=%T"), "FAILED");
    assertMatch(Deno.readTextFileSync(`${folder.path}/dask-worker-${id}.log`), /(?:for|within) 60 s/);
  }
});
