/**
 * Mirrors the tasks that Dask's Python scheduler keeps for a client: the keys that the client holds, and
 * their dependencies.
 */

import { StringMap } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Reference } from "../../protocol/messages/types/run_spec.ts";

interface SentTask {
  readonly key: Key;
  isWanted: boolean;
  inputs: readonly SentTask[] | undefined;
  dependents: Set<SentTask> | undefined;
}

/** Tracks the messages of one connection. It stores only tasks that have inputs, and those inputs. */
export class PythonSchedulerMirror {
  readonly #tasks = new StringMap<Key, SentTask>();

  /** Number of tasks. */
  get size(): number {
    return this.#tasks.size;
  }

  /** Records that a task was submitted. */
  add(key: Key, references: readonly Reference[]): void { // hot: per task
    if (references.length === 0) return this.want(key);
    const task = this.#taskOf(key);
    task.isWanted = true;
    task.inputs ??= references.map(([name]) => {
      const input = this.#taskOf(name);
      (input.dependents ??= new Set()).add(task);
      return input;
    });
  }

  /** Records that a key was requested. */
  want(key: Key): void {
    const task = this.#tasks.get(key);
    if (task !== undefined) task.isWanted = true;
  }

  /** Records that a key was released. */
  release(key: Key): void { // hot: per task
    const released = this.#tasks.get(key);
    if (released === undefined) return;
    released.isWanted = false;
    const stack = [released];
    for (let task = stack.pop(); task !== undefined; task = stack.pop()) {
      if (task.isWanted || (task.dependents?.size ?? 0) > 0) continue;
      this.#tasks.delete(task.key);
      for (const input of task.inputs ?? []) if (input.dependents?.delete(task)) stack.push(input);
    }
  }

  /** Returns the released keys among all direct and indirect dependents of `keys`. */
  releasedDependents(keys: readonly Key[]): Key[] {
    const reached = new Set(keys.flatMap((key) => [...this.#tasks.get(key)?.dependents ?? []]));
    for (const { dependents } of reached) for (const task of dependents ?? []) reached.add(task);
    return [...reached].filter(({ isWanted }) => !isWanted).map(({ key }) => key);
  }

  #taskOf(key: Key): SentTask {
    let task = this.#tasks.get(key);
    if (task === undefined) {
      this.#tasks.set(key, task = { key, isWanted: false, inputs: undefined, dependents: undefined });
    }
    return task;
  }
}
