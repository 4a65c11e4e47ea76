/** A job's record has the last lines of a task by the time that its result arrives. */

// deno-lint-ignore-file no-console -- the tasks print

import { assertEquals } from "@std/assert";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../comm/rpc/pool.ts";
import { sum } from "../../internal/sum.ts";
import { Client, Scheduler, Security, Worker } from "../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`get_job_output has a task's last line and exact counts with its result, in ${executor}`, async () => {
    const security = await Security.temporary();
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
    await using _worker = await Worker.start(scheduler.address, { nthreads: 1, executor, security });
    await using client = await Client.connect(scheduler.address, { security });
    await using pool = new ConnectionPool(await loadCommOptions(security, "client"));
    // Three levels exceed the worker's rate limit, and then the last one exceeds the thread's.
    await client.submit(() => {
      for (const print of [console.debug, console.warn, console.error]) {
        for (let i = 0; i < 800; i++) print(i);
      }
      for (let i = 0; i < 5000; i++) console.debug(i);
    }).result();
    const request = { job: client.id, from: 0, key: null, last: null, timeout: 0 };
    const { lines, dropped } = await pool.call(
      scheduler.address,
      SCHEDULER_OPERATIONS.get_job_output,
      request,
    );
    assertEquals([lines.at(-1)?.text, dropped + sum(lines, (line) => 1 + line.dropped)], ["4999", 7400]);
  });
}

Deno.test("get_job_output has the lines that are no valid text in a message, and their worker lives on", async () => {
  const security = await Security.temporary();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1, security });
  await using client = await Client.connect(scheduler.address, { security });
  await using pool = new ConnectionPool(await loadCommOptions(security, "client"));
  await client.submit(() => {
    console.log("half of", "😀".slice(0, 1));
    console.log("\x0142\x01");
  }).result({ timeout: 20_000 });
  const request = { job: client.id, from: 0, key: null, last: null, timeout: 0 };
  const { lines } = await pool.call(scheduler.address, SCHEDULER_OPERATIONS.get_job_output, request);
  assertEquals(lines.map(({ text }) => text), ["half of \ufffd", "\ufffd42\x01"]);
});
