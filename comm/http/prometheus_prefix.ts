/** Reads the setting for the prefix of Prometheus metric names. */

import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";

const NAMESPACE = "distributed.dashboard.prometheus.namespace";

/**
 * Returns the prefix that replaces `dask` in metric names; empty for no prefix.
 *
 * @throws {ConfigError} If the prefix is not valid in a Prometheus metric name.
 */
export function metricsNamespace(config: Config): string {
  const namespace = config.get(NAMESPACE) ?? "";
  if (typeof namespace === "string" && /^(?:[a-zA-Z_:][a-zA-Z0-9_:]*)?$/.test(namespace)) return namespace;
  throw new ConfigError(
    `"${NAMESPACE}" must be letters, digits and "_", and not start with a digit (${
      config.origin(NAMESPACE)
    })`,
  );
}
