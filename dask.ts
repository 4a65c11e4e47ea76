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

// Tasks load collections, the client and any entry point that a function uses by URL, which `deno cache` and
// `deno install` don't see. These imports make them fetch the whole package, and cost nothing at run time.
import type {} from "./bag.ts";
import type {} from "./client.ts";
import type {} from "./mod.ts";
import type {} from "./scheduler.ts";
import type {} from "./security/mod.ts";
import type {} from "./security_create.ts";
import type {} from "./table.ts";
import type {} from "./task.ts";
import type {} from "./testing.ts";
import type {} from "./worker.ts";

if (import.meta.main) await runDask();
