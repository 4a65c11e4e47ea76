/**
 * The steps of passes. Each turns batches of rows into batches of rows, and calls the user's function for one
 * row at a time, in order. Only a function that returns a promise is awaited.
 */

import { isPromiseLike } from "../../internal/async/promise_like.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { typenameOf } from "../../protocol/values/serialize.ts";
import type { Piece } from "../../collection/tasks/contract.ts";
import type { Batches, Step, UserFunction } from "./pass.ts";
import { checkTask } from "../../collection/tasks/checks.ts";
import type { PassContext } from "./pass_context.ts";
import { BATCH_ROWS } from "../../collection/tasks/pieces.ts";
import { groupsIn, pairs } from "./starts.ts";

/** Returns the rows that `steps` make from `first`. Nothing runs until they are read. */
export function applySteps(first: Batches, steps: readonly Step[], context: PassContext): Batches {
  const tables = [...context.input.tables ?? []];
  return steps.reduce<Batches>((batches, step) => {
    switch (step.kind) {
      case "map":
        return map(batches, step.fn);
      case "filter":
        return filter(batches, step.fn);
      case "flatMap":
        return flatMap(batches, step.fn, "flatMap");
      case "mapPartitions":
        return flatMap(whole(batches), (rows) => step.fn(rows, context.input.index), "mapPartitions");
      case "lookUp":
        return lookUp(batches, step, tables.shift() as Piece, context);
    }
  }, first);
}

/** Returns the first `limit` rows, and reads no further batch. */
export async function collect(batches: Batches, limit = Infinity): Promise<unknown[]> {
  const rows: unknown[] = [];
  for await (const batch of batches) {
    for (const row of batch) if (rows.push(row) >= limit) return rows;
  }
  return rows;
}

async function settled(promise: PromiseLike<unknown>): Promise<unknown> {
  const value = await promise;
  checkTask();
  return value;
}

async function* map(batches: Batches, fn: UserFunction): AsyncGenerator<unknown[]> {
  for await (const batch of batches) {
    const results: unknown[] = [];
    for (let i = 0; i < batch.length; i++) {
      const result = fn(batch[i]);
      results.push(isPromiseLike(result) ? await settled(result) : result);
    }
    yield results;
  }
}

async function* filter(batches: Batches, fn: UserFunction): AsyncGenerator<unknown[]> {
  for await (const batch of batches) {
    const kept: unknown[] = [];
    for (let i = 0; i < batch.length; i++) {
      const result = fn(batch[i]);
      if (isPromiseLike(result) ? await settled(result) : result) kept.push(batch[i]);
    }
    yield kept;
  }
}

async function* flatMap(batches: Batches, fn: UserFunction, what: string): AsyncGenerator<unknown[]> {
  let rows: unknown[] = [];
  const flush = () => {
    checkTask();
    const full = rows;
    rows = [];
    return full;
  };
  for await (const batch of batches) {
    for (let i = 0; i < batch.length; i++) {
      const returned = fn(batch[i]);
      const result = isPromiseLike(returned) ? await settled(returned) : returned;
      if (hasMethod(result, Symbol.iterator)) {
        for (const row of result as Iterable<unknown>) if (rows.push(row) >= BATCH_ROWS) yield flush();
      } else if (hasMethod(result, Symbol.asyncIterator)) {
        for await (const row of result as AsyncIterable<unknown>) {
          if (rows.push(row) >= BATCH_ROWS) yield flush();
        }
      } else {
        throw wrongArgument(
          `The function of Bag.${what} returned a value of type ${typenameOf(result)}: return an array or ` +
            "another iterable object, such as [value] for one row and [] for none",
        );
      }
    }
    yield flush();
  }
}

function hasMethod(value: unknown, name: symbol): boolean {
  return typeof value === "object" && value !== null && name in value;
}

/** Yields one batch, whose only row is the array of all rows. */
async function* whole(batches: Batches): AsyncGenerator<unknown[]> {
  yield [await collect(batches)];
}

async function* lookUp(
  batches: Batches,
  { key, keepsUnmatched }: Step & { kind: "lookUp" },
  right: Piece,
  context: PassContext,
): AsyncGenerator<unknown[]> {
  const table = groupsIn([right], context);
  for await (const rows of batches) yield* pairs(rows.map((row) => key(row)), rows, table, keepsUnmatched);
}
