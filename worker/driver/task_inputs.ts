/**
 * Pins the inputs of tasks, in memory or in files. Inputs are taken from the store when a task is sent to the
 * executor, and released when the task finishes.
 */

import { assert } from "../../internal/assert.ts";
import type { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { FilePayload } from "../../runtime/memory/file_frames.ts";
import type { Executor } from "../executor/executor.ts";
import type { Held, Store, Stored } from "../memory/store.ts";
import type { Execute } from "../state/instruction.ts";

/** Inputs of one task. */
export type Values = Held<Stored>["values"];

const NONE: Values = [];

/** Holds the inputs of the tasks that are in the executor, or that are waiting for a disk read. */
export class TaskInputs {
  readonly #store: Store;
  readonly #scope: AsyncTaskGroup;
  readonly #executor: Pick<Executor, "readsFiles">;
  readonly #held = new StringMap<Key, Held<Stored>>();
  /** Tasks whose inputs are being read from disk. */
  readonly #awaited = new StringMap<Key, Execute>();

  /**
   * Takes inputs from `store`. Disk reads run in `scope`, which receives their errors.
   *
   * @param executor Tells which tasks can read the store's files themselves.
   */
  constructor(store: Store, scope: AsyncTaskGroup, executor: Pick<Executor, "readsFiles">) {
    this.#executor = executor;
    this.#store = store;
    this.#scope = scope;
  }

  /**
   * Returns the inputs of a task if they are all in memory. Otherwise returns undefined, reads them from
   * disk, and calls `onRead` with them, or with undefined if one was lost. `onRead` is not called if the task
   * is withdrawn first.
   */
  take(execute: Execute, onRead: (values: Values | undefined) => void): Values | undefined { // hot: per task
    if (execute.dependencies.length === 0) return NONE;
    const { disk } = this.#store;
    const taken = disk !== undefined && this.#executor.readsFiles?.(execute.permissions) === true
      ? disk.takeInPlace(execute.dependencies)
      : this.#store.take(execute.dependencies);
    if (!(taken instanceof Promise)) return this.#hold(execute, taken);
    this.#awaited.set(execute.key, execute);
    this.#scope.add(() => this.#await(execute, taken, onRead));
    return undefined;
  }

  async #await(
    execute: Execute,
    taken: Promise<Held<Stored>>,
    onRead: (values: Values | undefined) => void,
  ): Promise<void> {
    const held = await taken;
    if (this.#awaited.get(execute.key) !== execute) return this.#releaseUnused(held);
    this.#awaited.delete(execute.key);
    if (held.values.length === execute.dependencies.length) return onRead(this.#hold(execute, held));
    this.#releaseUnused(held);
    onRead(undefined);
  }

  /** Releases inputs that were never passed to a task. */
  #releaseUnused(held: Held<Stored>): void {
    for (const [, value] of held.values) this.#store.recycler?.noteDone(value);
    held[Symbol.dispose]();
  }

  #hold({ key, dependencies }: Execute, held: Held<Stored>): Values {
    assert(!this.#held.has(key), () => `Task "${key}" acquired its inputs a second time`);
    assert(held.values.length === dependencies.length, () => {
      const missing = dependencies.filter((name) => !held.values.some(([found]) => found === name));
      return `Task "${key}" needs "${missing.join(`", "`)}", which this worker does not have`;
    });
    this.#held.set(key, held);
    return held.values;
  }

  /** Stops waiting for a task's inputs. Returns its `execute` instruction if it was waiting. */
  withdraw(key: Key): Execute | undefined {
    const execute = this.#awaited.get(key);
    this.#awaited.delete(key);
    return execute;
  }

  /**
   * If a task has inputs in files, checks them, and calls `onChecked` with whether all are intact. Those that
   * are not have been reported as lost by then. Returns false, and does nothing, if it has none.
   */
  verify(key: Key, onChecked: (areIntact: boolean) => void): boolean {
    const { disk } = this.#store;
    const values = this.#held.get(key)?.values ?? NONE;
    if (disk === undefined || !values.some(([, value]) => value instanceof FilePayload)) return false;
    return this.#scope.add(async () => onChecked(await disk.verify(values)));
  }

  /** Releases the inputs of a finished task. */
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
