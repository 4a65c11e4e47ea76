/**
 * Prepares a graph that uses a cache. Its tasks share one wrapper, which has the shape of the graph, so that
 * each task can find out on its worker whether it may be skipped.
 */

import type { NamedFunctionBody } from "../functions/function_source.ts";
import { CACHED_GRAPH } from "../../protocol/messages/functions/cached_tasks.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Reference } from "../../protocol/messages/types/run_spec.ts";
import { isFuture, stateOf } from "../futures/future.ts";
import { type Delayed, type Handle, heldState, isDelayed, planOf } from "./delayed.ts";
import { type GraphNode, graphNodes, type NodeHost } from "./graph_nodes.ts";
import type { KeyState } from "../state/key_state.ts";
import { permissionsOf, type TaskOptions } from "../options/task_options.ts";
import { type CachedTask, wrapperOf } from "../cache/cached_tasks.ts";
import { contentKeyOf, pureNotStated } from "../submit/content_keys.ts";
import { scopedToken } from "../submit/tokenize.ts";

/** The tasks of a graph that have one content key. */
interface Row {
  readonly index: number;
  readonly contentKey: Key;
  isStored: boolean;
  /** The rows of the tasks that take the result; `null` if the task can't be skipped. */
  dependents: Set<number> | null;
}

/** How a graph uses a cache. */
export interface CachedGraph {
  /** Tasks without a content key are left out. */
  readonly tasks: ReadonlyMap<Delayed<unknown>, CachedTask>;
  /** Keys of the inputs that are not submitted with the graph; none if no task can be skipped. */
  readonly inputs: Iterable<Key>;
}

/**
 * Returns how a graph uses the cache in `folder`.
 *
 * @param options Default options for all tasks.
 * @throws {TypeError} If a task can't be sent, or `pure` is not stated for it or its inputs.
 */
export function cachedGraph(
  host: NodeHost,
  wanted: readonly Delayed<unknown>[],
  options: TaskOptions,
  folder: string,
): CachedGraph {
  const graph = new Rows(host);
  for (const node of graphNodes(host, wanted, options)) graph.add(node);
  for (const task of wanted) graph.require(task);
  const rows = Array.from(graph.byKey.values(), ({ contentKey, isStored, dependents }) => {
    return [isStored ? contentKey : null, dependents && [...dependents]] as const;
  });
  // Equal graphs have the same marker, so that they can share tasks. No result can contain it by accident.
  const skipped = `skipped-${
    scopedToken(JSON.stringify(rows), JSON.stringify([folder, ...graph.byKey.keys()]))
  }`;
  const nonce = host.platform.ids.token();
  const wrapper = wrapperOf(CACHED_GRAPH, graph.bodies, { folder, rows, skipped, nonce });
  const tasks = new Map(
    Array.from(graph.byTask, ([task, { row: { index, contentKey, isStored, dependents }, fn }]) => {
      const scope = dependents !== null ? skipped : isStored ? folder : "";
      const row = rows[index] as CachedTask["row"];
      return [task, { wrapper, fn, contentKey, row, isInGraph: true, scope }];
    }),
  );
  return { tasks, inputs: rows.some(([, dependents]) => dependents !== null) ? graph.inputs : [] };
}

class Rows {
  readonly byKey = new Map<Key, Row>();
  /** With the index of each task's function. Those of one row may differ in their settings. */
  readonly byTask = new Map<Delayed<unknown>, { readonly row: Row; readonly fn: number }>();
  readonly bodies: NamedFunctionBody[] = [];
  /** Keys of the Futures that the rows take. */
  readonly inputs = new Set<Key>();
  /** Positions in `bodies`, by hash. */
  readonly #functions = new Map<string, number>();
  /** Tasks with a key that the user chose. They may share the task of a caller that is not pure. */
  readonly #named = new Set<Handle>();
  readonly #unstated = new Set<Handle>();
  readonly #host: NodeHost;

  constructor(host: NodeHost) {
    this.#host = host;
  }

  /** Adds a task, after its inputs. */
  add(node: GraphNode): void {
    const { task, body, options, call: { handles } } = node;
    this.#checkPureIsStated(node);
    const contentKey = this.#contentKeyOf(node);
    if (contentKey === undefined) {
      for (const { handle } of handles) this.require(handle);
      return;
    }
    if (!this.#functions.has(body.hash)) this.#functions.set(body.hash, this.bodies.push(body) - 1);
    const fn = this.#functions.get(body.hash) as number;
    const row = this.byKey.get(contentKey) ??
      { index: this.byKey.size, contentKey, isStored: false, dependents: new Set() };
    row.isStored ||= options.cache !== false;
    this.byKey.set(contentKey, row);
    this.byTask.set(task, { row, fn });
    for (const { handle } of handles) {
      const held = this.#heldState(handle);
      if (held === undefined) this.#rowOf(handle)?.dependents?.add(row.index);
      else this.inputs.add(held.key);
    }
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
    return isDelayed(task) ? this.byTask.get(task)?.row : undefined;
  }

  /** Refuses a graph before any of its tasks is submitted. */
  #checkPureIsStated({ task, call, options: { pure, cache } }: GraphNode): void {
    const isUnstated = (input: Handle) => this.#unstated.has(input) || this.#heldState(input)?.isPureUnstated;
    const input = pure ? call.handles.find(({ handle }) => isUnstated(handle))?.handle : undefined;
    if (pure !== undefined && input === undefined) return;
    if (cache !== false) throw pureNotStated(`"${task.name}"`, isFuture(input) ? input.key : input?.name);
    this.#unstated.add(task);
  }

  /** Returns the state of an input that is not submitted with the graph. */
  #heldState(input: Handle): KeyState | undefined {
    const plan = isDelayed(input) ? planOf(input) : input;
    return isFuture(plan) ? stateOf(plan) : heldState(this.#host, plan);
  }

  #contentKeyOf(node: GraphNode): Key | undefined {
    const { args, handles } = node.call;
    if (!node.isPure || args.hasActor) return undefined;
    return contentKeyOf({
      fn: node.body,
      name: node.body.name,
      args: args.payload,
      references: node.places.map((path): Reference => ["" as Key, ...path]),
      inputs: handles.map(({ handle }) =>
        this.#heldState(handle) ?? (this.#named.has(handle) ? undefined : this.#rowOf(handle))
      ),
      permissions: JSON.stringify(permissionsOf(node.options)) ?? "",
    });
  }
}
