import { assertEquals } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { isOwnNanny } from "./authorization.ts";

Deno.test("isOwnNanny is false for a nanny on another machine, if the peer has the worker role", () => {
  using _log = new LogWatch();
  const worker = "tls://w1.example:9000" as Address;
  const link = (role: "worker" | "scheduler") =>
    ({ peerAddress: "tls://10.0.0.1:5555", tls: { peer: { grant: { role } } } }) as unknown as Comm;
  const seen = (nanny: string, comm: Comm | undefined) => isOwnNanny(nanny as Address, worker, comm);
  const nannies = ["tls://w1.example:9001", "tls://10.0.0.1:9001", "tls://10.0.0.2:9001", "nonsense:::"];
  assertEquals(nannies.map((nanny) => seen(nanny, link("worker"))), [true, true, false, false]);
  assertEquals([link("scheduler"), undefined].map((comm) => seen("tls://10.0.0.2:1", comm)), [true, true]);
});
