/**
 * Results that tasks take as inputs. They are taken from the store when the executor gets the task, and held
 * until the task ends.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import type { Scope } from "../../internal/async/scope.ts";
import { KeyTable } from "../../internal/collections/key_table.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { Held, Store } from "../memory/store.ts";
import type { Execute } from "../state/instruction.ts";

/** Inputs of one task. */
export type Values = Held["values"];

const NONE: Values = [];

/** Inputs of the tasks that the executor has, or gets when the inputs are in memory. */
export class Operands {
  readonly #store: Store;
  readonly #scope: Scope;
  readonly #held = new KeyTable<Key, Held>();
  /** Tasks whose inputs are being read. */
  readonly #awaited = new TextMap<Key, Execute>();

  /** Takes inputs from `store`. `scope` owns the reads, and gets their errors. */
  constructor(store: Store, scope: Scope) {
    this.#store = store;
    this.#scope = scope;
  }

  /**
   * Returns the inputs of a task. If they have to be read first, it returns undefined and passes them to
   * `onRead` later, or undefined if one was lost; unless the task is withdrawn before.
   */
  take(execute: Execute, onRead: (values: Values | undefined) => void): Values | undefined { // hot: per task
    if (execute.dependencies.length === 0) return NONE;
    const taken = this.#store.take(execute.dependencies);
    if (!(taken instanceof Promise)) return this.#hold(execute, taken);
    this.#awaited.set(execute.key, execute);
    this.#scope.add(() => this.#await(execute, taken, onRead));
    return undefined;
  }

  async #await(
    execute: Execute,
    taken: Promise<Held>,
    onRead: (values: Values | undefined) => void,
  ): Promise<void> {
    const held = await taken;
    if (this.#awaited.get(execute.key) !== execute) return this.#giveBack(held);
    this.#awaited.delete(execute.key);
    if (held.values.length === execute.dependencies.length) return onRead(this.#hold(execute, held));
    this.#giveBack(held);
    onRead(undefined);
  }

  /** Releases inputs that no task has seen. */
  #giveBack(held: Held): void {
    for (const [, value] of held.values) this.#store.recycler?.noteDone(value);
    held[Symbol.dispose]();
  }

  #hold({ key, dependencies }: Execute, held: Held): Values {
    assert(!this.#held.has(key), () => `Task "${key}" holds its operands twice`);
    assert(held.values.length === dependencies.length, () => {
      const lacking = dependencies.filter((name) => !held.values.some(([found]) => found === name));
      return `Task "${key}" needs "${lacking.join(`", "`)}", which is not here`;
    });
    this.#held.set(key, held);
    return held.values;
  }

  /** Stops waiting for the inputs of a task. Returns the instruction that waited, if any. */
  withdraw(key: Key): Execute | undefined {
    const execute = this.#awaited.get(key);
    this.#awaited.delete(key);
    return execute;
  }

  /** The task has ended. */
  release(key: Key): void { // hot: per task
    const held = this.#held.get(key);
    if (held === undefined) return;
    this.#held.delete(key);
    held[Symbol.dispose]();
  }

  /** Stops all waits and releases all inputs. */
  clear(): void {
    this.#awaited.clear();
    for (const key of [...this.#held.keys()]) this.release(key);
  }
}
