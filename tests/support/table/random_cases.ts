/**
 * The random statements that tests run. `TABLE_SEED` chooses others, and other tables with up to 400 files.
 * `TABLE_RUNS` sets their number, and `TABLE_WIDTH` the most columns, aggregates or keys in one of their
 * lists.
 */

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
  const [seed, numRuns, widest] = [
    Number(Deno.env.get("TABLE_SEED") ?? 0),
    Number(Deno.env.get("TABLE_RUNS") ?? 200),
    Number(Deno.env.get("TABLE_WIDTH") ?? 70),
  ];
  const length = 1000 + 10 * widest;
  const draw = fc.record({
    choices: fc.array(fc.nat(), { minLength: length, maxLength: length }),
    broadcastBytes: fc.constantFrom(0, 64, 200, 600),
    partitions: fc.constantFrom(2, 3, 5),
  });
  return (await fc.sample(fc.noBias(draw), { seed, numRuns })).map(({ choices, ...limits }, i) => ({
    name: `${i}: --seed ${seed} --broadcast ${limits.broadcastBytes} --partitions ${limits.partitions}`,
    statement: randomStatement((count) => (choices.pop() ?? 0) % count, widest),
    seed,
    limits,
  }));
}
