/**
 * Writes each format twice to the S3 server whose endpoint is the argument, with a failed job in between, and
 * prints what it reads back.
 */

import { stdout } from "node:process";
import { sinkOf } from "../../collections/formats/options.ts";
import { beginOutput, commitOutput } from "../../collections/formats/output_folder.ts";
import { writePart } from "../../collections/formats/write.ts";
import { readRows } from "../support/files/files.ts";

const [endpoint] = Deno.args;
if (endpoint === undefined) throw new Error("Usage: s3_round_trip.ts ENDPOINT");
const s3 = { endpoint };
for (const format of ["csv", "ndjson", "parquet"] as const) {
  const folder = `s3://bucket/${format}`;
  const write = async (partitions: readonly number[][], isFinished: boolean) => {
    const destination = await beginOutput(sinkOf(format, folder, { s3 }), crypto.randomUUID(), []);
    const written = await Promise.all(
      partitions.map((all, i) => writePart(destination, i, [all.map((n) => ({ n }))])),
    );
    const files = written.flatMap(({ files }) => files);
    if (isFinished) await commitOutput(destination, { files, escaped: [] });
    const read = readRows(format, folder, { s3, blockSize: 3 }) as Promise<{ n: unknown }[]>;
    return await read.then((rows) => rows.map(({ n }) => n).join(), () => "refused");
  };
  const seen = [
    await write([[0], [0], [0], [0]], false),
    await write([[7], [8], [9]], true),
    await write([[0]], false),
    await write([[1, 2], [3]], true),
  ];
  stdout.write(`${format} ${seen.join(" ")}\n`);
}
