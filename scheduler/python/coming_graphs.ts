/**
 * Tracks the graphs of Python clients that are still being materialized. A small graph can be ready before an
 * earlier large one, but may depend on one of its Futures that another client passed on.
 *
 * @module
 */

import { TextMap, TextSet } from "../../internal/collections/text_map.ts";
import type { ClientId, Key } from "../../protocol/messages/types/common.ts";
import type { PickledGraph, PythonGraph } from "../../protocol/messages/types/python_graph.ts";

interface Coming {
  readonly client: ClientId;
  /** Arrival number. Graphs wait only for earlier graphs, so they can't deadlock. */
  readonly number: number;
  readonly end: PromiseWithResolvers<void>;
}

/** The graphs that have arrived, but were neither delivered to the state machine nor dropped. */
export class ComingGraphs {
  readonly #graphs = new Map<PickledGraph, Coming>();
  /** For each output key, the first pending graph that has it. */
  readonly #byKey = new TextMap<Key, Coming>();
  #count = 0;

  /** Adds a graph that has arrived. */
  add(client: ClientId, graph: PickledGraph): void {
    const coming = { client, number: this.#count++, end: Promise.withResolvers<void>() };
    this.#graphs.set(graph, coming);
    for (const key of graph.keys) if (!this.#byKey.has(key)) this.#byKey.set(key, coming);
  }

  /** Removes a graph that was delivered or dropped. Idempotent. */
  delete(graph: PickledGraph): void {
    const coming = this.#graphs.get(graph);
    if (coming === undefined) return;
    this.#graphs.delete(graph);
    for (const key of graph.keys) if (this.#byKey.get(key) === coming) this.#byKey.delete(key);
    coming.end.resolve();
  }

  /**
   * Returns a promise for each earlier pending graph of another client that defines a key which `made` needs
   * but does not define.
   */
  neededBy(graph: PickledGraph, made: PythonGraph): Promise<void>[] {
    const own = this.#graphs.get(graph);
    if (own === undefined || this.#graphs.size === 1) return [];
    const needed = new Set<Coming>();
    let brought: TextSet<Key> | undefined;
    const look = (key: Key) => {
      const other = this.#byKey.get(key);
      if (other === undefined || other.client === own.client || other.number > own.number) return;
      if (!(brought ??= new TextSet(made.rows.map(({ key }) => key))).has(key)) needed.add(other);
    };
    made.keys.forEach(look);
    for (const { dependencies } of made.rows) dependencies.forEach(look);
    return Array.from(needed, ({ end }) => end.promise);
  }
}
