/** What the benchmark needs from a system that runs TPC-H. */

import type { Certificates } from "../../tests/support/clusters/certificates.ts";
import type { ClusterOptions } from "../clusters.ts";
import type { Data } from "./data.ts";
import type { Times } from "./results.ts";

/** One run of a query. */
export interface Run extends Times {
  /** The values of each row, in the order of the statement's columns. */
  readonly rows: readonly (readonly unknown[])[];
}

/** A running system. Disposing of it ends its processes. */
export interface Session extends AsyncDisposable {
  /** Runs a query from the listing of its files to its rows. Rejects when `signal` aborts. */
  run(number: number, data: Data, signal: AbortSignal): Promise<Run>;
}

/** Returns the options that Dask's cluster and this package's share. */
export function clusterOptions(certificates: Certificates): Omit<ClusterOptions, "kind"> {
  const memory = { limit: "2GiB", folder: certificates.folder };
  return { protocol: "tls", certificates, nannies: true, memory };
}
