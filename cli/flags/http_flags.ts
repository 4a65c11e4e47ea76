/** Flags for the dashboard and the health probe, shared by the scheduler and workers. */

import { checkHttpOptions, type HttpOptions } from "../../comm/http/options.ts";
import type { Flags, ParsedFlags } from "./flags.ts";

/** Returns the HTTP flags. `port` describes the dashboard's default port in `--help`. */
export function httpFlags(port: string): Flags {
  return {
    // Dask's Helm chart always passes these two flags, and lets its user only append others.
    dashboard: {
      type: "boolean",
      isOverridable: true,
      help: "Serve the dashboard and metrics over HTTP [off]",
    },
    "dashboard-address": {
      type: "string",
      value: "HOST:PORT",
      isOverridable: true,
      help: `Address of the dashboard [${port}]; with TLS, browsers need a client certificate`,
    },
    "dashboard-prefix": { type: "string", value: "PATH", help: "URL path prefix of the dashboard" },
    "probe-address": {
      type: "string",
      value: "HOST:PORT",
      help: "Address that serves only /health, without a client certificate [off; port 8080]",
    },
    "probe-token-file": {
      type: "string",
      value: "FILE",
      help: "File with a token that also gives access to /metrics at the probe address",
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
