// How the program of a detached job ends, and what it outlives.
import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { LocalCluster } from "../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { PERMISSION_NAMES } from "../../protocol/messages/types/permissions.ts";
import { fingerprint256, parseCertificate } from "../../security/x509/certificate.ts";
import { JobCluster } from "../support/clusters/job_cluster.ts";
import { Folder } from "../support/files/files.ts";
import { isAlive, startRole, type TestProcess, untilEnded } from "../support/processes.ts";

const { cancel_job: CANCEL, retire_workers: RETIRE } = SCHEDULER_OPERATIONS;
const ON_LINUX = { ignore: Deno.build.os !== "linux" };
const STDOUT = { stream: "stdout" } as const;

/** Has a child, and then blocks its thread, so that it handles no signal or message. */
const STUBBORN = `Deno.addSignalListener("SIGTERM", () => {});
  const child = new Deno.Command("sleep", { args: ["600"] }).spawn();
  console.log("pids", Deno.pid, child.pid);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);`;

/** Runs a task, waits for the file that its argument names, and runs another. */
const WAITING = `import { Client } from "@dask/distributed";
  import { existsSync } from "node:fs";
  const client = await Client.connect();
  const first = client.submit(() => 20);
  console.log("pids", Deno.pid, await first.result());
  while (!existsSync(Deno.args[0])) await new Promise((done) => setTimeout(done, 20));
  if (Deno.args[0] === "quit") {
    console.log("quitting");
    Deno.exit(3);
  }
  console.log(await client.submit((x) => x + 1, first).result());
  await client.close();`;

async function pidsOf(command: TestProcess): Promise<number[]> {
  return (await command.line(/pids (\d+) (\d+)\n/, STDOUT)).slice(1).map(Number);
}

Deno.test("The program of a detached job", ON_LINUX, async (t) => {
  await using cluster = await JobCluster.start();
  cluster.write("stubborn.ts", STUBBORN);
  cluster.write("waiting.ts", WAITING);
  const start = (name: string) => cluster.follow("waiting.ts", ["--name", name, "--", name]);
  const worker = await cluster.startWorker(["--allow-run"], ["--name", "w"]);

  await t.step(
    "runs on across a restart of the scheduler, which also learns of an exit in between",
    async () => {
      const [going, quitting] = [start("go"), start("quit")];
      const [, [pid = 0]] = await Promise.all([pidsOf(going), pidsOf(quitting)]);
      await cluster.scheduler[Symbol.asyncDispose]();
      cluster.write("quit", "");
      await untilEnded(pid);
      await cluster.startScheduler();
      cluster.write("go", "");
      assertEquals([(await going.ended).code, (await quitting.ended).code], [0, 3], going.stderr);
      assertMatch(going.stdout + quitting.stdout, /^pids \d+ 20\n21\npids \d+ 20\nquitting\n$/);
      const { state, tasks } = await cluster.record("go");
      assertEquals([state, tasks.done], ["finished", 2]);
    },
  );

  await t.step(
    "keeps its worker from being retired, and ends with its children when it is cancelled",
    async () => {
      const command = cluster.follow("stubborn.ts");
      const pids = await pidsOf(command);
      assertEquals(await cluster.ask("admin", untyped("workers_to_close"), { target: 0 }), []);
      assertEquals(await cluster.ask("admin", RETIRE, { names: ["w"] }), {});
      await assertRejects(() => cluster.ask("bob", CANCEL, { job: "stubborn.ts" }), Error, '"administer"');
      assert(pids.every(isAlive));
      await cluster.ask("ann", CANCEL, { job: "stubborn.ts" });
      await Promise.all(pids.map(untilEnded));
      assertEquals((await command.ended).code, 1);
      assertMatch(command.stderr, /has ended: cancelled/);
    },
  );

  await t.step("ends with its children when its worker is killed, and is lost", async () => {
    const command = cluster.follow("stubborn.ts");
    const pids = await pidsOf(command);
    worker.kill("SIGKILL");
    await Promise.all([command.ended, ...pids.map(untilEnded)]);
    const { state, reason } = await cluster.record("stubborn.ts");
    assertEquals(state, "lost");
    assertMatch(reason, /its worker "w" left/);
  });

  await t.step("postpones the end of its worker's lifetime", async () => {
    // On a busy machine, a short lifetime may be over before the job starts.
    const startInTime = async (seconds: number): Promise<TestProcess> => {
      const mortal = await cluster.startWorker(["--allow-run"], ["--lifetime", `${seconds}s`]);
      const { code } = await cluster.submit(["waiting.ts", "--name", "late", "--", "late"]);
      return code === 0 || seconds > 60 ? mortal : await mortal.ended.then(() => startInTime(4 * seconds));
    };
    const mortal = await startInTime(2);
    await mortal.line(/lifetime has expired. It closes when its detached jobs have ended/);
    assertMatch((await cluster.submit(["waiting.ts"])).stderr, /it is about to close/);
    cluster.write("late", "");
    assertEquals([(await mortal.ended).code, (await cluster.record("late")).state], [0, "finished"]);
  });

  const last = await cluster.startWorker([`--allow-run=${Deno.execPath()}`], ["--memory-limit", "1GB"]);

  await t.step("is killed at its worker's memory limit", async () => {
    cluster.write(
      "greedy.ts",
      "globalThis.kept = new Uint8Array(1.1e9).fill(1); setInterval(() => {}, 1000);",
    );
    const { code, stderr } = await cluster.submit(["greedy.ts", "--wait"]);
    assertMatch(stderr, /exceeded its worker's --memory-limit of 954 MiB/);
    assertEquals(code, 137);
  });

  await t.step("is cancelled when its submitter's certificate is revoked", async () => {
    const [pid = 0] = await pidsOf(start("revoked"));
    const path = cluster.path("scheduler.yaml");
    const config = JSON.parse(Deno.readTextFileSync(path));
    config.distributed.comm.tls.revoked = [
      fingerprint256(parseCertificate(cluster.certificates.ann ?? "").raw),
    ];
    Deno.writeTextFileSync(path, JSON.stringify(config));
    cluster.scheduler.kill("SIGHUP");
    await untilEnded(pid);
    assertMatch((await cluster.record("revoked")).reason, /owner's certificate may no longer submit/);
  });

  await t.step("ends when a new scheduler does not know it", async () => {
    const [pid = 0] = await pidsOf(cluster.follow("waiting.ts", ["--", "never"], "bob"));
    await cluster.scheduler[Symbol.asyncDispose]();
    Deno.removeSync(cluster.path("state"), { recursive: true });
    Deno.mkdirSync(cluster.path("state"));
    await cluster.startScheduler();
    await untilEnded(pid);
    assertNotMatch(last.stderr, /Worker failed/);
  });
});

Deno.test(
  "LocalCluster.scale keeps the worker of a detached job, without TLS or a journal",
  ON_LINUX,
  async () => {
    using folder = new Folder();
    await using cluster = await LocalCluster.start({ nWorkers: 2, threadsPerWorker: 1, protocol: "tcp" });
    await using client = await cluster.connectClient();
    const main = folder.file("main.ts", 'console.log("pids", Deno.pid, 0); setInterval(() => {}, 1000);');
    const args = ["job", "submit", main, cluster.schedulerAddress, "--wait"];
    await using command = startRole("dask.ts", args, ["--allow-run"]);
    const [pid = 0] = await pidsOf(command);
    await cluster.scale(0);
    assertEquals([Object.keys(await client.nthreads()).length, isAlive(pid)], [1, true]);
    await cluster.close();
    assertEquals(isAlive(pid), false);
  },
);

Deno.test("The children of a detached job end, if only its sandbox may signal them", ON_LINUX, async (t) => {
  await using cluster = await JobCluster.start();
  const flags = ["--executor", "processes", "--task-permissions", PERMISSION_NAMES.join()];
  await cluster.startWorker([`--allow-run=${Deno.execPath()}`], flags);
  const endings = { "exits": "Deno.exit(3);", "is cancelled": "" };
  for (const [name, ending] of Object.entries(endings)) {
    await t.step(`when the program ${name}`, async () => {
      cluster.write(
        "parent.ts",
        `const child = new Deno.Command("sleep", { args: ["600"] }).spawn();
        console.log("pids", Deno.pid, child.pid); ${ending}`,
      );
      const command = cluster.follow("parent.ts");
      const [, child = 0] = await pidsOf(command);
      if (ending === "") await cluster.ask("ann", CANCEL, { job: "parent.ts" });
      assertEquals((await command.ended).code, ending === "" ? 1 : 3);
      await untilEnded(child);
    });
  }
});
