/** The random statements that tests run. `TABLE_SEED` chooses others, and `TABLE_RUNS` their number. */

import * as fc from "fast-check";
import type { Limits } from "../../../collections/table/graph/limits.ts";
import { randomStatement } from "./random_statements.ts";

/** A statement, with what it runs on. */
export interface RandomCase {
  /** Its number, and the flags with which `deno task query` repeats it. */
  readonly name: string;
  readonly statement: string;
  /** For `writeAwkwardTables`. All cases have the same. */
  readonly seed: number;
  readonly limits: Partial<Limits>;
}

/** Returns the cases. */
export async function randomCases(): Promise<RandomCase[]> {
  const [seed, numRuns] = [
    Number(Deno.env.get("TABLE_SEED") ?? 0),
    Number(Deno.env.get("TABLE_RUNS") ?? 200),
  ];
  const draw = fc.record({
    choices: fc.array(fc.nat(), { minLength: 1000, maxLength: 1000 }),
    broadcastBytes: fc.constantFrom(0, 64, 200, 600),
    partitions: fc.constantFrom(2, 3, 5),
  });
  return (await fc.sample(fc.noBias(draw), { seed, numRuns })).map(({ choices, ...limits }, i) => ({
    name: `${i}: --seed ${seed} --broadcast ${limits.broadcastBytes} --partitions ${limits.partitions}`,
    statement: randomStatement((count) => (choices.pop() ?? 0) % count),
    seed,
    limits,
  }));
}
