import { assert, assertEquals } from "@std/assert";
import { isDeepStrictEqual } from "node:util";
import { systemClock } from "../../internal/async/clock.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { deserializeValue, serializeValue } from "../../protocol/values/serialize.ts";
import { FilePayload } from "../../runtime/memory/file_frames.ts";
import { Harness, success } from "../../tests/support/worker/executor_harness.ts";
import { SpillFolder } from "./spill_folder.ts";
import { SpillingStore } from "./spilling_store.ts";

Deno.test("SpillingStore gives a thread small inputs of all kinds in files, if it has no room to copy them", async () => {
  const directory = await Deno.makeTempDir({ prefix: "dask-spill-" });
  const scope = new AsyncTaskGroup();
  const store = new SpillingStore({
    ...{ target: 2e6, maxSpill: Infinity, scope, clock: systemClock, onLost() {}, mayCopy: () => false },
    folder: new SpillFolder(directory, "lz4"),
  });
  const kinds = (i: number) => [
    ...[i, new Uint8Array(0), new Uint8Array(7e4).fill(i)], // too small to spill, and large enough to share
    ...[`text ${i}`.repeat(4000), new Float64Array(40 + i).fill(i), new Map([[i, "x".repeat(999)]])],
    { a: new Uint8Array(2000).fill(i), b: new Int16Array(999).fill(i) },
  ];
  const values = Array.from({ length: 80 }, (_, i) => kinds(i)).flat();
  const keys = values.map((_, i) => `x-${i}` as Key);
  keys.forEach((key, i) => store.set(key, serializeValue(values[i])));
  await scope.idle();
  {
    using held = await store.takeInPlace(keys);
    assertEquals(held.values.filter(([, value]) => value instanceof FilePayload).length, 4 * 80);
    for (const key of keys) store.delete(key); // the files are held
    await using harness = await Harness.start();
    for (let run = 0; run < 2; run++) { // a task can be sent again
      const references = keys.map((key, i) => [key, 0, i] as const);
      const request = harness.request((all: unknown) => all, [keys.map(() => null)], { references });
      harness.executor.execute([{ ...request, dependencies: held.values }]);
      assert(isDeepStrictEqual(deserializeValue(success(await harness.outcome(request.key)).result), values));
    }
  }
  await scope.close();
  await store[Symbol.asyncDispose]();
  assertEquals([...Deno.readDirSync(`${directory}/dask-scratch-space`)], []);
  await Deno.remove(directory, { recursive: true });
});
