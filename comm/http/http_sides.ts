/**
 * What a role shows by HTTP: a dashboard for those who have a certificate, and health for probes, which have
 * none. Each has a port of its own, and is off unless asked for.
 *
 * @module
 */

import type { LinkOptions } from "../core/link_options.ts";
import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import type { Logger } from "../../runtime/config/logging.ts";
import { HttpSide, type Route, type Routes, text } from "./http_side.ts";
import type { HttpOptions } from "./options.ts";
import { TokenFile } from "./token_file.ts";

/** Dask's list of hosts under which browsers may reach the dashboard. */
const HOSTS = "distributed.scheduler.dashboard.bokeh-application.allow_websocket_origin";

/** Default port for probes. */
const PROBE_PORT = 8080;

/** What a role is, for its HTTP sides. */
export interface ShownRole {
  /** Certificates and limits of the role. */
  readonly links: LinkOptions;
  /** Configuration. */
  readonly config: Config;
  /** Where the dashboard listens if the options don't say it; the host is empty for all interfaces. */
  readonly place: readonly [host: string, port: number];
  /** Answers by path. Probes get those of `/health`, `/health/ready` and `/metrics`. */
  readonly routes: Routes;
  /** Returns what people are told in place of the dashboard's URL. Default: the URL itself. */
  readonly linkOf?: ((url: string) => string) | undefined;
}

/** The HTTP sides of a role. */
export class HttpSides implements AsyncDisposable {
  readonly #dashboard: HttpSide | undefined;
  readonly #probes: HttpSide | undefined;

  readonly #linkOf: ShownRole["linkOf"];

  private constructor(
    dashboard: HttpSide | undefined,
    probes: HttpSide | undefined,
    linkOf: ShownRole["linkOf"],
  ) {
    this.#linkOf = linkOf;
    this.#dashboard = dashboard;
    this.#probes = probes;
  }

  /**
   * Begins to listen where the options say; nowhere by default.
   *
   * @throws {DistributedError} With code `PLAIN_TEXT`, if other machines could look in plain text that was
   * not asked for; with code `PROBE_TOKEN`, if the token can't be used.
   */
  static async start(
    { dashboardAddress, dashboard = dashboardAddress !== undefined, dashboardPrefix: prefix, ...options }:
      HttpOptions,
    { links, config, routes, place: [host, port], linkOf }: ShownRole,
  ): Promise<HttpSides> {
    const { probeAddress, probeTokenFile } = options;
    const names = hostsFrom(config);
    const token = probeTokenFile === undefined ? undefined : await TokenFile.open(probeTokenFile);
    await using stack = new AsyncDisposableStack();
    const page = !dashboard ? undefined : stack.use(
      await HttpSide.start(routes, {
        address: dashboardAddress ?? `${host.includes(":") ? `[${host}]` : host}:${port}`,
        port,
        what: "the dashboard",
        prefix,
        links,
        names,
      }),
    );
    const probes = probeAddress === undefined ? undefined : stack.use(
      await HttpSide.start(probeRoutes(routes, token), {
        address: probeAddress,
        port: PROBE_PORT,
        what: "health",
        links,
        names,
        isForStrangers: true,
      }),
    );
    stack.move();
    return new HttpSides(page, probes, linkOf);
  }

  /** Ports by the names that Dask has for services. */
  get services(): Readonly<Record<string, number>> {
    return this.#dashboard === undefined ? {} : { dashboard: this.#dashboard.port };
  }

  /** URL of the dashboard; undefined if there is none. `host`: where the role is reached. */
  dashboardLink(host: string): string | undefined {
    const url = this.#dashboard?.urlOf("status", host);
    return url === undefined ? undefined : this.#linkOf?.(url) ?? url;
  }

  /** Logs where they are, as Dask does. `host`: where the role is reached. */
  announce(logger: Logger, host: string): void {
    const [dashboard, health] = [this.dashboardLink(host), this.#probes?.urlOf("health", host)];
    if (dashboard !== undefined) logger.info(`  dashboard at:  ${dashboard.padStart(25)}`);
    if (health !== undefined) logger.info(`     health at:  ${health.padStart(25)}`);
  }

  /** Ends all connections. Idempotent. */
  async close(): Promise<void> {
    await Promise.all([this.#dashboard?.close(), this.#probes?.close()]);
  }

  /** Same as {@linkcode HttpSides.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Hosts under which browsers may ask; none unless they were set. */
function hostsFrom(config: Config): readonly string[] {
  const hosts = config.isGiven(HOSTS) ? config.get(HOSTS) ?? [] : [];
  if (Array.isArray(hosts) && hosts.every((name) => typeof name === "string")) return hosts;
  throw new ConfigError(`"${HOSTS}" must be a list of hosts (${config.origin(HOSTS)})`);
}

/** Health for everybody, metrics for who has the token, and a closed door for the rest. */
function probeRoutes(routes: Routes, token: TokenFile | undefined): Routes {
  const open = Object.entries(routes).filter(([path]) => path === "/health" || path === "/health/ready");
  const closed = () => {
    const response = text(401, "This port is for probes of /health");
    response.headers.set("www-authenticate", 'Bearer realm="metrics"');
    return response;
  };
  const metrics: Route = {
    access: "observe",
    method: "any",
    answer: async (request, signal) => {
      const mayRead = request.method !== "POST" && await token?.accepts(request.headers.get("authorization"));
      return mayRead === true ? await routes["/metrics"]?.answer(request, signal) ?? closed() : closed();
    },
  };
  return {
    ...Object.fromEntries(open),
    "/metrics": metrics,
    "/*": { access: "observe", method: "any", answer: closed },
  };
}

/** The answers for probes. `whyNotReady`: undefined if the role is ready. */
export function healthRoutes(whyNotReady: () => string | undefined): Routes {
  return {
    "/health": { access: "observe", answer: () => text(200, "ok") },
    "/health/ready": {
      access: "observe",
      answer: () => {
        const reason = whyNotReady();
        return reason === undefined ? text(200, "ready") : text(503, reason);
      },
    },
  };
}
