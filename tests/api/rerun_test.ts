/** The task option `rerun: false`, with real threads and processes. */

import { assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import * as bag from "../../bag.ts";
import {
  Client,
  delayed,
  DistributedError,
  type Future,
  LocalCluster,
  Reschedule,
  type Submitter,
  workerClient,
} from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { LogWatch } from "../support/logs.ts";

async function codeOf(future: Future<unknown>): Promise<unknown> {
  return Reflect.get(await future.exception() ?? {}, "code");
}

/** Counts its starts in a file, and ends as `how` says. */
async function pay(path: string, how: string): Promise<void> {
  Deno.writeTextFileSync(path, "x", { append: true });
  if (how === "throw") throw new RangeError("declined");
  if (how === "reschedule") throw new Reschedule();
  if (how === "hang") await new Promise((resolve) => setTimeout(resolve, 600_000));
}

/** Exits its thread or process once another task has written `path`. */
async function crashBeside(path: string): Promise<void> {
  while (Deno.readTextFileSync(path) === "") await new Promise((resolve) => setTimeout(resolve, 10));
  (await import("node:process")).exit(1);
}

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`A task with rerun: false starts once in ${executor}, however it ends`, async () => {
    using _log = new LogWatch();
    using folder = new Folder();
    const options = { nWorkers: 1, threadsPerWorker: 1, tasksPerThread: 2, executor };
    await using client = await Client.connect(undefined, options);
    const once = client.with({ rerun: false });
    const files = ["throw", "reschedule", "timeout", "neighbour"].map((name) => folder.file(name, ""));
    const [thrown = "", rescheduled = "", timedOut = "", neighbour = ""] = files;

    const declined = once.submit(pay, thrown, "throw");
    const receipt = client.submit((_: void) => "receipt", declined);
    await receipt.exception();
    for (const future of [declined, receipt]) {
      const error = await assertRejects(() => future.retry(), DistributedError, "is not started again");
      assertEquals(error.code, "NOT_RERUN");
      await assertRejects(() => future.result(), RangeError, "declined");
    }
    await assertRejects(() => client.replay(declined), DistributedError, "rerun: false");
    assertEquals(await client.inputsOf(declined), [thrown, "throw"]);

    assertEquals(await codeOf(once.submit(pay, rescheduled, "reschedule")), "NOT_RERUN");
    const innocent = once.submit(pay, neighbour, "hang");
    const crash = client.submit(crashBeside, neighbour);
    assertEquals(await codeOf(innocent), "NOT_RERUN");
    await crash.exception();
    assertEquals(await codeOf(once.with({ timeout: "1s" }).submit(pay, timedOut, "hang")), "TASK_TIMEOUT");
    assertEquals(files.map((path) => Deno.readTextFileSync(path)), ["x", "x", "x", "x"]);
  });
}

Deno.test("rerun: false is refused where it can't hold", async () => {
  using _log = new LogWatch();
  await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1 });
  await using client = await cluster.connectClient();
  const once = client.with({ rerun: false });
  for (const options of [{ retries: 1 }, { retries: { times: 2 } }, { pure: true }, { cache: "cache" }]) {
    const name = `"${Object.keys(options)[0]}"`;
    assertThrows(() => once.with(options), TypeError, name);
    assertThrows(() => client.with(options).with({ rerun: false }), TypeError, name);
    assertThrows(() => client.with(options).compute(delayed(() => 1, { rerun: false })()), TypeError, name);
  }
  assertThrows(() => bag.from(once, [1]), TypeError, '"rerun: false"');
  await assertRejects(() => once.run(() => 1), TypeError, '"rerun"');

  const one = () => 1;
  using ordinary = client.with({ key: "shared" }).submit(one);
  assertThrows(() => once.with({ key: "shared" }).submit(one), DistributedError, "in use");
  await ordinary.result();
  await using other = await cluster.connectClient();
  assertEquals(await codeOf(other.with({ key: "shared", rerun: false }).submit(one)), "KEY_IN_USE");

  const nested = (parent: Submitter) =>
    parent.submit(async () => await (await workerClient()).with({ rerun: false }).submit(() => 1).result());
  assertMatch(String(await nested(client).exception()), /in a task that may run twice/);
  assertEquals(await nested(once).result(), 1);
});

Deno.test("A step with rerun: false is not fused, so a later graph can't start it again", async () => {
  using folder = new Folder();
  await using client = await Client.connect(undefined, { nWorkers: 1, threadsPerWorker: 1 });
  const [once, path] = [client.with({ rerun: false }), folder.file("starts", "")];
  const paid = delayed(pay)(path, "return");
  using receipt = once.compute(delayed((_: void) => "receipt")(paid), { fuse: true });
  await receipt.result();
  assertEquals(await codeOf(once.compute(paid)), "NOT_RERUN");
  assertEquals(Deno.readTextFileSync(path), "x");
});
