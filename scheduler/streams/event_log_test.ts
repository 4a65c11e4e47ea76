import { assertEquals } from "@std/assert";
import { FIRE_AND_FORGET } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import { withAddresses } from "../../tests/support/network/interfaces.ts";
import { captureLog } from "../../tests/support/logs.ts";
import { announceAddress, logEvent } from "./event_log.ts";

Deno.test("logEvent reports unrunnable tasks with their client, including fire-and-forget tasks", () => {
  const text = 'Waiting for a worker: task "x" can\'t run, as there is no worker';
  const linesOf = (client: ClientId) => {
    const lines = captureLog(() => logEvent({ event: "client-waits", client, text }));
    return lines.map((line) => line.replace(/^.* - WARNING - /, ""));
  };
  assertEquals(linesOf("Client-1" as ClientId), [`Warned Client-1: ${text}`]);
  assertEquals(linesOf(FIRE_AND_FORGET), [`Tasks that no client waits for (fireAndForget): ${text}`]);
});

const [ANY, OWN] = ["tcp://0.0.0.0:8786" as Address, "tcp://127.0.0.1:8786" as Address];

for (const sys of [false, "inherit"] as const) {
  Deno.test({
    name: `announceAddress warns of a guessed address only if the others are not known: ${sys}`,
    permissions: { sys },
    fn: () => {
      const warnings = (isGuessed: boolean) =>
        captureLog(() => announceAddress(ANY, OWN, isGuessed)).filter((line) => line.includes("--allow-sys"));
      assertEquals([warnings(true).length, warnings(false).length], [sys === false ? 1 : 0, 0]);
    },
  });
}

Deno.test("announceAddress says how to listen on IPv6 if the machine has no other address", () => {
  const warnings = (...addresses: string[]) => {
    using _machine = withAddresses("127.0.0.1", "::1", ...addresses);
    return captureLog(() => announceAddress(ANY, OWN, true)).filter((line) => line.includes("--host ::"));
  };
  assertEquals([warnings("fd00::5").length, warnings("fe80::1").length], [1, 0]);
});
