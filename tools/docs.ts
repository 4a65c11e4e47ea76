/** Entry point of `deno task docs NAME`, which regenerates a part of the documentation. */

import { dispatch, program } from "./common/subcommands.ts";

/** The generators of documentation, by name. */
export const GENERATORS = {
  metrics: program(
    "tools/docs/metrics.ts",
    "docs/operations/metrics.md: Dask's Prometheus metrics and their equivalents here",
  ),
  parity: program(
    "tools/docs/parity.ts",
    "docs/reference/parity.md: Dask's public names and their equivalents here",
  ),
  pictures: program("tools/docs/pictures.ts", "The screenshots in docs/operations/monitoring.md"),
} as const;

if (import.meta.main) {
  Deno.exitCode = await dispatch({
    task: "docs",
    summary:
      "Regenerates documentation. With --check, `metrics` and `parity` only fail if it is out of date.",
    subcommands: GENERATORS,
  }, Deno.args);
}
