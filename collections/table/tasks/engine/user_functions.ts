/**
 * Lets SQL call the functions of `derive`. A function can't be removed from a database, so there is one for
 * each type of result. Its first argument says which of the running task's functions to call.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { createHash } from "node:crypto";
import { checkTask } from "../../../common/tasks/checks.ts";
import { quoted } from "../../../formats/common/reader.ts";
import { BadRowError } from "../../../formats/common/writer.ts";
import { isPromiseLike } from "../../../../internal/async/promise_like.ts";
import { wrongArgument } from "../../../../internal/errors.ts";
import { ADD_TO_CHECKSUM } from "../common/comparison.ts";
import type { Call, Derived } from "../common/contract.ts";
import { RESERVED } from "../common/sql_text.ts";
import type { Chunk, Vector } from "./duckdb.ts";
import type { Session } from "./session.ts";
import { toDuckDb } from "./to_duckdb.ts";
import { toJavaScript } from "./to_javascript.ts";

/** Computes the results of a batch of calls. */
type Batched = (input: Chunk, output: Vector) => void;

/** The functions of the running task, by id. */
const active = new Map<unknown, Batched>();

/** Returns the SQL of a call. */
export function callText({ id, column: { type } }: Call, inputs: readonly string[]): string {
  return `${nameFor(type)}(${[id, ...inputs].join(", ")})::${type}`;
}

/**
 * Calls `run` while SQL can call `functions`. If one of them throws, so does this, with the same error.
 * Returns the result of `run`, and the sum of the hashes that SQL has passed to `ADD_TO_CHECKSUM`.
 */
export async function withFunctions<T>(
  session: Session,
  functions: readonly Derived[],
  run: () => Promise<T>,
): Promise<[result: T, checksum: number]> {
  // DuckDB calls back outside of the task, where `currentTask()` would not find it.
  const inTask = AsyncLocalStorage.snapshot();
  let failure: { readonly error: unknown } | undefined;
  let checksum = 0;
  try {
    if (functions.length > 0) await session.define(ADD_TO_CHECKSUM.name, ["INTEGER"], "BOOLEAN", dispatch);
    active.set(ADD_TO_CHECKSUM.id, (input, output) => {
      const hashes = input.getColumnVector(1);
      for (let row = 0, { rowCount } = input; row < rowCount; row++) { // hot: per row
        checksum = (checksum + (hashes.getItem(row) as number)) | 0;
        output.setItem(row, true);
      }
      output.flush();
    });
    for (const derived of functions) {
      await session.define(nameFor(derived.column.type), ["INTEGER"], derived.column.type, dispatch);
      const call = await batched(session, derived);
      active.set(derived.id, (input, output) => {
        try {
          inTask(call, input, output);
        } catch (error) {
          failure = { error };
          throw new Error("A function of derive has failed");
        }
      });
    }
    return [await run(), checksum];
  } catch (error) {
    throw failure === undefined ? error : failure.error;
  } finally {
    active.clear();
  }
}

function dispatch(input: Chunk, output: Vector): void {
  if (input.rowCount > 0) (active.get(input.getColumnVector(0).getItem(0)) as Batched)(input, output);
}

async function batched(
  session: Session,
  { column: { name }, inputTypes, inputForms, type, fn }: Derived,
): Promise<Batched> {
  const { duckdb } = session;
  const converters = (await session.typesOf(inputTypes)).map((type, i) =>
    toJavaScript(duckdb, name, type, inputForms[i])
  );
  const convertResult = toDuckDb(duckdb, name, type);
  const resultOf = (result: unknown): unknown => {
    try {
      if (!isPromiseLike(result)) return convertResult(result);
    } catch (cause) {
      if (!(cause instanceof BadRowError)) throw cause;
      throw wrongArgument(`Table.derive: ${cause.message}`, { cause });
    }
    result.then(undefined, () => {});
    throw wrongArgument(
      `Table.derive: the function for ${quoted(name)} must be synchronous. For others, use toBag().map(fn)`,
    );
  };
  return (input, output) => {
    checkTask();
    const vectors = converters.map((_, i) => input.getColumnVector(i + 1));
    for (let row = 0, { rowCount } = input; row < rowCount; row++) { // hot: per row
      const values = converters.map((convert, i) => convert(vectors[i]?.getItem(row)));
      output.setItem(row, resultOf(fn(...values as never[])));
    }
    output.flush();
  };
}

function nameFor(type: string): string {
  return `${RESERVED}derive_${createHash("sha256").update(type).digest("hex").slice(0, 32)}`;
}
