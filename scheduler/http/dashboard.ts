/**
 * The dashboard's HTTP routes: static files, the stream of updates, and the data of views. All viewers get
 * the same encoded updates, so ten viewers cost the scheduler hardly more than one.
 */

import { PAGE_FILES, type PageFile } from "./page/file_names.ts";
import { eventStream } from "../../comm/http/event_stream.ts";
import { healthRoutes } from "../../comm/http/services.ts";
import { json, type Route, type Routes } from "../../comm/http/listener.ts";
import { type DashboardOperation, dashboardOperation } from "./dashboard_operation.ts";
import { DashboardSnapshots, type SnapshotSource } from "./dashboard_snapshots.ts";
import { SCAN_COST, viewRoutes, type ViewSource } from "./dashboard_views.ts";

/** What the dashboard needs from the scheduler. */
export interface DashboardHost extends ViewSource, Pick<SnapshotSource, "closing"> {
  /** Returns why the scheduler is not ready for work; undefined if it is ready. */
  whyNotReady(): string | undefined;
}

/** The dashboard of a scheduler. */
export interface SchedulerDashboard {
  /** The routes of the HTTP port, by path. */
  readonly routes: Routes;
  /** Serves the same routes to clients, except the endless streams of events. */
  readonly operation: DashboardOperation;
}

/** Starts recording the history that the dashboard shows, until the scheduler closes. */
export function startDashboard(scheduler: DashboardHost): SchedulerDashboard {
  const snapshots = new DashboardSnapshots(scheduler);
  const finite: Routes = {
    "/": file("status"),
    ...Object.fromEntries(PAGE_FILES.map((name) => [`/${name}`, file(name)])),
    "/dashboard/updates.json": {
      access: "observe",
      answer: async ({ query }, signal) => json(await snapshots.after(query.get("position") ?? "", signal)),
    },
    "/dashboard/latest.json": {
      access: "observe",
      cost: SCAN_COST,
      answer: async (_, signal) => json(await snapshots.latest(signal)),
    },
    ...viewRoutes(scheduler),
    ...healthRoutes(() => scheduler.whyNotReady()),
  };
  const streams: Routes = {
    "/events": {
      access: "observe",
      answer: ({ headers }, signal) =>
        eventStream(headers.get("last-event-id") ?? "", (position) => snapshots.after(position, signal)),
    },
    // Only a program's proxy announces its end. This status tells the browser not to ask again.
    "/ending": { access: "observe", answer: () => new Response(null, { status: 204 }) },
  };
  return { routes: { ...finite, ...streams }, operation: dashboardOperation(finite, scheduler.clock) };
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
