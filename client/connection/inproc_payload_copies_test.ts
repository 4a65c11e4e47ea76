import { assertEquals, assertNotStrictEquals, assertStrictEquals } from "@std/assert";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { deserializeArguments, serializeArguments } from "../../protocol/values/serialize.ts";
import { argumentsToSend } from "./inproc_payload_copies.ts";

Deno.test("argumentsToSend always copies user buffers, and serialized bytes only for in-process connections", () => {
  const bytes = new Uint8Array(10_000);
  const sent = argumentsToSend(serializeArguments([bytes]), false);
  bytes.fill(1);
  assertEquals(deserializeArguments(sent), [new Uint8Array(10_000)]);
  const bodyOf = (args: Uint8Array | Serialized) => args instanceof Serialized ? args.frames[0] : args;
  for (const value of ["a", "a".repeat(100_000), new Set(["a".repeat(100_000)])]) {
    const args = serializeArguments([value]);
    assertStrictEquals(bodyOf(argumentsToSend(args, false)), bodyOf(args));
    assertNotStrictEquals(bodyOf(argumentsToSend(args, true)), bodyOf(args));
  }
});
