/**
 * Runs tasks that use a cache. The scheduler sees an ordinary graph; each task decides here what it does:
 *
 * 1. If no task needs its result, it returns a marker at once.
 * 2. If the cache has its result, it returns that.
 * 3. Otherwise it calls its function, and stores the result before it finishes, unless that is incomplete.
 *
 * A task's inputs may have been skipped for an entry that is damaged, was deleted since, or is on another
 * worker's disk. The task then finds markers among its inputs, and has the scheduler run those again
 * (`scheduler/state/handlers/skipped_inputs.ts`). No function of the user is ever called with a marker.
 */

import { isolated } from "../../../../protocol/framing/payload_copies.ts";
import type {
  CachedBody,
  CachedCall,
  CachedTaskInfo,
  GraphRow,
} from "../../../../protocol/messages/functions/cached_tasks.ts";
import { deserializeValue, isIncomplete, serializeValue } from "../../../../protocol/values/serialize.ts";
import { CacheFolder } from "../../../../runtime/cache/cache_folder.ts";
import { type CurrentTask, currentTask } from "../../current_task.ts";
import { InputsSkipped } from "../../reschedule.ts";
import { valueAt } from "../../substitute_dependencies.ts";

/** Maximum number of skipped inputs in a report, to bound its size. The task's next run reports the rest. */
const REPORTED_MAX = 100_000;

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
  /** What this thread has learned about the cache, and the `SkipRule` under which it began to. */
  #known: { readonly rule: number; readonly tasks: NeededTasks } | undefined = undefined;

  constructor(body: CachedBody) {
    this.#body = body;
    this.#cache = new CacheFolder(body.folder);
  }

  /** Runs one task. The last of `args` is its {@linkcode CachedCall}. */
  async run(args: unknown[], { call, checkStop }: CachedRun): Promise<unknown> {
    const [fn, [entry, dependents], places] = args.pop() as CachedCall;
    const { skipped } = this.#body;
    const task = currentTask() as CurrentTask & CachedTaskInfo;
    const hit = (value: unknown) => {
      task.noteCacheHit();
      return value;
    };
    if (dependents !== null && !await this.#isNeededBy(dependents, task)) return hit(skipped);
    // deno-lint-ignore no-console -- the console of a task writes to the worker's log
    const stored = entry === null ? undefined : await this.#cache.read(entry, (text) => console.warn(text));
    if (stored !== undefined) return hit(deserializeValue(stored));
    const missing = places.flatMap((path, index) => valueAt(args, path) === skipped ? index : []);
    if (missing.length > 0) throw new InputsSkipped(missing.slice(0, REPORTED_MAX));
    checkStop();
    if (entry === null) return await call(fn, args);
    this.#cache.checkPermission("write"); // before the work is done
    const value = await call(fn, args);
    checkStop(); // a function that was told to stop may have returned a partial result
    if (isIncomplete(value)) return value;
    // Copy the result, because other code in this thread may change it while it is being written.
    const result = isolated(serializeValue(value, "result"));
    await this.#cache.write(entry, result);
    return deserializeValue(result);
  }

  async #isNeededBy(dependents: readonly number[], { skipRule = 0 }: CachedTaskInfo): Promise<boolean> {
    if (skipRule === "never") return true;
    if (this.#known === undefined || this.#known.rule < skipRule) {
      this.#known = {
        rule: skipRule,
        tasks: new NeededTasks(this.#body.rows, (key) => this.#cache.has(key)),
      };
    }
    return await this.#known.tasks.isNeededBy(dependents);
  }
}

/** The function of kind `cache-admin`: lists or clears a cache that the client may not be able to reach. */
export function administer(action: unknown, folder: unknown, name: unknown): Promise<unknown> {
  const cache = new CacheFolder(String(folder));
  const only = typeof name === "string" ? name : undefined;
  return action === "clear" ? cache.clear(only) : cache.list(only);
}

/**
 * Decides which tasks of a graph can be skipped. A result is needed if user code requested it, or if a needed
 * task without an entry takes it. Each entry is looked up once, and only on demand.
 */
class NeededTasks {
  readonly #rows: readonly GraphRow[];
  readonly #has: (entry: string) => Promise<boolean>;
  /** By row: whether the task's function must be called, so that the task needs its inputs. */
  readonly #runs = new Map<number, boolean>();

  /** @param has Whether the cache has an entry. */
  constructor(rows: readonly GraphRow[], has: (entry: string) => Promise<boolean>) {
    this.#rows = rows;
    this.#has = has;
  }

  /**
   * Whether one of these tasks needs its inputs. The search follows dependents without an entry until it
   * reaches a requested result. It uses an explicit stack, because chains can be very long.
   */
  async isNeededBy(dependents: readonly number[]): Promise<boolean> {
    const path = [{ row: -1, untried: dependents.values() }];
    for (let last = path.at(-1); last !== undefined; last = path.at(-1)) {
      const row = last.untried.next().value;
      if (row === undefined) {
        path.pop();
        if (path.length > 0) this.#runs.set(last.row, false);
        continue;
      }
      const [entry, next] = this.#rows[row] as GraphRow;
      if (!this.#runs.has(row)) {
        if (entry !== null && await this.#has(entry)) this.#runs.set(row, false);
        else if (next === null) this.#runs.set(row, true);
        else path.push({ row, untried: next.values() });
      }
      if (this.#runs.get(row) !== true) continue;
      for (const step of path.slice(1)) this.#runs.set(step.row, true);
      return true;
    }
    return false;
  }
}
