/**
 * Makes the leaves of a block small before they move. Smallest first, each is filtered by its own conditions
 * and by the keys of the selective leaves before it, and is then stored and measured.
 */

import { inOneTask, readsFiles } from "./exchanges.ts";
import { largestPreserved } from "./placement.ts";
import { combined, type Stage, type Stages, withClauses } from "./stages.ts";
import type { Block, Edge, Leaf } from "../tasks/common/contract.ts";
import { semiJoined } from "../tasks/common/sql_text.ts";

/**
 * A leaf that has kept at most this share of its rows is used to filter others, up to this many at a time.
 */
const SELECTIVE = { share: 0.5, sources: 2 };
/**
 * DuckDB can't see that a stored leaf was filtered, and may join it last. So if one has kept at most this
 * share, and the block has more than this many leaves, even the split leaf is reduced first.
 */
const MISLEADING = { share: 0.1, leaves: 3 };

/** A leaf, with the share of its rows that are left. */
interface Reduced {
  readonly stage: Stage;
  readonly share: number;
}

/** A reduced leaf whose keys filter another. */
interface Source extends Reduced {
  readonly edge: Edge;
}

/** Returns the rows of an input that a leaf keeps by itself. */
export function filtered(input: Stage, { clause }: Leaf): Stage {
  const { isScan, rows, threads, hashedOn } = input;
  return { ...withClauses(input, "select", [clause]), isScan, rows, threads, hashedOn };
}

/**
 * Returns the stage of each leaf. All but the one to be split can be read several times, and know their size.
 *
 * @param stagesOf Returns what makes the tasks of a leaf.
 */
export async function reducedLeaves(
  stagesOf: (leaf: number) => Stages,
  block: Block,
  given: readonly Stage[],
): Promise<Stage[]> {
  const { leaves, edges } = block;
  const { broadcastBytes } = stagesOf(0).limits;
  const isLarge = ({ stage }: Reduced) => stage.estimate > broadcastBytes;
  const bytes = given.map(({ estimate }) => estimate);
  const split = largestPreserved(block, bytes);
  const order = [...leaves.keys()]
    .sort((a, b) => (bytes[a] as number) - (bytes[b] as number) || Number(b === split) - Number(a === split));

  const results = new Map<number, Promise<Reduced>>();
  /**
   * The leaves that may lose rows. Only they are waited for, so that the others are reduced at the same time.
   */
  const narrowed = new Set<number>();
  const linksTo = (leaf: number) =>
    edges.filter(({ from, to }) => to.leaf === leaf && narrowed.has(from.leaf));
  const sourcesOf = async (links: readonly Edge[]): Promise<Source[]> => {
    const all = await Promise.all(
      links.map(async (edge) => ({ ...await results.get(edge.from.leaf) as Reduced, edge })),
    );
    return all.filter((source) => source.share <= SELECTIVE.share && !isLarge(source))
      .sort((a, b) => a.share - b.share).slice(0, SELECTIVE.sources);
  };
  const reduce = async (leaf: number): Promise<Reduced> => {
    const [{ isFiltered, isValueList }, stage] = [leaves[leaf] as Leaf, given[leaf] as Stage];
    const own = { stage, share: isValueList ? SELECTIVE.share : 1 };
    const before = [...results.values()];
    const sources = await sourcesOf(linksTo(leaf));
    if (leaf === split && leaf === order.at(-1)) {
      const isMisleading = leaves.length > MISLEADING.leaves &&
        sources.some(({ share }) => share <= MISLEADING.share);
      if (!isMisleading && !(await Promise.all(before)).some(isLarge)) return own;
    }
    // Each task would have to open and check all files of a leaf that is broadcast.
    const isScattered = !isLarge(own) && leaf !== split && split !== undefined && readsFiles(stage);
    const isKnown = !isFiltered && sources.length === 0 && stage.isScan && stage.rows !== undefined;
    return isKnown && !isScattered ? own : await stored(stagesOf(leaf), leaves[leaf] as Leaf, own, sources);
  };
  for (const leaf of order) {
    results.set(leaf, reduce(leaf));
    if (leaves[leaf]?.isFiltered || leaves[leaf]?.isValueList || linksTo(leaf).length > 0) narrowed.add(leaf);
  }
  await Promise.all(results.values());

  // What is still large may now be filtered by the leaves that came after it.
  return await Promise.all(leaves.map(async (leaf, i) => {
    const own = await results.get(i) as Reduced;
    const later = linksTo(i).filter(({ from }) => order.indexOf(from.leaf) > order.indexOf(i));
    const sources = i !== split && isLarge(own) ? await sourcesOf(later) : [];
    const isStored = ({ stage }: Reduced) => stage.stored !== undefined;
    return sources.some(isStored)
      ? (await stored(stagesOf(i), leaf, own, sources.filter(isStored))).stage
      : own.stage;
  }));
}

async function stored(
  stages: Stages,
  { label }: Leaf,
  own: Reduced,
  sources: readonly Source[],
): Promise<Reduced> {
  let { stage } = own;
  for (const { stage: source, edge } of sources) {
    const keys = { ...inOneTask(stages, source, "join"), owned: [] }; // the block reads it too
    stage = combined(
      [stage, keys],
      "join",
      ([rows = "", others = ""]) => semiJoined(rows, "semi", others, [edge]),
    );
  }
  const name = label.replace(/\W/g, "_") || "join"; // it becomes part of the tasks' keys
  const result = await stages.measured({ ...stage, hashedOn: own.stage.hashedOn }, name);
  const { rows, estimate } = own.stage;
  const share = rows === undefined ? result.estimate / (estimate || 1) : (result.rows ?? 0) / (rows || 1);
  return { stage: result, share: own.share * (own.stage.isScan ? Math.min(share, 1) : 1) };
}
