import { assert, assertEquals } from "@std/assert";
import { sharedMemory } from "../../../internal/shared_memory.ts";
import type { FunctionHash, Key } from "../../../messages/common.ts";
import { encodeMsgpack } from "../../../protocol/msgpack.ts";
import { bytesPayload } from "../../../protocol/values.ts";
import { DecodedLists } from "./decoded_lists.ts";
import { TaskPacker } from "./handover.ts";
import { Job } from "./job.ts";
import { LoadedFunction } from "./loaded_functions.ts";
import { type PackedTask, type PackedTasks, shared } from "./packing.ts";
import { ReusedOperands } from "./reused_operands.ts";
import { decodeArguments } from "./task_arguments.ts";

Deno.test("decodeArguments does not search all places for each of many large inputs", () => {
  const keys = Array.from({ length: 100 }, (_, i) => `x-${i}` as Key);
  const functionHash = "f".repeat(64) as FunctionHash;
  const body = encodeMsgpack({ kind: "source", name: "f", source: "(parts) => parts.length" });
  const request = {
    key: "all" as Key,
    runId: 1,
    functionHash,
    args: encodeMsgpack([keys.map(() => null)]),
    references: keys.map((key, i) => [key, 0, i] as const),
    dependencies: keys.map((key, i) => [key, bytesPayload(sharedMemory(2 ** 16).fill(i))] as const),
  };
  const { text, bytes } = new TaskPacker(shared).pack([{ request, body, slot: 0 }]);
  const { tasks, values } = JSON.parse(text) as PackedTasks;
  const task = tasks[0] as PackedTask;
  let looks = 0;
  task[5] = new Proxy(task[5], { get: (places, name) => ++looks && Reflect.get(places, name) });
  const fn = new LoadedFunction(functionHash, body, undefined);
  const job = new Job(task, functionHash, fn, {
    bytes,
    values,
    reused: [],
    textIds: [],
    lists: new DecodedLists(),
  });
  const operands = new ReusedOperands({ garbageBytes: 0, validate: false }, () => {});
  const [parts] = decodeArguments(job, { operands }) as [Uint8Array[]];
  assertEquals(parts.map((part) => part[0]), [...keys.keys()]);
  assert(looks < 10 * keys.length, `${looks} looks`);
});
