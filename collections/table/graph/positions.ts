/** Builds the stages of the steps that go by the positions of rows: `limit`, `offset` and numbering. */

import { sum } from "../../../internal/sum.ts";
import {
  bytesOf,
  combined,
  concatenated,
  lengthOf,
  sliceOf,
  type Stage,
  type Stages,
  type Stored,
  withClauses,
} from "./stages.ts";
import type { Step } from "../tasks/common/contract.ts";
import { folded, namesOf, NUMBER, POSITION, select } from "../tasks/common/sql_text.ts";

/** The bits of a row's number that count within its partition. */
const ROW_BITS = 40;

/** Returns the first `count` rows of a stage. */
export async function limited(stages: Stages, input: Stage, count: number): Promise<Stage> {
  const first = (stage: Stage, rows: number) => withClauses(stage, "limit", [`select * limit ${rows}`]);
  if (lengthOf(input) === 1) return first(input, count);
  const held = stages.withInputsHeld(input);
  const { before, last, rest } = await leading(stages, held, "limit", count, first);
  stages.job.release(held.owned);
  const branches = [stages.readingStored("limit", before), first(stages.readingStored("limit", [last]), rest)]
    .flatMap(({ branches }) => branches).filter(({ partitions }) => partitions.length > 0);
  const stored = [...before, last];
  return { branches, estimate: bytesOf(stored), owned: stored.map(({ piece }) => piece) };
}

/** Returns the rows of a stage after the first `count`. Later partitions stay as they are. */
export async function skipped(stages: Stages, input: Stage, count: number): Promise<Stage> {
  const after = (stage: Stage, rows: number) => withClauses(stage, "offset", [`select * offset ${rows}`]);
  if (lengthOf(input) === 1) return after(input, count);
  const held = stages.withInputsHeld(input);
  const { before, last, rest, beyond } = await leading(stages, held, "offset", count, (stage) => stage);
  stages.job.release(before.map(({ piece }) => piece));
  const { branches } = concatenated([
    after(stages.readingStored("offset", [last]), rest),
    ...beyond.length > 0 ? [stages.readingStored("offset", beyond)] : [],
    sliceOf(held, before.length + 1 + beyond.length, lengthOf(held)),
  ]);
  const owned = [...held.owned, ...[last, ...beyond].map(({ piece }) => piece)];
  return { branches, estimate: input.estimate, owned };
}

/**
 * Computes one partition, and then twice as many at a time, until they have `count` rows. The last of these
 * rows are the first `rest` of the partition `last`, unless there are too few.
 *
 * @param held Its inputs must be held, or each graph would repeat the shuffle that makes them.
 * @param cut Returns what to store of some partitions, when `rows` are still missing.
 */
async function leading(
  stages: Stages,
  held: Stage,
  name: string,
  count: number,
  cut: (stage: Stage, rows: number) => Stage,
): Promise<{ before: Stored[]; last: Stored; rest: number; beyond: Stored[] }> {
  const [needed, beyond] = [[] as Stored[], [] as Stored[]];
  let left = count;
  do {
    const next = sliceOf(held, needed.length, 2 * needed.length + 1);
    for (const one of (await stages.measured(cut(next, left), name, true, "rows")).stored) {
      (needed.length === 0 || left > 0 ? needed : beyond).push(one);
      left -= Math.min(one.rows, left);
    }
  } while (left > 0 && needed.length < lengthOf(held));
  const last = needed.pop() as Stored;
  return { before: needed, last, rest: count - sum(needed, ({ rows }) => rows), beyond };
}

/**
 * Adds the column `NUMBER`, which is unique and rises with the partitions.
 *
 * @param before The step of the input.
 */
export function numbered(stages: Stages, input: Stage, step: Step & { kind: "number" }, before: Step): Stage {
  // The last digits of an approximate value may change in another run, and with them a hash.
  const { loose = [], exact = [] } = Object.groupBy(
    before.schema,
    ({ name }) => before.approximate.includes(folded(name)) ? "loose" : "exact",
  );
  const terms = [`hash(${["0", ...namesOf(exact)].join(", ")})`, ...namesOf(loose)];
  const rank = `row_number() over (${step.isByValues ? `order by ${terms.join(", ")}` : ""})`;
  const others = namesOf(step.schema.filter(({ name }) => name !== NUMBER));
  return combined([input, stages.positions(step.name, lengthOf(input))], step.name, ([rows, position]) => {
    const first = `(select ${POSITION}::bigint << ${ROW_BITS} from (${position}))`;
    // The rows are counted before they meet the position, in a join that need not keep their order.
    const ranked = `${select([...others, `${rank} as ${NUMBER}`])} from (${rows})`;
    return `from (select * replace (${first} + ${NUMBER} as ${NUMBER}) from (${ranked}))`;
  });
}
