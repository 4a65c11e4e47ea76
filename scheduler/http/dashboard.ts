/**
 * The dashboard's HTTP routes: static files, the stream of updates, and JSON for detail views. All viewers
 * get the same encoded updates, so ten viewers cost the scheduler hardly more than one.
 */

import { recentLines } from "../../runtime/config/logging.ts";
import { PAGE_FILES, type PageFile } from "./page/file_names.ts";
import { eventStream } from "../../comm/http/event_stream.ts";
import { healthRoutes } from "../../comm/http/services.ts";
import { json, type Route, type Routes } from "../../comm/http/listener.ts";
import { ttlCached } from "../../internal/async/ttl_cache.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { ConnectionInfo, SchedulerIdentity } from "../../protocol/messages/monitoring/cluster_info.ts";
import { isTaskOutputTopic } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { type DashboardOperation, dashboardOperation } from "./dashboard_operation.ts";
import { DashboardSnapshots, type SnapshotSource } from "./dashboard_snapshots.ts";
import type { ExtensionRequest } from "../state/model/extension_requests.ts";

/**
 * Milliseconds for which the task graph is cached. It is costly to build, as it can have thousands of tasks.
 */
const GRAPH_MS = 1500;
/** Maximum number of log lines, or of events per topic, that are shown. */
const LINES = 500;

/** What the dashboard needs from the scheduler. */
export interface DashboardHost extends SnapshotSource {
  /** Describes the scheduler and at most `nWorkers` workers; -1 for all. */
  identity(nWorkers: number): SchedulerIdentity;
  /** Returns why the scheduler is not ready for work; undefined if it is ready. */
  whyNotReady(): string | undefined;
  /** Lists the open connections. */
  links(): ConnectionInfo[];
  /** Returns the latest lines of a worker's log. */
  workerLog(worker: Address, signal: AbortSignal): Promise<unknown>;
}

/**
 * How much one task search counts against the HTTP rate limit. A search scans up to 100,000 keys, and five
 * searches per second take a few percent of the CPU.
 */
const SEARCH_COST = 40;

/** The dashboard of a scheduler. */
export interface SchedulerDashboard {
  /** The routes of the HTTP port, by path. */
  readonly routes: Routes;
  /** Serves the same routes to clients, except the endless stream of events. */
  readonly operation: DashboardOperation;
}

/** Starts recording the history that the dashboard shows, until the scheduler closes. */
export function startDashboard(scheduler: DashboardHost): SchedulerDashboard {
  const snapshots = new DashboardSnapshots(scheduler);
  const routes = { ...finiteRoutes(scheduler, snapshots), ...healthRoutes(() => scheduler.whyNotReady()) };
  const events: Route = {
    access: "observe",
    answer: ({ headers }, signal) =>
      eventStream(headers.get("last-event-id") ?? "", (position) => snapshots.after(position, signal)),
  };
  return { routes: { ...routes, "/events": events }, operation: dashboardOperation(routes, scheduler.clock) };
}

function finiteRoutes(scheduler: DashboardHost, snapshots: DashboardSnapshots): Routes {
  const graph = ttlCached(scheduler.clock, GRAPH_MS, async (signal) => {
    return JSON.stringify(await scheduler.request({ op: "task_graph" }, signal));
  });
  const ask = (request: (query: URLSearchParams) => ExtensionRequest): Route => ({
    access: "observe",
    answer: async ({ target }, signal) => json(await scheduler.request(request(queryOf(target)), signal)),
  });
  return {
    "/": file("status"),
    ...Object.fromEntries(PAGE_FILES.map((name) => [`/${name}`, file(name)])),
    "/dashboard/updates.json": {
      access: "observe",
      answer: async ({ query }, signal) => json(await snapshots.after(query.get("position") ?? "", signal)),
    },
    "/dashboard/graph.json": {
      access: "observe",
      answer: async () => new Response(await graph(), { headers: { "content-type": "application/json" } }),
    },
    "/dashboard/tasks.json": {
      ...ask((query) => ({
        op: "task_list",
        filter: {
          text: query.get("text") ?? "",
          state: query.get("state") ?? "",
          worker: query.get("worker") ?? "",
        },
      })),
      cost: SEARCH_COST,
    },
    "/dashboard/task.json": ask((query) => ({ op: "task_page", key: keyIn(query) })),
    // Errors and printed output can contain arguments and results, so they need more than `observe` access.
    "/dashboard/error.json": {
      ...ask((query) => ({ op: "task_error", key: keyIn(query) })),
      access: "submit",
    },
    "/dashboard/log.json": {
      access: "administer",
      answer: async ({ target }, signal) => {
        const worker = queryOf(target).get("worker") ?? "";
        return json(
          worker === ""
            ? recentLines("distributed.scheduler", LINES)
            : await scheduler.workerLog(worker as Address, signal),
        );
      },
    },
    "/dashboard/topics.json": {
      access: "observe",
      answer: async (_, signal) => {
        const events = await scheduler.request({ op: "events", topic: null }, signal) as object;
        const shown = Object.entries(events).filter(([topic]) => !isTaskOutputTopic(topic));
        return json(
          Object.fromEntries(shown.map(([topic, list]) => [topic, (list as unknown[]).slice(-LINES)])),
        );
      },
    },
    "/dashboard/links.json": {
      access: "observe",
      answer: () => json({ security: scheduler.identity(0).security ?? null, links: scheduler.links() }),
    },
  };
}

/** Returns the route of a static file. The files are loaded on the first request. */
function file(name: PageFile): Route {
  return {
    access: "observe",
    answer: async () => {
      const { pageFile } = await import("./page/files.ts");
      return pageFile(name);
    },
  };
}

function queryOf(target: string): URLSearchParams {
  return new URL(target, "http://localhost").searchParams;
}

function keyIn(query: URLSearchParams): Key {
  return (query.get("key") ?? "") as Key;
}
