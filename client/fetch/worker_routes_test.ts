import { assertEquals, assertRejects } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import { CommTimeoutError } from "../../comm/core/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { WorkerRoutes } from "./worker_routes.ts";

const [SCHEDULER, ONE, OTHER] = ["tcp://s:1", "tcp://a:1", "tcp://b:1"] as [Address, Address, Address];

Deno.test("WorkerRoutes does not count workers as unreachable if one is already connected", async () => {
  for (const peerAddress of [SCHEDULER, ONE]) {
    const pool = {
      call: (worker: Address) => Promise.reject(new CommTimeoutError(worker, "no answer")),
      openComms: [{ peerAddress } as Comm],
    };
    const routes = new WorkerRoutes({ pool, clock: new ManualClock(), relays: true });
    for (const worker of [ONE, OTHER]) {
      await assertRejects(() => routes.call(worker, WORKER_OPERATIONS.get_data, { keys: [], who: null }));
    }
    assertEquals(routes.isCutOff, peerAddress === SCHEDULER);
  }
});
