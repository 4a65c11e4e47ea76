/** The text of `explain`. */

import { sum } from "../internal/sum.ts";
import { bytesText } from "../internal/units.ts";
import { REPEATABLE } from "./joins.ts";
import { leafOf, placementOf } from "./placement.ts";
import type { CheckedQuery, Node } from "./plans.ts";
import { bytesOfFiles } from "./scans.ts";
import { shownName } from "./stage_names.ts";
import type { Block, Key, Step } from "./tasks/common/contract.ts";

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
    const head = `${indent}${names.ofStep(step)} ${step.description}`.trimEnd() +
      movesOf(step, nodes[step.node] as Node, broadcastBytes);
    if (seen.has(index)) return [`${head} (as above; computed once)`];
    seen.add(index);
    if (step.kind !== "block" || name === "filter") {
      return [head, ...step.inputs.flatMap((input) => linesOf(input, `${indent}  `))];
    }
    const roles = rolesOf(step, step.inputs.map((input) => bytes[input] as number), broadcastBytes);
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

function movesOf(step: Step, { plan: { partitions } }: Node, broadcastBytes: number): string {
  if (partitions !== undefined) return `; shuffles into ${partitions} partitions`;
  if (step.kind === "block" && step.indivisible) return `; runs as one task, because ${step.indivisible}`;
  if (step.kind !== "join") return "";
  const side = ["", "the right side", "a side"][REPEATABLE[step.how].length];
  return side ? `; broadcasts ${side} of up to ${bytesText(broadcastBytes)}, or else shuffles` : "; shuffles";
}

/** Says how each leaf of a block would reach the tasks, if it kept this size. */
function rolesOf(block: Block, bytes: readonly number[], broadcastBytes: number): string[] {
  const { split, hashed, matched } = placementOf(block, bytes, broadcastBytes);
  const shown = (keys: readonly Key[]) =>
    `[${keys.map(({ sql }) => sql.replace(/^"(\w+)"$/, "$1")).join(", ")}]`;
  const unlessSmall = `, or broadcast if at most ${bytesText(broadcastBytes)} are left`;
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
    `${label || "subquery"}: ${isFiltered ? "filtered, " : ""}${roleOf(leaf)}`
  );
}
