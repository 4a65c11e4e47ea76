/** Finds the columns of a source, and the files that its conditions rule out by their folders or paths. */

import { fromBytes } from "../../../common/tasks/pieces.ts";
import type { Source, Split } from "../../../formats/common/format.ts";
import { quoted } from "../../../formats/common/reader.ts";
import { folderValues } from "../../../formats/hive.ts";
import { sourceFiles } from "../../../formats/source_files.ts";
import { displayUrl, Storage } from "../../../../storage/storage.ts";
import type { Operator, Schema } from "../common/contract.ts";
import { columnOf, namesOf, RESERVED } from "../common/sql_text.ts";
import { QueryError, type Session } from "../engine/session.ts";
import { constantOf, pathColumnsOf, withPathColumns } from "../files/path_columns.ts";
import { columnWithOtherFields, parquetSchema, refuseWideDecimals } from "../files/parquet_files.ts";
import { textSchema } from "../files/text_files.ts";
import { checkNames, describe, plainNames } from "./checked.ts";
import type { Condition, Draft } from "../statements/relations.ts";
import { print, Refusal } from "../statements/syntax.ts";

const NEEDS_A_BAG = "This file needs a Bag: read it as one, and pass that to fromBag";

/** Files whose columns are known. */
export interface Reader {
  readonly schema: Schema;
  /** Plans the reading of the columns `wanted`, from the files whose rows may fulfil the conditions. */
  plan(wanted: Schema, conditions: readonly Condition[]): Promise<Pick<Draft, "work" | "description">>;
}

/** Checks a reader. Each of its packs has one split. */
export async function checkFiles(session: Session, operator: Operator & { kind: "files" }): Promise<Reader> {
  const source = fromBytes(operator.source) as Source;
  const splits = operator.packs.flatMap((pack) => [...fromBytes(pack) as Set<Split>]);
  const own = source.format === "parquet"
    ? await parquetSchema(session, source, splits)
    : await textSchema(source, splits);
  const columns = withPathColumns(own, source, splits.length > 0 ? splits : await emptySplits(source));
  if (columns.length === 0) {
    const advice = source.format === "parquet"
      ? "Read it as a Bag, and pass that to fromBag"
      : "Pass columns";
    throw new Refusal(`the source has no rows and no columns. ${advice}`);
  }
  checkNames(
    columns,
    source.options.includePath ? 'Choose another, as in { includePath: "source" }' : NEEDS_A_BAG,
  );
  const schema = await describe(session, columns, "select *");
  return {
    schema,
    async plan(wanted, conditions) {
      const [first] = splits;
      const other = first?.format === "parquet" && await columnWithOtherFields(session, first, wanted);
      if (other) {
        throw new Refusal(
          `the column ${quoted(other.name)} has fields whose names differ only in case or spacing. ` +
            "Leave it out with select, or read the files as a Bag, and pass that to fromBag",
        );
      }
      const packs = await matching(session, splits, schema, conditions);
      const matched = packs.map((index) => splits[index] as Split);
      if (source.format === "parquet") refuseWideDecimals(matched, wanted);
      const [read, all] = [matched, splits]
        .map((some) => new Set(some.map(({ file }) => file.url)).size);
      const paths = displayUrl(source.paths[0] ?? "") + (source.paths.length > 1 ? ", …" : "");
      const description = `${paths}; ${read} of ${all} files; columns [${plainNames(wanted).join(", ")}]`;
      const share = source.format === "parquet" ? Math.max(wanted.length, 1) / schema.length : 1;
      return { work: { kind: "files", packs, share }, description };
    },
  };
}

/** Returns a split for each file of a source without rows, because their folders still give columns. */
async function emptySplits(source: Source): Promise<Split[]> {
  const { format, options } = source;
  const files = await sourceFiles(new Storage(options), source);
  const [valuesOf, nothing] = [folderValues(files, source), { start: 0, end: 0, size: 0, layout: undefined }];
  return files.map((one) => ({
    ...nothing,
    format,
    options,
    file: one.file,
    fromFolders: valuesOf(one, []),
  }));
}

/** Returns the positions of the splits whose rows may fulfil the conditions. */
async function matching(
  session: Session,
  splits: readonly Split[],
  schema: Schema,
  conditions: readonly Condition[],
): Promise<number[]> {
  // A row of NDJSON can have its own value for the column of a folder.
  const known = splits.map((split) =>
    pathColumnsOf(split.format === "ndjson" ? { ...split, fromFolders: {} } : split)
  );
  const columns = schema.filter(({ name }) => known.every((values) => values.has(name)));
  const tests: string[] = [];
  for (const { tree, columns: used } of conditions) {
    if (used.every((name) => columnOf(columns, name))) tests.push(await print(session, tree));
  }
  if (tests.length === 0 || splits.length === 0) return [...splits.keys()];
  const rows = known.map((values, i) =>
    `(${[i, ...columns.map(({ name, type }) => constantOf(values.get(name), type))]})`
  );
  const position = `${RESERVED}position`;
  try {
    const table = `(values ${rows.join(", ")}) as ${RESERVED}rows(${
      [position, ...namesOf(columns)].join(", ")
    })`;
    return (await session.rows(`select ${position} from ${table} where ${tests.join(" and ")} order by 1`))
      .map(([i]) => Number(i));
  } catch (error) {
    // A test may fail on a folder whose rows would never get to it.
    if (error instanceof QueryError) return [...splits.keys()];
    throw error;
  }
}
