import { assertEquals, assertThrows } from "@std/assert";
import { canonicalKey } from "../../msgpack/canonical_keys.ts";
import { MessageError, type RawMessage } from "../types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "./scheduler_operations.ts";

const { variable_get: variable, queue_get: queue, publish_put: publish } = SCHEDULER_OPERATIONS;

Deno.test("Futures in variables and queues have canonical keys, also those of Dask's collections", () => {
  const future = (value: unknown) => ({ type: "Future", value, state: "memory" });
  const [sent, taken] = [future(["x", 1]), future(canonicalKey(["x", 1]))] as never[];
  const data = { type: "msgpack", value: ["x", 1] } as const;
  assertEquals(
    [variable.reply(sent), queue.reply(sent), queue.reply([sent, data])],
    [taken, taken, [
      taken,
      data,
    ]],
  );
  assertThrows(() => variable.reply(future(null)), MessageError, "the reply must be data or a Future");
});

Deno.test("publish_put needs data and a list of keys for each name", () => {
  const message = {
    op: "publish_put",
    names: ["a", "b"],
    keys: [["x"], []],
    data: [1, 2],
    uid: "u",
    client: "c",
  };
  assertEquals(publish.request(message).names, message.names as never);
  const wrong: RawMessage[] = [{ names: ["a"] }, { keys: [["x"]] }, { keys: [["x"], "y"] }, { data: [1] }];
  for (const fields of wrong) {
    const request = () => publish.request({ ...message, ...fields });
    assertThrows(request, MessageError, "each name needs its data and a list of keys");
  }
});
