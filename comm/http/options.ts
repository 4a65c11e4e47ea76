/**
 * Options for what a role shows by HTTP.
 *
 * @module
 */

import { parseAddress } from "../core/address.ts";
import { messageOf, wrongArgument } from "../../internal/errors.ts";
import { BOOLEAN, PATH, text } from "../../internal/options/kinds.ts";
import type { Kinds } from "../../internal/options/options.ts";

/** What a scheduler or a worker shows by HTTP; nothing by default. */
export interface HttpOptions {
  /** Whether there is a dashboard, with health and metrics for monitors. Default: false. */
  dashboard?: boolean;
  /**
   * Host and port of the dashboard, such as `":8787"`. With TLS, its visitors need a certificate of the
   * cluster's CA; without, it is for this machine, unless this begins with `http://`. Default: port 8787 of
   * the scheduler's host; for workers any port.
   */
  dashboardAddress?: string;
  /** Path before those of the dashboard, such as `"dask"`. Default: none. */
  dashboardPrefix?: string;
  /**
   * Host and port for probes of health, such as `":8080"`, which need no certificate: anybody who reaches the
   * port learns at `/health` that the role lives, and at `/health/ready` whether it is ready, but nothing
   * else. With certificates it is HTTPS. Without, or with `http://127.0.0.1:8080`, it is for this machine.
   * Default: none.
   */
  probeAddress?: string;
  /**
   * File with a text that lets a monitor read `/metrics` at `probeAddress`, sent as `Authorization: Bearer`.
   * It is read again when it changes. Default: `/metrics` is not served at that address.
   */
  probeTokenFile?: string;
}

/** What {@linkcode HttpOptions} must be. */
export const HTTP_OPTIONS: Kinds<HttpOptions> = {
  dashboard: BOOLEAN,
  dashboardAddress: text(1, 1000),
  dashboardPrefix: text(0, 200),
  probeAddress: text(1, 1000),
  probeTokenFile: PATH,
};

/** Whether anything is shown. */
export function asksForHttp({ dashboardAddress, dashboard, probeAddress }: HttpOptions): boolean {
  return (dashboard ?? dashboardAddress !== undefined) || probeAddress !== undefined;
}

/** Where something is shown. */
export interface HttpAddress {
  /** Scheme, if the address has one. */
  readonly scheme: "http" | "https" | undefined;
  /** Host without brackets; may be empty. */
  readonly host: string;
  /** Port, if the address has one. */
  readonly port: number | undefined;
}

/**
 * Reads an address such as `":8787"`, `"8787"` or `"http://0.0.0.0:8787"`.
 *
 * @throws {TypeError} If it can't be read.
 */
export function readHttpAddress(address: string): HttpAddress {
  const [, scheme, rest = ""] = /^(?:(https?):\/\/)?(.*?)\/*$/.exec(address) ?? [];
  if (rest.includes("/")) {
    throw wrongArgument(
      `Cannot show anything at "${address}": it must be HOST:PORT, with http:// or https:// before it or not`,
    );
  }
  try {
    const { host, port } = parseAddress(/^\d+$/.test(rest) ? `:${rest}` : rest);
    return { scheme: scheme as HttpAddress["scheme"], host, port };
  } catch (cause) {
    throw wrongArgument(`Cannot show anything at "${address}": ${messageOf(cause)}`, { cause });
  }
}

/**
 * Checks that addresses can be read, and no option is of no use.
 *
 * @throws {TypeError} If one can't be read, or needs another one.
 */
export function checkHttpOptions(options: HttpOptions): void {
  const { dashboard, dashboardAddress, dashboardPrefix, probeAddress, probeTokenFile } = options;
  for (const address of [dashboardAddress, probeAddress]) {
    if (address !== undefined) readHttpAddress(address);
  }
  if (dashboardPrefix !== undefined && dashboard === undefined && dashboardAddress === undefined) {
    throw wrongArgument("A dashboard's prefix needs a dashboard: add --dashboard, or dashboard in a program");
  }
  if (probeTokenFile !== undefined && probeAddress === undefined) {
    throw wrongArgument(
      "A token for probes needs an address for them: add --probe-address, or probeAddress in a program",
    );
  }
}
