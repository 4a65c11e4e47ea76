/** What clients and workers do if a scheduler with a journal, or one of its workers, does not come back. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import {
  CancelledError,
  type Client,
  fireAndForget,
  type Future,
  Nanny,
  SchedulerClosed,
  wait,
  Worker,
} from "../../mod.ts";
import { committed, countedTask, JournaledCluster } from "../support/clusters/journaled_cluster.ts";
import { startWorkerProcess } from "../support/clusters/role_processes.ts";
import { LogWatch } from "../support/logs.ts";
import { startRole } from "../support/processes.ts";

/** Returns a Future whose result differs each time that it is computed. */
function random(client: Client, worker: string): Future<string> {
  return client.with({ pure: false, workers: [worker] }).submit(() => crypto.randomUUID());
}

Deno.test("Client and Worker wait five minutes for a journal, or as long as they are told", async () => {
  using log = new LogWatch();
  await using cluster = await JournaledCluster.start("in-process");
  const { address, certificates } = cluster;
  await using impatient = await startWorkerProcess(address, certificates, "--death-timeout=8s");
  const worker = await cluster.addWorker("patient");
  const [client, hasty] = [await cluster.connect(), await cluster.connect({ reconnect: 300 })];
  const never = (own: Client) => own.with({ workers: ["nobody"] }).submit(() => 1);
  const closing = assertRejects(() => never(client).result(), CancelledError, "closed");
  const waiting = assertRejects(() => client.variable("unset").get(), SchedulerClosed);
  const lost = assertRejects(() => never(hasty).result(), SchedulerClosed, "within 0.3 s");
  fireAndForget(never(hasty));
  await cluster.stopScheduler();

  await log.line(/Futures are kept. Trying to reconnect for 300 s/);
  await log.line(/Keeping all results and tasks, and waiting for it for 300 s/);
  await Promise.all([lost, hasty.close(), client.close(), closing, waiting, worker.close()]);
  await worker.finished;
  assertEquals((await impatient.ended).code, 3);
  assertMatch(impatient.stderr, /Cannot rejoin the scheduler: .*No scheduler answered at .* within 8 s/);
});

Deno.test("Client.close during an outage waits until its fire-and-forget tasks are committed", async () => {
  using log = new LogWatch();
  await using cluster = await JournaledCluster.start("in-process");
  await cluster.addWorker("a");
  const client = await cluster.connect();
  await cluster.stopScheduler();
  await log.line(/Trying to reconnect/);
  fireAndForget(client.submit(countedTask, `${cluster.folder}/fired`));
  const closed = client.close();
  await cluster.startScheduler();
  await closed;
  await cluster.untilExists("fired.runs");
  cluster.touch("fired.go");
  assertEquals(log.lines.filter((line) => line.includes("may be lost")), []);
});

for (const [what, journal] of [["no journal", null], ["another journal", "other"]] as const) {
  Deno.test(`A scheduler with ${what} fails the old Futures, and gets the workers empty`, async () => {
    using log = new LogWatch();
    await using cluster = await JournaledCluster.start("in-process");
    await cluster.addWorker("a");
    const client = await cluster.connect();
    await committed(client);
    await client.scatter("kept");
    const pending = client.with({ workers: ["nobody"] }).submit(() => 1);
    await cluster.stopScheduler();
    await cluster.startScheduler(journal && `${cluster.folder}/${journal}`);
    await assertRejects(() => pending.result(), SchedulerClosed, "it was restarted");
    await log.line(/Cannot rejoin the scheduler: .*(journal|expect)/);
    const next = await cluster.connect();
    await next.waitForWorkers(1);
    assertEquals(Object.values(await next.hasWhat()), [[]]);
    assertEquals(await next.submit(() => 2).result(), 2);
  });
}

Deno.test("A worker that ended during the outage can be inspected, and one of its name replaces it", async () => {
  using _log = new LogWatch();
  await using cluster = await JournaledCluster.start("in-process");
  const [gone] = [await cluster.addWorker("gone"), await cluster.addWorker("stays")];
  const client = await cluster.connect();
  const [lost, kept] = [random(client, "gone"), random(client, "stays")];
  const scattered = await client.scatter("only here", { workers: ["gone"] });
  const unread = random(client, "gone");
  const [, before] = await client.gather([lost, kept]);
  await wait([unread]);
  await committed(client);
  await cluster.stopScheduler();
  await gone.close();
  await cluster.startScheduler();
  await client.waitForWorkers(1);

  await using status = startRole("dask.ts", [
    "status",
    cluster.address,
    ...cluster.certificates.flags("client"),
  ]);
  assertEquals((await status.ended).code, 0, status.stderr);
  assertMatch(status.stdout, /^stays +tls:\S+ +running/m);
  const dashboard = await (await cluster.connect({ dashboard: true })).dashboardLink();
  for (const path of ["dashboard/updates.json", "dashboard/links.json"]) {
    const response = await fetch(new URL(path, dashboard));
    const text = await response.text();
    assertEquals(response.status, 200, text);
    assertStringIncludes(text, "tls://");
  }
  await cluster.addWorker("gone");
  const [fresh, after] = await client.submit((...ids: string[]) => ids, unread, kept).result();
  assertEquals([fresh?.length, after], [36, before]);
  await assertRejects(
    () => client.submit((x: string) => x, lost).result(),
    Error,
    "returned a different one",
  );
  await assertRejects(() => client.submit((x: string) => x, scattered).result(), CancelledError, "only copy");
});

Deno.test("Workers can be replaced one at a time after a restart, and their results stay", async () => {
  using _log = new LogWatch();
  await using cluster = await JournaledCluster.start("in-process");
  const old = [await cluster.addWorker("a"), await cluster.addWorker("b")];
  const client = await cluster.connect();
  const futures = [
    await client.scatter("a", { workers: ["a"] }),
    await client.scatter("b", { workers: ["b"] }),
  ];
  const restart = async () => {
    await cluster.stopScheduler();
    await cluster.startScheduler();
    await client.waitForWorkers(2);
  };
  await restart();
  for (const worker of old) {
    await Worker.closeGracefully([worker]);
    await cluster.addWorker(worker.name);
  }
  await restart();
  assertEquals(
    await client.submit((a: string, b: string) => a + b, ...futures as [Future<string>, Future<string>])
      .result(),
    "ab",
  );
});

Deno.test("Client.shutdown ends the workers, and the next scheduler keeps only the shared values", async () => {
  using log = new LogWatch();
  await using cluster = await JournaledCluster.start("process");
  const worker = await cluster.addWorker("a");
  const [client, other] = [await cluster.connect(), await cluster.connect()];
  const ended = assertRejects(() => other.with({ workers: ["nobody"] }).submit(() => 1).result());
  await other.dataset("kept").publish(other.submit(() => 5));
  await client.shutdown();
  await Promise.all([worker.finished, ended]);
  await cluster.stopScheduler("SIGTERM");
  await cluster.startScheduler();
  assertStringIncludes((cluster.scheduler as { stderr: string }).stderr, "Restored 1 task");
  const next = await cluster.connect();
  assertEquals((await next.schedulerInfo()).workers, {});
  await cluster.addWorker("b");
  assertEquals(await (await next.dataset<Future<number>>("kept").get()).result(), 5);
  assert(!log.lines.some((line) => /Trying to reconnect|Keeping all results/.test(line)));
});

Deno.test("A nanny's worker rejoins after SIGTERM, and Client.restart then clears the journal too", async () => {
  using _log = new LogWatch();
  await using cluster = await JournaledCluster.start("process");
  const { security } = cluster.certificates;
  await using _nanny = await Nanny.start(cluster.address, { name: "a", nthreads: 1, security });
  const client = await cluster.connect();
  const restart = async () => {
    await cluster.stopScheduler("SIGTERM");
    await cluster.startScheduler();
    await client.waitForWorkers(1);
  };
  const pid = async () => Object.values(await client.run(() => Deno.pid))[0];
  const [scattered, first] = [await client.scatter(20), await pid()];
  await client.dataset("old").publish(scattered);
  await restart();
  assertEquals([await client.submit((x: number) => x + 1, scattered).result(), await pid()], [21, first]);

  await client.restart();
  const second = await pid();
  assert(second !== first);
  const datasets = await client.datasets();
  await restart();
  assertEquals([scattered.status, await client.datasets(), await pid()], ["cancelled", datasets, second]);
  assertEquals(Object.values(await client.hasWhat()), [[]]);
});
