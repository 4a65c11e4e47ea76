/**
 * The tables of the HTTP routes of schedulers and workers. Each route names the operation that it performs,
 * or whose data it shows, and is refused whenever that operation would be (`comm/http/route_guard.ts`). What
 * has no operation of its own belongs to `dashboard`.
 */

import type { Operation } from "../types/operation_table.ts";
import { SCHEDULER_OPERATIONS as SCHEDULER } from "./scheduler_operations.ts";
import { WORKER_OPERATIONS as WORKER } from "./worker_operations.ts";

/** The name of an operation, and who may use it. */
export type GuardedOperation = Pick<Operation, "op" | "access">;

/** A row of a table of routes. */
export interface RouteRow {
  /** The operation whose rights and whose entry in `blocked-handlers` apply. */
  readonly operation: GuardedOperation;
  /** Method. HEAD is answered as GET. Default: GET. */
  readonly method?: "GET" | "POST" | "any";
  /** Cost for rate limiting, as a multiple of an ordinary request. Default: 1. */
  readonly cost?: number;
}

/**
 * Rows by path, without the prefix. A path may contain one `*`, which matches anything; if several such paths
 * match, the longest wins.
 */
export type RouteTable = Readonly<Record<string, RouteRow>>;

/**
 * How much a request that scans many tasks counts against the HTTP rate limit. A search compares up to
 * 100,000 keys, and five searches per second take a few percent of the CPU.
 */
const SCAN_COST = 40;

/** The row of each of the dashboard's static files. */
export const PAGE_FILE: RouteRow = { operation: SCHEDULER.dashboard };

/** The routes of a scheduler, besides those of {@linkcode PAGE_FILE}. */
export const SCHEDULER_ROUTES = {
  "/health": { operation: SCHEDULER.identity },
  "/health/ready": { operation: SCHEDULER.identity },
  "/metrics": { operation: SCHEDULER.get_task_prefix_states },
  "/json/index.html": { operation: SCHEDULER.identity },
  "/json/identity.json": { operation: SCHEDULER.identity },
  "/json/counts.json": { operation: SCHEDULER.get_task_prefix_states },
  "/api/v1": { operation: SCHEDULER.identity },
  "/api/v1/get_workers": { operation: SCHEDULER.identity },
  "/api/v1/adaptive_target": { operation: SCHEDULER.adaptive_target },
  "/api/v1/check_idle": { operation: SCHEDULER.check_idle },
  "/api/v1/retire_workers": { operation: SCHEDULER.retire_workers, method: "POST" },

  "/info": { operation: SCHEDULER.identity },
  "/info.css": { operation: SCHEDULER.identity },
  "/info/main/workers.html": { operation: SCHEDULER.identity },
  "/info/main/exceptions.html": { operation: SCHEDULER.explain_failure },
  "/info/main/logs.html": { operation: SCHEDULER.get_logs },
  "/info/worker/*.html": { operation: SCHEDULER.has_what },
  "/info/logs/*.html": { operation: SCHEDULER.worker_logs },
  "/info/task/*.html": { operation: SCHEDULER.get_story },
  "/info/call-stacks/*.html": { operation: SCHEDULER.call_stack },
  "/info/call-stack/*.html": { operation: SCHEDULER.call_stack },

  "/": PAGE_FILE,
  "/events": { operation: SCHEDULER.dashboard },
  "/ending": { operation: SCHEDULER.dashboard },
  "/dashboard/updates.json": { operation: SCHEDULER.dashboard },
  "/dashboard/latest.json": { operation: SCHEDULER.dashboard, cost: SCAN_COST },
  "/dashboard/graph.json": { operation: SCHEDULER.dashboard },
  "/dashboard/jobs.json": { operation: SCHEDULER.list_jobs },
  "/dashboard/job.json": { operation: SCHEDULER.get_job },
  "/dashboard/output.json": { operation: SCHEDULER.get_job_output },
  "/dashboard/tasks.json": { operation: SCHEDULER.dashboard, cost: SCAN_COST },
  "/dashboard/task.json": { operation: SCHEDULER.explain },
  "/dashboard/error.json": { operation: SCHEDULER.explain_failure },
  // A preview starts a thread on a worker.
  "/dashboard/input.json": { operation: SCHEDULER.explain_failure, cost: SCAN_COST },
  // Sampling slows tasks down, so a link on another site must not start it.
  "/dashboard/profile.json": { operation: SCHEDULER.profile_tasks, method: "POST" },
  "/dashboard/log.json": { operation: SCHEDULER.get_logs },
  "/dashboard/topics.json": { operation: SCHEDULER.events },
  "/dashboard/links.json": { operation: SCHEDULER.links },
  // Refusals are lines of the log.
  "/dashboard/refusals.json": { operation: SCHEDULER.get_logs },
} as const satisfies RouteTable;

/** The routes of a worker. */
export const WORKER_ROUTES = {
  "/health": { operation: WORKER.identity },
  "/health/ready": { operation: WORKER.identity },
  "/metrics": { operation: WORKER.get_monitor_info },
  "/json/identity.json": { operation: WORKER.identity },
  "/info.css": { operation: WORKER.identity },
  "/": { operation: WORKER.call_stack },
  "/status": { operation: WORKER.call_stack },
} as const satisfies RouteTable;
