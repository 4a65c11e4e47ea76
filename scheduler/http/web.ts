/**
 * Combines the scheduler's HTTP routes: the dashboard, the info pages, and monitoring.
 *
 * @module
 */

import type { Routes } from "../../comm/http/http_side.ts";
import { dashboardRoutes, type PicturedScheduler } from "./dashboard.ts";
import { infoRoutes, type InfoScheduler } from "./info.ts";
import { type MonitoredScheduler, monitoringRoutes } from "./monitoring.ts";

/** What the HTTP routes need from the scheduler. */
export type ShownScheduler = InfoScheduler & MonitoredScheduler & PicturedScheduler;

/** Returns the HTTP routes by path. */
export function schedulerRoutes(scheduler: ShownScheduler): Routes {
  return { ...dashboardRoutes(scheduler), ...monitoringRoutes(scheduler), ...infoRoutes(scheduler) };
}
