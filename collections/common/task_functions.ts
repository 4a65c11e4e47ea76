/**
 * Makes the functions of a `tasks/tasks.ts` into delayed functions. Their code is not sent: each worker has
 * it in its own copy of the package. What a group of tasks shares, including the user's functions, is sent
 * once, as the values of a closure.
 */

import { bodyHash } from "../../client/functions/common/body_hash.ts";
import { type AnyFunction, ownBody } from "../../client/functions/function_source.ts";
import { placeholderFor } from "../../client/functions/bodies/known_bodies.ts";
import { closure } from "../../client/submit/closure.ts";
import { type Delayed, delayed, type Later } from "../../client/graph/delayed.ts";
import type { TaskOptions } from "../../client/options/task_options.ts";
import { VERSION } from "../../internal/versions.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import type * as tasks from "./tasks/tasks.ts";

/** The exports of a `tasks/tasks.ts`. */
type TaskExports<Tasks> = {
  [Name in keyof Tasks]: (shared: never, input: never, settings: never) => unknown;
};

/** What the tasks of one function share. */
export interface TaskGroup<Shared> {
  /** Prefix of the tasks' keys. */
  readonly name: string;
  /** What progress bars and the dashboard show. Default: `name`. */
  readonly label?: string;
  /** The function's first argument. */
  readonly shared: Shared;
  /** The function's third argument: JSON that does not change results, and so is in no key of a cache. */
  readonly settings?: unknown;
  readonly options?: TaskOptions;
}

/** Returns a function whose calls are delayed calls of one of `Tasks`. */
export type TaskFunctions<Tasks extends TaskExports<Tasks>> = <Name extends keyof Tasks & string>(
  exported: Name,
  group: TaskGroup<Parameters<Tasks[Name]>[0]>,
) => (input: Later<Parameters<Tasks[Name]>[1]>) => Delayed<Awaited<ReturnType<Tasks[Name]>>>;

/** Gives access to the exports of `tasks/tasks.ts` in `common/`, `bag/` or `table/`. */
export function taskFunctionsOf<Tasks extends TaskExports<Tasks>>(
  kind: "collection" | "bag" | "table",
): TaskFunctions<Tasks> {
  return (exported, { name, label = name, shared, settings, options }) => {
    const own = settings === undefined ? {} : { settings: JSON.stringify(settings) };
    const body = encodeMsgpack({ kind, name: exported, export: exported, version: VERSION, ...own });
    const run = placeholderFor({ hash: bodyHash(body), body, name: exported }) as (
      ...args: unknown[]
    ) => never;
    const call = Object.defineProperty((input: unknown) => run(shared, input), "name", { value: name });
    return delayed(labelled(closure({ run, shared }, call), label), options);
  };
}

/** The tasks that all collections have. */
export const commonTask: TaskFunctions<typeof tasks> = taskFunctionsOf("collection");

/**
 * Returns a placeholder for `fn` that is shown as `label`. Its values are serialized now, and not per task.
 */
export function labelled<F extends AnyFunction>(fn: F, label: string): F {
  const body = ownBody(fn, labelled);
  return placeholderFor({ ...body, labels: [[body.name, label]] }) as F;
}
