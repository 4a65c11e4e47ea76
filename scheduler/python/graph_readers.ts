/**
 * Lets other workers read a graph whose modules the first worker lacks. In a cluster with several kinds of
 * workers, a module may be installed only where its tasks run.
 */

import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { FailedGraph, PickledGraph, PythonGraph } from "../../protocol/messages/types/python_graph.ts";
import type { GraphQueueHost } from "./graph_queue.ts";

/** Maximum number of workers that try one graph. Each starts a process for that, which delays the error. */
const READERS_MAX = 4;

/** What {@linkcode withOtherReaders} needs from its scheduler. */
export interface Readers extends Pick<GraphQueueHost, "materialise"> {
  /** Returns the next worker to try. `names` are the workers that the graph's tasks are restricted to. */
  otherReader(tried: ReadonlySet<Address>, names: readonly string[]): Address | undefined;
}

/** Returns a `materialise` that passes the graphs that a worker can't unpickle on to other workers. */
export function withOtherReaders(readers: Readers): GraphQueueHost["materialise"] {
  return async (graphs, first, signal) => {
    const results = [...await readers.materialise(graphs, first, signal)];
    const namesOf = (index: number) => wantedReaders(results[index]);
    const unread = results.keys().filter((index) => namesOf(index) !== undefined);
    for (let indexes of Map.groupBy(unread, (index) => JSON.stringify(namesOf(index))).values()) {
      const tried = new Set([first]);
      while (indexes[0] !== undefined && tried.size < READERS_MAX && !signal.aborted) {
        const worker = readers.otherReader(tried, namesOf(indexes[0]) ?? []);
        if (worker === undefined) break;
        tried.add(worker);
        // If this worker fails altogether, the error about the missing module remains the result.
        const again = await readers.materialise(indexes.map((i) => graphs[i] as PickledGraph), worker, signal)
          .catch(() => []);
        for (const [i, result] of again.entries()) results[indexes[i] as number] = result;
        indexes = indexes.filter((index) => namesOf(index) !== undefined);
      }
    }
    return results;
  };
}

function wantedReaders(result: PythonGraph | FailedGraph | undefined): readonly string[] | undefined {
  return result?.op === "failed-graph" ? result.tryWorkers : undefined;
}
