/** Decodes JavaScript tasks that arrive through Dask's Python scheduler. Each carries its function's body. */

import { createHash } from "node:crypto";
import type { FunctionHash } from "../../protocol/messages/types/field_validators.ts";
import { type PackedTask, unpackTask } from "../../protocol/messages/types/opaque_deno_task.ts";
import { isNative, type NativeSpec, type OpaqueSpec } from "../../protocol/messages/types/run_spec.ts";
import { decodePickle } from "../../protocol/pickle/decode.ts";
import { plainFromPython } from "../../protocol/values/python/convert.ts";
import type { Executor } from "../executor/executor.ts";
import type { Assignment } from "../state/stimulus.ts";

/** Maximum number of functions that the executor keeps. */
const FUNCTIONS_MAX = 1000;

/** Registers the functions of incoming tasks with an executor, as an LRU cache. */
export class DaskTaskDecoder {
  readonly #executor: Pick<Executor, "addFunction" | "removeFunctions">;
  /** The functions that the executor has, least recently used first. */
  readonly #known = new Set<FunctionHash>();

  constructor(executor: Pick<Executor, "addFunction" | "removeFunctions">) {
    this.#executor = executor;
  }

  /**
   * Decodes a task, and registers its function with the executor.
   *
   * @throws {TypeError} If it is a Python task.
   */
  readonly read = (spec: OpaqueSpec): NativeSpec => { // hot: per task
    const { body, args, references } = unpacked(spec);
    const hash = createHash("sha256").update(body).digest("hex") as FunctionHash;
    if (!this.#known.delete(hash)) this.#executor.addFunction(hash, body);
    this.#known.add(hash);
    if (this.#known.size > FUNCTIONS_MAX) this.#forgetOldest();
    return [hash, args, references];
  };

  #forgetOldest(): void {
    for (const hash of this.#known) {
      this.#known.delete(hash);
      this.#executor.removeFunctions([hash]); // tasks already in the executor still run
      return;
    }
  }
}

/** Adds the references to a task from Dask's scheduler, because they say which ranges of inputs it takes. */
export function withReferences(task: Assignment): Assignment { // hot: per task
  if (isNative(task.run_spec)) return task;
  try {
    return { ...task, references: unpacked(task.run_spec).references };
  } catch {
    return { ...task, references: [] }; // it fails with this error when it is run
  }
}

const unpackedTasks = new WeakMap<OpaqueSpec, PackedTask>();

function unpacked(spec: OpaqueSpec): PackedTask {
  return unpackedTasks.getOrInsertComputed(spec, () => unpackTask(bytesIn(spec)));
}

function bytesIn({ header, frames }: OpaqueSpec): Uint8Array {
  const pickle = header["pickled-obj"];
  const value = pickle instanceof Uint8Array ? valueOf(pickle, frames) : undefined;
  if (value instanceof Uint8Array) return value;
  throw new TypeError(
    "This is a Python task, but this worker only runs JavaScript and TypeScript. Don't name this worker " +
      'in "workers"',
  );
}

function valueOf(pickle: Uint8Array, frames: readonly Uint8Array[]): unknown {
  try {
    return plainFromPython(decodePickle(pickle, frames), pickle.byteLength);
  } catch {
    return undefined; // the pickle holds a Python object, not plain data
  }
}
