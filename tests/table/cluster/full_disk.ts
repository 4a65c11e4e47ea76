/** Tables on a worker whose file system is full. */

import { assertEquals, assertRejects } from "@std/assert";
import { from } from "../../../bag.ts";
import { Client, Scheduler } from "../../../mod.ts";
import { fromBag } from "../../../table.ts";
import { HAS_NAMESPACES } from "../../support/hosts/hosts.ts";
import { startDiskWorker } from "../../support/worker/file_cluster.ts";
import { Folder } from "../../support/files/files.ts";
import { openReference } from "../../support/table/reference.ts";

Deno.test("A Table's tasks move from a worker whose disk is full, or else name it", {
  ignore: !HAS_NAMESPACES,
}, async () => {
  using _ = await openReference(); // downloads DuckDB
  using folder = new Folder();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  await using _small = await startDiskWorker(scheduler.address, `${folder.path}/small`, 1e6);
  await using client = await Client.connect(scheduler.address);
  const [address] = Object.keys(await client.nthreads());
  const count = () =>
    fromBag(from(client, [0, 1, 2, 3].map((i) => ({ i })), { partitions: 4 }), { i: "bigint" })
      .select({ text: "md5(unnest(range(i * 200000, i * 200000 + 200000))::varchar)" })
      .distinct({ partitions: 4 }).count();
  await assertRejects(count, Error, `The disk of worker ${address} is full`);
  await using _large = await startDiskWorker(scheduler.address, `${folder.path}/large`);
  assertEquals(await count(), 800_000);
});
