import { assertEquals, assertThrows } from "@std/assert";
import { parseActorExecute } from "./actors.ts";
import { MessageError } from "../types/field_validators.ts";

Deno.test("parseActorExecute accepts an optional byte limit for the results", () => {
  const parse = (result_bytes: unknown) =>
    parseActorExecute({ op: "actor_execute", actor: "a", calls: [], result_bytes });
  assertEquals([5, null, undefined].map((given) => parse(given).result_bytes), [5, undefined, undefined]);
  for (const wrong of [-1, 0.5, "5"]) assertThrows(() => parse(wrong), MessageError, "result_bytes");
});
