/** Graphs that a scheduler handles part by part. */

import { assertEquals } from "@std/assert";
import { clientOf } from "../../client/client.ts";
import { Session } from "../../client/session/session.ts";
import { connect } from "../../comm/core/connect.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { Scheduler, Security } from "../../mod.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

Deno.test("A graph that is sent in several parts is computed, and each task gets the right inputs", async () => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const numbers = Array.from({ length: 2500 }, (_, i) => i);
  const once = client.map((x: number) => x + 1, numbers);
  const twice = client.map((x: number) => 2 * x, once);
  assertEquals(await client.gather(twice), numbers.map((x) => 2 * (x + 1)));
});

for (const protocol of ["tcp", "tls"] as const) {
  Deno.test(`The scheduler has released all of a client's keys once the client is closed, over ${protocol}`, async () => {
    const secured = protocol === "tls" ? { security: await Security.temporary() } : {};
    await using scheduler = await Scheduler.start({
      host: "127.0.0.1",
      port: 0,
      protocol,
      ...secured,
      validate: true,
    });
    await using comm = await connect(scheduler.address, await loadCommOptions(secured.security, "client"));
    const known = async () => {
      const states = Object.values(await call(comm, SCHEDULER_OPERATIONS.get_task_prefix_states, {}));
      return states.flatMap((counts) => Object.values(counts)).reduce((sum, count) => sum + count, 0);
    };
    // A client waits two seconds for the answer to its goodbye. A slow machine takes longer for so much.
    const clock: Clock = {
      ...systemClock,
      timer: (ms, callback) => systemClock.timer(ms < 1000 ? ms : 60 * ms, callback),
    };
    const client = clientOf(await Session.open(scheduler.address, secured, { ...systemPlatform, clock }));
    const futures = client.map((x: number) => x, Array.from({ length: 2500 }, (_, i) => i));
    while (await known() < futures.length);
    await client.close({ cancel: true });
    assertEquals(await known(), 0);
  });
}
