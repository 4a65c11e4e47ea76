/**
 * Wraps the functions of tasks that use a cache. The client never reads the cache: the wrapper does that on
 * the worker (`worker/executor/guest/cache/cached_tasks.ts`).
 */

import type { CachedBody, GraphRow } from "../../protocol/messages/functions/cached_tasks.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { bodyHash } from "../functions/common/body_hash.ts";
import { joinLabels, labelOf } from "../functions/common/function_labels.ts";
import type { NamedFunctionBody } from "../functions/function_source.ts";
import type { FunctionBody } from "../state/stimulus.ts";

/** How one task uses a cache. */
export interface CachedTask {
  /** The function that is sent in place of the task's own. */
  readonly wrapper: FunctionBody;
  /** Index of the task's own function in the wrapper. */
  readonly fn: number;
  readonly contentKey: Key;
  readonly row: GraphRow;
  /** Whether the task's inputs may be skipped. */
  readonly isInGraph: boolean;
  /**
   * Hashed into the task's key. Tasks share a key only if they use the same cache, and a task that may be
   * skipped shares its key only with a task of an equal graph.
   */
  readonly scope: string;
}

/** Serializes a wrapper of `functions`. Workers show `name` in logs and profiles. */
export function wrapperOf(
  name: string,
  functions: readonly NamedFunctionBody[],
  { folder, ...fields }: Omit<CachedBody, "bodies">,
): FunctionBody {
  const body = encodeMsgpack({
    kind: "cached",
    name,
    folder,
    bodies: functions.map(({ body }) => body),
    ...fields,
  });
  const byName = Map.groupBy(functions.filter(({ labels }) => labels !== undefined), ({ name }) => name);
  const labels = Array.from(
    byName,
    ([name, same]) => [name, joinLabels([...new Set(same.map(labelOf))], ", ")] as const,
  );
  return { hash: bodyHash(body), body, labels: labels.length > 0 ? labels : undefined };
}

/** The latest wrapper of each function. */
const wrappers = new WeakMap<
  NamedFunctionBody,
  { readonly folder: string; readonly wrapper: FunctionBody }
>();

/** Returns how a task of `submit` or `map` uses the cache in `folder`. */
export function cachedTask(folder: string, fn: NamedFunctionBody, contentKey: Key): CachedTask {
  let known = wrappers.get(fn);
  if (known?.folder !== folder) {
    known = { folder, wrapper: wrapperOf(fn.name, [fn], { folder, rows: [], skipped: "" }) };
    wrappers.set(fn, known);
  }
  return {
    wrapper: known.wrapper,
    fn: 0,
    contentKey,
    row: [contentKey, null],
    isInGraph: false,
    scope: folder,
  };
}
