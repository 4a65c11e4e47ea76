/** The starts of passes: they make batches of rows from a file, from pieces, or from the end of a shuffle. */

import type { Split } from "../../formats/common/format.ts";
import { checkTotal } from "./aggregates.ts";
import { KeyIndex } from "./keys.ts";
import { checkNeutral } from "./neutrality.ts";
import { mergedRuns } from "./sorting.ts";
import { derived, located, locatorOf } from "../../formats/common/row_places.ts";
import type { Pack, Pieces } from "../../common/tasks/contract.ts";
import type { Batches, Start, UserFunction } from "./pass.ts";
import type { PassContext } from "./pass_context.ts";
import { BATCH_ROWS, fromBytes, inBatches } from "../../common/tasks/pieces.ts";

/** Returns the rows of a pass's input. */
export function startRows(start: Start, context: PassContext): Batches {
  const { pack, pieces, right } = context.input;
  switch (start.kind) {
    case "rows":
      return pack === undefined ? context.read(pieces).map(({ rows }) => rows) : readPack(pack, context);
    case "groups": {
      const { index, values } = groupsIn(pieces, context);
      return inBatches(values.map((rows, number) => [index.keys[number], rows]));
    }
    case "totals": {
      const { index, values, suspects } = mergeByKey(pieces, context, start.combine);
      for (const number of suspects) checkNeutral(start, values[number]);
      return inBatches(values.map((total, number) => [index.keys[number], checkTotal(total)]));
    }
    case "firsts":
      return inBatches(mergeByKey(pieces, context, (first) => first).values);
    case "sorted":
      return mergedRuns(pieces, start, context);
    case "pairs": {
      const table = groupsIn(right, context);
      return context.read(pieces).flatMap(({ keys, rows }) => pairs(keys, rows, table, start.keepsUnmatched));
    }
  }
}

async function* readPack({ id, splits }: Pack, { skipped }: PassContext): AsyncGenerator<unknown[]> {
  const { readSplit } = await import("../../formats/read.ts");
  const counts: [bad: number, good: number] = [0, 0];
  for (const split of fromBytes(splits) as Set<Split>) {
    if (split.options.badRows === "skip") skipped[id] = counts;
    for await (const batch of readSplit(split, () => void counts[0]++)) {
      counts[1] += batch.length;
      yield batch;
    }
  }
}

/** A value for each key, at the key's number. */
export interface ByKey<V> {
  readonly index: KeyIndex;
  readonly values: V[];
}

/** Collects the rows of each key. */
export function groupsIn(pieces: readonly Pieces[] | undefined, context: PassContext): ByKey<unknown[]> {
  const index = new KeyIndex();
  const values: unknown[][] = [];
  for (const { keys, rows } of context.read(pieces)) {
    for (let i = 0; i < rows.length; i++) {
      const group = values[index.add(keys[i])];
      if (group === undefined) values.push([rows[i]]);
      else group.push(rows[i]);
    }
  }
  return { index, values };
}

/**
 * Merges the rows of each key into one, from left to right. `suspects` has the numbers of the keys that were
 * merged after a suspect batch was read.
 */
function mergeByKey(
  pieces: readonly Pieces[] | undefined,
  context: PassContext,
  merge: UserFunction,
): ByKey<unknown> & { readonly suspects: ReadonlySet<number> } {
  const index = new KeyIndex();
  const values: unknown[] = [];
  const suspects = new Set<number>();
  let hasSuspect = false;
  for (const { keys, rows, isSuspect } of context.read(pieces)) {
    hasSuspect ||= isSuspect;
    for (let i = 0; i < rows.length; i++) {
      const number = index.add(keys[i]);
      const isKnown = number < values.length;
      values[number] = isKnown ? merge(values[number], rows[i]) : rows[i];
      if (isKnown && hasSuspect) suspects.add(number);
    }
  }
  return { index, values, suspects };
}

/** Pairs each row with the rows of `table` that have its key. */
export function* pairs(
  keys: readonly unknown[],
  rows: readonly unknown[],
  table: ByKey<unknown[]>,
  keepsUnmatched: boolean,
): Generator<unknown[]> {
  const unmatched = keepsUnmatched ? [undefined] : [];
  let [batch, sources]: [unknown[], number[]] = [[], []];
  const flush = () => {
    const [full, own] = [batch, sources];
    [batch, sources] = [[], []];
    return located(full, derived(locatorOf(rows), (index) => own[index] as number));
  };
  for (let i = 0; i < rows.length; i++) {
    const number = table.index.find(keys[i]);
    for (const match of number === undefined ? unmatched : table.values[number] as unknown[]) {
      sources.push(i);
      if (batch.push([rows[i], match]) >= BATCH_ROWS) yield flush();
    }
  }
  yield flush();
}
