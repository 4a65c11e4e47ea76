/** Every call runs once, with the arguments that it was given, unless it says that it may share a task. */

import { assertEquals, assertThrows } from "@std/assert";
import { from } from "../../bag.ts";
import { closure, delayed, SerializationError, type Submitter, wait } from "../../mod.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

type Insert = (row: string) => string;

/** Returns the rows that `act` inserts into a new table, sorted. */
async function inserted(act: (insert: Insert) => Promise<unknown>): Promise<string> {
  const path = await Deno.makeTempFile();
  try {
    await act(closure({ path }, (row: string) => {
      Deno.writeTextFileSync(path, row, { append: true });
      return row;
    }));
    return [...Deno.readTextFileSync(path)].sort().join("");
  } finally {
    await Deno.remove(path);
  }
}

Deno.test("Calls with side effects", async (t) => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const rows = ["a", "a", "b", "a"];
  const ways: Record<string, (on: Submitter, insert: Insert) => Promise<unknown>> = {
    submit: (on, insert) => on.gather(rows.map((row) => on.submit(insert, row))),
    map: (on, insert) => on.gather(on.map(insert, rows)),
    "map with a key": (on, insert) => on.gather(on.with({ key: "label" }).map(insert, rows)),
    compute: (on, insert) => on.gather(on.compute(rows.map((row) => delayed(insert)(row)))),
  };

  for (const [name, act] of Object.entries(ways)) {
    await t.step(`${name} runs equal calls each, and once if they are pure`, async () => {
      assertEquals(await inserted((insert) => act(client, insert)), "aaab");
      assertEquals(await inserted((insert) => act(client.with({ pure: true }), insert)), "ab");
    });
  }

  await t.step("mapStream and Bags run equal calls each", async () => {
    assertEquals(await inserted((insert) => Array.fromAsync(client.mapStream(insert, rows))), "aaab");
    const twice = (insert: Insert) => {
      const bag = from(client, rows).map(insert);
      return Promise.all([bag.count(), bag.count()]);
    };
    assertEquals(await inserted(twice), "aaaaaabb");
  });

  await t.step("a delayed task runs once in a graph, and while a dependent is held", async () => {
    const concat = delayed((...parts: string[]) => parts.join(""));
    const act = async (insert: Insert) => {
      const task = delayed(insert)("a");
      const twice = concat(concat(task), task);
      using held = client.compute(twice);
      await wait([held]);
      assertEquals(await client.compute(concat(twice, "!")).result(), "aa!");
    };
    assertEquals(await inserted(act), "a");
  });

  await t.step("a Bag that a job uses twice runs its steps once", async () => {
    for (const [partitions, isLoop] of [[1, false], [3, false], [3, true]] as const) {
      const act = async (insert: Insert) => {
        const bag = from(client, ["a", "b", "c"], { partitions }).map(insert);
        const upper = bag.map((row) => row.toUpperCase());
        const pairs = bag.join(upper, (row) => row, (row) => row.toLowerCase()).map((pair) => pair.join(""));
        assertEquals((await (isLoop ? Array.fromAsync(pairs) : pairs.toArray())).sort(), ["aA", "bB", "cC"]);
      };
      assertEquals(await inserted(act), "abc");
    }
  });
});

Deno.test("delayed copies its arguments at the call", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const read = delayed((query: { month: number; data: Float64Array; inputs: number[] }) =>
    [query.month, query.data[0], ...query.inputs].join()
  );
  const same = delayed((x: unknown) => x);
  for (const fuse of [false, true]) {
    const query = { month: 0, data: new Float64Array(100_000), inputs: [client.submit(() => 7)] };
    const tasks = [1, 2].map((month) => {
      query.month = query.data[0] = month;
      return same(read(query));
    });
    query.inputs.pop();
    assertEquals(await client.gather(client.compute(tasks, { fuse })), ["1,1,7", "2,2,7"]);
  }
  assertThrows(() => same([1, () => 1]), SerializationError, "args[0][1]");
});
