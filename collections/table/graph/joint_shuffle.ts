/**
 * Shuffles several leaves of a block by one hash. A key with very many rows makes its partition large, and
 * that partition is then divided among several tasks.
 */

import { sum } from "../../../internal/sum.ts";
import { byHash, partitionsFor, readingSlices, runsBySize, type Slice, sliced } from "./exchanges.ts";
import { leafOf } from "./placement.ts";
import { bytesOf, combined, concatenated, type Stage, type Stages, withClauses } from "./stages.ts";
import type { Block, Edge, Key } from "../tasks/common/contract.ts";
import { semiJoined } from "../tasks/common/sql_text.ts";

/** A partition is divided if it has this many times the average size. */
const SKEW = 1.5;

/** Leaves whose partitions belong together, by their positions in the block. */
export type Aligned = ReadonlyMap<number, Stage>;

/** One partition of each leaf. */
type Group = ReadonlyMap<number, readonly Slice[]>;

/** Returns the route on which the rows with equal keys meet. */
export function byKeys(keys: readonly Pick<Key, "sql" | "type">[], count: number): ReturnType<typeof byHash> {
  // Equal values of different integer types have different hashes.
  return byHash(
    keys.map(({ sql, type }) => ({ name: type === "BIGINT" ? `${sql}::BIGINT` : sql, type })),
    count,
  );
}

/**
 * Returns the shuffled leaves, and whether all rows with one key are still in one partition.
 *
 * @param hashed The keys of each leaf to shuffle.
 */
export async function shuffledJointly(
  stagesOf: (leaf: number) => Stages,
  block: Block,
  leaves: readonly Stage[],
  hashed: readonly (readonly Key[])[],
  partitions: number | undefined,
): Promise<{ aligned: Aligned; keepsKeys: boolean }> {
  const stages = stagesOf(0);
  const { limits } = stages;
  const shuffle = (inputs: readonly Stage[], count: number) =>
    Promise.all(
      hashed.map((keys, i) => sliced(stagesOf(leafOf(keys)), inputs[i] as Stage, byKeys(keys, count))),
    );
  const inputs = hashed.map((keys) => leaves[leafOf(keys)] as Stage);
  let count = partitions ?? partitionsFor(limits, sum(inputs, ({ estimate }) => estimate));
  let sides = await shuffle(inputs, count);
  const bytes = sum(sides, (side) => bytesOf(side.flat()));
  if (partitions === undefined && partitionsFor(limits, bytes) > 2 * count) {
    count = partitionsFor(limits, bytes);
    sides = await shuffle(sides.map((side) => readingSlices(stages, side)), count);
  }

  const groups = Array.from(
    { length: count },
    (_, i): Group => new Map(hashed.map((keys, side) => [leafOf(keys), sides[side]?.[i] ?? []])),
  );
  const fair = partitions === undefined ? Math.max(bytes / count, limits.partitionBytes / 8) : Infinity;
  const divided = groups.map((group) => dividedGroup(stagesOf, block, group, fair));
  const even = groups.filter((_, i) => divided[i] === undefined);
  const all = [
    ...even.length > 0 ? [alignedOf(stages, even)] : [],
    ...divided.flatMap((parts) => parts ?? []),
  ];
  const aligned = new Map(
    hashed.map(leafOf).map((leaf) => [leaf, concatenated(all.map((one) => one.get(leaf) as Stage))]),
  );
  return { aligned, keepsKeys: even.length === count };
}

function alignedOf(stages: Stages, groups: readonly Group[]): Map<number, Stage> {
  const leaves = [...groups[0]?.keys() ?? []];
  return new Map(
    leaves.map((leaf) => [leaf, readingSlices(stages, groups.map((group) => group.get(leaf) ?? []))]),
  );
}

/**
 * Divides the largest leaf of a group that is too large, and repeats the other leaves for each of its parts.
 * Returns `undefined` if there is no need or no way.
 */
function dividedGroup(
  stagesOf: (leaf: number) => Stages,
  { leaves, leftJoins }: Block,
  group: Group,
  fair: number,
): Aligned[] | undefined {
  const [leaf, slices] = [...group].sort(([, a], [, b]) => bytesOf(b) - bytesOf(a))[0] as [number, Slice[]];
  if (bytesOf(slices) <= SKEW * fair) return undefined;
  const stages = stagesOf(leaf);
  const runs = runsBySize(slices, fair);
  const parts = alignedOf(stages, runs.map((run) => new Map(group).set(leaf, run)));
  if (leaves[leaf]?.isPreserved) return [parts];

  const isUsable = ({ from, to }: Edge) =>
    to.leaf === leaf && group.has(from.leaf) && leaves[from.leaf]?.isPreserved;
  const edges = leftJoins.find((edges) => edges.every(isUsable));
  if (edges?.[0] === undefined) return undefined;
  // On the right of a left join, each part gets the left rows that match it. One more task gets the rest.
  const left = edges[0].from.leaf;
  const right = parts.get(leaf) as Stage;
  const keys = withClauses(right, "join", [
    `select distinct ${[...new Set(edges.map(({ to }) => to.sql))].join(", ")}`,
  ]);
  const allKeys = stages.reading(
    "join",
    { kind: "pieces" },
    [stages.passes(keys, "keys", { kind: "piece" })],
    0,
  );
  const rest = alignedOf(stages, [new Map(group).set(leaf, slices.slice(0, 1))]);
  const backwards = edges.map(({ from, to }) => ({ from: to, to: from }));
  const only = (how: "semi" | "anti", aligned: Aligned, others: Stage) =>
    combined(
      [aligned.get(left) as Stage, others],
      "join",
      ([a = "", b = ""]) => semiJoined(a, how, b, backwards),
    );
  return [
    new Map(parts).set(left, only("semi", parts, right)),
    new Map(rest).set(left, only("anti", rest, allKeys))
      .set(leaf, withClauses(rest.get(leaf) as Stage, "join", ["select * limit 0"])),
  ];
}
