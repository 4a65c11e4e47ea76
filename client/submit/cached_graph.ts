/**
 * Prepares a graph that uses a cache. Its tasks share one wrapper, which has the shape of the graph, so that
 * each task can find out on its worker whether it may be skipped.
 *
 * @module
 */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { permissionsFrom } from "../../protocol/messages/types/permissions.ts";
import type { Reference } from "../../protocol/messages/types/run_spec.ts";
import { sendActor } from "../../protocol/messages/requests/actor_handles.ts";
import { toInline } from "../../protocol/values/payload_kinds.ts";
import { serializeArguments } from "../../protocol/values/serialize.ts";
import { isFuture, stateOf } from "../futures/future.ts";
import { type Delayed, isDelayed, planOf } from "./delayed.ts";
import { type Handle, handlesIn } from "./find_dependencies.ts";
import { type GraphNode, graphNodes, type NodeHost } from "./graph_nodes.ts";
import type { TaskOptions } from "./task_options.ts";
import { type CachedTask, wrapperOf } from "../cache/cached_tasks.ts";
import { contentKeyOf } from "./content_keys.ts";

/** The tasks of a graph that have one content key. */
interface Row {
  readonly index: number;
  readonly contentKey: Key;
  /** Index of the function. */
  readonly fn: number;
  isStored: boolean;
  /** The rows of the tasks that take the result; `null` if the task can't be skipped. */
  dependents: Set<number> | null;
}

/**
 * Returns how the tasks of a graph use the cache in `folder`. Tasks without a content key are left out.
 *
 * @param options Default options for all tasks.
 * @throws {TypeError} If a task can't be sent.
 */
export function cachedGraph(
  host: NodeHost,
  wanted: readonly Delayed<unknown>[],
  options: TaskOptions,
  folder: string,
): ReadonlyMap<Delayed<unknown>, CachedTask> {
  const graph = new Rows();
  for (const node of graphNodes(host, wanted, options)) graph.add(node);
  for (const task of wanted) graph.require(task);
  const rows = Array.from(graph.byKey.values(), ({ contentKey, isStored, dependents }) => {
    return [isStored ? contentKey : null, dependents && [...dependents]] as const;
  });
  const skipped = `skipped-${host.platform.ids.token()}`;
  const wrapper = wrapperOf("cached graph", { folder, bodies: graph.bodies, rows, skipped });
  return new Map(Array.from(graph.byTask, ([task, { index, contentKey, fn, isStored, dependents }]) => {
    const scope = dependents !== null ? skipped : isStored ? folder : "";
    const row = rows[index] as CachedTask["row"];
    return [task, { wrapper, fn, contentKey, row, isInGraph: true, scope }];
  }));
}

class Rows {
  readonly byKey = new Map<Key, Row>();
  readonly byTask = new Map<Delayed<unknown>, Row>();
  readonly bodies: Uint8Array[] = [];
  /** Positions in `bodies`, by hash. */
  readonly #functions = new Map<string, number>();
  /** Tasks with a key that the user chose. Another task may already have that key on the cluster. */
  readonly #named = new Set<Handle>();

  /** Adds a task, after its inputs. */
  add(node: GraphNode): void {
    const { task, body, options } = node;
    const { args, handles } = handlesIn(node.call.args);
    const contentKey = this.#contentKeyOf(node, args, handles.map(({ handle }) => handle));
    if (contentKey === undefined) {
      for (const { handle } of handles) this.require(handle);
      return;
    }
    if (!this.#functions.has(body.hash)) this.#functions.set(body.hash, this.bodies.push(body.body) - 1);
    const fn = this.#functions.get(body.hash) as number;
    const row = this.byKey.get(contentKey) ??
      { index: this.byKey.size, contentKey, fn, isStored: false, dependents: new Set() };
    row.isStored ||= options.cache !== false;
    this.byKey.set(contentKey, row);
    this.byTask.set(task, row);
    for (const { handle } of handles) this.#rowOf(handle)?.dependents?.add(row.index);
    if (options.key === undefined) return;
    this.#named.add(task);
    this.require(task);
  }

  /** Notes that a task must have its real result. */
  require(task: Handle): void {
    const row = this.#rowOf(task);
    if (row !== undefined) row.dependents = null;
  }

  #rowOf(task: Handle): Row | undefined {
    return isDelayed(task) ? this.byTask.get(task) : undefined;
  }

  #contentKeyOf(node: GraphNode, args: readonly unknown[], handles: readonly Handle[]): Key | undefined {
    let hasActor = false;
    const serialized = serializeArguments(args, (object) => {
      const address = sendActor(object);
      hasActor ||= address !== undefined;
      return address;
    });
    if (!node.isPure || hasActor) return undefined;
    return contentKeyOf({
      fn: node.body,
      name: node.body.name,
      args: serialized instanceof Uint8Array ? serialized : toInline(serialized) ?? serialized,
      references: node.places.map((path): Reference => ["" as Key, ...path]),
      inputs: handles.map((handle) => {
        const plan = isDelayed(handle) ? planOf(handle) : handle;
        return isFuture(plan) ? stateOf(plan) : this.#named.has(handle) ? undefined : this.#rowOf(handle);
      }),
      permissions: JSON.stringify(permissionsFrom(node.options.permissions)) ?? "",
    });
  }
}
