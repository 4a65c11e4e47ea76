/**
 * A cluster on this machine for a client on Node or Bun. Schedulers and workers need Deno, so they run in
 * child processes, started like the roles of an `SSHCluster`.
 */

import { availableParallelism } from "node:os";
import { needsPackageFiles, PACKAGE } from "../runtime/modules/package_files.ts";
import { Security } from "../security/security.ts";
import { ClusterLifecycle } from "./cluster_lifecycle.ts";
import { npmDeno } from "./npm_deno.ts";
import { type LocalClusterOptions, planOf } from "./options.ts";
import type { RemoteRoleSpec } from "./remote_messages.ts";
import { RemoteProcess } from "./remote_process.ts";

const WHAT = "Client.connect without an address";

/** Host that all roles listen on: only this machine can reach it. */
const LOOPBACK = "127.0.0.1";

/**
 * Starts a scheduler, and one worker with a thread per core, unless `options` give either number. Tasks have
 * all permissions, like the program.
 *
 * @throws {DistributedError} With code `"NEEDS_DENO"` if npm's `deno` package is missing, and `"BUNDLED"` in
 * a bundle.
 */
export async function startLocalFromNode(options: LocalClusterOptions): Promise<ClusterLifecycle> {
  needsPackageFiles(WHAT);
  const deno = npmDeno(WHAT);
  const plan = planOf({ ...options, processes: true });
  const { protocol, nthreads, tasksPerThread, memoryLimit, resources, executor } = plan;
  const isDivided = (options.nWorkers ?? options.threadsPerWorker) !== undefined;
  const nWorkers = isDivided ? options.nWorkers ?? availableParallelism() : 1;
  const ofWorkers = {
    host: LOOPBACK,
    memoryLimit,
    ...isDivided && { nthreads },
    ...tasksPerThread !== undefined && { tasksPerThread },
    ...resources !== undefined && { resources },
    ...executor,
  };
  // A contact address in this machine's configuration files belongs to another cluster.
  const config = plan.config.without("distributed.scheduler.contact-address");
  const security = plan.security ?? (protocol === "tls" ? await Security.temporary() : undefined);
  const start = (role: RemoteRoleSpec, signal: AbortSignal) =>
    RemoteProcess.start({
      what: `The local ${role.role}`,
      role,
      security,
      config,
      silenceLogs: options.silenceLogs ?? "warning",
      signal,
      folder: PACKAGE.href,
      flags: ["--allow-all"],
      through: (args) => [deno, ...args],
    });
  return await ClusterLifecycle.start({
    name: "local cluster",
    scheduler: ({ signal }) =>
      start({ role: "scheduler", options: { host: LOOPBACK, port: 0, protocol } }, signal),
    worker: (scheduler, { name, signal }) =>
      start({ role: "worker", scheduler, options: { ...ofWorkers, name } }, signal),
    workers: {},
    nWorkers,
    maximum: Math.max(nWorkers, 1),
    security,
    config,
  }, options);
}
