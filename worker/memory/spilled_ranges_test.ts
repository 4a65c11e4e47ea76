import { assertEquals } from "@std/assert";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { systemClock } from "../../internal/async/clock.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { rangeKey } from "../../protocol/messages/types/part_ranges.ts";
import { Parts } from "../../protocol/values/parts.ts";
import { deserializeValue, serializeValue } from "../../protocol/values/serialize.ts";
import { SpillFolder } from "./spill_folder.ts";
import { SpillingStore } from "./spilling_store.ts";

const key = (name: string) => name as Key;

Deno.test("SpillingStore reads only the range that is taken, and loses the whole result if that is damaged", async () => {
  await using stack = new AsyncDisposableStack();
  const parent = stack.adopt(Deno.makeTempDirSync(), (path) => Deno.remove(path, { recursive: true }));
  const [folder, scope, lost] = [new SpillFolder(parent), new AsyncTaskGroup(), [] as Key[]];
  const store = stack.use(
    new SpillingStore({
      folder,
      target: 10_000,
      maxSpill: Infinity,
      scope,
      clock: systemClock,
      onLost: (key) => lost.push(key),
    }),
  );
  stack.use(scope);
  const parts = new Parts([1, 2, 3].map((i) => ({ frame: new Uint8Array(3000).fill(i), rows: i, bytes: 1 })));
  const [first, last] = [rangeKey(key("x"), [0, 1]), rangeKey(key("x"), [2, 3])];
  store.set(key("x"), serializeValue(parts));
  using inMemory = await store.take([last]);
  store.set(key("y"), serializeValue(new Uint8Array(9000)));
  await scope.idle();
  assertEquals(store.nbytes, { memory: 9000, disk: 9000 }, "a range does not keep the rest in memory");
  assertEquals([store.unread([last]), store.sizeOf(last)], [3000, 3000]);

  const file = `${folder.path}/0`;
  Deno.writeFileSync(file, Deno.readFileSync(file).with(0, 9));
  using fromDisk = await store.take([last]);
  for (const { values } of [inMemory, fromDisk]) {
    assertEquals(values.map(([name, value]) => [name, deserializeValue(value)]), [[
      last,
      parts.range([2, 3]),
    ]]);
  }
  assertEquals([store.traffic.read.bytes, store.nbytes.disk], [3000, 9000]);
  assertEquals((await store.take([first])).values, []);
  assertEquals([lost, store.has(key("x"))], [["x"], false]);
});
