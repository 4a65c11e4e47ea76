import { assertEquals } from "@std/assert";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { bytesPayload } from "../../../protocol/values/serialize.ts";
import { TaskPacker } from "./task_packer.ts";

Deno.test("TaskPacker gives medium inputs no buffers of their own unless it is told how to send them", () => {
  // A process would keep each such buffer.
  const request = {
    key: "all" as Key,
    runId: 1,
    functionHash: "f".repeat(64) as FunctionHash,
    args: encodeMsgpack([]),
    references: [],
    dependencies: Array.from(
      { length: 200 },
      (_, i) => [`x-${i}` as Key, bytesPayload(new Uint8Array(60_000))] as const,
    ),
  };
  const { bytes } = new TaskPacker((frame) => frame).pack([{ request, body: new Uint8Array(), slot: 0 }]);
  assertEquals(bytes.buffers.length, 0);
});
