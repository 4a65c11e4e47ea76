import { assert, assertEquals, assertRejects } from "@std/assert";
import type { Comm } from "../comm/core/comm.ts";
import { listen } from "../comm/core/listen.ts";
import { systemPlatform } from "../comm/core/injected_dependencies.ts";
import { Config } from "../runtime/config/config.ts";
import { SchedulerRequests } from "./scheduler_requests.ts";

Deno.test("SchedulerRequests.addressOf shares one poll of Python's scheduler among all waiters", async () => {
  const names = Array.from({ length: 20 }, (_, i) => String(i));
  const workers = Object.fromEntries(names.map((name) => [`tcp://w:${name}`, { name, status: "running" }]));
  const identity = { type: "Scheduler", id: "s", address: "tcp://s:1", n_workers: names.length, workers };
  const givenUp = new AbortController();
  const allWait = Promise.withResolvers<void>();
  let [waits, lists] = [0, 0];
  const serve = async (comm: Comm) => {
    for (;;) {
      const { op } = await comm.read() as { readonly op: string };
      if (op === "identity") {
        lists++;
        givenUp.abort(new RangeError("not needed"));
        await allWait.promise;
      } else if (++waits === names.length + 1) allWait.resolve();
      await comm.write(op === "identity" ? identity : null);
    }
  };
  await using listener = await listen("inproc://", { onComm: (comm) => void serve(comm).catch(() => {}) });
  await using control = new SchedulerRequests({
    address: listener.contactAddress,
    security: undefined,
    config: new Config(),
    platform: systemPlatform,
  });
  // The one that has asked gives up, and the others take its answer.
  await assertRejects(() => control.addressOf("other", Infinity, givenUp.signal), RangeError);
  const { signal } = new AbortController();
  const found = await Promise.all(names.map((name) => control.addressOf(name, Infinity, signal)));
  assertEquals<unknown>(found, Object.keys(workers));
  assert(lists < names.length / 2, `${lists} lists of workers were asked for`);
});
