/** Clusters whose workers are jobs of Slurm. Source of the options' names: `dask_jobqueue/core.py`. */

import { REMOTE_SCHEDULER_OPTIONS } from "../launcher/remote_messages.ts";
import { withAbsolutePaths } from "../runtime/options/options.ts";
import { addressHost, withoutPort } from "../comm/core/address.ts";
import { AddressError } from "../comm/core/errors.ts";
import { isLoopback } from "../comm/core/host_resolution.ts";
import { interfaceAddress } from "../comm/core/network_interfaces.ts";
import type { Config } from "../runtime/config/config.ts";
import { configOf } from "../runtime/config/load.ts";
import { getLogger } from "../runtime/config/logging.ts";
import { systemClock } from "../internal/async/clock.ts";
import { messageOf } from "../internal/errors.ts";
import { needsDeno } from "../internal/js_runtime_compat.ts";
import { Cluster } from "./cluster.ts";
import { ClusterLifecycle } from "../launcher/cluster_lifecycle.ts";
import { quietness } from "../launcher/silence_logs.ts";
import { SHELL, SlurmCommands } from "../launcher/slurm/commands.ts";
import { describeLog, logPath } from "../launcher/slurm/job_log.ts";
import { JobQueue } from "../launcher/slurm/job_queue.ts";
import { directivesOf, jobScript } from "../launcher/slurm/job_script.ts";
import { HIDDEN_TOKEN_LINE, tokenLine } from "../launcher/slurm/job_task.ts";
import type { JobTokens } from "../launcher/slurm/job_tokens.ts";
import { jobRequestOf, type SlurmClusterOptions } from "../launcher/slurm/options.ts";
import type { ClusterRole, StartWorker } from "../launcher/spec.ts";
import { checkMayRun } from "../launcher/ssh.ts";

const logger = getLogger("distributed.deploy");

const WAIT_COUNT = "distributed.adaptive.wait-count";
/** Default number of checks for which `adapt` keeps an idle job, because a new one would have to queue. */
const IDLE_CHECKS = 60;

/**
 * A scheduler in this program, and workers that are jobs of Slurm. Needs `--allow-run` and `--allow-sys`.
 * Jobs may wait in the queue without a limit, and each is replaced before its time limit. Connections are
 * mutual TLS, with certificates that only this cluster accepts.
 *
 * ```typescript
 * import { SlurmCluster } from "jsr:@dask/distributed";
 *
 * await using cluster = await SlurmCluster.start({ cores: 16, memory: "64GiB", walltime: "1h" });
 * cluster.adapt({ maximum: 20 }); // or: await cluster.scale(4)
 * await using client = await cluster.connectClient();
 * console.log(await client.submit((x: number) => x + 1, 1).result()); // 2
 * ```
 */
export class SlurmCluster extends Cluster {
  readonly #script: string;

  private constructor(lifecycle: ClusterLifecycle, script: string) {
    super(lifecycle);
    this.#script = script;
  }

  /**
   * Starts the scheduler, and asks Slurm whether it would accept the jobs. None is submitted before `scale`
   * or `adapt`.
   *
   * @throws {DistributedError} With code `"SLURM"`, if `sbatch` is missing or refuses the request; with
   * `"PERMISSION"`, if Slurm's commands may not be run.
   * @throws {AddressError} If no address of this machine is known that the nodes could reach.
   * @throws {TimeoutError} If `timeout` passes first.
   */
  static async start(options: SlurmClusterOptions): Promise<SlurmCluster> {
    needsDeno("SlurmCluster.start");
    const request = await jobRequestOf(options);
    // With a list of programs, Deno would keep `LD_LIBRARY_PATH` from the jobs, and restrict `--allow-write`.
    checkMayRun(SHELL, "--allow-run");
    const config = clusterConfig(configOf(options.config));
    // Loaded lazily, as the scheduler is, because most programs that import this package need neither.
    const tokens = await (await import("../launcher/slurm/job_tokens.ts")).JobTokens.make();
    const slurm = new SlurmCommands(directivesOf(request), systemClock);
    const shown = jobScript(request, HIDDEN_TOKEN_LINE);

    const owned = new AsyncDisposableStack();
    owned.use(quietness(options.silenceLogs ?? "warning", config));
    const jobs = owned.use(
      new JobQueue({
        slurm,
        clock: systemClock,
        maxPending: options.maxPending ?? 5,
        walltimeMs: request.minutes * 60_000,
        logOf: async (id) =>
          request.isLogKnown
            ? await describeLog(logPath(request.logDirectory, id))
            : "Its log is where the directives --output and --error, or Slurm's defaults, put it",
      }),
    );
    const worker: StartWorker = (scheduler, { name, signal }) => {
      const workerOptions = { nthreads: request.cores, deathTimeout: "60s", ...options.workerOptions, name };
      const task = {
        role: { role: "worker", scheduler, options: workerOptions },
        security: {},
        config: config.layers,
        silenceLogs: false,
        interface: options.interface,
        denoFlags: options.remoteFlags ?? [],
      } as const;
      const script = async () => jobScript(request, tokenLine(await tokens.issue(name, scheduler, task)));
      const job = jobs.submit(name, script, signal);
      // Also if `sbatch` fails, which may have submitted the job nevertheless.
      const withdraw = () => tokens.withdraw(name);
      job.then(({ finished }) => finished).then(withdraw, withdraw);
      return job;
    };
    const lifecycle = await ClusterLifecycle.start({
      name: "SlurmCluster",
      scheduler: async ({ signal }) => {
        await checkScript(slurm, shown, signal);
        return await startScheduler(options, tokens, { config, signal });
      },
      worker,
      workers: {},
      nWorkers: 0,
      maximum: undefined,
      security: tokens.security,
      config,
      owned,
      isNameAsked: true,
      onJobRegistered: (name) => jobs.onRegistered(name),
      onWorkerMissing: () => jobs.pollSoon(),
      servesDashboard: options.dashboard === true,
    }, options);
    return new SlurmCluster(lifecycle, shown);
  }

  /** Returns the script of each job, with a placeholder for the worker's token. */
  jobScript(): string {
    return this.#script;
  }
}

/** Removes the settings that belong to other clusters, and adds the defaults of this one. */
function clusterConfig(given: Config): Config {
  const config = given.without("distributed.comm.tls").without("distributed.scheduler.contact-address")
    .without("distributed.worker.lifetime");
  return config.isGiven(WAIT_COUNT) ? config : config.with({ [WAIT_COUNT]: IDLE_CHECKS }, "SlurmCluster");
}

/** Throws if Slurm refuses the script. Under `adapt`, that would otherwise only show in the log. */
async function checkScript(slurm: SlurmCommands, script: string, signal: AbortSignal): Promise<void> {
  try {
    await slurm.check(script, signal);
  } catch (error) {
    // Slurm also says this during maintenance, when it accepts jobs and lets them wait.
    if (!/^allocation failure: .*not available/m.test(messageOf(error))) throw error;
    logger.warning(`No node can run the jobs at present; check "cores" and "memory". ${messageOf(error)}`);
  }
}

/** Starts the scheduler, and checks that jobs won't be told to dial loopback unless the options say so. */
async function startScheduler(
  { interface: name, schedulerOptions = {} }: SlurmClusterOptions,
  tokens: JobTokens,
  own: { readonly config: Config; readonly signal: AbortSignal },
): Promise<ClusterRole> {
  const host = schedulerOptions.host ?? (name === undefined ? undefined : interfaceAddress(name));
  const port = host !== undefined && host !== withoutPort(host) ? {} : { port: 0 };
  const { SchedulerServer } = await import("../scheduler/scheduler_server.ts");
  const scheduler = await SchedulerServer.start(
    {
      ...port,
      ...withAbsolutePaths(schedulerOptions, REMOTE_SCHEDULER_OPTIONS),
      ...host && { host },
      ...own,
      security: tokens.schedulerSecurity,
    },
    { tokens },
  );
  const { address } = scheduler;
  if ((host ?? schedulerOptions.contactAddress) !== undefined || !isLoopback(addressHost(address))) {
    return scheduler;
  }
  await scheduler.close();
  throw new AddressError(
    address,
    `The nodes can't reach the scheduler at "${address}". Add --allow-sys, so that it finds this machine's ` +
      `address, or give that address as "host" in schedulerOptions`,
  );
}
