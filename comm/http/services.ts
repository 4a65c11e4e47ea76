/**
 * The HTTP services of a role: a dashboard for clients with a certificate, and a health endpoint for probes
 * without one. Each has its own port, and is off by default.
 */

import type { CommOptions } from "../core/connection_options.ts";
import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import type { Logger } from "../../runtime/config/logging.ts";
import { type Answer, HttpListener, type Route, type Routes, text } from "./listener.ts";
import type { HttpOptions } from "./options.ts";
import { TokenFile } from "./token_file.ts";
import type { RouteGuard } from "./route_guard.ts";
import { assert } from "../../internal/assert.ts";

/** Dask's setting for the host names under which browsers may reach the dashboard. */
const HOSTS = "distributed.scheduler.dashboard.bokeh-application.allow_websocket_origin";

/** Default port for probes. */
const PROBE_PORT = 8080;

/** What the HTTP services need from their role. */
export interface HttpRole {
  /** Certificates and limits of the role. */
  readonly commOptions: CommOptions;
  /** Checks each request. */
  readonly guard: RouteGuard;
  /** Configuration. */
  readonly config: Config;
  /** Default host and port of the dashboard; an empty host means all interfaces. */
  readonly place: readonly [host: string, port: number];
  /** Routes by path. The probe port serves only `/health`, `/health/ready` and `/metrics`. */
  readonly routes: Routes;
  /** Rewrites the dashboard's URL for display to users. Default: the URL is shown unchanged. */
  readonly linkOf?: ((url: string) => string) | undefined;
}

/** The dashboard listener and the probe listener of a role. */
export class HttpServices implements AsyncDisposable {
  readonly #dashboard: HttpListener | undefined;
  readonly #probes: HttpListener | undefined;

  readonly #linkOf: HttpRole["linkOf"];

  private constructor(
    dashboard: HttpListener | undefined,
    probes: HttpListener | undefined,
    linkOf: HttpRole["linkOf"],
  ) {
    this.#linkOf = linkOf;
    this.#dashboard = dashboard;
    this.#probes = probes;
  }

  /**
   * Starts the listeners that the options enable; none by default.
   *
   * @throws {DistributedError} With code `PLAIN_TEXT`, if other machines could connect unencrypted without
   * the user having requested that; with code `PROBE_TOKEN`, if the token file is invalid.
   */
  static async start(
    { dashboardAddress, dashboard = dashboardAddress !== undefined, dashboardPrefix: prefix, ...options }:
      HttpOptions,
    { commOptions, guard, config, routes, place: [host, port], linkOf }: HttpRole,
  ): Promise<HttpServices> {
    const { probeAddress, probeTokenFile } = options;
    const names = hostsFrom(config);
    const token = probeTokenFile === undefined ? undefined : await TokenFile.open(probeTokenFile);
    await using stack = new AsyncDisposableStack();
    const page = !dashboard ? undefined : stack.use(
      await HttpListener.start(routes, {
        address: dashboardAddress ?? `${host.includes(":") ? `[${host}]` : host}:${port}`,
        port,
        what: "the dashboard",
        prefix,
        commOptions,
        guard,
        names,
      }),
    );
    const probes = probeAddress === undefined ? undefined : stack.use(
      await HttpListener.start(probeRoutes(routes, token), {
        address: probeAddress,
        port: PROBE_PORT,
        what: "health",
        commOptions,
        guard,
        names,
        isUnauthenticated: true,
      }),
    );
    stack.move();
    return new HttpServices(page, probes, linkOf);
  }

  /** The port of each running service, by the name that Dask uses for the service. */
  get services(): Readonly<Record<string, number>> {
    return this.#dashboard === undefined ? {} : { dashboard: this.#dashboard.port };
  }

  /** Returns the dashboard's URL; undefined if there is no dashboard. `host` is the role's contact host. */
  dashboardLink(host: string): string | undefined {
    const url = this.#dashboard?.urlOf("status", host);
    return url === undefined ? undefined : this.#linkOf?.(url) ?? url;
  }

  /** Logs the URLs of the services, as Dask does. `host` is the role's contact host. */
  announce(logger: Logger, host: string): void {
    const [dashboard, health] = [this.dashboardLink(host), this.#probes?.urlOf("health", host)];
    if (dashboard !== undefined) logger.info(`  dashboard at:  ${dashboard.padStart(25)}`);
    if (health !== undefined) logger.info(`     health at:  ${health.padStart(25)}`);
  }

  /** Closes both listeners and their connections. Idempotent. */
  async close(): Promise<void> {
    await Promise.all([this.#dashboard?.close(), this.#probes?.close()]);
  }

  /** Same as {@linkcode HttpServices.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Returns the configured host names under which browsers may reach the dashboard; none by default. */
function hostsFrom(config: Config): readonly string[] {
  const hosts = config.isGiven(HOSTS) ? config.get(HOSTS) ?? [] : [];
  if (Array.isArray(hosts) && hosts.every((name) => typeof name === "string")) return hosts;
  throw new ConfigError(`"${HOSTS}" must be a list of hosts (${config.origin(HOSTS)})`);
}

/**
 * Returns the routes of the probe port. The health routes are public, `/metrics` needs the token, and every
 * other path gets status 401.
 */
function probeRoutes(routes: Routes, token: TokenFile | undefined): Routes {
  const open = Object.entries(routes).filter(([path]) => path === "/health" || path === "/health/ready");
  const closed = () => {
    const response = text(401, "This port is for probes of /health");
    response.headers.set("www-authenticate", 'Bearer realm="metrics"');
    return response;
  };
  const { "/health": health, "/metrics": ordinary } = routes;
  assert(health !== undefined && ordinary !== undefined, "A role serves no probes");
  const metrics: Route = {
    ...ordinary,
    method: "any",
    answer: async (request, signal) => {
      const mayRead = request.method !== "POST" && await token?.accepts(request.headers.get("authorization"));
      return mayRead === true ? await ordinary.answer(request, signal) : closed();
    },
  };
  return {
    ...Object.fromEntries(open),
    "/metrics": metrics,
    "/*": { ...health, method: "any", answer: closed },
  };
}

/** Returns the handlers for liveness and readiness. `whyNotReady` returns undefined if the role is ready. */
export function healthAnswers(
  whyNotReady: () => string | undefined,
): Readonly<Record<"/health" | "/health/ready", Answer>> {
  return {
    "/health": () => text(200, "ok"),
    "/health/ready": () => {
      const reason = whyNotReady();
      return reason === undefined ? text(200, "ready") : text(503, reason);
    },
  };
}
