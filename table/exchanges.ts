/**
 * Moves the rows of a Table between partitions. Rows are measured before they move, so the number of new
 * partitions follows their real bytes, and not a guess at what a filter or a join leaves.
 */

import { BRANCHES_MAX, MOVING, shuffleInRounds } from "../collection/shuffle.ts";
import type { Output } from "../collection/tasks/contract.ts";
import {
  type Branch,
  bytesOf,
  lengthOf,
  type Partition,
  type Stage,
  type Stages,
  withClauses,
} from "./stages.ts";
import type { Piece, Schema } from "./tasks/common/contract.ts";
import { TARGET } from "./tasks/common/sql_text.ts";

const MIB = 1024 * 1024;
/** The size of a partition after a shuffle, without compression. */
const PARTITION_BYTES = 64 * MIB;
/** Less data is spread more thinly, for parallelism: over up to this many partitions of this size. */
const SPREAD = { partitions: 8, bytes: 16 * MIB };
/** The number of keys that a sort samples for each new partition. */
const SAMPLES_PER_PARTITION = 64;
/** The length at which a sampled key is cut, in hexadecimal digits. */
const SAMPLE_DIGITS = 512;

/** Returns the number of partitions for rows of this size. */
export function partitionsFor(bytes: number): number {
  return Math.max(
    1,
    Math.ceil(bytes / PARTITION_BYTES),
    Math.min(SPREAD.partitions, Math.ceil(bytes / SPREAD.bytes)),
  );
}

/** Divides items into consecutive runs of up to `limit` bytes, that one task can take. */
export function runsBySize<T extends { readonly bytes: number }>(items: readonly T[], limit: number): T[][] {
  const runs: T[][] = [];
  let filled = 0;
  for (const item of items) {
    const last = runs.at(-1);
    filled += item.bytes;
    if (last !== undefined && filled <= limit && last.length < BRANCHES_MAX) last.push(item);
    else [filled] = [item.bytes, runs.push([item])];
  }
  return runs;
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

/** Returns a stage with `count` partitions, in which rows with equal `keys` are in the same one. */
export function hashed(stages: Stages, stage: Stage, name: string, keys: Schema, count: number): Stage {
  if (keys.length === 0 || count === 1) return gathered(stages, stage, name);
  // DuckDB's hash tables use the low bits of the same hash, so those must not be equal within a partition.
  const target = `hash(hash(${keys.map(({ name }) => name).join(", ")})) % ${count}`;
  return shuffled(stages, stage, name, { target, count });
}

/**
 * Returns a stage with about `count` partitions, each of which has a range of `key`, in ascending order.
 *
 * @param stage A measured stage.
 */
export async function ranged(stages: Stages, stage: Stage, key: string, count: number): Promise<Stage> {
  if (count === 1) return gathered(stages, stage, "sort");
  const size = Math.ceil(SAMPLES_PER_PARTITION * Math.max(count / lengthOf(stage), 1));
  const sample = withClauses(stage, "sort", [
    `select * using sample reservoir(${size} rows) repeatable (1)`,
    `select left(hex(${key}), ${SAMPLE_DIGITS}) as key`,
  ]);
  const annotations = stages.job.annotationsFor("sort", "hint");
  const outputs = await stages.job.run(
    stages.passes<Output<{ key: string }[]>>(sample, "sample", { kind: "rows" }, { annotations }),
    true,
  );
  const samples = outputs.flatMap(({ value }, i) =>
    value.map(({ key }) => ({ key, bytes: (stage.stored?.[i]?.bytes ?? 0) / value.length }))
  );
  const bounds = quantilesOf(samples, count);
  if (bounds.length === 0) return gathered(stages, stage, "sort");
  const search = (low: number, high: number): string => {
    const middle = (low + high) >> 1;
    if (low === high) return String(low);
    return `case when ${TARGET} < unhex('${bounds[middle]}') then ${search(low, middle)} else ${
      search(middle + 1, high)
    } end`;
  };
  return shuffled(stages, stage, "sort", {
    key,
    target: search(0, bounds.length),
    count: bounds.length + 1,
  });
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

/** Where the rows of a shuffle go. */
interface Route {
  /** A value that `target` reads as the column `TARGET`, so that it is computed once. */
  readonly key?: string;
  /** The expression for the number of a row's new partition. */
  readonly target: string;
  readonly count: number;
}

function shuffled(
  stages: Stages,
  given: Stage,
  name: string,
  { key = "0", target, count }: Route,
): Stage {
  const format = { kind: "pieces" } as const;
  // Each task makes a part for each range, so small partitions share a task.
  const runs = given.stored &&
    runsBySize(given.stored, given.estimate / count).map((run) => run.map(({ piece }) => piece));
  const stage = withClauses(runs ? stages.reading(name, format, runs, 0) : given, name, [
    `select *, ${key} as ${TARGET}`,
    `select * replace ((${target})::integer as ${TARGET})`,
  ]);
  const middle = stages.reading("shuffle", format, [], 0).branches[0] as Branch;
  const [input = ""] = Object.keys(middle.formats);
  const regroup = stages.passFunction<Piece>(middle, "shuffle", { kind: "divide" }, MOVING);
  const pieces = shuffleInRounds(
    lengthOf(stage),
    count,
    (bounds) => stages.passes(stage, "shuffle", { kind: "divide" }, {}, bounds),
    ({ pieces, bounds }) => regroup({ [input]: pieces } satisfies Partition, { index: 0, bounds }),
  );
  return { ...stages.reading(name, format, pieces, given.estimate), owned: given.owned };
}
