import { assertEquals } from "@std/assert";
import { PACKAGE } from "../../../runtime/modules/package_files.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { deserializeValue, serializeValue } from "../../../protocol/values/serialize.ts";
import { Harness, success } from "../../../tests/support/worker/executor_harness.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";

const LINES = serializeValue(Array.from({ length: 100_000 }, (_, i) => String(i).padEnd(200)));
const ROOT = PACKAGE.href;

/**
 * A task. Returns whether a few retained lines keep all lines in memory, for its input and for a value it
 * decodes.
 */
async function keepsAll(input: string[], root: string): Promise<boolean[]> {
  const values = await import(`${root}protocol/values/serialize.ts`);
  const { collectGarbageSync } = await import(`${root}internal/v8/garbage_collection.ts`);
  const heap = () => (collectGarbageSync(), Deno.memoryUsage().heapUsed);
  const fetched: string[] = values.deserializeValue(values.serializeValue(input)); // as its client would
  return [input, fetched].map((lines) => {
    const before = heap();
    for (let i = 0; i < lines.length; i++) if (i % 20 > 0) lines[i] = "";
    return before - heap() < 10e6;
  });
}

function run(harness: Harness, input: Serialized) {
  const request = harness.request(keepsAll, [null, ROOT], { references: [["x", 0]] });
  harness.executor.execute([{ ...request, dependencies: [["x" as Key, input]] }]);
  return harness.outcome(request.key);
}

Deno.test("A decoded string does not keep its neighbours in memory", async () => {
  await using harness = await Harness.start();
  assertEquals(deserializeValue(success(await run(harness, LINES)).result), [false, false]);
});
