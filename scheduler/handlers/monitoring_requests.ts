/** Serves read-only observers of the scheduler: progress bars, cluster managers and state dumps. */

import type { Comm } from "../../comm/core/comm.ts";
import type { SchedulerIdentity } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { Feed } from "../../protocol/messages/requests/feed.ts";
import { type FeedHost, serveFeed } from "./feeds.ts";
import { identityForPython } from "../python/peer_adapter.ts";
import type { SchedulerEvent } from "../state/model/effects.ts";
import { WorkerStatusStreams } from "../streams/worker_status_streams.ts";

/** What observers need from their scheduler. */
export interface ObserverHost extends FeedHost {
  /** Describes the scheduler and at most `nWorkers` workers; -1 for all. */
  identity(nWorkers: number): SchedulerIdentity;
}

/** Serves feeds, worker status subscriptions and state dumps. */
export class MonitoringRequests {
  readonly #host: ObserverHost;
  readonly #workerStatus: WorkerStatusStreams;

  constructor(host: ObserverHost) {
    this.#host = host;
    this.#workerStatus = new WorkerStatusStreams(() => identityForPython(host.identity(-1), host.state));
  }

  /** Sends a periodic feed until the connection closes. */
  feed(request: Feed, comm: Comm, signal: AbortSignal): Promise<void> {
    return serveFeed(request, comm, signal, this.#host);
  }

  /** Reports workers that join and leave, until the connection closes. */
  serveWorkerStatus(comm: Comm, signal: AbortSignal): Promise<void> {
    return this.#workerStatus.serve(comm, signal);
  }

  /** Forwards worker arrivals and departures to subscribers. */
  onEvent(event: SchedulerEvent): void {
    if (event.event === "worker-added") this.#workerStatus.joined(event.worker);
    else if (event.event === "worker-removed") this.#workerStatus.left(event.worker);
  }

  /** Dumps the scheduler's state in Dask's format, without the fields named in `exclude`. */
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
      extensions: {}, // each extension has its own requests for reading its state
      ...this.#host.state.dump(exclude),
    };
    return Object.fromEntries(Object.entries(described).filter(([name]) => !exclude.includes(name)));
  }
}
