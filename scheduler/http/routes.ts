/** Combines the scheduler's HTTP routes besides the dashboard: the info pages, and monitoring. */

import type { Routes } from "../../comm/http/listener.ts";
import { infoRoutes, type InfoScheduler } from "./info_pages.ts";
import { type MonitoredScheduler, monitoringRoutes } from "./monitoring.ts";

/** What the HTTP routes need from the scheduler. */
export type HttpHost = InfoScheduler & MonitoredScheduler;

/** Returns the HTTP routes by path. */
export function schedulerRoutes(scheduler: HttpHost): Routes {
  return { ...monitoringRoutes(scheduler), ...infoRoutes(scheduler) };
}
