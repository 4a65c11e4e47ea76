/**
 * What a scheduler shows by HTTP: the dashboard, pages about workers and tasks, and what is for monitors.
 *
 * @module
 */

import type { Routes } from "../../comm/http/http_side.ts";
import { dashboardRoutes, type PicturedScheduler } from "./dashboard.ts";
import { infoRoutes, type InfoScheduler } from "./info.ts";
import { type MonitoredScheduler, monitoringRoutes } from "./monitoring.ts";

/** What is read for it. */
export type ShownScheduler = InfoScheduler & MonitoredScheduler & PicturedScheduler;

/** Returns the answers by path. */
export function schedulerRoutes(scheduler: ShownScheduler): Routes {
  return { ...dashboardRoutes(scheduler), ...monitoringRoutes(scheduler), ...infoRoutes(scheduler) };
}
