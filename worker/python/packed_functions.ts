/**
 * Reads the tasks that Dask's own scheduler sends. Each has the body of its function with it.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { FunctionHash } from "../../protocol/messages/types/common.ts";
import { unpackTask } from "../../protocol/messages/types/packed_task.ts";
import type { NativeSpec, OpaqueSpec } from "../../protocol/messages/types/run_spec.ts";
import { decodePickle } from "../../protocol/pickle/pickle.ts";
import { plainFromPython } from "../../protocol/values/python_values.ts";
import type { Executor } from "../executor/executor.ts";

/** Number of functions that threads keep compiled. */
const FUNCTIONS_MAX = 1000;

/** Gives functions to an executor, as tasks bring them. */
export class PackedFunctions {
  readonly #executor: Pick<Executor, "addFunction" | "removeFunctions">;
  /** The ones that the executor has, the latest used last. */
  readonly #known = new Set<FunctionHash>();

  constructor(executor: Pick<Executor, "addFunction" | "removeFunctions">) {
    this.#executor = executor;
  }

  /**
   * Returns a task that the executor can run now.
   *
   * @throws {Error} If the task is for workers of Python.
   */
  readonly read = (spec: OpaqueSpec): NativeSpec => { // hot: per task
    const { body, args, references } = unpackTask(bytesIn(spec));
    const hash = createHash("sha256").update(body).digest("hex") as FunctionHash;
    if (!this.#known.delete(hash)) this.#executor.addFunction(hash, body);
    this.#known.add(hash);
    if (this.#known.size > FUNCTIONS_MAX) this.#forgetOldest();
    return [hash, args, references];
  };

  #forgetOldest(): void {
    for (const hash of this.#known) {
      this.#known.delete(hash);
      this.#executor.removeFunctions([hash]); // tasks that were given to the executor still run
      return;
    }
  }
}

function bytesIn({ header, frames }: OpaqueSpec): Uint8Array {
  const pickle = header["pickled-obj"];
  const value = pickle instanceof Uint8Array ? valueOf(pickle, frames) : undefined;
  if (value instanceof Uint8Array) return value;
  throw new TypeError(
    "This worker runs functions of TypeScript, and the task is for workers of Python. Don't name this worker " +
      'in "workers"',
  );
}

function valueOf(pickle: Uint8Array, frames: readonly Uint8Array[]): unknown {
  try {
    return plainFromPython(decodePickle(pickle, frames), pickle.byteLength);
  } catch {
    return undefined; // an object of Python
  }
}
