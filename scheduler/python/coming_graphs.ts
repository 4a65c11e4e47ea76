/**
 * Graphs of Python clients whose tasks are still being made. A small graph is ready before a large one that
 * came earlier, and may take a Future of it that another client has passed on.
 *
 * @module
 */

import { TextMap, TextSet } from "../../internal/collections/text_map.ts";
import type { ClientId, Key } from "../../protocol/messages/types/common.ts";
import type { PickledGraph, PythonGraph } from "../../protocol/messages/types/python_graph.ts";

interface Coming {
  readonly client: ClientId;
  /** Grows with each graph. Graphs wait only for earlier ones, so never in a circle. */
  readonly number: number;
  readonly end: PromiseWithResolvers<void>;
}

/** The graphs that have come, and were neither delivered nor dropped. */
export class ComingGraphs {
  readonly #graphs = new Map<PickledGraph, Coming>();
  /** The first of them that has a Future of each key. */
  readonly #byKey = new TextMap<Key, Coming>();
  #count = 0;

  /** A graph has come. */
  add(client: ClientId, graph: PickledGraph): void {
    const coming = { client, number: this.#count++, end: Promise.withResolvers<void>() };
    this.#graphs.set(graph, coming);
    for (const key of graph.keys) if (!this.#byKey.has(key)) this.#byKey.set(key, coming);
  }

  /** A graph was delivered, or dropped. Idempotent. */
  delete(graph: PickledGraph): void {
    const coming = this.#graphs.get(graph);
    if (coming === undefined) return;
    this.#graphs.delete(graph);
    for (const key of graph.keys) if (this.#byKey.get(key) === coming) this.#byKey.delete(key);
    coming.end.resolve();
  }

  /** Returns the ends of other clients' earlier graphs that have a task which `made` takes and lacks. */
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
