/**
 * Tracks the graphs of Python clients that are still being materialized. One client's small graph can be
 * ready before another client's earlier, larger graph. If the small graph depends on a Future of the large
 * one, it has to wait for it.
 */

import { StringMap, StringSet } from "../../internal/collections/string_map.ts";
import type { ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import type { PickledGraph, PythonGraph } from "../../protocol/messages/types/python_graph.ts";

interface PendingGraph {
  readonly client: ClientId;
  /** Arrival number. Graphs wait only for earlier graphs, so they can't deadlock. */
  readonly number: number;
  readonly end: PromiseWithResolvers<void>;
}

/** The graphs that have arrived, but were neither delivered to the state machine nor dropped. */
export class PendingGraphs {
  readonly #graphs = new Map<PickledGraph, PendingGraph>();
  /** For each output key, the first pending graph that has it. */
  readonly #byKey = new StringMap<Key, PendingGraph>();
  #count = 0;

  /** Adds a graph that has arrived. */
  add(client: ClientId, graph: PickledGraph): void {
    const pending = { client, number: this.#count++, end: Promise.withResolvers<void>() };
    this.#graphs.set(graph, pending);
    for (const key of graph.keys) if (!this.#byKey.has(key)) this.#byKey.set(key, pending);
  }

  /** Removes a graph that was delivered or dropped. Idempotent. */
  delete(graph: PickledGraph): void {
    const pending = this.#graphs.get(graph);
    if (pending === undefined) return;
    this.#graphs.delete(graph);
    for (const key of graph.keys) if (this.#byKey.get(key) === pending) this.#byKey.delete(key);
    pending.end.resolve();
  }

  /**
   * Returns one promise for each pending graph that `graph` must wait for. These are the earlier graphs of
   * other clients that define a key which `graph` needs but does not define itself. `made` is the
   * materialized form of `graph`.
   */
  neededBy(graph: PickledGraph, made: PythonGraph): Promise<void>[] {
    const own = this.#graphs.get(graph);
    if (own === undefined || this.#graphs.size === 1) return [];
    const needed = new Set<PendingGraph>();
    let defined: StringSet<Key> | undefined;
    const check = (key: Key) => {
      const other = this.#byKey.get(key);
      if (other === undefined || other.client === own.client || other.number > own.number) return;
      if (!(defined ??= new StringSet(made.rows.map(({ key }) => key))).has(key)) needed.add(other);
    };
    made.keys.forEach(check);
    for (const { dependencies } of made.rows) dependencies.forEach(check);
    return Array.from(needed, ({ end }) => end.promise);
  }
}
