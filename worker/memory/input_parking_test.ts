import { assert, assertEquals } from "@std/assert";
import { isDeepStrictEqual } from "node:util";
import { systemClock } from "../../internal/async/clock.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { deserializeValue, serializeValue } from "../../protocol/values/serialize.ts";
import { Harness, success } from "../../tests/support/worker/executor_harness.ts";
import { pollUntil } from "../../tests/support/poll.ts";
import { InputParking } from "./input_parking.ts";
import { SpillFolder } from "./spill_folder.ts";
import { SpillingStore } from "./spilling_store.ts";

Deno.test("InputParking gives a thread inputs of all kinds through a file, whether spilled or not", async () => {
  const directory = await Deno.makeTempDir({ prefix: "dask-parking-" });
  const scope = new AsyncTaskGroup();
  const store = new SpillingStore({
    ...{ target: 2e5, maxSpill: Infinity, scope, clock: systemClock, onLost() {} },
    openFolder: () => SpillFolder.create(directory),
  });
  const kinds = (i: number) => [
    ...[
      i,
      `text ${i}`.repeat(99),
      new Float64Array(i).fill(i),
      new Uint8Array(0),
      new Map([[i, new Date(i)]]),
    ],
    ...[{ a: new Uint8Array(2000).fill(i), b: new Int16Array(999).fill(i) }, new Uint8Array(7e4).fill(i)],
  ];
  const values = Array.from({ length: 80 }, (_, i) => kinds(i)).flat();
  const keys = values.map((_, i) => `x-${i}` as Key);
  keys.forEach((key, i) => store.set(key, serializeValue(values[i])));
  await scope.idle();
  {
    using held = await new InputParking(store, { directory, maxBytes: null }, { mayCopy: () => false }).take(
      keys,
    );
    assert(held.parked !== undefined);
    assertEquals(held.values.filter(([, { nbytes }]) => nbytes > 0).length, 80, "only large ones are held");
    await using harness = await Harness.start();
    for (let run = 0; run < 2; run++) { // a task can be sent again
      const references = keys.map((key, i) => [key, 0, i] as const);
      const request = harness.request((all: unknown) => all, [keys.map(() => null)], { references });
      harness.executor.execute([{ ...request, dependencies: held.values, parked: held.parked }]);
      assert(isDeepStrictEqual(deserializeValue(success(await harness.outcome(request.key)).result), values));
    }
  }
  await scope.close();
  await store[Symbol.asyncDispose]();
  const files = () => [...Deno.readDirSync(`${directory}/dask-scratch-space`)].length;
  await pollUntil(() => files() === 0);
  await Deno.remove(directory, { recursive: true });
});
