/** In a bucket with versioning, a writer keeps the history of the output, but not of its staged files. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { from } from "../../bag.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { readRows } from "../support/files/files.ts";
import { VersionedS3 } from "../support/servers/versioned_s3.ts";

Deno.test("Writers to a bucket with versioning", async (t) => {
  await using bucket = new VersionedS3();
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const place = { s3: { endpoint: bucket.endpoint } };
  const bagOf = (...values: (number | null)[]) =>
    from(cluster.client, values.map((n) => ({ n })), { partitions: values.length });
  const staged = () => [...bucket.versions].filter(([key]) => key.includes(".dask-staging"));
  const historyOf = (key: string) => bucket.versions.get(key)?.map(({ bytes }) => bytes ? "data" : "deleted");

  await t.step("leave no staged version or delete marker, and keep the old output's versions", async () => {
    await bagOf(1, 2).writeNdjson("s3://b/out", place);
    await bagOf(3).writeNdjson("s3://b/out", place);
    for (const n of [4, 5]) await bagOf(n).writeCsv("s3://b/a.csv", { ...place, singleFile: true });
    assertEquals(staged(), []);
    assertEquals(["out/part-00000.ndjson", "out/part-00001.ndjson", "a.csv"].map(historyOf), [
      ["data", "data"],
      ["data", "deleted"],
      ["data", "data"],
    ]);
    assertEquals(await readRows("ndjson", "s3://b/out", place), [{ n: 3 }]);
  });

  await t.step("leave none if the job fails", async () => {
    // This is noticed when all parts are staged.
    const write = () =>
      bagOf(1, 2).writeNdjson("s3://b/out", { ...place, partitionBy: ["m"], overwrite: true });
    await assertRejects(write, TypeError, 'no row has the property "m"');
    assertEquals(staged(), []);
  });

  await t.step("leave none if an upload was repeated", async () => {
    bucket.copiesPerUpload = 2;
    await bagOf(1, 2).writeNdjson("s3://b/repeated", place).finally(() => bucket.copiesPerUpload = 1);
    assertEquals(staged(), []);
  });

  await t.step("succeed without the right to delete versions, and never rewrite a staged file", async () => {
    bucket.mayDeleteVersions = false;
    // The first part is written again, with the type of the second.
    await bagOf(null, 2).writeParquet("s3://b/denied", place);
    assertEquals(await readRows("parquet", "s3://b/denied", place), [{ n: null }, { n: 2 }]);
    assert(staged().length > 0);
    for (const [key] of staged()) assertEquals(historyOf(key), ["data", "deleted"], key);
  });
});
