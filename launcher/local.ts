/**
 * A cluster on this machine: for a LocalCluster, and for a client without an address. Source:
 * `distributed/deploy/local.py`.
 */

import type { Config } from "../runtime/config/config.ts";
import { coreCount } from "../runtime/processes/cgroup_limits.ts";
import { launchOf, mayStartAhead, WaitingProcess } from "../worker/nanny/launch.ts";
import { startNanny } from "../worker/nanny/nanny.ts";
import { mayStartThreads } from "../worker/nanny/options.ts";
import { threadHeapOf } from "../worker/driver/options.ts";
import { startThreadsAhead } from "../worker/executor/threads/launch.ts";
import { defaultHeapLimit } from "../runtime/memory/policy.ts";
import { Scheduler } from "../scheduler/scheduler.ts";
import { Security } from "../security/security.ts";
import type { RemoteWorkerOptions } from "./remote_messages.ts";
import { processLimitsOf } from "../worker/driver/executor_selection.ts";
import { Worker } from "../worker/worker.ts";
import { ClusterLifecycle } from "./cluster_lifecycle.ts";
import { type LocalClusterOptions, type LocalPlan, planOf } from "./options.ts";
import { quietConfig, quietness } from "./silence_logs.ts";
import type { StartWorker } from "./spec.ts";

/** Host that all roles listen on: only this machine can reach it. */
const LOOPBACK = "127.0.0.1";

/** The setting that makes the scheduler verify the contact addresses of workers. */
const VERIFY = "distributed.scheduler.verify-contact-address";

/** The settings that choose how the scheduler measures the memory of workers. */
const MEASURES = [
  "distributed.scheduler.active-memory-manager.measure",
  "distributed.worker.memory.rebalance.measure",
];

/** Starts a scheduler in this program, and workers in threads or processes. */
export async function startLocal(options: LocalClusterOptions): Promise<ClusterLifecycle> {
  const cores = coreCount();
  const { nWorkers = cores } = options;
  const requested = planOf(options);
  const { protocol, config, nthreads, processes } = requested;
  const { silenceLogs: silence = "warning" } = options;
  const quiet = quietConfig(config, silence);
  options.signal?.throwIfAborted();
  processLimitsOf(requested.executor, config); // Validate now, not only when `adapt` starts a worker.
  await using unused = new AsyncDisposableStack();
  const waiting = processes ? await startAhead(requested, quiet, nWorkers, unused) : undefined;
  // Other threads generate the first key (40 ms) and load the code for tasks while this one loads the roles.
  const loading = Promise.all([
    requested.security ?? (protocol === "tls" ? Security.temporary() : undefined),
    import("../scheduler/scheduler_server.ts"),
  ]);
  await using owned = new AsyncDisposableStack();
  if (!processes && nWorkers > 0) owned.use(startFirstThread(requested));
  const [security] = await loading;
  const plan = { ...requested, security };
  // The scheduler's HTTP port, which also has the metrics, is of no use with temporary certificates.
  const hasHttpPort = plan.dashboard && security === requested.security;
  owned.use(quietness(silence, config));
  return await ClusterLifecycle.start({
    name: "LocalCluster",
    servesDashboard: plan.dashboard && protocol === "tls",
    scheduler: ({ signal }) =>
      Scheduler.start({
        ...protocol !== "inproc" && { host: LOOPBACK, port: 0 },
        protocol,
        ...hasHttpPort && { dashboardAddress: `${LOOPBACK}:0` },
        config: schedulerConfig(config, processes),
        ...security !== undefined && { security },
        signal,
      }),
    worker: waiting === undefined ? inThreads(plan) : inProcesses(plan, quiet, waiting),
    workers: {},
    nWorkers,
    maximum: Math.max(Math.floor(cores / nthreads), 1),
    security,
    config,
    owned: owned.move(),
  }, options);
}

/**
 * Returns the configuration for the local scheduler. It overrides those of Dask's defaults that don't suit a
 * cluster on one machine.
 */
function schedulerConfig(config: Config, processes: boolean): Config {
  const defaults = [
    [VERIFY, false], // local workers are reachable at their listen address
    // Measure managed memory (the size of results), because workers in one process all report the same
    // process memory.
    ...processes ? [] : MEASURES.map((name) => [name, "managed"]),
  ] as const;
  const missing = defaults.filter(([name = ""]) => !config.isGiven(String(name)));
  // Ignore a contact address in this machine's configuration files: it belongs to another cluster.
  const own = config.without("distributed.scheduler.contact-address");
  return own.with(Object.fromEntries(missing), "LocalCluster");
}

/** Pre-starts a thread for the worker that gets the first task. Disposing ends it if none has claimed it. */
function startFirstThread({ executor, config }: LocalPlan): AsyncDisposable {
  const count = mayStartThreads(executor, config) ? 1 : 0;
  return startThreadsAhead(count, threadHeapOf({}, config) ?? defaultHeapLimit());
}

/** Returns a function that starts workers in this process, each with its own threads. */
function inThreads(plan: LocalPlan): StartWorker {
  const { security, config } = plan;
  return (scheduler, { name, signal }) =>
    Worker.start(scheduler, {
      ...workerOptions(plan, name),
      ...security !== undefined && { security },
      config,
      signal,
    });
}

/**
 * Pre-starts the processes of the first workers, so that they load while certificates are generated and the
 * scheduler starts. Returns the processes by the names that their workers will have. Disposing of `unused`
 * kills the processes that never got a worker.
 */
async function startAhead(
  plan: LocalPlan,
  config: Config,
  count: number,
  unused: AsyncDisposableStack,
): Promise<Map<string, WaitingProcess>> {
  const waiting = new Map<string, WaitingProcess>();
  if (count === 0 || !mayStartAhead({}, config)) return waiting;
  const found = await launchOf(workerOptions(plan, ""), config);
  const launch = { ...found, preparation: { ...found.preparation, speaksTls: plan.protocol === "tls" } };
  for (let i = 0; i < count; i++) {
    waiting.set(String(i), unused.use(new WaitingProcess(launch, undefined, String(i))));
  }
  return waiting;
}

/** Returns a function that starts each worker in its own process, with a nanny in this process. */
function inProcesses(plan: LocalPlan, config: Config, waiting: Map<string, WaitingProcess>): StartWorker {
  const { security } = plan;
  return async (scheduler, { name, signal }) => {
    const secured = security !== undefined && { security };
    const options = { ...workerOptions(plan, name), ...secured, config, signal };
    const nanny = await startNanny(scheduler, options, waiting.get(name));
    return {
      get address() {
        return nanny.workerAddress ?? "";
      },
      finished: nanny.finished,
      close: () => nanny.close(),
    };
  };
}

function workerOptions(
  { protocol, nthreads, tasksPerThread, memoryLimit, resources, executor, processes }: LocalPlan,
  name: string,
): RemoteWorkerOptions {
  return {
    name,
    nthreads,
    ...tasksPerThread !== undefined && { tasksPerThread },
    memoryLimit,
    ...resources !== undefined && { resources },
    ...executor,
    localCluster: processes ? "processes" : "threads",
    ...protocol !== "inproc" && { host: LOOPBACK },
  };
}
