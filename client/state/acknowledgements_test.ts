/** A wait for the scheduler ends when the last sequence number is acknowledged, even if its message fails. */

import { assertEquals } from "@std/assert";
import type { ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import { ClientState } from "./client_state.ts";

function withTwoMessages() {
  const state = new ClientState({ client: "Client-a" as ClientId, heartbeat: 5, now: 0, validate: true });
  const desire = (key: string) => ({ op: "desire", key: key as Key }) as const;
  return { state, messages: state.handle([desire("a"), desire("b"), { op: "flush" }], 0).messages };
}

Deno.test("ClientState ignores acknowledgements that arrive out of order", () => {
  const { state } = withTwoMessages();
  assertEquals(state.handle([{ op: "heard", number: 2 }, { op: "heard", number: 1 }], 0).answered, 2);
});

Deno.test("ClientState sends a later number in place of a message that can't be sent", () => {
  const { state, messages: [, message] } = withTwoMessages();
  if (message === undefined) throw new TypeError("It was not made");
  const { messages } = state.handle([{ op: "unsendable", message, reason: "too large" }, { op: "flush" }], 0);
  assertEquals(messages.at(-1), { op: "client-desires-keys", keys: [], number: 3 });
});

Deno.test("ClientState cancels all keys at a restart only if the scheduler sends no acknowledgements", () => {
  const statuses = [true, false].map((sendsAcks) => {
    const state = new ClientState({ client: "Client-a" as ClientId, heartbeat: 5, now: 0, sendsAcks });
    const { wanted } = state.handle([{ op: "desire", key: "a" as Key }, { op: "flush" }], 0);
    state.handle([{ op: "restart" }], 0);
    return wanted?.status;
  });
  assertEquals(statuses, ["pending", "cancelled"]);
});
