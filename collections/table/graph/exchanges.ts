/**
 * Moves the rows of a Table between partitions. Rows are divided into parts by a guess at their size, and
 * measured as they are written. The new partitions then follow their real bytes: each takes a range of parts,
 * and only parts that are far too large are divided again.
 */

import type { Future } from "../../../client/futures/future.ts";
import {
  boundsOf,
  BRANCHES_MAX,
  type LaterPart,
  MOVING,
  partAt,
  SHUFFLE_BRANCHES_MAX,
  shuffleInRounds,
} from "../../common/shuffle.ts";
import type { Output } from "../../common/tasks/contract.ts";
import { sum } from "../../../internal/sum.ts";
import { rangeNamed } from "../../../protocol/messages/types/part_ranges.ts";
import type { Limits } from "./limits.ts";
import {
  type Branch,
  bytesOf,
  lengthOf,
  type Partition,
  type Stage,
  type Stages,
  withClauses,
} from "./stages.ts";
import type { InputFormat, Piece, Schema } from "../tasks/common/contract.ts";
import { POSITION, TARGET } from "../tasks/common/sql_text.ts";

/**
 * Little data is spread more thinly, for parallelism: over up to this many partitions, of this share of the
 * usual size.
 */
const SPREAD = { partitions: 8, share: 1 / 4 };
/**
 * Each task and each piece costs milliseconds, so a join packs its inputs to this share of the broadcast
 * limit.
 */
const PACKED_SHARE = 1 / 3;
/**
 * The query of a task may have a reader for each split, whose plan takes memory outside of DuckDB's limit,
 * however few rows it reads. These are the bytes of a reader and of each of its columns, and the most for
 * all.
 */
const READERS = { bytes: 64 * 1024, columnBytes: 6 * 1024, bytesMax: 32 * 1024 * 1024 };
/** The number of keys that a sort samples for each new partition. */
const SAMPLES_PER_PARTITION = 64;
/** The length at which a sampled key is cut, in hexadecimal digits. */
const SAMPLE_DIGITS = 512;

/** Where the rows of a shuffle go. */
export interface Route {
  /** A value that `target` reads as the column `TARGET`, so that it is computed once. */
  readonly key?: string;
  /** The expression for the number of a row's new partition. It is `TARGET` if the rows have that already. */
  readonly target: string;
  readonly count: number;
}

/** Returns the number of partitions for rows of this size. */
export function partitionsFor({ partitionBytes, partitions }: Limits, bytes: number): number {
  return partitions ?? Math.max(
    1,
    Math.ceil(bytes / partitionBytes),
    Math.min(SPREAD.partitions, Math.ceil(bytes / (partitionBytes * SPREAD.share))),
  );
}

/**
 * Returns the number of parts for stages whose size is a guess. It is 1, so that they are measured before
 * they are divided, if one round would not do, or if the job has a cache, whose keys must not depend on the
 * guess.
 */
export function partsFor({ job, limits }: Stages, sides: readonly Stage[]): number {
  const count = partitionsFor(limits, sum(sides, ({ estimate }) => estimate));
  const isOneRound = count <= SHUFFLE_BRANCHES_MAX &&
    sides.every((side) => lengthOf(side) * count <= SHUFFLE_BRANCHES_MAX ** 2);
  return isOneRound && !job.isCached ? count : 1;
}

/**
 * Divides items into consecutive runs of up to `limit` bytes, that one task can take.
 *
 * @param least If fewer runs would do, it makes about this many, of similar sizes.
 * @param longest The most items in a run, if that is less than for any task.
 */
export function runsBySize<T extends { readonly bytes: number }>(
  items: readonly T[],
  limit: number,
  least = 1,
  longest = Infinity,
): T[][] {
  const [runs, fair]: [T[][], number] = [[], bytesOf(items) / least];
  let [filled, before] = [0, 0];
  for (const item of items) {
    const last = runs.at(-1);
    filled += item.bytes;
    const fits = filled <= limit && (runs.length >= least || before + item.bytes / 2 <= runs.length * fair);
    if (last !== undefined && fits && last.length < Math.min(longest, BRANCHES_MAX)) last.push(item);
    else [filled] = [item.bytes, runs.push([item])];
    before += item.bytes;
  }
  return runs;
}

/** Returns the most splits of which one task may read the columns `schema`. */
export function splitsMax(schema: Schema): number {
  return Math.ceil(READERS.bytesMax / (READERS.bytes + schema.length * READERS.columnBytes));
}

/** Returns the most partitions of a scan that one task may read, if it reads files. */
function partitionsMax(scan: Stage): number | undefined {
  const [{ formats, partitions }] = scan.branches as [Branch];
  const [input, format] = Object.entries(formats)[0] as [string, InputFormat];
  if (format.kind !== "files") return undefined;
  const splits = partitions.reduce((most, data) => Math.max(most, data[input]?.length ?? 0), 1);
  return Math.floor(splitsMax(format.schema) / splits);
}

/** Returns a stage with the same rows in one partition, and in their order. */
export function gathered(stages: Stages, stage: Stage, name: string): Stage {
  if (lengthOf(stage) === 1) return stage;
  const pieces = stage.stored?.map(({ piece }) => piece) ??
    stages.passes<Piece>(stage, name, { kind: "piece" });
  const runs = runsBySize(pieces.map((piece) => ({ piece, bytes: 0 })), 0).map((run) =>
    run.map(({ piece }) => piece)
  );
  return gathered(stages, {
    ...stages.reading(name, { kind: "pieces" }, runs, stage.estimate),
    owned: stage.owned,
  }, name);
}

/** Like {@linkcode gathered}, but the one task reads files itself, unless they are too many. */
export function inOneTask(stages: Stages, stage: Stage, name: string): Stage {
  const isDirect = stage.isScan && lengthOf(stage) <= (partitionsMax(stage) ?? BRANCHES_MAX);
  return isDirect ? regrouped(stages, stage, (partitions) => [partitions]) : gathered(stages, stage, name);
}

/**
 * Returns a stage in which the small partitions of a scan share a task. Each task of a join builds the hash
 * tables of what is broadcast, so the threads that read files get as few tasks as fit, and equally many.
 */
export function packed(stages: Stages, stage: Stage): Stage {
  if (!stage.isScan || (stages.job.keepsPartitions && readsFiles(stage))) return stage;
  const [{ broadcastBytes, partitionBytes }, { estimate, threads }] = [stages.limits, stage];
  const small = Math.min(broadcastBytes * PACKED_SHARE, partitionBytes);
  const [limit, least] = threads === undefined ? [small, 1] : [
    partitionBytes,
    Math.min(Math.ceil(estimate / small), threads * Math.ceil(estimate / partitionBytes / threads)),
  ];
  return regrouped(stages, stage, (partitions) => {
    const average = estimate / partitions.length;
    const sized = partitions.map((data, i) => ({ data, bytes: stage.stored?.[i]?.bytes ?? average }));
    return runsBySize(sized, limit, least, partitionsMax(stage)).map((run) => run.map(({ data }) => data));
  });
}

/** Whether a scan reads files. */
export function readsFiles({ branches }: Stage): boolean {
  return Object.values(branches[0]?.formats ?? {}).some(({ kind }) => kind === "files");
}

/** Returns a scan in which each run of partitions has become one. */
function regrouped(
  stages: Stages,
  scan: Stage,
  runsOf: (partitions: readonly Partition[]) => (readonly Partition[])[],
): Stage {
  const [{ names, sql, formats, partitions }] = scan.branches as [Branch];
  const [input, format] = Object.entries(formats)[0] as [string, InputFormat];
  const data = runsOf(partitions).map((run) => run.flatMap((own) => own[input] ?? []));
  if (data.length === partitions.length) return scan;
  // It needs an input of its own, because a task may also read the scan as it was.
  const [branch] = stages.reading("", format, data, 0).branches as [Branch];
  const renamed = sql.replaceAll(input, Object.keys(branch.formats)[0] as string);
  return { ...scan, branches: [{ ...branch, names, sql: renamed }], stored: undefined };
}

/** Returns the route on which rows with equal `keys` meet. */
export function byHash(keys: Schema, count: number): Route {
  // DuckDB's hash tables use the low bits of the same hash, so those must not be equal within a partition.
  const target = `hash(hash(${keys.map(({ name }) => name).join(", ")})) % ${count}`;
  return keys.length === 0 ? TOGETHER : { target, count };
}

const TOGETHER: Route = { target: "0", count: 1 };

/** Samples a stage, and returns a route to up to `count` ranges of `key`, in ascending order. */
export async function byRange(stages: Stages, stage: Stage, key: string, count: number): Promise<Route> {
  if (count === 1) return TOGETHER;
  const size = Math.ceil(SAMPLES_PER_PARTITION * Math.max(count / lengthOf(stage), 1));
  const sample = withClauses(stage, "sort", [
    `select *, row_number() over () as ${POSITION}`,
    `select * using sample reservoir(${size} rows) repeatable (1)`,
    `select left(hex(${key}), ${SAMPLE_DIGITS}) as key, max(${POSITION}) over ()::double as rows`,
  ]);
  const annotations = stages.job.annotationsFor("sort", "hint");
  const outputs = await stages.job.run(
    stages.passes<Output<{ key: string; rows: number }[]>>(
      sample,
      "sample",
      { kind: "rows" },
      { annotations },
    ),
    true,
  );
  // The last position in a sample is close to the number of rows, which stands in for unknown bytes.
  const samples = outputs.flatMap(({ value }, i) =>
    value.map(({ key, rows }) => ({ key, bytes: (stage.stored?.[i]?.bytes ?? rows) / value.length }))
  );
  const bounds = quantilesOf(samples, count);
  const search = (low: number, high: number): string => {
    const middle = (low + high) >> 1;
    if (low === high) return String(low);
    return `case when ${TARGET} < unhex('${bounds[middle]}') then ${search(low, middle)} else ${
      search(middle + 1, high)
    } end`;
  };
  return { key, target: search(0, bounds.length), count: bounds.length + 1 };
}

/** Returns the distinct keys that divide the bytes of some samples into up to `count` equal parts. */
function quantilesOf(samples: { key: string; bytes: number }[], count: number): string[] {
  const [step, bounds] = [bytesOf(samples) / count, new Set<string>()];
  let [below, next] = [0, 1];
  for (const { key, bytes } of samples.sort((a, b) => a.key < b.key ? -1 : a.key > b.key ? 1 : 0)) {
    for (; next < count && below >= next * step; next++) bounds.add(key);
    below += bytes;
  }
  return [...bounds];
}

/** Stores each partition of a stage in the parts of a route. Returns a stage that knows their sizes. */
export function divided(stages: Stages, given: Stage, name: string, route: Route): Promise<Stage> {
  if (route.count === 1) return stages.measured(given, name);
  const [stage, bounds] = [withTargets(stages, given, name, route), boundsOf(0, route.count, route.count)];
  return stages.store(given, name, stages.passes(stage, "shuffle", { kind: "divide" }, {}, bounds));
}

/**
 * Returns the new partitions of stages that are {@linkcode divided} into `parts`, or `undefined` if those are
 * too large.
 */
export function merged(
  stages: Stages,
  sides: readonly Stage[],
  name: string,
  parts: number,
): Stage[] | undefined {
  const bytes = sum(sides, ({ estimate }) => estimate);
  const wanted = partitionsFor(stages.limits, bytes);
  if (wanted === 1) return sides.map((side) => gathered(stages, side, name));
  if (parts === 1 || bytes / parts > 2 * stages.limits.partitionBytes) return undefined;
  const bounds = boundsOf(0, parts, Math.ceil(parts / Math.max(Math.floor(parts / wanted), 1)));
  return sides.map(({ stored = [], estimate, owned }) => {
    const data = bounds.slice(1).map((end, i) =>
      stored.map(({ piece }) => partAt(piece, bounds[i] as number, end))
    );
    return { ...stages.reading(name, { kind: "pieces" }, data, estimate), owned };
  });
}

function withTargets(stages: Stages, given: Stage, name: string, { key = "0", target, count }: Route): Stage {
  if (target === TARGET) return given;
  // Each task makes a part for each range, so small partitions share a task.
  const runs = given.stored &&
    runsBySize(given.stored, given.estimate / count).map((run) => run.map(({ piece }) => piece));
  return withClauses(runs ? stages.reading(name, { kind: "pieces" }, runs, 0) : given, name, [
    `select *, ${key} as ${TARGET}`,
    `select * replace ((${target})::integer as ${TARGET})`,
  ]);
}

/** Returns a stage with exactly the partitions of a route. */
export function shuffled(stages: Stages, given: Stage, name: string, route: Route): Stage {
  if (route.count === 1) return gathered(stages, given, name);
  const parts = partsOfShuffle(stages, given, name, route);
  return { ...stages.reading(name, { kind: "pieces" }, parts, given.estimate), owned: given.owned };
}

/** What one task has stored for one partition of a shuffle. */
export interface Slice {
  readonly piece: Future<Piece>;
  /** Its position among the parts of the piece. */
  readonly part: number;
  readonly bytes: number;
}

/** Runs a shuffle, and returns the slices of each new partition. */
export async function sliced(stages: Stages, stage: Stage, route: Route): Promise<Slice[][]> {
  const parts = partsOfShuffle(stages, stage, "join", route).map((own) =>
    own.flatMap((part) => Object.entries(part))
  );
  const tasks = [...new Set(parts.flat().map(([, task]) => task))];
  const pieces = stages.job.submit(tasks) as Future<Piece>[];
  stages.job.release(stage.owned);
  const sizes = await stages.job.sizesOf(pieces, "hint", true);
  const positions = new Map(tasks.map((task, i) => [task, i]));
  return parts.map((own) =>
    own.map(([name, task]) => {
      const [i, [part = 0] = []] = [positions.get(task) as number, rangeNamed(name)];
      const { bytes = 0, parts } = sizes[i] ?? {};
      return { piece: pieces[i] as Future<Piece>, part, bytes: parts?.[part]?.[1] ?? bytes / route.count };
    })
  );
}

/** Returns the stage that has these slices in each partition, and that owns their pieces. */
export function readingSlices(stages: Stages, partitions: readonly (readonly Slice[])[]): Stage {
  const data = partitions.map((slices) => slices.map(({ piece, part }) => partAt(piece, part)));
  const owned = [...new Set(partitions.flat().map(({ piece }) => piece))];
  return { ...stages.reading("join", { kind: "pieces" }, data, bytesOf(partitions.flat())), owned };
}

function partsOfShuffle(stages: Stages, given: Stage, name: string, route: Route): LaterPart[][] {
  const stage = withTargets(stages, given, name, route);
  const middle = stages.reading("shuffle", { kind: "pieces" }, [], 0).branches[0] as Branch;
  const [input = ""] = Object.keys(middle.formats);
  const regroup = stages.passFunction<Piece>(middle, "shuffle", { kind: "divide" }, MOVING);
  return shuffleInRounds(
    lengthOf(stage),
    route.count,
    (bounds) => stages.passes(stage, "shuffle", { kind: "divide" }, {}, bounds),
    ({ pieces, bounds }) => regroup({ [input]: pieces } satisfies Partition, { index: 0, bounds }),
  );
}
