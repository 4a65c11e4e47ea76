import { assertEquals } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import type { ClientId } from "../../protocol/messages/types/field_validators.ts";
import { type ClientPeer, PeerRegistry, workerLingerPolicy } from "./peer_registry.ts";

Deno.test("Python clients get no stream-closed message, so that they reconnect to a restarted scheduler", async () => {
  const sent: Record<string, string[]> = {};
  const peers = new PeerRegistry();
  for (const [name, peerInfo] of [["python", {}], ["typescript", { javascript: {} }]] as const) {
    const own: string[] = sent[name] = [];
    const stream = {
      send: ({ op }: { readonly op: string }) => own.push(op),
      close: () => Promise.resolve(own.push("end of the link")),
    };
    peers.clients.set(name as ClientId, { comm: { peerInfo }, stream } as unknown as ClientPeer);
  }
  await peers.closeAll(undefined);
  assertEquals(sent, { python: ["end of the link"], typescript: ["stream-closed", "end of the link"] });
});

Deno.test("Only quiet free-keys commands are delayed for batching, unless the worker is a Python worker", () => {
  const order = { op: "free-keys", keys: [], stimulus_id: "free" } as const;
  const waits = (["deno", "python"] as const).map((runtime) =>
    [order, { ...order, quiet: true } as const].map(workerLingerPolicy(runtime, systemClock).mayLinger)
  );
  assertEquals(waits, [[false, true], [true, true]]);
});
