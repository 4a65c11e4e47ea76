import { assertEquals, assertInstanceOf, assertRejects } from "@std/assert";
import { TimeoutError } from "../internal/errors.ts";
import type { Address } from "../protocol/messages/types/common.ts";
import { RpcError } from "../comm/rpc/errors.ts";
import { ManualClock } from "../tests/support/manual_clock.ts";
import { ClusterControl } from "./cluster_control.ts";

/** A client whose scheduler says that the time is over. */
class Asking extends ClusterControl {
  constructor(asked: unknown[]) {
    const clock = new ManualClock();
    super({
      platform: { clock },
      id: "Client-a",
      cancel: () => Promise.resolve(),
      waitFor: () => Promise.resolve(),
      ask: (row: { op: string }, request: { timeout: unknown }) => {
        if (row.op === "identity") return Promise.resolve({ workers: { "tcp://w:1": { name: "w" } } });
        clock.expire(); // one timer begins the next
        asked.push([request.timeout, ...clock.timers.values()]);
        clock.timers.clear();
        const error = { name: "TimeoutError", message: "only 1 has returned" };
        return Promise.reject(new RpcError("tcp://a:1" as Address, "ask", error));
      },
    });
  }
}

Deno.test("Client.restart and restartWorkers reject with a TimeoutError if the scheduler gives up", async () => {
  const asked: unknown[] = [];
  const client = new Asking(asked);
  for (const call of [client.restart.bind(client), client.restartWorkers.bind(client, ["w"])]) {
    const error = await assertRejects(() => call({ timeout: "5s" }), TimeoutError, "after 5000 ms");
    assertInstanceOf(error.cause, RpcError);
    await assertRejects(() => call({ timeout: Infinity }), TimeoutError);
    await assertRejects(() => call(), TimeoutError, "after 30000 ms");
  }
  // The client gives up only long after the scheduler should have.
  const limits = [[5, 5000, 30_000], [null], [30, 30_000, 30_000]];
  assertEquals(asked, [...limits, ...limits]);
});
