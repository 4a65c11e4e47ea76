/**
 * The scheduler's HTTP routes for monitoring and automation: health checks, metrics and JSON. Paths and
 * fields are Dask's (`distributed/http/scheduler/`, `distributed/http/health.py`). Only routes under
 * `/api/v1` change state.
 */

import { EXPOSITION, exposition } from "../../comm/http/prometheus_format.ts";
import { json, type Routes, routesOf, text } from "../../comm/http/listener.ts";
import { healthAnswers } from "../../comm/http/services.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { ttlCached } from "../../internal/async/ttl_cache.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { type MetricsHost, metricsOf, wantedWorkers } from "./prometheus.ts";
import type { RetireOptions } from "../state/model/stimulus.ts";
import { SCHEDULER_ROUTES } from "../../protocol/messages/requests/http_routes.ts";

/** Milliseconds for which counts and metrics are cached, because collecting them scans every task. */
const CACHE_MS = 1000;

/** What the monitoring routes need from the scheduler. */
export interface MonitoredScheduler extends MetricsHost {
  /** Source of time and timers. */
  readonly clock: Clock;
  /** Prefix of metric names; see `comm/http/prometheus_prefix.ts`. */
  readonly metricsNamespace: string;
  /** Returns why the scheduler is not ready for work; undefined if it is ready. */
  whyNotReady(): string | undefined;
  /** Retires workers. */
  retireWorkers(options: RetireOptions): Promise<Record<Address, unknown>>;
}

/** Returns the HTTP routes by path. */
export function monitoringRoutes(scheduler: MonitoredScheduler): Routes {
  const { clock } = scheduler;
  const numbers = ttlCached(clock, CACHE_MS, (signal) => counts(scheduler, signal));
  const metrics = ttlCached(clock, CACHE_MS, (signal) => metricsText(scheduler, signal));
  return routesOf(SCHEDULER_ROUTES, {
    ...healthAnswers(() => scheduler.whyNotReady()),
    "/metrics": async () => new Response(await metrics(), { headers: { "content-type": EXPOSITION } }),
    "/json/index.html": () => {
      const links = ["counts.json", "identity.json"].map((name) => `<li><a href="${name}">${name}</a>`);
      const content = `<!doctype html><title>Index of JSON routes</title><ul>${links.join("")}</ul>`;
      return new Response(content, { headers: { "content-type": "text/html; charset=utf-8" } });
    },
    "/json/identity.json": () => json(scheduler.identity()),
    "/json/counts.json": async () => json(await numbers()),
    "/api/v1": () => text(200, "API V1"),
    "/api/v1/get_workers": () => {
      const workers = Object.entries(scheduler.identity().workers);
      return json({
        num_workers: workers.length,
        workers: workers.map(([address, { name }]) => ({ name, address })),
      });
    },
    "/api/v1/adaptive_target": async (_, signal) => json({ workers: await wantedWorkers(scheduler, signal) }),
    "/api/v1/check_idle": async (_, signal) =>
      json({ idle_since: await scheduler.request({ op: "check_idle" }, signal) }),
    "/api/v1/retire_workers": async ({ body }) => json(await scheduler.retireWorkers(retirementOf(body))),
  });
}

/** Parses the body of a retire request: `{"n": 2}` or `{"workers": ["tls://…"]}`. */
function retirementOf(body: Uint8Array): RetireOptions {
  const { n, workers } = JSON.parse(new TextDecoder().decode(body)) as { n?: unknown; workers?: unknown };
  if (Number.isSafeInteger(n)) return { n: n as number };
  if (Array.isArray(workers) && workers.every((one) => typeof one === "string")) return { workers };
  throw new TypeError(
    'The request must list the workers to retire, as in {"workers": ["tls://…"]}, ' +
      'or give their number, as in {"n": 2}',
  );
}

async function metricsText(scheduler: MonitoredScheduler, signal: AbortSignal): Promise<string> {
  return exposition(await metricsOf(scheduler, signal), scheduler.metricsNamespace);
}

/** The fields of Dask's `counts.json`. */
async function counts(scheduler: MonitoredScheduler, signal: AbortSignal): Promise<Record<string, number>> {
  const { state } = scheduler;
  const { workers, total_threads } = scheduler.identity();
  const all = Object.values(workers);
  const { tasks, workers: loads, ...tally } = state.monitoringCounts();
  return {
    bytes: tally.heldBytes,
    clients: state.clients.count,
    cores: total_threads,
    erred: tasks.erred,
    hosts: new Set(all.map(({ host }) => host)).size,
    idle: loads.idle,
    memory: tally.held,
    processing: tasks.processing,
    released: tasks.released,
    saturated: loads.saturated,
    tasks: tasks.all,
    unrunnable: tasks.unrunnable,
    waiting: tasks.waiting,
    waiting_data: tasks.waitedFor,
    workers: all.length,
    desired_workers: await wantedWorkers(scheduler, signal),
  };
}
