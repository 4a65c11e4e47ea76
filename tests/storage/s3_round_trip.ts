/**
 * Writes parts of each format to the S3 server whose endpoint is the argument, and prints what it reads back.
 *
 * @module
 */

import { stdout } from "node:process";
import { sinkOf } from "../../bag/formats/options.ts";
import { removeOtherParts, writePart } from "../../bag/formats/write.ts";
import { readRows } from "../support/files.ts";

const [endpoint] = Deno.args;
if (endpoint === undefined) throw new Error("Usage: s3_round_trip.ts ENDPOINT");
const s3 = { endpoint };
for (const format of ["csv", "ndjson", "parquet"] as const) {
  const sink = sinkOf(format, "s3://bucket/out", { s3 });
  await writePart(sink, 2, [[{ n: 99 }]]);
  const parts = [await writePart(sink, 0, [[{ n: 1 }, { n: 2 }]]), await writePart(sink, 1, [[{ n: 3 }]])];
  await removeOtherParts(sink, parts);
  const rows = await readRows(format, `s3://bucket/out/*.${format}`, { s3, blockSize: 3 }) as {
    n: unknown;
  }[];
  stdout.write(`${format} ${rows.map(({ n }) => n)}\n`);
}
