/**
 * Runs a job that writes files: checks the destination, writes the parts, checks them as a whole, and only
 * then replaces the earlier output.
 */

import type { Delayed } from "../../client/graph/delayed.ts";
import { DistributedError, wrongArgument } from "../../internal/errors.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { displayUrl, joinUrl } from "../../storage/storage.ts";
import type { Destination, Part, PartFile, Sink, StagedFile } from "../formats/common/format.ts";
import { commonColumns, isSameSchema } from "../formats/common/parquet_parts.ts";
import { quoted } from "../formats/common/reader.ts";
import { commonFolderTypes } from "../formats/manifest.ts";
import type { Job } from "./job.ts";
import { commonTask } from "./task_functions.ts";
import type { Output } from "./tasks/contract.ts";

const logger = getLogger("distributed.client");

/** What a job has written. */
export interface Written {
  /** Paths or URLs of the files, in the order of their partitions. */
  readonly files: string[];
  /** Number of rows in all files. */
  readonly rows: number;
}

/** The options of tasks that touch the output. The files may have changed since an equal task. */
export const IMPURE = { pure: false } as const;

/** Makes the tasks that write a collection's rows. */
export interface PartWriter {
  /** Returns a task for each part. */
  parts(destination: Destination): Delayed<Output<Part>>[];
  /** For `singleFile`: returns the task that makes one file of `files`. */
  merge(destination: Destination, files: readonly StagedFile[]): Delayed<Part>;
}

/** Writes the rows of a collection. */
export async function writeOutput(job: Job, given: Sink, writer: PartWriter): Promise<Written> {
  const sink = { ...given, order: job.columnOrder };
  // A worker checks the destination, because its links and permissions may differ from the client's.
  const begin = commonTask("beginOutput", { name: "checkOutput", shared: sink, options: IMPURE });
  const inputs = Array.from(job.packs.values(), ({ splits }) => splits);
  const destination = await job.runQuietly(begin({ job: crypto.randomUUID(), inputs }));
  const group = { shared: destination, options: IMPURE };
  try {
    await job.storage.checkSink(sink, destination.owner);
    let parts = (await job.run(writer.parts(destination))).map((output) => job.valueOf(output));
    await job.checkRows();
    if (sink.options.singleFile) {
      parts = await job.run([writer.merge(destination, parts.flatMap(({ files }) => files.map(stagedOf)))]);
    }
    if (job.failedRows.ids.size > 0 && parts.every(({ rows }) => rows === 0)) throw allFailed(job, sink);
    checkNames(sink, parts);
    const files = await withCommonTypes(job, destination, filesOf(destination, parts));
    await job.storage.finish();
    await job.runToEnd(
      commonTask("commitOutput", { name: "replaceOutput", ...group })({
        files: files.map(stagedOf),
        escaped: files.filter(({ escaped }) => escaped > 0).map(({ path }) => path),
        folderTypes: commonFolderTypes(parts.flatMap(({ folderTypes }) => folderTypes)),
        needsManifest: files.some(({ needsManifest }) => needsManifest),
      }),
    );
    reportEscapes(sink, files.reduce((sum, { escaped }) => sum + escaped, 0));
    return {
      files: sink.options.singleFile ? [sink.path] : files.map(({ path }) => joinUrl(sink.path, path)),
      rows: parts.reduce((sum, { rows }) => sum + rows, 0),
    };
  } catch (error) {
    const discard = commonTask("discardOutput", { name: "discardOutput", ...group });
    await job.explainFailure().finally(() => job.cleanUp(discard(undefined)));
    throw error;
  }
}

/** Leaves out the columns, which tasks don't need. */
function stagedOf({ path, run, digest }: PartFile): StagedFile {
  return { path, run, digest };
}

function filesOf({ isAdding }: Destination, parts: readonly Part[]): PartFile[] {
  const files = parts.flatMap((part) => part.files);
  return files.length > 0 || isAdding ? files : parts.flatMap(({ empty }) => empty ?? []);
}

function allFailed({ failedRows: { ids } }: Job, { path }: Sink): Error {
  return new DistributedError(
    "ALL_ROWS_FAILED",
    `Cannot write ${
      displayUrl(path)
    }: no row is left after ${ids.size} failed, so any earlier output stays. ` +
      "onFailedRow has got their errors",
  );
}

function checkNames({ path }: Sink, parts: readonly Part[]): void {
  const filled = parts.filter(({ rows }) => rows > 0);
  const name = filled[0]?.unseen.find((name) => filled.every(({ unseen }) => unseen.includes(name)));
  if (name === undefined) return;
  throw wrongArgument(
    `Cannot write ${displayUrl(path)}: no row has the property ${
      quoted(name)
    }. Correct that name in the options.`,
  );
}

/** Replaces the Parquet files whose inferred columns differ from those of all files by copies with those. */
async function withCommonTypes(job: Job, destination: Destination, files: PartFile[]): Promise<PartFile[]> {
  const common = commonColumns(files.map(({ columns = [] }) => columns));
  const others = files.filter(({ columns }) => columns !== undefined && !isSameSchema(columns, common));
  if (others.length === 0) return files;
  const shared = { destination, columns: common };
  const retype = commonTask("retypeOutput", { name: "unifyTypes", shared, options: IMPURE });
  const copies = await job.run(others.map((file) => retype(stagedOf(file))));
  const byPath = new Map(copies.map((copy) => [copy.path, copy]));
  return files.map((file) => byPath.get(file.path) ?? file);
}

function reportEscapes({ path, options }: Sink, count: number): void {
  if (count === 0 || options.escapeFormulas === true) return;
  logger.warning(
    `Put ' before ${count} ${count === 1 ? "cell" : "cells"} in ${
      displayUrl(path)
    } that a spreadsheet would ` +
      "run as a formula. readCsv removes it again. For other programs, pass { escapeFormulas: false }",
  );
}
