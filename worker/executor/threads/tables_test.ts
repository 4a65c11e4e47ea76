import { assertEquals } from "@std/assert";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import { bodyOfSource } from "../../../protocol/messages/types/opaque_deno_task.ts";
import { deserializeValue } from "../../../protocol/values/serialize.ts";
import { Harness, success } from "../../../tests/support/worker/executor_harness.ts";

const makeRows = (count: number) => Array.from({ length: count }, (_, id) => ({ id, half: id / 2 }));

Deno.test("A table that a task returns is encoded by columns, unless a Python client submitted the function", async () => {
  await using harness = await Harness.start();
  const functionHash = "f".repeat(64) as FunctionHash;
  harness.executor.addFunction(functionHash, bodyOfSource(String(makeRows)));
  const requests = [harness.request(makeRows, [256]), { ...harness.request(makeRows, [256]), functionHash }];
  harness.executor.execute(requests);
  const results = await Promise.all(
    requests.map(async ({ key }) => success(await harness.outcome(key)).result),
  );
  assertEquals(results.map(({ header }) => header["serializer"]), ["javascript", "msgpack"]);
  for (const result of results) assertEquals(deserializeValue(result), makeRows(256));
});

Deno.test("Tasks of one batch each get their own table or list of strings, which they may change", async () => {
  await using harness = await Harness.start();
  const spoil = (list: unknown[]) => {
    const seen = JSON.stringify([list.length, list[0]]);
    Object.assign(list[0] as object, { id: -1 });
    list.length = 0;
    return seen;
  };
  for (
    const x of [
      makeRows(256),
      makeRows(50_000),
      Array.from({ length: 256 }, (_, i) => String(i).padEnd(30)),
    ]
  ) {
    const request = () => harness.request(spoil, [null], { references: [["x", 0]], results: { x } });
    const first = request();
    const requests = [
      first,
      ...[request(), request()].map((one) => ({ ...one, dependencies: first.dependencies })),
    ];
    harness.executor.execute(requests);
    for (const { key } of requests) {
      assertEquals(
        deserializeValue(success(await harness.outcome(key)).result),
        JSON.stringify([x.length, x[0]]),
      );
    }
  }
});
