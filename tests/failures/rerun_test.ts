/** Tasks with `rerun: false`, while their workers and their scheduler are killed. */

import { assertEquals, assertRejects } from "@std/assert";
import { SchedulerClosed, TaskError, wait } from "../../mod.ts";
import { countedTask, JournaledCluster } from "../support/clusters/journaled_cluster.ts";
import { launchWorker } from "../support/clusters/role_processes.ts";
import { LogWatch } from "../support/logs.ts";
import type { TestProcess } from "../support/processes.ts";

function workerProcess({ address, certificates, folder }: JournaledCluster): TestProcess {
  return launchWorker(address, certificates, ["--name=doomed"], [`--allow-write=${folder}`]);
}

function startsOf({ folder }: JournaledCluster, ...names: string[]): number[] {
  return names.map((name) => Deno.readTextFileSync(`${folder}/${name}.runs`).length);
}

Deno.test("A killed worker fails its task and its large result with rerun: false", async () => {
  using _log = new LogWatch();
  await using cluster = await JournaledCluster.prepare("in-process");
  await cluster.startScheduler(null);
  await using doomed = workerProcess(cluster);
  const once = (await cluster.connect()).with({ rerun: false });
  const ofSize = async (path: string, size: number) => {
    await Deno.writeTextFile(`${path}.runs`, "x", { append: true });
    return new Uint8Array(size);
  };
  const small = once.submit(ofSize, `${cluster.folder}/small`, 10);
  const large = once.submit(ofSize, `${cluster.folder}/large`, 1e6);
  await wait([small, large]);
  const running = once.submit(countedTask, `${cluster.folder}/running`);
  await cluster.untilExists("running.runs");
  await cluster.addWorker("survivor");
  doomed.kill("SIGKILL");
  await doomed.ended;
  cluster.touch("running.go");

  const error = await assertRejects(() => running.result(), TaskError, "may have started on worker");
  assertEquals(error.code, "NOT_RERUN");
  await assertRejects(() => large.result(), TaskError, "has finished, but its result was lost");
  assertEquals(await once.submit((bytes: Uint8Array) => bytes.length, small).result(), 10);
  assertEquals(startsOf(cluster, "small", "large", "running"), [1, 1, 1]);
});

Deno.test("A task with rerun: false starts once although its scheduler is killed", async () => {
  using _log = new LogWatch();
  await using cluster = await JournaledCluster.start("process");
  await using doomed = workerProcess(cluster);
  await cluster.addWorker("survivor");
  const client = await cluster.connect();
  const start = async (name: string, worker: string) => {
    const options = { rerun: false, workers: [worker], allowOtherWorkers: true };
    const future = client.with(options).submit(countedTask, `${cluster.folder}/${name}`);
    await cluster.untilExists(`${name}.runs`);
    return { future };
  };
  await client.waitForWorkers(2);
  const [kept, lost] = await Promise.all([start("kept", "survivor"), start("lost", "doomed")]);
  await cluster.stopScheduler();
  doomed.kill("SIGKILL");
  await doomed.ended;
  for (const name of ["kept.go", "lost.go"]) cluster.touch(name);
  await cluster.startScheduler();
  await cluster.addWorker("doomed"); // takes the name, so the scheduler stops waiting for the old worker
  assertEquals(await kept.future.result(), 1);
  await assertRejects(() => lost.future.result(), TaskError, "may have started on worker");

  const forgotten = await start("forgotten", "survivor");
  await cluster.stopScheduler();
  await cluster.startScheduler(null);
  await assertRejects(() => forgotten.future.result(), SchedulerClosed);
  cluster.touch("forgotten.go");
  assertEquals(startsOf(cluster, "kept", "lost", "forgotten"), [1, 1, 1]);
});
