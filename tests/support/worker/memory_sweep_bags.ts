/** The files and jobs of the memory sweep's Bags; see `memory_sweep.ts`. */

import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { parquetWriteBuffer } from "hyparquet-writer";
import { type Bag, readJson, readNdjson, readParquet } from "../../../bag.ts";
import type { Client } from "../../../mod.ts";
import type { Folder } from "../files/files.ts";

type Row = { readonly id: number };

/** A file that has been written. */
interface BagFile {
  readonly rows: number;
  read(client: Client): Bag<Row>;
}

/** 10,000 rows of about 130 bytes. */
const lines = () =>
  Array.from(
    { length: 10_000 },
    (_, id) => JSON.stringify({ id, user: `u${id}`, text: `${"lorem ".repeat(15)}${id}` }),
  );

/** Each writes one file that planning can't split. */
export const BAG_FILES = {
  "gzip": (folder: Folder): BagFile => {
    const member = gzipSync(`${lines().join("\n")}\n`);
    const path = folder.file("rows.ndjson.gz", Buffer.concat(Array(200).fill(member)));
    return { rows: 2e6, read: (client) => readNdjson(client, path) };
  },
  "row group": (folder: Folder): BagFile => {
    const data = Float64Array.from({ length: 1e6 }, (_, i) => i * 7919 % 5000 + 0.5);
    const columnData = Array.from({ length: 12 }, (_, c) => ({ name: c === 0 ? "id" : `c${c}`, data }));
    const path = folder.file(
      "rows.parquet",
      new Uint8Array(parquetWriteBuffer({ columnData, rowGroupSize: 1e6 })),
    );
    return { rows: 1e6, read: (client) => readParquet(client, path) };
  },
  "JSON array": (folder: Folder): BagFile => {
    const path = folder.file("rows.json", `[${Array(100).fill(lines().join()).join()}]`);
    return { rows: 1e6, read: (client) => readJson(client, path) };
  },
} as const;

/** Each returns the number of rows that it has seen. */
export const BAG_JOBS = {
  "writeParquet": async (bag: Bag<Row>, out: string): Promise<number> => (await bag.writeParquet(out)).rows,
  "a single file": async (bag: Bag<Row>, out: string): Promise<number> =>
    (await bag.writeCsv(out, { singleFile: true })).rows,
  "for await": async (bag: Bag<Row>): Promise<number> => {
    let count = 0;
    for await (const _ of bag) count++;
    return count;
  },
  "groupBy": (bag: Bag<Row>): Promise<number> =>
    bag.groupBy(({ id }) => id).reduce((count, [, rows]) => count + rows.length, 0, (a, b) => a + b),
  "repartition": (bag: Bag<Row>): Promise<number> => bag.repartition(16).count(),
} as const;
