/** Decides from the sizes of a block's leaves how each of them reaches the tasks. */

import { sum } from "../../../internal/sum.ts";
import type { Block, Edge, Key } from "../tasks/common/contract.ts";

/** The leaves that are divided among the tasks of a block. Each task reads all others whole. */
export interface Placement {
  /** The leaf whose partitions become the tasks, unless it is hashed. Without one, there is one task. */
  readonly split: number | undefined;
  /** The keys of each leaf that is hashed, with that of `split` first. */
  readonly hashed: readonly (readonly Key[])[];
  /** For each further leaf, in order: the edges by which a task gets the rows that match its own. */
  readonly matched: readonly (readonly Edge[])[];
}

/** Returns the largest leaf that can be split on its own. */
export function largestPreserved(
  { leaves, indivisible }: Block,
  bytes: readonly number[],
): number | undefined {
  const preserved = [...leaves.keys()].filter((leaf) =>
    leaves[leaf]?.isPreserved && indivisible === undefined
  );
  return preserved.sort((a, b) => (bytes[b] as number) - (bytes[a] as number))[0];
}

/**
 * Splits the largest leaf. Large leaves that share its key are hashed together with it, and other large ones
 * are matched.
 *
 * @param bytes The size of each leaf.
 * @param broadcastBytes A leaf of up to this size may be read whole.
 */
export function placementOf(block: Block, bytes: readonly number[], broadcastBytes: number): Placement {
  if (block.indivisible !== undefined) return { split: undefined, hashed: [], matched: [] };
  const bytesOf = (lists: readonly (readonly Key[])[]) => sum(lists, (keys) => bytes[leafOf(keys)] as number);
  const large = [...bytes.keys()].filter((leaf) => (bytes[leaf] as number) > broadcastBytes);
  const largest = largestPreserved(block, bytes);
  const sides = (block.together[0] ?? []).map((_, side) => block.together.map((keys) => keys[side] as Key));
  const isBySides = largest === undefined || bytesOf(sides) > (bytes[largest] as number);
  const [hashed = []] = isBySides ? [sides] : waysToHash(block.edges, largest, large)
    // More keys spread the rows better.
    .sort((a, b) => bytesOf(b) - bytesOf(a) || (b[0]?.length ?? 0) - (a[0]?.length ?? 0));
  const split = isBySides ? hashed[0] && leafOf(hashed[0]) : largest;
  const divided = split === undefined ? [] : [split, ...hashed.map(leafOf)];
  return { split, hashed, matched: pathsTo(large, divided, block.edges) };
}

/** Returns the leaf that some keys belong to. */
export function leafOf(keys: readonly Key[]): number {
  return (keys[0] as Key).leaf;
}

/** For each list of keys that links `split` to a large leaf: returns it, and the keys that equal it. */
function waysToHash(edges: readonly Edge[], split: number, large: readonly number[]): Key[][][] {
  const own = edges.filter(({ from, to }) => from.leaf === split && large.includes(to.leaf));
  const links = [...Map.groupBy(own, ({ to }) => to.leaf).values()];
  return [...links, ...own.map((edge) => [edge])].map((candidate) => {
    const keys = candidate.map(({ from }) => from);
    const others = links.map((link) =>
      keys.flatMap(({ sql, type }) =>
        link.find(({ from }) => from.sql === sql && from.type === type)?.to ?? []
      )
    );
    return [keys, ...others.filter(({ length }) => length === keys.length)];
  });
}

/** Returns the links on the shortest paths from the leaves `divided` to those `wanted`, nearest first. */
function pathsTo(wanted: readonly number[], divided: readonly number[], edges: readonly Edge[]): Edge[][] {
  const [reached, links] = [new Set(divided), [] as Edge[][]];
  for (const leaf of reached) { // it also visits those that it adds
    const leaving = edges.filter(({ from, to }) => from.leaf === leaf && !reached.has(to.leaf));
    for (const [next, link] of Map.groupBy(leaving, ({ to }) => to.leaf)) {
      reached.add(next);
      links.push(link);
    }
  }
  const needed = new Set(wanted);
  for (const [{ from, to }] of links.toReversed() as [Edge][]) if (needed.has(to.leaf)) needed.add(from.leaf);
  return links.filter(([edge]) => needed.has((edge as Edge).to.leaf));
}
