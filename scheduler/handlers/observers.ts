/**
 * Serves those who only want to know what a scheduler does: progress bars, tools for clusters, dumps.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { SchedulerIdentity } from "../../protocol/messages/types/facts.ts";
import type { Feed } from "../../protocol/messages/requests/feed.ts";
import { type FeedHost, serveFeed } from "./feeds.ts";
import { forPython } from "../python/identity.ts";
import type { SchedulerEvent } from "../state/model/effects.ts";
import { WorkerStatusStreams } from "../streams/worker_status.ts";

/** What observers need from their scheduler. */
export interface ObserverHost extends FeedHost {
  /** Describes the scheduler and at most `nWorkers` workers; -1 for all. */
  identity(nWorkers: number): SchedulerIdentity;
}

/** The observers of a scheduler. */
export class Observers {
  readonly #host: ObserverHost;
  readonly #workerStatus: WorkerStatusStreams;

  constructor(host: ObserverHost) {
    this.#host = host;
    this.#workerStatus = new WorkerStatusStreams(() => forPython(host.identity(-1), host.state));
  }

  /** Tells of something from time to time, until the link ends. */
  feed(request: Feed, comm: Comm, signal: AbortSignal): Promise<void> {
    return serveFeed(request, comm, signal, this.#host);
  }

  /** Tells which workers join and leave, until the link ends. */
  tellWorkerStatus(comm: Comm, signal: AbortSignal): Promise<void> {
    return this.#workerStatus.serve(comm, signal);
  }

  /** Something happened. */
  onEvent(event: SchedulerEvent): void {
    if (event.event === "worker-added") this.#workerStatus.joined(event.worker);
    else if (event.event === "worker-removed") this.#workerStatus.left(event.worker);
  }

  /** Describes all that the scheduler knows, as Dask's does, without the fields of the names in `exclude`. */
  async describe(
    exclude: readonly string[],
    signal: AbortSignal,
  ): Promise<Readonly<Record<string, unknown>>> {
    const events = exclude.includes("events")
      ? {}
      : await this.#host.request({ op: "events", topic: null }, signal);
    const described = {
      ...this.#host.identity(0),
      status: "running",
      events,
      extensions: {}, // what they know can be asked for
      ...this.#host.state.dump(exclude),
    };
    return Object.fromEntries(Object.entries(described).filter(([name]) => !exclude.includes(name)));
  }
}
