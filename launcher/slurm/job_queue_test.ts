/** The faults and long waits that `tests/slurm/` can't get from a real Slurm. */

import { assert, assertAlmostEquals, assertEquals, assertRejects } from "@std/assert";
import { LogWatch } from "../../tests/support/logs.ts";
import { SkippingClock } from "../../tests/support/skipping_clock.ts";
import type { ClusterWorker } from "../spec.ts";
import { clusterArguments, type ListedJob, type Slurm, slurmTimeMs } from "./commands.ts";
import { JobQueue } from "./job_queue.ts";

class FakeSlurm implements Slurm {
  /** The jobs of each cluster. */
  readonly clusters = new Map<string | undefined, Map<string, ListedJob>>();
  readonly broken = new Set<string>();
  readonly cancelled: string[][] = [];
  /** Where the next job goes. */
  cluster: string | undefined;
  submissions = 0;
  polls = 0;

  submit() {
    const [id, cluster] = [String(++this.submissions), this.cluster];
    return this.#answer(
      "sbatch",
      undefined,
      () => (this.set(id, "PENDING", undefined, cluster), { id, cluster }),
    );
  }

  list(cluster: string | undefined) {
    this.polls++;
    return this.#answer("squeue", cluster, () => new Map(this.clusters.get(cluster)));
  }

  cancel(cluster: string | undefined, ids: readonly string[]) {
    return this.#answer(
      "scancel",
      cluster,
      () => void this.cancelled.push([...clusterArguments(cluster), ...ids]),
    );
  }

  set(id: string, state: string, leftMs?: number, cluster?: string): void {
    const jobs = this.clusters.get(cluster) ?? new Map();
    this.clusters.set(cluster, jobs.set(id, { state, leftMs, reason: "None" }));
  }

  #answer<Out>(program: string, cluster: string | undefined, act: () => Out): Promise<Out> {
    return this.broken.has(`${program} ${cluster ?? ""}`.trim())
      ? Promise.reject(new Error(`${program} failed`))
      : Promise.resolve(act());
  }
}

function fixture(maxPending = 5) {
  const [slurm, clock, log] = [new FakeSlurm(), new SkippingClock(), new LogWatch()];
  const logOf = (id: string) => Promise.resolve(`log ${id}`);
  const queue = new JobQueue({ slurm, clock, maxPending, walltimeMs: 3_600_000, logOf });
  return {
    slurm,
    clock,
    log,
    queue,
    submit: (name: string, signal = new AbortController().signal) =>
      queue.submit(name, () => Promise.resolve(""), signal),
    async pass(seconds: number) {
      for (let i = 0; i < seconds; i++) await clock.skip(1000);
    },
    async [Symbol.asyncDispose]() {
      await queue[Symbol.asyncDispose]();
      log[Symbol.dispose]();
    },
  };
}

Deno.test("JobQueue submits the next job when a worker registers, and none for an aborted start", async () => {
  await using test = fixture(2);
  const unwanted = new AbortController();
  await Promise.all([test.submit("a"), test.submit("b")]);
  const aborted = assertRejects(() => test.submit("c", unwanted.signal));
  const last = test.submit("d");
  await test.pass(20);
  assertEquals(test.slurm.submissions, 2);
  unwanted.abort();
  await aborted;
  void test.queue.onRegistered("a");
  await last;
  assertEquals(test.slurm.submissions, 3);
});

Deno.test("JobQueue takes the time limit from squeue, and keeps its jobs while squeue fails", async () => {
  await using test = fixture();
  const { slurm, queue, clock, log } = test;
  const [a] = [await test.submit("a"), await test.submit("b")];
  slurm.set("1", "RUNNING", 600_000);
  const [shortened] = await Promise.all([queue.onRegistered("a"), test.pass(2)]);
  assertAlmostEquals(shortened - clock.now(), 600_000, 300_000);

  slurm.broken.add("squeue");
  const [estimated] = await Promise.all([queue.onRegistered("b"), test.pass(60)]);
  assertAlmostEquals(estimated - clock.now(), 3_600_000, 300_000);
  assertEquals(await Promise.race([a.finished, "running"]), "running");
  assertEquals(log.lines.filter((line) => line.includes("squeue failed")).length, 1);

  slurm.broken.clear();
  slurm.set("1", "NODE_FAIL");
  await test.pass(121);
  await assertRejects(() => a.finished, Error, "Slurm job 1 ended with the state NODE_FAIL. log 1");
});

Deno.test("JobQueue pauses after three failures, for longer each time, until a worker registers", async () => {
  await using test = fixture();
  const { slurm, log } = test;
  const failMany = () => Promise.all([..."abcdef"].map((name) => test.submit(name).catch(String)));
  slurm.broken.add("sbatch");
  const errors = await failMany();
  assertEquals(errors.slice(0, 3), Array(3).fill("Error: sbatch failed"));
  assert(errors.slice(3).every((error) => String(error).includes("paused for 30 s, because 3 jobs")));

  const again = failMany();
  assertEquals(await Promise.race([again, test.clock.skip(0)]), undefined);
  assertEquals(slurm.submissions, 3);
  await test.clock.skip(30_000);
  await again;
  assertEquals(slurm.submissions, 4);
  await log.line(/paused for 60 s/);

  slurm.broken.clear();
  await Promise.all([test.submit("good"), test.clock.skip(60_000)]);
  void test.queue.onRegistered("good");
  slurm.broken.add("sbatch");
  await failMany();
  assertEquals(slurm.submissions, 8);
  await log.line(/paused for 30 s/, 2);
});

Deno.test("JobQueue cancels jobs with one scancel, repeats it after a failure, and cancels hidden jobs", async () => {
  await using test = fixture();
  const { slurm, log } = test;
  const [a, b, hidden] = [await test.submit("a"), await test.submit("b"), await test.submit("c")];
  slurm.broken.add("scancel");
  await Promise.all([a.close(), b.close()]);
  await log.line(/run "scancel 1 2"/);
  slurm.broken.clear();
  await test.pass(11);
  assertEquals(slurm.cancelled, [["1", "2"]]);

  slurm.clusters.get(undefined)?.delete("3");
  await test.pass(20);
  await assertRejects(() => hidden.finished, Error, "Slurm job 3 is not listed by squeue");
  await test.pass(1);
  assertEquals(slurm.cancelled, [["1", "2"], ["3"]]);
});

Deno.test("JobQueue polls less often while nothing changes, and at once when something does", async () => {
  await using test = fixture();
  const { slurm, queue } = test;
  const pollsIn = async (seconds: number) => {
    const before = slurm.polls;
    await test.pass(seconds);
    return slurm.polls - before;
  };
  const job = await test.submit("a");
  await test.pass(130);
  assertAlmostEquals(await pollsIn(360), 3, 1);

  slurm.set("1", "RUNNING", 600_000);
  while (await pollsIn(1) === 0);
  assert(await pollsIn(20) >= 3);

  await test.pass(130);
  while (await pollsIn(1) === 0);
  slurm.set("1", "OUT_OF_MEMORY");
  queue.pollSoon();
  assertEquals(await pollsIn(3), 1);
  await assertRejects(() => job.finished, Error, "OUT_OF_MEMORY");
});

Deno.test("JobQueue keeps equal ids of different clusters apart", async () => {
  await using test = fixture();
  const { slurm } = test;
  const jobs = [];
  for (const cluster of [undefined, "far", "down"]) {
    [slurm.cluster, slurm.submissions] = [cluster, 0];
    jobs.push(await test.submit(String(cluster)));
  }
  const [near, far, down] = jobs as [ClusterWorker, ClusterWorker, ClusterWorker];
  slurm.broken.add("squeue down").add("scancel down");
  slurm.set("1", "FAILED", undefined, "far");
  await test.pass(3);
  await assertRejects(() => far.finished, Error, "Slurm job 1 on far ended with the state FAILED");
  assertEquals(await Promise.race([near.finished, down.finished, "waiting"]), "waiting");
  await Promise.all([down.close(), near.close()]);
  await test.log.line(/run "scancel --clusters=down 1"/);
  slurm.broken.clear();
  await test.pass(11);
  assertEquals(slurm.cancelled, [["1"], ["--clusters=down", "1"]]);
});

Deno.test("slurmTimeMs reads the durations that squeue prints", () => {
  const seconds = ["0:58", "10:00:00", "2-01:00:05", "INVALID"].map((text) =>
    Number(slurmTimeMs(text)) / 1000
  );
  assertEquals(seconds, [58, 36_000, 176_405, NaN]);
});
