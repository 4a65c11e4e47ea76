/** Options for a role's HTTP services: the dashboard and the health probes. */

import { parseAddress } from "../core/address.ts";
import { messageOf, wrongArgument } from "../../internal/errors.ts";
import { BOOLEAN, PATH, text } from "../../internal/options/validators.ts";
import type { Validators } from "../../runtime/options/options.ts";

/** HTTP services of a scheduler or worker. All are off by default. */
export interface HttpOptions {
  /** Whether to serve a dashboard, including health and metrics endpoints. Default: false. */
  dashboard?: boolean;
  /**
   * Host and port of the dashboard, such as `":8787"`. With TLS, visitors need a certificate from the
   * cluster's CA. Without TLS, only this machine can connect, unless the address starts with `http://`.
   * Default: port 8787 on the scheduler's host; a free port for workers.
   */
  dashboardAddress?: string;
  /** Prefix of the dashboard's paths, such as `"dask"`. Default: none. */
  dashboardPrefix?: string;
  /**
   * Host and port for health probes, such as `":8080"`. Probes need no certificate: anybody who can reach the
   * port can query `/health` (liveness) and `/health/ready` (readiness), but nothing else. If the role has
   * certificates, the port uses HTTPS. Without them, or with `http://127.0.0.1:8080`, only this machine can
   * connect. Default: none.
   */
  probeAddress?: string;
  /**
   * File with a token that lets a monitoring system read `/metrics` at `probeAddress`, by sending it as
   * `Authorization: Bearer`. Changes to the file take effect without a restart. Default: `/metrics` is not
   * served at that address.
   */
  probeTokenFile?: string;
}

/** Validators for {@linkcode HttpOptions}. */
export const HTTP_OPTIONS: Validators<HttpOptions> = {
  dashboard: BOOLEAN,
  dashboardAddress: text(1, 1000),
  dashboardPrefix: text(0, 200),
  probeAddress: text(1, 1000),
  probeTokenFile: PATH,
};

/** Whether the options enable the dashboard's port. */
export function asksForDashboard({ dashboardAddress, dashboard }: HttpOptions): boolean {
  return dashboard ?? dashboardAddress !== undefined;
}

/** Whether the options enable any HTTP service. */
export function asksForHttp(options: HttpOptions): boolean {
  return asksForDashboard(options) || options.probeAddress !== undefined;
}

/** A parsed HTTP listen address. */
export interface HttpAddress {
  /** Scheme, if the address has one. */
  readonly scheme: "http" | "https" | undefined;
  /** Host without brackets; may be empty. */
  readonly host: string;
  /** Port, if the address has one. */
  readonly port: number | undefined;
}

/**
 * Parses an address such as `":8787"`, `"8787"` or `"http://0.0.0.0:8787"`.
 *
 * @throws {TypeError} If the address is invalid.
 */
export function readHttpAddress(address: string): HttpAddress {
  const [, scheme, rest = ""] = /^(?:(https?):\/\/)?(.*?)\/*$/.exec(address) ?? [];
  if (rest.includes("/")) {
    throw wrongArgument(
      `Invalid HTTP address "${address}": it must be HOST:PORT, optionally after http:// or https://`,
    );
  }
  try {
    const { host, port } = parseAddress(/^\d+$/.test(rest) ? `:${rest}` : rest);
    return { scheme: scheme as HttpAddress["scheme"], host, port };
  } catch (cause) {
    throw wrongArgument(`Invalid HTTP address "${address}": ${messageOf(cause)}`, { cause });
  }
}

/**
 * Validates the HTTP options.
 *
 * @throws {TypeError} If an address is invalid, or an option is given without another one that it depends on.
 */
export function checkHttpOptions(options: HttpOptions): void {
  const { dashboard, dashboardAddress, dashboardPrefix, probeAddress, probeTokenFile } = options;
  for (const address of [dashboardAddress, probeAddress]) {
    if (address !== undefined) readHttpAddress(address);
  }
  if (dashboardPrefix !== undefined && dashboard === undefined && dashboardAddress === undefined) {
    throw wrongArgument(
      "A dashboard prefix is given, but the dashboard is not enabled: add --dashboard, or dashboard in a program",
    );
  }
  if (probeTokenFile !== undefined && probeAddress === undefined) {
    throw wrongArgument(
      "A probe token file is given without a probe address: add --probe-address, or probeAddress in a program",
    );
  }
}
