/**
 * Runs the stages of a query without a cluster: one after the other, in one DuckDB, where each piece is a
 * table. The planner, and what divides and moves its rows, are the real ones. Tasks, files of pieces and
 * the conversion of values are left out, which makes it several times cheaper.
 */

import type { Delayed } from "../../../client/graph/delayed.ts";
import type { Job, ResultSize } from "../../../collections/common/job.ts";
import type { Limits } from "../../../collections/table/graph/limits.ts";
import { type Branch, type PassFunction, Stages } from "../../../collections/table/graph/stages.ts";
import { lastStage } from "../../../collections/table/planning/build.ts";
import type { CheckedQuery } from "../../../collections/table/planning/plans.ts";
import type { End, InputData, Step } from "../../../collections/table/tasks/common/contract.ts";
import { NOW, TARGET, VALUE_BYTES } from "../../../collections/table/tasks/common/sql_text.ts";
import { type Connection, loadDuckDb } from "../../../collections/table/tasks/engine/duckdb.ts";
import { Session, SETTINGS } from "../../../collections/table/tasks/engine/session.ts";
import { Inputs } from "../../../collections/table/tasks/inputs.ts";
import { assert } from "../../../internal/assert.ts";
import { sum } from "../../../internal/sum.ts";
import { rangeNamed } from "../../../protocol/messages/types/part_ranges.ts";
import type { Row } from "../../../table.ts";

/** The binding's connection, with its own conversion of values. */
interface Reader extends Connection {
  runAndReadAll(sql: string): Promise<{ getRowObjectsJS(): Row[] }>;
}

/** Stands for a task and for its Future. It runs when its table is first needed. */
class LocalTask {
  #table: Promise<string> | undefined;

  /** @param parts Set if the rows have the number of their part in the column `TARGET`. */
  constructor(private readonly run: () => Promise<string>, readonly parts?: number) {}

  table(): Promise<string> {
    return this.#table ??= this.run();
  }
}

/** Returns the query for the rows of a task, or of a range of its parts. */
async function rowsOf(piece: unknown): Promise<string> {
  const [name, task] = piece instanceof LocalTask ? ["", piece] : Object.entries(piece as object)[0] ?? [];
  assert(task instanceof LocalTask && name !== undefined, "An input is no piece");
  const table = await task.table();
  const [start = 0, end = task.parts] = rangeNamed(name) ?? [];
  if (task.parts === undefined) return `from ${table}`;
  return `select * exclude (${TARGET}) from ${table} where ${TARGET} >= ${start} and ${TARGET} < ${end}`;
}

async function allRowsOf(pieces: readonly unknown[]): Promise<string> {
  return (await Promise.all(pieces.map(rowsOf))).map((rows) => `(${rows})`).join(" union all ");
}

class LocalStages extends Stages {
  constructor(private readonly session: Session, { stages, steps }: CheckedQuery, limits: Limits) {
    super(localJob(session), {}, limits, stages.names, steps.at(-1) as Step);
  }

  override of(): Stages {
    return this;
  }

  override passFunction<R>({ sql, formats }: Branch, _name: string, end: End): PassFunction<R> {
    const { session } = this;
    return (data, { bounds }) => {
      assert(bounds?.every((bound, i) => bound === i) ?? true, "A shuffle needs several rounds");
      const run = async (): Promise<string> => {
        const views: string[] = [];
        for (const [name, format] of Object.entries(formats)) {
          const own = data[name] as InputData;
          const rows = format.kind === "pieces"
            ? allRowsOf(own)
            : new Inputs(session, true).query(format, own);
          views.push(`${name} as not materialized (${await rows})`);
        }
        const table = session.newName();
        const query = views.length === 0 ? sql : `with ${views.join(", ")} ${sql}`;
        await session.rows(`create temp table ${table} as from (${query})`);
        return table;
      };
      const parts = end.kind === "divide" ? (bounds as number[]).length - 1 : undefined;
      return new LocalTask(run, parts) as unknown as Delayed<R>;
    };
  }
}

/** The part of a `Job` that stages use. */
function localJob(session: Session): Job {
  const sizeOf = async (task: LocalTask): Promise<ResultSize> => {
    const [part, count] = task.parts === undefined ? ["0", 1] : [TARGET, task.parts];
    const table = await task.table();
    const counts = Array.from({ length: count }, (_, i) => `count(*) filter (${part} = ${i})`);
    const [rows = []] = await session.rows(`select ${counts} from ${table}`);
    const rowBytes = (await session.typesOfQuery(`from ${table}`)).length * VALUE_BYTES;
    const parts = rows.map(Number).map((rows) => [rows, rows * rowBytes, 0] as const);
    return { rows: sum(parts, ([rows]) => rows), bytes: sum(parts, ([, bytes]) => bytes), parts };
  };
  const outputOf = async (task: LocalTask) => ({
    value: (await (session.connection as Reader).runAndReadAll(await rowsOf(task))).getRowObjectsJS(),
  });
  const job = {
    isCached: false,
    keepsPartitions: false,
    annotationsFor: () => ({}),
    threads: () => Promise.resolve(2),
    submit: (tasks: LocalTask[]) => tasks,
    hold: (tasks: LocalTask[]) => tasks,
    release() {},
    sizesOf: (tasks: LocalTask[]) => Promise.all(tasks.map(sizeOf)),
    run: (tasks: LocalTask[]) => Promise.all(tasks.map(outputOf)),
  };
  return job as unknown as Job;
}

/** A DuckDB with the settings of a worker's. */
export interface LocalEngine extends Disposable {
  /** Runs a query that has no parameters and no `derive`, and returns `items` of its rows, in their order. */
  rows(query: CheckedQuery, limits: Limits, items: readonly string[]): Promise<Row[]>;
}

/** Opens the database. `folder` is for temporary files. */
export async function openLocalEngine(folder: string): Promise<LocalEngine> {
  const duckdb = await loadDuckDb();
  const instance = await duckdb.DuckDBInstance.create(":memory:", SETTINGS);
  return {
    async rows(query, limits, items) {
      const connection = await instance.connect() as Reader;
      try {
        await connection.run("set TimeZone = 'UTC'");
        const { signal } = new AbortController();
        const session = new Session({
          duckdb,
          instance,
          connection,
          folder,
          values: { [NOW]: new Date() },
          signal,
        });
        const stages = new LocalStages(session, query, limits);
        const pieces = stages.passes(await lastStage({ ...query, stages }), "rows", { kind: "piece" });
        return (await connection.runAndReadAll(`select ${items} from (${await allRowsOf(pieces)})`))
          .getRowObjectsJS();
      } finally {
        connection.closeSync();
      }
    },
    [Symbol.dispose]: () => instance.closeSync(),
  };
}
