/**
 * The steps of passes. Each turns batches of rows into batches of rows, and keeps track of their places. A
 * step without options calls the user's function for one row at a time, in order, and awaits only a promise.
 */

import { checkTask } from "../../common/tasks/checks.ts";
import type { Piece } from "../../common/tasks/contract.ts";
import { BATCH_ROWS } from "../../common/tasks/pieces.ts";
import { derived, located, locatorOf } from "../../formats/common/row_places.ts";
import { isPromiseLike } from "../../../internal/async/promise_like.ts";
import { calledStep } from "./called_steps.ts";
import type { Batches, PassSettings, Step, StepSettings, UserFunction } from "./pass.ts";
import type { PassContext } from "./pass_context.ts";
import { checkRows } from "./returned_rows.ts";
import type { RowCounter, StepCounter } from "../../common/tasks/row_counter.ts";
import { blameRow } from "./row_errors.ts";
import { groupsIn, pairs } from "./starts.ts";

/** Returns the rows that `steps` make from `first`. Nothing runs until they are read. */
export function applySteps(
  first: Batches,
  steps: readonly Step[],
  all: PassSettings,
  context: PassContext,
  counter: RowCounter,
): Batches {
  const tables = [...context.input.tables ?? []];
  const start = all.start === undefined ? first : counted(first, counter.step(all.start));
  return steps.reduce<Batches>((batches, step, position) => {
    if (step.kind === "lookUp") return lookUp(batches, step, tables.shift() as Piece, context);
    const settings = all.steps[position] as StepSettings;
    if (step.kind === "mapBatches" || settings.hasOptions) {
      return calledStep(batches, step, { position, settings, context, counter });
    }
    const rows = counter.step(settings.label);
    switch (step.kind) {
      case "map":
        return map(batches, step.fn, rows);
      case "filter":
        return filter(batches, step.fn, rows);
      case "flatMap":
        return flatMap(batches, step.fn, rows);
      case "mapPartitions":
        return mapPartition(batches, (whole) => step.fn(whole, context.input.index), rows);
    }
  }, start);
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

function blamed(error: unknown, { name }: StepCounter, batch: readonly unknown[], index: number): unknown {
  return blameRow(error, { label: name, input: batch[index], place: locatorOf(batch)(index) });
}

async function* counted(batches: Batches, counter: StepCounter): AsyncGenerator<unknown[]> {
  for await (const batch of batches) {
    counter.add(batch.length);
    yield batch;
  }
}

async function* map(batches: Batches, fn: UserFunction, counter: StepCounter): AsyncGenerator<unknown[]> {
  for await (const batch of batches) {
    const results: unknown[] = [];
    try {
      for (let i = 0; i < batch.length; i++) {
        const result = fn(batch[i]);
        results.push(isPromiseLike(result) ? await settled(result) : result);
        counter.add(1);
      }
    } catch (error) {
      counter.addFailed(1);
      throw blamed(error, counter, batch, results.length);
    }
    yield located(results, locatorOf(batch));
  }
}

async function* filter(batches: Batches, fn: UserFunction, counter: StepCounter): AsyncGenerator<unknown[]> {
  for await (const batch of batches) {
    const kept: number[] = [];
    let i = 0;
    try {
      for (; i < batch.length; i++) {
        const result = fn(batch[i]);
        if (isPromiseLike(result) ? await settled(result) : result) kept.push(i);
        counter.add(1);
      }
    } catch (error) {
      counter.addFailed(1);
      throw blamed(error, counter, batch, i);
    }
    yield located(kept.map((i) => batch[i]), derived(locatorOf(batch), (index) => kept[index] as number));
  }
}

async function* flatMap(batches: Batches, fn: UserFunction, counter: StepCounter): AsyncGenerator<unknown[]> {
  for await (const batch of batches) {
    let [rows, sources]: [unknown[], number[]] = [[], []];
    const flush = () => {
      checkTask();
      const [full, own] = [rows, sources];
      [rows, sources] = [[], []];
      return located(full, derived(locatorOf(batch), (index) => own[index] as number));
    };
    let i = 0;
    const fills = (row: unknown) => (sources.push(i), rows.push(row) >= BATCH_ROWS);
    try {
      for (; i < batch.length; i++) {
        const returned = fn(batch[i]);
        const result = checkRows(isPromiseLike(returned) ? await settled(returned) : returned, "flatMap");
        if (Symbol.iterator in result) {
          for (const row of result) if (fills(row)) yield flush();
        } else for await (const row of result) if (fills(row)) yield flush();
        counter.add(1);
      }
    } catch (error) {
      counter.addFailed(1);
      throw blamed(error, counter, batch, i);
    }
    yield flush();
  }
}

async function* mapPartition(
  batches: Batches,
  fn: UserFunction,
  counter: StepCounter,
): AsyncGenerator<unknown[]> {
  const given = await collect(batches);
  const { length } = given;
  const result = checkRows(await settled(Promise.resolve(fn(given))), "mapPartitions");
  const rows: unknown[] = [];
  const flush = () => {
    checkTask();
    return rows.splice(0);
  };
  if (Symbol.iterator in result) {
    for (const row of result) if (rows.push(row) >= BATCH_ROWS) yield flush();
  } else for await (const row of result) if (rows.push(row) >= BATCH_ROWS) yield flush();
  counter.add(length);
  yield flush();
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
