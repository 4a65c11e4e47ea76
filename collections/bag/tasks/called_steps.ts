/** The steps whose calls go through a `Caller`: `mapBatches`, and any step with options. */

import { checkTask } from "../../common/tasks/checks.ts";
import { inBatches } from "../../common/tasks/pieces.ts";
import { batchPlace, located, locatorOf, type Place } from "../../formats/common/row_places.ts";
import { wrongArgument } from "../../../internal/errors.ts";
import { errorInfo, pickleError } from "../../../protocol/values/errors/remote_error.ts";
import { currentTask } from "../../../worker/executor/current_task.ts";
import { cleanStack } from "../../../worker/executor/guest/functions/stack_positions.ts";
import { Caller, type Outcome } from "./calls.ts";
import { hashOf } from "./keys.ts";
import type { Batches, FunctionStep, StepSettings } from "./pass.ts";
import type { PassContext } from "./pass_context.ts";
import { checkRows } from "./returned_rows.ts";
import type { RowCounter } from "../../common/tasks/row_counter.ts";
import { blameRow, bytesOf } from "./row_errors.ts";

/** The rows of one call: a batch, or a single row. */
interface Call {
  /** Position among the calls of the step. */
  readonly number: number;
  readonly rows: unknown[];
  readonly places: (Place | undefined)[];
}

/** What a step needs from its pass. */
export interface StepHost {
  /** Position of the step in the pass. */
  readonly position: number;
  readonly settings: StepSettings;
  readonly context: PassContext;
  readonly counter: RowCounter;
}

/** Returns the rows that a step makes, in order. With a limit, all calls of the partition overlap. */
export async function* calledStep(
  batches: Batches,
  step: FunctionStep,
  host: StepHost,
): AsyncGenerator<unknown[]> {
  const { settings: { label, handler }, counter } = host;
  const rows = counter.step(label);
  const isBatch = step.kind === "mapBatches";
  const fn = rowsFunction(step);
  using caller = new Caller(host.settings, () => counter.reportIfDue());

  const make = async (call: Call): Promise<Outcome<unknown[]>> => {
    const outcome = await caller.call(fn, isBatch ? [...call.rows] : call.rows[0], call.number);
    if (outcome.isDone) rows.add(call.rows.length);
    else rows.addFailed(call.rows.length);
    if (outcome.isDone || handler !== undefined) return outcome;
    throw blameRow(outcome.error, { label, input: outcome.input, place: placeOf(call) });
  };

  const groups = callsIn(batches, step.size ?? 1);
  if (caller.overlaps) {
    const calls = (await Array.fromAsync(groups)).flat();
    return yield* inBatches(rowsOf(calls, await allOrFirstError(calls.map(make), caller), isBatch, host));
  }
  for await (const calls of groups) {
    const outcomes: Outcome<unknown[]>[] = [];
    for (const call of calls) {
      outcomes.push(await make(call));
      checkTask();
    }
    yield* inBatches(rowsOf(calls, outcomes, isBatch, host));
  }
}

/** Returns a function that gives the rows which a step makes from one row or batch. */
function rowsFunction({ kind, fn }: FunctionStep): (input: unknown) => Promise<unknown[]> {
  if (kind === "map") return async (row) => [await fn(row)];
  if (kind === "filter") return async (row) => await fn(row) ? [row] : [];
  // An iterable is read within the call, because reading a generator is what runs it.
  return async (input) => {
    const rows = checkRows(await fn(input), kind);
    return Symbol.iterator in rows ? [...rows] : await Array.fromAsync(rows);
  };
}

/** Divides rows into calls of `size` rows. Yields about a batch's worth of calls at a time. */
async function* callsIn(batches: Batches, size: number): AsyncGenerator<Call[]> {
  let open: Call = { number: 0, rows: [], places: [] };
  for await (const batch of batches) {
    const [calls, locate] = [[] as Call[], locatorOf(batch)];
    for (let i = 0; i < batch.length; i++) {
      open.places.push(locate(i));
      if (open.rows.push(batch[i]) < size) continue;
      calls.push(open);
      open = { number: open.number + 1, rows: [], places: [] };
    }
    yield calls;
  }
  if (open.rows.length > 0) yield [open];
}

/** Like `Promise.all`, but at the first error it aborts the other calls, and waits for them to end. */
async function allOrFirstError<T>(calls: readonly Promise<T>[], caller: Caller): Promise<T[]> {
  try {
    return await Promise.all(calls);
  } catch (error) {
    caller.stop();
    await Promise.allSettled(calls);
    throw error;
  }
}

/** Concatenates the rows of calls, and notes the failed ones. */
function rowsOf(
  calls: readonly Call[],
  outcomes: readonly Outcome<unknown[]>[],
  isBatch: boolean,
  host: StepHost,
): unknown[] {
  const [rows, places]: [unknown[], (Place | undefined)[]] = [[], []];
  outcomes.forEach((outcome, i) => {
    const call = calls[i] as Call;
    if (!outcome.isDone) {
      return noteFailure(call, isBatch ? outcome.input as unknown[] : [outcome.input], outcome.error, host);
    }
    const place = placeOf(call);
    for (const row of outcome.value) {
      rows.push(row);
      places.push(place);
    }
  });
  return located(rows, (index) => places[index]);
}

function placeOf({ places: [first], rows }: Call): Place | undefined {
  return first === undefined || rows.length === 1 ? first : batchPlace(first);
}

function noteFailure(call: Call, rows: readonly unknown[], thrown: unknown, host: StepHost): void {
  const { key } = currentTask();
  const [id, handler] = [`${host.position} ${call.number}`, host.settings.handler as string];
  const error = pickleError(thrown, cleanStack);
  const failures = rows.map((row, i) =>
    [`${key} ${id} ${i}`, {
      handler,
      key,
      error,
      row: bytesOf(row) ?? refuseRow(thrown, host.settings.label, call.places[i]),
      place: call.places[i],
    }] as const
  );
  host.context.note({ failures: Object.fromEntries(failures), omissions: hashOf(id) });
}

function refuseRow(cause: unknown, label: string, place: Place | undefined): never {
  const error = wrongArgument(
    `A row has failed, and onFailedRow can't get it because it can't be serialized. Register its class, or use ` +
      `plain data. Its error is: ${errorInfo(cause).message}`,
  );
  throw blameRow(Object.assign(error, { cause }), { label, input: undefined, place });
}
