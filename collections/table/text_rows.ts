/** Reads the rows of a Table as DuckDB prints them, in little memory however large its partitions are. */

import type { Submitter } from "../../client/client.ts";
import type { Future } from "../../client/futures/future.ts";
import type { JobOptions } from "../common/job.ts";
import { runJob } from "../common/runs.ts";
import type { Output } from "../common/tasks/contract.ts";
import type { TextRow } from "./output/aligned_text.ts";
import { lastStage } from "./planning/build.ts";
import { checkQuery } from "./planning/plans.ts";
import { type Stage, type Stages, withClauses } from "./graph/stages.ts";
import type { Row } from "./row_types.ts";
import { planOf, type Table } from "./table.ts";
import type { Piece, Schema, Size, Step } from "./tasks/common/contract.ts";
import { identifier, named, RESERVED, select } from "./tasks/common/sql_text.ts";

/** The approximate size of the rows that are fetched at once. */
const PAGE_BYTES = 2 * 1024 * 1024;
/** The number of partitions that are computed ahead of the reader. They wait on the workers' disks. */
const PARTITIONS_AHEAD = 8;

/**
 * The column with the position of a row in its partition. It is part of the checksum, so a lost partition
 * that comes back in another order fails the job, instead of repeating some rows and leaving out others.
 */
const POSITION = `${RESERVED}line`;

/** Runs a job, and calls `read` with the columns of the Table and with its rows, in their order. */
export function withTextRows(
  submitter: Submitter,
  table: Table,
  options: JobOptions,
  read: (columns: Schema, pages: AsyncIterable<TextRow[]>) => Promise<void>,
): Promise<void> {
  return runJob("query", submitter, options, async (job) => {
    const query = await checkQuery(job, planOf(table), "query", { kind: "table" });
    const { schema } = query.steps.at(-1) as Step;
    const texts = schema.map(({ name }) => named(`${identifier(name)}::varchar`, name));
    const clause = select([...texts, named("row_number() over ()", POSITION)]);
    await read(schema, pagesOf(query.stages, withClauses(await lastStage(query), "text", [clause]), schema));
  });
}

async function* pagesOf(stages: Stages, stage: Stage, schema: Schema): AsyncGenerator<TextRow[]> {
  const { job } = stages;
  const tasks = stages.passes<Piece>(stages.withInputsHeld(stage), "rows", { kind: "piece" });
  const pieces = job.submit(tasks.slice(0, PARTITIONS_AHEAD));
  for (let next = PARTITIONS_AHEAD; pieces.length > 0; next++) {
    const piece = pieces.shift() as Future<Piece>;
    const [size] = await job.sizesOf([piece], "rows", false) as [Size];
    const stored = stages.readingStored("print", [{ ...size, piece }]);
    const count = Math.max(Math.ceil(size.bytes / PAGE_BYTES), 1);
    const rowsPerPage = Math.ceil(size.rows / count);
    for (let page = 0; page < count; page++) {
      const range = `${POSITION} between ${page * rowsPerPage + 1} and ${(page + 1) * rowsPerPage}`;
      const own = withClauses(stored, "print", [`select * exclude (${POSITION}) where ${range}`]);
      const [output] = await job.fetch(
        job.submit(stages.passes<Output<Row[]>>(own, "print", { kind: "rows" })),
      );
      yield job.valueOf(output as Output<Row[]>).map((row) =>
        schema.map(({ name }) => row[name] as string | null)
      );
    }
    job.release([piece]);
    for (const future of job.submit(tasks.slice(next, next + 1))) pieces.push(future);
  }
}
