/** Builds the stage of a block: it reduces the leaves, moves them as their sizes require, and joins them. */

import { BRANCHES_MAX } from "../../common/shuffle.ts";
import { inOneTask, packed, partitionsFor, readingSlices, sliced } from "./exchanges.ts";
import { byKeys, shuffledJointly } from "./joint_shuffle.ts";
import { leafOf, type Placement, placementOf } from "./placement.ts";
import { filtered, reducedLeaves } from "./reductions.ts";
import { combined, lengthOf, type Stage, type Stages } from "./stages.ts";
import type { Block, Edge, Leaf, Step } from "../tasks/common/contract.ts";
import { identifier, POSITION, RESERVED, TARGET, withTables } from "../tasks/common/sql_text.ts";

/**
 * Returns the stage of a block.
 *
 * @param steps Those of the inputs.
 * @param partitions If set, the two leaves are hashed into this many partitions, whatever their sizes.
 */
export async function blockStage(
  stages: Stages,
  block: Block & Step,
  inputs: readonly Stage[],
  steps: readonly Step[],
  partitions: number | undefined,
): Promise<Stage> {
  const stagesOf = (leaf: number) => stages.of(steps[leaf] as Step);
  const broadcastBytes = partitions === undefined ? stages.limits.broadcastBytes : -1;
  const own = inputs.map((input, i) => filtered(input, block.leaves[i] as Leaf));
  const isInPlace = own.length === 1 && block.leaves[0]?.isPreserved && block.indivisible === undefined;
  if (isInPlace) return joined(block, own, 0, hashedOnOf(block, own, { split: 0, hashed: [] }));
  if (own.every((stage) => lengthOf(stage) === 1 && stage.estimate <= broadcastBytes)) {
    return joined(block, own, 0);
  }

  const leaves = partitions === undefined
    ? await reducedLeaves(stagesOf, block, own.map((stage) => packed(stages, stage)))
    : own;
  const placement = placementOf(block, leaves.map(({ estimate }) => estimate), broadcastBytes);
  const { split, hashed, matched } = placement;
  let hashedOn = hashedOnOf(block, leaves, placement);
  const divided = new Map<number, Stage>();
  if (hashed.length > 0) {
    const bytes = hashed.reduce((bytes, keys) => bytes + (leaves[leafOf(keys)] as Stage).estimate, 0);
    if ((partitions ?? partitionsFor(stages.limits, bytes)) > 1) {
      const { aligned, keepsKeys } = await shuffledJointly(stagesOf, block, leaves, hashed, partitions);
      for (const [leaf, stage] of aligned) divided.set(leaf, stage);
      if (!keepsKeys) hashedOn = undefined;
    }
  } else if (split !== undefined) divided.set(split, packed(stages, leaves[split] as Stage));

  const [first] = divided.values();
  const tasks = first === undefined ? 1 : lengthOf(first);
  for (const edges of tasks > 1 ? matched : []) {
    const { from, to } = edges[0] as Edge;
    const source = divided.get(from.leaf) as Stage;
    divided.set(to.leaf, await matches(stagesOf(to.leaf), source, leaves[to.leaf] as Stage, edges));
  }
  const all = await Promise.all(
    leaves.map(async (stage, leaf) => divided.get(leaf) ?? await broadcast(stagesOf(leaf), stage, tasks)),
  );
  return joined(block, all, split ?? 0, hashedOn);
}

/** @param split The leaf that gives the tasks their names. */
function joined(
  block: Block & Step,
  leaves: readonly Stage[],
  split: number,
  hashedOn?: Stage["hashedOn"],
): Stage {
  const order = [...leaves.keys()].sort((a, b) => Number(b === split) - Number(a === split));
  const sqlOf = (queries: readonly string[]) =>
    withTables(
      order.map((leaf, i) => [block.leaves[leaf]?.table as string, queries[i] as string]),
      block.sql,
      { isMaterialized: block.isRecursive === true },
    );
  return { ...combined(order.map((leaf) => leaves[leaf] as Stage), block.name, sqlOf), hashedOn };
}

/** Returns the columns of a block's result that have the keys by which its leaves are hashed. */
function hashedOnOf(
  { copies }: Block,
  leaves: readonly Stage[],
  { split = -1, hashed }: Pick<Placement, "split" | "hashed">,
): Stage["hashedOn"] {
  const keys = hashed[0]?.map((_, i) => hashed.flatMap((keys) => keys[i] ?? [])) ??
    leaves[split]?.hashedOn?.map((names) => names.map((sql) => ({ leaf: split, sql })));
  return keys?.map((equal) =>
    copies.filter((copy) => equal.some(({ leaf, sql }) => leaf === copy.leaf && sql === copy.sql))
      .map(({ name }) => identifier(name))
  );
}

/**
 * Returns one partition with all rows of a leaf. For many tasks it is stored, so that each opens one file.
 */
async function broadcast(stages: Stages, leaf: Stage, tasks: number): Promise<Stage> {
  const whole = inOneTask(stages, leaf, "broadcast");
  const isStored = tasks > (whole.isScan ? BRANCHES_MAX : 1);
  return isStored ? await stages.measured(whole, "broadcast") : whole;
}

/**
 * Returns the rows of a leaf that match each partition of `source`. The distinct keys of each partition are
 * hashed to the leaf, and the rows that they find are sent back. So `source` stays where it is.
 */
async function matches(stages: Stages, source: Stage, leaf: Stage, edges: readonly Edge[]): Promise<Stage> {
  const [tasks, count] = [lengthOf(source), partitionsFor(stages.limits, leaf.estimate)];
  const keys = edges.map(({ from: { type } }, i) => ({ sql: `${RESERVED}key_${i}`, type }));
  const positions = stages.positions("match", tasks);
  const wanted = combined([{ ...source, owned: [] }, positions], "match", ([rows, position]) => {
    const items = edges.map(({ from }, i) => `${from.sql} as ${keys[i]?.sql}`);
    return `from (select distinct ${items.join(", ")} from (${rows})), (${position})`;
  });
  const sides = await Promise.all([
    sliced(stages, leaf, byKeys(edges.map(({ to }) => to), count)),
    sliced(stages, wanted, byKeys(keys, count)),
  ]);
  const condition = edges.map(({ to }, i) => `${to.sql} = ${keys[i]?.sql}`).join(" and ");
  const found = combined(
    sides.map((side) => readingSlices(stages, side)),
    "match",
    ([rows, keys]) =>
      `select own.*, ${POSITION} as ${TARGET} from (${rows}) as own join (${keys}) on ${condition}`,
  );
  return readingSlices(stages, await sliced(stages, found, { target: TARGET, count: tasks }));
}
