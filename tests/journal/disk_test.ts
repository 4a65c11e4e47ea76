/** The journal's file and the faults of its disk, as an operator and a client see them. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { CancelledError, closure, wait } from "../../mod.ts";
import { committed, countedTask, JournaledCluster } from "../support/clusters/journaled_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { pollUntil } from "../support/poll.ts";
import { runToEnd, startRole, TestProcess } from "../support/processes.ts";

/** Runs a scheduler that must not start. Returns its exit code and its error. */
async function refusal(journal: string, ...permissions: string[]): Promise<[number, string]> {
  const flags = ["--host=127.0.0.1", "--port=0", "--protocol=tcp", "--no-dashboard", `--journal=${journal}`];
  await using scheduler = startRole("scheduler.ts", flags, permissions);
  await scheduler.line(/^scheduler: |Scheduler at:/m);
  assert(!scheduler.stderr.includes("Scheduler at:"), `The scheduler started:\n${scheduler.stderr}`);
  const { code } = await scheduler.ended;
  return [code, scheduler.stderr.replace(/^.* - INFO - Configuration not read.*\n/, "")];
}

Deno.test("scheduler.ts says why it can't use a journal, and exits with 2 if a restart can't help", async () => {
  using _log = new LogWatch();
  await using cluster = await JournaledCluster.start("in-process");
  const { journal, folder } = cluster;
  const mayWrite = `--allow-write=${folder}`;
  const client = await cluster.connect();
  await client.variable("kept").set("x".repeat(20_000));
  const check = async (run: Promise<[number, string]>, code: number, error: RegExp) => {
    const [exitCode, stderr] = await run;
    assertMatch(stderr, error);
    assertEquals(exitCode, code, stderr);
  };
  await check(refusal(journal, mayWrite), 1, /^scheduler: The journal .* is in use by another scheduler/);
  await check(refusal(journal), 2, /^scheduler: .* permission is missing. Run with --allow-write=/);
  await check(refusal(`${folder}/unmounted/journal`, mayWrite), 1, /^scheduler: .*unmounted does not exist/);
  await client.variable("kept").set("y".repeat(20_000));
  await client.close();
  await cluster.stopScheduler();

  const bytes = Deno.readFileSync(journal);
  // A page may have stale copies of a row's start, so change the part that fills a page of its own.
  bytes[Buffer.from(bytes).indexOf("y".repeat(4000)) + 2000] = 0x7a;
  Deno.writeFileSync(journal, bytes);
  await check(
    refusal(journal, mayWrite),
    2,
    /^scheduler: The journal .* is damaged: .*Restore it from a backup/,
  );
  assertEquals(Deno.readFileSync(journal), bytes);
});

/** Returns the result of `act`, and all UUIDs that this process has made meanwhile. */
async function withUuids<T>(act: () => Promise<T>): Promise<[T, string[]]> {
  const { ids } = systemPlatform;
  const { uuid } = ids;
  const made: string[] = [];
  ids.uuid = () => made[made.push(uuid.call(ids)) - 1] as string;
  try {
    return [await act(), made];
  } finally {
    ids.uuid = uuid;
  }
}

Deno.test("A journal is private, has no secrets, and shrinks when its tasks are released", async () => {
  using _log = new LogWatch();
  await using cluster = await JournaledCluster.start("in-process");
  await cluster.addWorker("a");
  const [client, uuids] = await withUuids(() => cluster.connect());
  const futures = client.map(
    (bytes: Uint8Array) => bytes.length,
    Array.from({ length: 400 }, () => crypto.getRandomValues(new Uint8Array(10_000))),
  );
  await client.gather(futures);
  await committed(client);
  const files = ["", "-journal", "-lock"].map((end) => cluster.journal + end);
  assertEquals(files.map((file) => (Deno.statSync(file).mode ?? 0) & 0o777), [0o600, 0o600, 0o600]);
  const text = files.map((file) => Buffer.from(Deno.readFileSync(file)).toString("latin1")).join("");
  assertStringIncludes(text, client.id);
  const { tlsSchedulerKey = "" } = cluster.certificates.security;
  const session = uuids.find((uuid) => text.includes(createHash("sha256").update(uuid).digest("hex")));
  assert(session !== undefined, "The journal has no hash of the session secret");
  for (const secret of [session, "PRIVATE KEY", tlsSchedulerKey.split("\n")[1] ?? ""]) {
    assert(!text.includes(secret), secret);
  }
  const size = () => Deno.statSync(cluster.journal).size;
  assert(size() > 4_000_000, `${size()} bytes`);
  for (const future of futures) future.release();
  await pollUntil(() => size() < 1_000_000);
});

Deno.test("Nothing of a released task stays in a journal's files, but the error in its job's record", async () => {
  using _log = new LogWatch();
  await using cluster = await JournaledCluster.start("in-process");
  await cluster.addWorker("a");
  const client = await cluster.connect({ config: { distributed: { client: { heartbeat: "100ms" } } } });
  const captured = "secret-captured";
  using _kept = client.submit((text: string) => text.length, "secret-kept");
  const futures = [
    client.submit((url: string) => url.length, "https://ann:secret-password@127.0.0.1/"),
    client.submit((text: string) => text.length, "secret-large ".repeat(5000)),
    client.submit(closure({ captured }, () => captured.length)),
    client.submit(() => "secret-source".length),
    client.with({ annotations: { token: "secret-annotation" } }).submit(() => 0),
    client.submit(() => Promise.reject(new Error(["secret", "error"].join("-")))),
  ];
  await wait(futures);
  await committed(client);
  const secrets = () => {
    const bytes = ["", "-journal", "-lock"].map((end) => Deno.readFileSync(cluster.journal + end));
    const found = Buffer.concat(bytes).toString("latin1")
      .matchAll(/secret-(annotation|captured|error|kept|large|password|source)/g);
    return [...new Set(found.map(([, name]) => name))].sort().join(" ");
  };
  assertEquals(secrets(), "annotation captured error kept large password source");
  for (const future of futures) future.release();
  const until = performance.now() + 30_000;
  await pollUntil(() => secrets() === "error kept" || performance.now() > until, 50);
  assertEquals(secrets(), "error kept");
});

/** The start of a command that runs a script with its own mounts. */
const UNSHARE = ["unshare", "--mount", "--map-root-user", "sh", "-c"] as const;
const MOUNT = `mount -t tmpfs -o size=12m tmpfs "$0"`;

async function canMount(): Promise<boolean> {
  return await runToEnd({ command: [...UNSHARE, MOUNT, "/tmp"] }).then(({ code }) => code === 0, () => false);
}

/** Repeats `attempt` until it succeeds. */
async function eventually(attempt: () => Promise<unknown>): Promise<void> {
  while (!await attempt().then(() => true, () => false)) {
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

Deno.test({
  name: "A scheduler on a full disk refuses new work, loses nothing, and recovers (needs unshare)",
  ignore: !await canMount(),
  async fn() {
    using _log = new LogWatch();
    await using cluster = await JournaledCluster.prepare("process");
    const disk = `${cluster.folder}/disk`;
    Deno.mkdirSync(disk);
    await using owner = new TestProcess({
      command: [...UNSHARE, `${MOUNT} && echo mounted >&2 && exec sleep 600`, disk],
    });
    await owner.line(/mounted/);
    const enter = [
      "nsenter",
      `--target=${owner.pid}`,
      "--user",
      "--mount",
      "--preserve-credentials",
    ] as const;
    const start = () => cluster.startScheduler(`${disk}/journal`, enter);
    const fill = () => runToEnd({ command: [...enter, "dd", "if=/dev/zero", `of=${disk}/filler`, "bs=1M"] });
    const free = () => runToEnd({ command: [...enter, "rm", `${disk}/filler`] });
    await start();
    await cluster.addWorker("a", { nthreads: 2 });
    const client = await cluster.connect();
    const queue = await client.queue<string>("items");
    await Promise.all([queue.put("acknowledged"), client.variable("small").set("acknowledged")]);
    const running = client.submit(countedTask, `${cluster.folder}/running`);
    const dependent = client.submit((runs: number) => runs + 1, running);
    await cluster.untilExists("running.runs");
    await committed(client);

    await fill();
    const large = "x".repeat(500_000);
    const full = "the disk is full";
    await assertRejects(() => client.variable("large").set(large), Error, full);
    await assertRejects(() => queue.put("refused"), Error, full);
    await assertRejects(() => client.submit(() => 1).result(), CancelledError, full);
    await assertRejects(() => client.scatter(1), Error, full);
    cluster.touch("running.go");
    assertEquals([await dependent.result(), await queue.size()], [2, 1]);
    assertEquals(await (await cluster.connect()).variable("small").get(), "acknowledged");
    await assertRejects(() => queue.get(), Error, full); // a restart would hand the item out again

    await free();
    await eventually(() => queue.put("later"));
    await fill();
    await assertRejects(() => client.variable("larger").set(large + large), Error, full);
    await cluster.stopScheduler();
    await start();
    assertEquals([await queue.get(), await queue.get(), await queue.size()], ["acknowledged", "later", 0]);
    await free();
    assertEquals(await client.submit((a: number, b: number) => a + b, running, dependent).result(), 3);
  },
});
