/** An output folder that an earlier version wrote is read and replaced. */

import { assertEquals, assertRejects } from "@std/assert";
import { cpSync } from "node:fs";
import { from, readCsv } from "../../bag.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { Folder } from "../support/files/files.ts";

Deno.test("Bags read, add to and replace an output folder of 0.3.0", async () => {
  using folder = new Folder();
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const read = (path: string) => readCsv(client, path).map(({ day, v }) => `${day} ${v}`).toArray();
  const write = (path: string, days: string[], overwrite: false | "partitions" = false) =>
    from(client, days.map((day) => ({ day, v: "new" }))).writeCsv(path, { partitionBy: ["day"], overwrite });
  const [whole, some] = [`${folder.path}/whole`, `${folder.path}/some`];
  for (const path of [whole, some]) {
    cpSync(`${import.meta.dirname}/testdata/0.3.0/output`, path, { recursive: true });
  }

  await assertRejects(() => write(whole, ["tue"]), TypeError, "would delete day=mon/");
  assertEquals(await read(whole), ["mon =1", "tue a", "tue b"]);
  await write(whole, ["mon", "tue"]);
  assertEquals(await read(whole), ["mon new", "tue new"]);
  await write(some, ["tue"], "partitions");
  assertEquals(await read(some), ["mon =1", "tue new"]);
});
