/**
 * The worker's HTTP endpoints: health checks, status page and metrics. They are served before the worker
 * finds its scheduler and while it reconnects, so that probes can distinguish a waiting worker from a hung
 * one.
 */

import { parseAddress } from "../comm/core/address.ts";
import { connectionLimits } from "../comm/core/limits/limits.ts";
import { configOf } from "../runtime/config/load.ts";
import { getLogger, recentLines } from "../runtime/config/logging.ts";
import { EXPOSITION, exposition } from "../comm/http/prometheus_format.ts";
import { htmlPage, styleSheet, table } from "../comm/http/html.ts";
import { json, type RoutedRequest, type Routes, routesOf, text } from "../comm/http/listener.ts";
import { healthAnswers, HttpServices } from "../comm/http/services.ts";
import { metricsNamespace } from "../comm/http/prometheus_prefix.ts";
import { Ticks } from "../comm/http/process_metrics.ts";
import { systemClock } from "../internal/async/clock.ts";
import { markup } from "../internal/html_template_tags.ts";
import { bytesText } from "../internal/units.ts";
import { RouteGuard } from "../comm/http/route_guard.ts";
import { WORKER_ROUTES } from "../protocol/messages/requests/http_routes.ts";
import { WORKER_OPERATIONS } from "../protocol/messages/requests/worker_operations.ts";
import type { Credentials } from "../security/live/credentials.ts";
import type { WorkerCredentials } from "./driver/worker_credentials.ts";
import { identityOf, type ServedWorker } from "./operations.ts";
import type { WorkerOptions } from "./driver/options.ts";
import { type MeasuredWorker, workerMetrics } from "./monitoring/prometheus.ts";
import { blockedHandlers } from "../comm/core/settings.ts";

const logger = getLogger("distributed.worker");

/** Number of log lines on the status page. */
const LOG_LINES = 100;

/** The view of a registered worker that the HTTP routes read. */
export interface HttpWorkerView extends MeasuredWorker, ServedWorker {
  /** The reason why the worker is not accepting tasks; undefined if it is ready. */
  readonly whyNotReady: string | undefined;
}

/** The HTTP listeners of one worker. They stay open when the worker re-registers. */
export class WorkerHttp implements AsyncDisposable {
  readonly #listeners: HttpServices;
  readonly #ticks: Ticks;

  private constructor(sides: HttpServices, ticks: Ticks) {
    this.#listeners = sides;
    this.#ticks = ticks;
  }

  /**
   * Starts listening on the HTTP addresses in `options`.
   *
   * @param worker Returns the worker; undefined while it looks for its first scheduler.
   */
  static async start(
    options: WorkerOptions,
    credentials: WorkerCredentials,
    worker: () => HttpWorkerView | undefined,
  ): Promise<WorkerHttp> {
    const config = configOf(options.config);
    const limits = connectionLimits(config, options.limits);
    const commOptions = { ...credentials.commOptions, limits };
    await using stack = new AsyncDisposableStack();
    const ticks = stack.use(new Ticks(systemClock));
    const routes = workerRoutes(worker, ticks, credentials.own, metricsNamespace(config));
    const blocked = blockedHandlers(config, "distributed.worker.blocked-handlers");
    const guard = new RouteGuard("worker", blocked, commOptions.context);
    const sides = await HttpServices.start(options, { commOptions, guard, config, routes, place: ["", 0] });
    stack.move();
    return new WorkerHttp(sides, ticks);
  }

  /** HTTP ports, keyed by Dask's service names. */
  get services(): Readonly<Record<string, number>> {
    return this.#listeners.services;
  }

  /** Logs the HTTP URLs, using the host of the worker's `address`. */
  announce(address: string): void {
    this.#listeners.announce(logger, parseAddress(address).host);
  }

  /** Stops listening and closes all connections. Idempotent. */
  async close(): Promise<void> {
    await this.#listeners.close();
    this.#ticks[Symbol.dispose]();
  }

  /** Same as {@linkcode WorkerHttp.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

function workerRoutes(
  worker: () => HttpWorkerView | undefined,
  ticks: Ticks,
  credentials: Credentials,
  namespace: string,
): Routes {
  const whyNotReady = () => {
    const found = worker();
    return found === undefined ? "looking for the scheduler" : found.whyNotReady;
  };
  const status = ({ may }: RoutedRequest) =>
    statusPage(worker(), whyNotReady(), may(WORKER_OPERATIONS.get_logs));
  return routesOf(WORKER_ROUTES, {
    ...healthAnswers(whyNotReady),
    "/info.css": styleSheet,
    "/": status,
    "/status": status,
    "/metrics": () => {
      const metrics = workerMetrics(worker(), ticks, credentials.facts());
      return new Response(exposition(metrics, namespace), { headers: { "content-type": EXPOSITION } });
    },
    "/json/identity.json": () => {
      const found = worker();
      return found === undefined ? text(503, "looking for the scheduler") : json(identityOf(found));
    },
  });
}

/** Renders the status page. The log can contain arguments and results. */
function statusPage(
  worker: HttpWorkerView | undefined,
  whyNotReady: string | undefined,
  showsLog: boolean,
): Response {
  const state = whyNotReady === undefined ? "running" : `not ready: ${whyNotReady}`;
  if (worker === undefined) return htmlPage("Dask worker", "", markup`<p>The worker is ${state}.</p>`, 503);
  const { nthreads, memoryLimit, schedulerAddress, numbers: { state: machine, store, usage } } = worker;
  const limit = memoryLimit === null ? "" : ` of ${bytesText(memoryLimit)}`;
  const lines = recentLines("distributed.worker", LOG_LINES).map(([, line]) => line);
  const log = showsLog ? markup`<h2>Log</h2>\n<pre>${lines.join("\n")}</pre>` : "";
  return htmlPage(
    `Dask worker ${worker.name}`,
    "",
    markup`<p>The worker at ${worker.address} is ${state}. Its scheduler is at ${schedulerAddress}.</p>
${
  table(
    ["Threads", "Memory", "Results", "On disk"],
    [[
      nthreads,
      `${bytesText(usage.memory)}${limit}`,
      bytesText(store.nbytes.memory),
      bytesText(store.nbytes.disk),
    ]],
  )
}
<h2>Tasks</h2>
${table(["State", "Number"], Object.entries(machine.counts()))}
<h2>Running</h2>
${table(["Task", "Function"], Object.entries(worker.diagnostics.callStacks(null)))}
${log}`,
  );
}
