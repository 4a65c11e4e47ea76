import { assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { ScatterBatcher } from "./scatter_batcher.ts";

Deno.test("ScatterBatcher batches by target, and fails only the value that is too large by itself", async () => {
  const batch = new ScatterBatcher((_: number, data) => {
    const keys = Object.keys(data).join();
    return "large" in data ? Promise.reject(new MessageTooLarge(keys)) : Promise.resolve(keys);
  }, 1000);
  const replies = ["a", "b", "c", "large"].map((key, i) =>
    batch.store(i % 2, key as Key, serializeValue(i)).catch(() => "refused")
  );
  assertEquals(await Promise.all(replies), ["a,c", "b", "a,c", "refused"]);
});
