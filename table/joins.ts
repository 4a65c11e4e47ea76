/** Joins two stages: by sending a small side to all partitions of the other, or else by shuffling both. */

import { byHash, divided, gathered, merged, partitionsFor, partsFor, shuffled } from "./exchanges.ts";
import type { Branch, Stage, Stages } from "./stages.ts";
import type { JoinKind, Piece, Work } from "./tasks/common/contract.ts";
import { joined } from "./tasks/common/sql_text.ts";

/** For each kind of join: the sides whose rows may be seen by several tasks without changing the result. */
export const REPEATABLE: Readonly<Record<JoinKind, readonly (0 | 1)[]>> = {
  inner: [1, 0],
  left: [1],
  semi: [1],
  anti: [1],
  full: [],
};

/** Returns the join of two stages. With `partitions`, it always shuffles. */
export async function join(
  stages: Stages,
  sides: [Stage, Stage],
  { how, keys, clause }: Work & { kind: "join" },
  partitions: number | undefined,
): Promise<Stage> {
  const pair = (left: Branch, right: Branch, partitions: Branch["partitions"]): Branch => ({
    names: [...left.names, "join"],
    sql: joined(left.sql, how, right.sql, clause),
    formats: { ...left.formats, ...right.formats },
    functions: [...left.functions, ...right.functions],
    partitions,
  });
  const result = (branches: Branch[]): Stage => ({
    branches,
    estimate: sides[0].estimate + sides[1].estimate,
    owned: [...sides[0].owned, ...sides[1].owned],
  });

  const zipped = (moved: readonly Stage[]): Stage => {
    const [left, right] = moved.map(({ branches }) => branches[0]) as [Branch, Branch];
    return result([
      pair(left, right, left.partitions.map((data, i) => ({ ...data, ...right.partitions[i] }))),
    ]);
  };

  if (partitions === undefined) {
    const undivided = new Set([0, 1] as const);
    let parts: number | undefined;
    const divide = async (side: 0 | 1) => {
      parts ??= partsFor(stages, sides);
      sides[side] = await divided(stages, sides[side], "join", byHash(keys[side], parts));
      undivided.delete(side);
    };
    for (const side of REPEATABLE[how].toSorted((a, b) => sides[a].estimate - sides[b].estimate)) {
      // A side is stored as it will probably be needed. It can be broadcast in parts too.
      if (sides[side].estimate > stages.limits.broadcastBytes && sides[side].stored === undefined) {
        await divide(side);
      } else sides[side] = await stages.measured(sides[side], "join");
      if (sides[side].estimate > stages.limits.broadcastBytes) continue;
      const small = inOnePiece(stages, sides[side]);
      return result(sides[side === 0 ? 1 : 0].branches.map((large) => {
        const partitions = large.partitions.map((data) => ({ ...data, ...small.partitions[0] }));
        return side === 0
          ? { ...pair(small, large, partitions), names: [...large.names, "join"] }
          : pair(large, small, partitions);
      }));
    }
    for (const side of undivided) await divide(side);
    const moved = merged(stages, sides, "join", parts as number);
    if (moved !== undefined) return zipped(moved);
  }
  const count = partitions ?? partitionsFor(stages.limits, sides[0].estimate + sides[1].estimate);
  return zipped(
    ([0, 1] as const).map((side) => shuffled(stages, sides[side], "join", byHash(keys[side], count))),
  );
}

/** Merges the pieces of a measured stage, so that the many tasks which read them open only one. */
function inOnePiece(stages: Stages, stage: Stage): Branch {
  const [first, second] = stage.stored ?? [];
  const pieces = second === undefined
    ? [first?.piece]
    : stages.passes<Piece>(gathered(stages, stage, "join"), "broadcast", { kind: "piece" });
  return stages.reading("broadcast", { kind: "pieces" }, [pieces], stage.estimate).branches[0] as Branch;
}
