/**
 * The `dask` command: creates certificates, starts a scheduler or workers, and inspects a cluster.
 *
 * ```sh
 * deno install -g -A jsr:@dask/distributed/dask
 * dask --help
 * ```
 *
 * Tasks get the permissions that the command was installed with. If Python's `dask` is on the `PATH` too,
 * choose another name. `--as` tells the command that name, for its help and hints:
 *
 * ```sh
 * deno install -g -A -n jsdask jsr:@dask/distributed/dask -- --as=jsdask
 * ```
 *
 * @module
 */

import { runDask } from "./cli/dask.ts";
import type {} from "./worker.ts"; // for `deno install`, which then fetches all that tasks may load

if (import.meta.main) await runDask();
