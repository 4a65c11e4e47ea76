/** The text of `explain`. */

import { sum } from "../../../internal/sum.ts";
import { bytesText } from "../../../internal/units.ts";
import { leafOf, placementOf } from "../graph/placement.ts";
import type { CheckedQuery, Node } from "../planning/plans.ts";
import { bytesOfFiles } from "../graph/scans.ts";
import { shownName } from "../graph/stage_names.ts";
import type { Block, Key, Step } from "../tasks/common/contract.ts";

/** Returns a line for each step of a query, with its inputs indented below it. */
export function explanationOf(
  { nodes, steps, stages: { names, limits: { broadcastBytes } } }: CheckedQuery,
): string {
  const bytes: number[] = [];
  for (const step of steps) bytes.push(bytesAtMost(step, nodes[step.node] as Node, bytes));
  const seen = new Set<number>();
  const linesOf = (index: number, indent: string): string[] => {
    const step = steps[index] as Step;
    const name = shownName(step);
    if (name === undefined) return linesOf(step.inputs[0] as number, indent);
    const { partitions } = (nodes[step.node] as Node).plan;
    const head = `${indent}${names.ofStep(step)} ${step.description}`.trimEnd() + movesOf(step, partitions);
    if (seen.has(index)) return [`${head} (as above; computed once)`];
    seen.add(index);
    if (step.kind !== "block" || name === "filter") {
      return [head, ...step.inputs.flatMap((input) => linesOf(input, `${indent}  `))];
    }
    const sizes = step.inputs.map((input) => bytes[input] as number);
    const roles = rolesOf(step, sizes, partitions === undefined ? broadcastBytes : -1);
    return [
      head,
      ...step.inputs.flatMap((input, i) => [`${indent}  ${roles[i]}`, ...linesOf(input, `${indent}    `)]),
    ];
  };
  return linesOf(steps.length - 1, "").join("\n");
}

/** Returns a guess at the size of a step's rows, as if no condition dropped any. */
function bytesAtMost(step: Step, { packs }: Node, before: readonly number[]): number {
  if (step.kind === "files") return bytesOfFiles(step, step.packs.flatMap((index) => packs[index] ?? []));
  const isFew = step.kind === "limit" || (step.kind === "sort" && step.hasLimit) ||
    (step.kind === "groups" && (step.split?.keys ?? step.keys).length === 0 && step.name === "aggregate");
  return isFew ? 0 : sum(step.inputs, (input) => before[input] as number);
}

function movesOf(step: Step, partitions: number | undefined): string {
  if (step.kind === "block" && step.indivisible) return `; runs as one task, because ${step.indivisible}`;
  const isShuffle = step.kind === "groups" || step.kind === "sort" || step.name === "join";
  return isShuffle && partitions !== undefined ? `; shuffles into ${partitions} partitions` : "";
}

/** Says how each leaf of a block would reach the tasks, if it kept this size. */
function rolesOf(block: Block, bytes: readonly number[], broadcastBytes: number): string[] {
  const { split, hashed, matched } = placementOf(block, bytes, broadcastBytes);
  const shown = (keys: readonly Key[]) =>
    `[${keys.map(({ sql }) => sql.replace(/^"(\w+)"$/, "$1")).join(", ")}]`;
  const unlessSmall = broadcastBytes < 0
    ? ""
    : `, or broadcast if at most ${bytesText(broadcastBytes)} are left`;
  const roleOf = (leaf: number): string => {
    const keys = hashed.find((keys) => leafOf(keys) === leaf);
    const edges = matched.find((edges) => edges[0]?.to.leaf === leaf);
    if (split === undefined) return "gathered";
    if (keys !== undefined) {
      const isBroadcastable = leaf !== split && !block.together[0]?.some((key) => key.leaf === leaf);
      return `${leaf === split ? "split, " : ""}hashed on ${shown(keys)}${
        isBroadcastable ? unlessSmall : ""
      }`;
    }
    if (leaf === split) return "split";
    if (edges !== undefined) return `matched on ${shown(edges.map(({ to }) => to))}${unlessSmall}`;
    return (bytes[leaf] as number) > broadcastBytes
      ? "read whole by each task, as no equality links it"
      : "broadcast";
  };
  return block.leaves.map(({ label, isFiltered }, leaf) =>
    `${label && `${label}: `}${isFiltered ? "filtered, " : ""}${roleOf(leaf)}`
  );
}
