/**
 * Combines the scheduler's HTTP routes: the dashboard, the info pages, and monitoring.
 *
 * @module
 */

import type { Routes } from "../../comm/http/listener.ts";
import { type DashboardHost, dashboardRoutes } from "./dashboard.ts";
import { infoRoutes, type InfoScheduler } from "./info_pages.ts";
import { type MonitoredScheduler, monitoringRoutes } from "./monitoring.ts";

/** What the HTTP routes need from the scheduler. */
export type HttpHost = InfoScheduler & MonitoredScheduler & DashboardHost;

/** Returns the HTTP routes by path. */
export function schedulerRoutes(scheduler: HttpHost): Routes {
  return { ...dashboardRoutes(scheduler), ...monitoringRoutes(scheduler), ...infoRoutes(scheduler) };
}
