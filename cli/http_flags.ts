/**
 * Flags for the dashboard and the health probe, shared by the scheduler and workers.
 *
 * @module
 */

import { checkHttpOptions, type HttpOptions } from "../comm/http/options.ts";
import type { Flags, ParsedFlags } from "./flags.ts";

/** Returns the HTTP flags. `port` describes the dashboard's default port in `--help`. */
export function httpFlags(port: string): Flags {
  return {
    dashboard: { type: "boolean", help: "Show this role to browsers and monitors [off]" },
    "dashboard-address": {
      type: "string",
      value: "HOST:PORT",
      help: `Where to show it [${port}]; with TLS, visitors need a certificate`,
    },
    "dashboard-prefix": { type: "string", value: "PATH", help: "Path before those of the dashboard" },
    "probe-address": {
      type: "string",
      value: "HOST:PORT",
      help: "Where probes get /health without a certificate, and nothing else [off; port 8080]",
    },
    "probe-token-file": {
      type: "string",
      value: "FILE",
      help: "File with the token with which monitors get /metrics there, too",
    },
  };
}

/**
 * Returns the HTTP options that the flags specify.
 *
 * @throws {TypeError} As {@linkcode checkHttpOptions}. Checked here, because a nanny would only notice
 * invalid options when its worker exits.
 */
export function httpFromFlags({ text, on }: ParsedFlags): HttpOptions {
  const { "probe-address": probeAddress, "probe-token-file": probeTokenFile } = text;
  const { "dashboard-address": dashboardAddress, "dashboard-prefix": dashboardPrefix } = text;
  const options = {
    ...on["dashboard"] !== undefined && { dashboard: on["dashboard"] },
    ...dashboardAddress !== undefined && { dashboardAddress },
    ...dashboardPrefix !== undefined && { dashboardPrefix },
    ...probeAddress !== undefined && { probeAddress },
    ...probeTokenFile !== undefined && { probeTokenFile },
  };
  checkHttpOptions(options);
  return options;
}
