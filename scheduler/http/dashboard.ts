/**
 * The dashboard's HTTP routes: static files, the stream of updates, and the data of views. All viewers get
 * the same encoded updates, so ten viewers cost the scheduler hardly more than one.
 */

import { PAGE_FILES, type PageFile } from "./page/file_names.ts";
import { eventStream } from "../../comm/http/event_stream.ts";
import { healthAnswers } from "../../comm/http/services.ts";
import { type Answer, json, type Routes, routesOf } from "../../comm/http/listener.ts";
import { type DashboardOperation, dashboardOperation } from "./dashboard_operation.ts";
import { DashboardSnapshots, type SnapshotSource } from "./dashboard_snapshots.ts";
import { viewRoutes, type ViewSource } from "./dashboard_views.ts";
import { PAGE_FILE, SCHEDULER_ROUTES } from "../../protocol/messages/requests/http_routes.ts";
import type { RouteGuard } from "../../comm/http/route_guard.ts";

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
export function startDashboard(scheduler: DashboardHost, guard: RouteGuard): SchedulerDashboard {
  const snapshots = new DashboardSnapshots(scheduler);
  const finite: Routes = {
    ...Object.fromEntries(PAGE_FILES.map((name) => [`/${name}`, { ...PAGE_FILE, answer: file(name) }])),
    ...routesOf(SCHEDULER_ROUTES, {
      "/": file("status"),
      "/dashboard/updates.json": async ({ query }, signal) =>
        json(await snapshots.after(query.get("position") ?? "", signal)),
      "/dashboard/latest.json": async (_, signal) => json(await snapshots.latest(signal)),
      ...healthAnswers(() => scheduler.whyNotReady()),
    }),
    ...viewRoutes(scheduler),
  };
  const streams = routesOf(SCHEDULER_ROUTES, {
    "/events": ({ headers }, signal) =>
      eventStream(headers.get("last-event-id") ?? "", (position) => snapshots.after(position, signal)),
    // Only a program's proxy announces its end. This status tells the browser not to ask again.
    "/ending": () => new Response(null, { status: 204 }),
  });
  return { routes: { ...finite, ...streams }, operation: dashboardOperation(finite, guard, scheduler.clock) };
}

/** Returns the handler of a static file. The files are loaded on the first request. */
function file(name: PageFile): Answer {
  return async () => {
    const { pageFile } = await import("./page/files.ts");
    return pageFile(name);
  };
}
