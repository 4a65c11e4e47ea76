/**
 * Settings of what is served by HTTP.
 *
 * @module
 */

import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";

const NAMESPACE = "distributed.dashboard.prometheus.namespace";

/**
 * Returns with what the names of metrics begin in place of `dask`; empty for nothing.
 *
 * @throws {ConfigError} If Prometheus would not take it.
 */
export function metricsNamespace(config: Config): string {
  const namespace = config.get(NAMESPACE) ?? "";
  if (typeof namespace === "string" && /^(?:[a-zA-Z_:][a-zA-Z0-9_:]*)?$/.test(namespace)) return namespace;
  throw new ConfigError(
    `"${NAMESPACE}" must be letters, digits and "_", and begin with no digit (${config.origin(NAMESPACE)})`,
  );
}
