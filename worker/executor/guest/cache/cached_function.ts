/**
 * Runs tasks that use a cache. The scheduler sees an ordinary graph; each task decides here what it does:
 *
 * 1. If no task needs its result, it returns a marker at once.
 * 2. If the cache has its result, it returns that.
 * 3. Otherwise it calls its function, and stores the result before it finishes.
 *
 * An entry may be damaged, or be deleted after the task's inputs were skipped. The task then finds markers
 * among its inputs and fails, and the client retries it (`client/cache/lost_entries.ts`). No function of the
 * user is ever called with a marker.
 *
 * @module
 */

import { DistributedError } from "../../../../internal/errors.ts";
import { isolated } from "../../../../protocol/framing/payload_copies.ts";
import {
  type CachedBody,
  type CachedCall,
  LOST_ENTRY_CODE,
} from "../../../../protocol/messages/types/cached_tasks.ts";
import { deserializeValue, serializeValue } from "../../../../protocol/values/serialize.ts";
import { CacheFolder } from "../../../../runtime/cache/cache_folder.ts";
import { currentTask } from "../../current_task.ts";
import { valueAt } from "../../substitute_dependencies.ts";
import { NeededTasks } from "./needed_tasks.ts";

/** What a cached task needs from its thread. */
export interface CachedRun {
  /** Calls the task's own function. */
  readonly call: (fn: number, args: unknown[]) => unknown;
  /** Throws if the task was cancelled or has timed out. */
  readonly checkStop: () => void;
}

/** The tasks that share one function body of kind `cached`. */
export class CachedTasks {
  readonly #body: CachedBody;
  readonly #cache: CacheFolder;
  #known: { readonly generation: string; readonly tasks: NeededTasks } | undefined = undefined;

  constructor(body: CachedBody) {
    this.#body = body;
    this.#cache = new CacheFolder(body.folder);
  }

  /** Runs one task. The last of `args` is its {@linkcode CachedCall}. */
  async run(args: unknown[], { call, checkStop }: CachedRun): Promise<unknown> {
    const [fn, [entry, dependents], places] = args.pop() as CachedCall;
    const { skipped } = this.#body;
    if (dependents !== null && !await this.#isNeededBy(dependents)) {
      return `${skipped}-${crypto.randomUUID()}`;
    }
    // deno-lint-ignore no-console -- the console of a task writes to the worker's log
    const stored = entry === null ? undefined : await this.#cache.read(entry, (text) => console.warn(text));
    if (stored !== undefined) return deserializeValue(stored);
    for (const [input, path] of places.entries()) {
      const marker = valueAt(args, path);
      if (typeof marker === "string" && marker.startsWith(skipped)) await this.#failForRetry(input, marker);
    }
    checkStop();
    if (entry === null) return await call(fn, args);
    this.#cache.checkPermission("write"); // before the work is done
    const value = await call(fn, args);
    checkStop(); // a function that was told to stop may have returned a partial result
    // Copy the result, because other code in this thread may change it while it is being written.
    const result = isolated(serializeValue(value, "result"));
    await this.#cache.write(entry, result);
    return deserializeValue(result);
  }

  async #isNeededBy(dependents: readonly number[]): Promise<boolean> {
    const generation = await this.#cache.generation();
    if (this.#known?.generation !== generation) {
      this.#known = { generation, tasks: new NeededTasks(this.#body.rows, (key) => this.#cache.has(key)) };
    }
    return await this.#known.tasks.isNeededBy(dependents);
  }

  async #failForRetry(input: number, marker: string): Promise<never> {
    await this.#cache.nextGeneration(); // otherwise threads would skip the inputs again
    const task = currentTask().key;
    const message = `The inputs of task "${task}" were skipped because of an entry in the cache ` +
      `"${this.#body.folder}", which this worker can't find. Check that all workers share the folder`;
    throw Object.assign(new DistributedError(LOST_ENTRY_CODE, message), { task, input, marker });
  }
}

/** The function of kind `cache-admin`: lists or clears a cache that the client may not be able to reach. */
export function administer(action: unknown, folder: unknown, name: unknown): Promise<unknown> {
  const cache = new CacheFolder(String(folder));
  const only = typeof name === "string" ? name : undefined;
  return action === "clear" ? cache.clear(only) : cache.list(only);
}
