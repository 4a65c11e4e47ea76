/** A worker that holds results, takes requests for them, and does not answer. */

import { assertEquals, assertMatch } from "@std/assert";
import { Client, Config, Scheduler, Worker } from "../../mod.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { FakeWorker } from "../support/peers/fake_worker.ts";
import { LogWatch } from "../support/logs.ts";
import { TestCa } from "../support/pki/pki.ts";
import { taskFinished } from "../support/scheduler/scheduler_simulation.ts";

const config = new Config().with({
  "distributed.comm.timeouts.tcp": "3s",
  "distributed.scheduler.active-memory-manager.start": false, // it would drop a copy
}, "a test");
const large = () => new Uint8Array(5000).fill(7);
const first = (bytes: Uint8Array) => bytes[0] ?? -1;

/** A cluster with a false worker that says it has the result of `large`, and gives it `times`. */
async function withFalseHolder(
  stack: AsyncDisposableStack,
  times: number,
  isAlone: boolean,
  directToWorkers = true,
) {
  const security = await (await TestCa.make()).security();
  const options = { host: "127.0.0.1", port: 0, security, config };
  const scheduler = stack.use(await Scheduler.start({ ...options, validate: true }));
  const liar = stack.use(await FakeWorker.start(scheduler.address, security, { name: "liar" }));
  const client = stack.use(await Client.connect(scheduler.address, { security, config, directToWorkers }));
  const result = client.with({ workers: ["liar"], allowOtherWorkers: !isAlone }).submit(large);
  const { run_id } = await liar.command("compute-task") as { run_id: number };
  liar.onGetData = () => {
    return liar.dataRequests > times
      ? undefined
      : { status: "OK", data: { [result.key]: serializeValue(large()) } as Record<Key, unknown> };
  };
  await liar.send(taskFinished(result.key, run_id, 5000));
  while (result.status === "pending") await client.whoHas([result]);
  stack.use(await Worker.start(scheduler.address, { security, config, nthreads: 1, name: "honest" }));
  return { client, liar, result };
}

for (const isDirect of [true, false]) {
  const reader = isDirect ? "A client" : "The scheduler";
  Deno.test(`${reader} gets a result from the next holder if the first does not answer`, async () => {
    using log = new LogWatch();
    await using stack = new AsyncDisposableStack();
    const { client, liar, result } = await withFalseHolder(stack, 1, true, isDirect);
    assertEquals(await client.with({ workers: ["honest"] }).submit(first, result).result(), 7);
    assertEquals((await client.whoHas([result]))[result.key]?.[0], liar.address);
    assertEquals(first(await result.result()), 7);
    assertEquals(liar.dataRequests, 3); // it answers one, and is asked twice by the reader
    if (isDirect) {
      await client.gather([result]);
      return assertEquals(liar.dataRequests, 3); // nor does the scheduler wait for it in the client's place
    }
    assertMatch(
      await log.line(/Cannot gather from/),
      /accepted a request, but did not answer it within 2\.4 s/,
    );
  });
}

Deno.test("A worker whose only source for an input does not answer fetches the recomputed result", async () => {
  await using stack = new AsyncDisposableStack();
  const { client, liar, result } = await withFalseHolder(stack, 0, false);
  assertEquals(await client.with({ workers: ["honest"] }).submit(first, result).result(), 7);
  assertEquals(liar.dataRequests, 2); // the second time over a new link: the first could be dead
});
