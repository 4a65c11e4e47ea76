import { assertEquals, assertInstanceOf, assertRejects } from "@std/assert";
import { TimeoutError } from "../internal/errors.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { RpcError } from "../comm/rpc/errors.ts";
import { ManualClock } from "../tests/support/manual_clock.ts";
import { ClusterAdmin } from "./cluster_admin.ts";
import type { Session } from "./session/session.ts";

/** The administration methods of a client whose scheduler reports a timeout. */
class TimingOutAdmin extends ClusterAdmin {
  constructor(asked: unknown[]) {
    const clock = new ManualClock();
    super({
      platform: { clock },
      tasks: {
        abandon: () => {},
        cancel: () => Promise.resolve(),
        waitFor: () => Promise.resolve(),
      },
      scheduler: {
        clientId: "Client-a",
        ask: (row: { op: string }, request: { timeout: unknown }) => {
          if (row.op === "identity") return Promise.resolve({ workers: { "tcp://w:1": { name: "w" } } });
          clock.expire(); // one timer starts the next
          asked.push([request.timeout, ...clock.timers.values()]);
          clock.timers.clear();
          const error = { name: "TimeoutError", message: "only 1 has returned" };
          return Promise.reject(new RpcError("tcp://a:1" as Address, "ask", error));
        },
      },
    } as unknown as Session);
  }
}

Deno.test("Client.restart and restartWorkers reject with a TimeoutError if the scheduler gives up", async () => {
  const asked: unknown[] = [];
  const client = new TimingOutAdmin(asked);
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
