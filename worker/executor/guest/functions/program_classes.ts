/**
 * Gives each task the classes that its program has registered (`docs/internals/wire.md`, "Function bodies").
 * They are loaded before the task's arguments are decoded.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { decodeMsgpack } from "../../../../protocol/msgpack/msgpack.ts";
import {
  type Codec,
  findTaskClassesBy,
  type TaskClasses,
  type ValueType,
} from "../../../../protocol/values/clone/value_types.ts";
import { callingProgram, type Program } from "../programs/program.ts";
import type { Group, Part } from "./closure_function.ts";
import { FunctionLoadError } from "./function_load_error.ts";

/** Loads a function or class from its body. */
type LoadPart = (body: Uint8Array) => Promise<Part>;

const running = new AsyncLocalStorage<TaskClasses>();
/** The classes of the latest task that had any. */
let latest: TaskClasses | undefined;

/** The registered classes that one field `classes` describes. */
export class ProgramClasses {
  readonly #field: Uint8Array;
  readonly #loadPart: LoadPart;
  /**
   * The classes of each program that has this field, and the values of their outer variables if they have
   * any.
   */
  readonly #loaded = new WeakMap<
    Program,
    { readonly classes: TaskClasses; readonly group: Group | undefined }
  >();

  /** @param field The field `classes` of a function's body. */
  constructor(field: Uint8Array, loadPart: LoadPart) {
    this.#field = field;
    this.#loadPart = loadPart;
  }

  /**
   * Returns what `task` returns, or a promise of it if the classes must be loaded first.
   *
   * @param task Decodes the arguments of a task, and calls its function.
   * @param onChange Called first if an earlier task had other classes, and so may have decoded inputs
   * differently.
   */
  run(task: () => unknown, onChange?: () => void): unknown { // hot: per task
    const { classes, group } = this.#loaded.get(callingProgram()) ?? {};
    if (classes === undefined) return this.#load().then(() => this.run(task, onChange));
    if (classes !== latest) {
      latest = classes;
      onChange?.();
    }
    if (group === undefined) return running.run(classes, task);
    return running.run(classes, () => group.around(task));
  }

  /** Returns what `encode` returns. It serializes the result of a task that {@linkcode run} has run. */
  encoding<T>(encode: () => T): T { // hot: per task
    const loaded = this.#loaded.get(callingProgram());
    return loaded === undefined ? encode() : running.run(loaded.classes, encode);
  }

  async #load(): Promise<void> {
    const rows = decodeMsgpack(this.#field);
    if (!Array.isArray(rows) || !rows.every(isRow)) {
      throw new FunctionLoadError(`Cannot load a function: its field "classes" is damaged`);
    }
    const byName = new Map<string, ValueType>();
    let group: Group | undefined;
    for (const [name, ...bodies] of rows) {
      const parts = await Promise.all(bodies.map((body) => this.#loadPart(body)));
      const [Class, encode, decode] = parts.map(({ fn }) => fn);
      group ??= parts[0]?.group;
      const codec: Codec | undefined = encode === undefined || decode === undefined
        ? undefined
        : { encode, decode };
      byName.set(name, { name, Class: Class as ValueType["Class"], codec });
    }
    findTaskClassesBy(() => running.getStore());
    const byPrototype = new Map(byName.values().map((type) => [type.Class.prototype, type]));
    this.#loaded.getOrInsert(callingProgram(), {
      classes: { byName, byPrototype, field: this.#field },
      group,
    });
  }
}

function isRow(row: unknown): row is readonly [name: string, ...bodies: Uint8Array[]] {
  return Array.isArray(row) && (row.length === 2 || row.length === 4) && typeof row[0] === "string" &&
    row.slice(1).every((body) => body instanceof Uint8Array);
}
