/**
 * Chooses the Python workers that read graphs. If the first worker lacks a graph's modules, others try: in a
 * cluster with several kinds of workers, a module may be installed only where its tasks run.
 */

import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { FailedGraph, PickledGraph, PythonGraph } from "../../protocol/messages/types/python_graph.ts";
import type { GraphQueueHost } from "./graph_queue.ts";
import type { WorkerQueries } from "../state/views/worker_queries.ts";

/** Maximum number of workers that try one graph. Each starts a process for that, which delays the error. */
const READERS_MAX = 4;

/**
 * Returns the least busy Python worker that is not among `tried`. Running workers with a recent heartbeat are
 * preferred. Next come running workers whose heartbeat is late (a task may be holding Python's GIL), and last
 * paused or retiring workers. Only the four candidates that joined first are compared, and the earliest wins
 * a tie, because each worker that is chosen starts an extra process to read graphs.
 */
export function firstReader(
  workers: WorkerQueries,
  tried: ReadonlySet<Address>,
  now: number,
): Address | undefined {
  const left = workers.ofRuntime("python").filter(({ address }) => !tried.has(address));
  const running = left.filter(({ status }) => status === "running");
  const onTime = running.filter((ws) => !workers.isLate(ws, now));
  const candidates = ([onTime, running].find(({ length }) => length > 0) ?? left).slice(0, 4);
  return candidates.sort((left, right) => left.busy - right.busy)[0]?.address;
}

/**
 * Returns the Python worker that is most likely to have a module that the workers in `tried` lack: one that
 * the graph's tasks are restricted to (`names`), else one with other resources, else one on another host.
 */
export function otherReader(
  workers: WorkerQueries,
  tried: ReadonlySet<Address>,
  names: readonly string[],
): Address | undefined {
  const all = workers.ofRuntime("python");
  const failed = all.filter(({ address }) => tried.has(address));
  const left = all.filter(({ address }) => !tried.has(address));
  const named = workers.among(names);
  const kindOf = (resources: object) => Object.keys(resources).sort().join();
  const found = left.find((ws) => named.has(ws)) ??
    left.find((ws) => failed.every(({ resources }) => kindOf(resources) !== kindOf(ws.resources))) ??
    left.find((ws) => failed.every(({ host }) => host !== ws.host)) ?? left[0];
  return found?.address;
}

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
