/**
 * Clusters on machines that are reached by SSH. Source: `distributed/deploy/ssh.py`.
 *
 * @module
 */

import { CONFIG, type Config } from "../runtime/config/config.ts";
import { currentConfig } from "../runtime/config/load.ts";
import type { LogLevel } from "../runtime/config/logging.ts";
import { wrongArgument } from "../internal/errors.ts";
import { listOf, RECORD, text, type Validator } from "../internal/options/kinds.ts";
import { checkOptions, type Validators } from "../internal/options/options.ts";
import { needsPackageFiles, PACKAGE } from "../internal/modules/package_files.ts";
import { needsDeno } from "../internal/runtime.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../internal/options/wait_options.ts";
import { Security } from "../security/security.ts";
import { Cluster, SIZE } from "./cluster.ts";
import { ClusterRoles } from "../launcher/cluster_roles.ts";
import { SILENCE } from "../launcher/options.ts";
import { RemoteRole } from "../launcher/remote_role.ts";
import {
  REMOTE_SCHEDULER_OPTIONS,
  REMOTE_WORKER_OPTIONS,
  type RemoteRoleSpec,
  type RemoteSchedulerOptions,
  type RemoteWorkerOptions,
} from "../launcher/remote_task.ts";
import type { ClusterRole, StartWorker } from "../launcher/spec.ts";
import { hostnameOf, SSH_CONNECT_OPTIONS, sshCommand, type SSHConnectOptions } from "../launcher/ssh.ts";

/** Options of {@linkcode SSHCluster.start}. */
export interface SSHClusterOptions extends WaitOptions {
  /**
   * Machines, as `ssh` takes them. The first one runs the scheduler, the others run workers. One that is
   * named again has both, or more workers than others.
   */
  hosts: readonly string[];
  /** How `ssh` connects. Default: as on a command line. */
  connectOptions?: SSHConnectOptions;
  /** Number of workers at the start. Default: one for each host after the first. */
  nWorkers?: number;
  /** Options of the scheduler. Default: any port of all interfaces. */
  schedulerOptions?: RemoteSchedulerOptions;
  /**
   * Options of each worker. Default: a thread for each core, and a `deathTimeout` of a minute, so that a
   * worker that can't reach the scheduler ends the start.
   */
  workerOptions?: RemoteWorkerOptions;
  /**
   * Certificates of the cluster. They are sent over the links of `ssh`, each role gets its own key, and none
   * is written to a disk. Default: throw-away certificates in memory.
   */
  security?: Security;
  /** The `deno` command on the machines. Default: `"deno"`. */
  remoteDeno?: string;
  /**
   * Permissions of scheduler and workers. Default: `["--allow-net", "--allow-read", "--allow-sys"]`; the
   * last one is for their addresses and memory limits. Workers have `--allow-run`, too: with it, each has a
   * process of its own, without that permission, and a nanny that starts another one when it dies.
   */
  remoteFlags?: readonly string[];
  /**
   * URL of this package's folder, as the machines see it. Default: where this program has it from, which has
   * to be there as well if that is a folder of this machine.
   */
  remotePackage?: string;
  /** Lowest level of log lines of scheduler and workers; `false` for no change. Default: `"warning"`. */
  silenceLogs?: LogLevel | false;
  /** Configuration of all roles. Default: Dask's files and environment variables of this program. */
  config?: Config;
}

const URL_TEXT: Validator = {
  wanted: "a URL",
  accepts: (value) => typeof value === "string" && URL.canParse(value),
};
const WORD = text(1, 1000);

/** What {@linkcode SSHClusterOptions} must be. */
const SSH_CLUSTER_OPTIONS: Validators<SSHClusterOptions> = {
  ...WAIT_OPTIONS,
  hosts: listOf("hosts", WORD, 2, 10_000),
  connectOptions: RECORD,
  nWorkers: SIZE,
  schedulerOptions: RECORD,
  workerOptions: RECORD,
  security: RECORD,
  remoteDeno: WORD,
  remoteFlags: listOf("flags", WORD, 0, 100),
  remotePackage: URL_TEXT,
  silenceLogs: SILENCE,
  config: CONFIG,
};

/**
 * A scheduler and workers on other machines, started by `ssh`, which needs `--allow-run=ssh`. The machines
 * need Deno, and an account that `ssh` reaches without a password. When the program ends, however it does,
 * so do they. Source: https://distributed.dask.org/en/stable/api.html#distributed.SSHCluster
 *
 * ```typescript
 * import { SSHCluster } from "jsr:@dask/distributed";
 *
 * await using cluster = await SSHCluster.start({ hosts: ["head", "node-1", "node-2"] });
 * await using client = await cluster.connectClient();
 * console.log(await client.submit((x: number) => x + 1, 1).result()); // 2
 * ```
 */
export class SSHCluster extends Cluster {
  /**
   * Starts the scheduler and the first workers, and waits until they run. If one can't be started, all are
   * closed.
   *
   * @throws {DistributedError} If `ssh` can't be started, or a role can't.
   * @throws {TimeoutError} If `timeout` passes first.
   */
  static async start(options: SSHClusterOptions): Promise<SSHCluster> {
    needsDeno("SSHCluster.start");
    checkOptions("SSHCluster.start", options, SSH_CLUSTER_OPTIONS);
    const { hosts = [], connectOptions = {}, schedulerOptions = {}, workerOptions = {} } = options;
    if (hosts.length < 2) {
      throw wrongArgument("SSHCluster.start needs hosts: one for the scheduler, and one or more for workers");
    }
    checkOptions("connectOptions of SSHCluster.start", connectOptions, SSH_CONNECT_OPTIONS);
    checkOptions("schedulerOptions of SSHCluster.start", schedulerOptions, REMOTE_SCHEDULER_OPTIONS);
    checkOptions("workerOptions of SSHCluster.start", workerOptions, REMOTE_WORKER_OPTIONS);
    if (options.remotePackage === undefined) needsPackageFiles("An SSHCluster without remotePackage");
    const given = options.config ?? currentConfig();
    const config = options.security === undefined ? given.without("distributed.comm.tls") : given;
    const security = options.security ?? await Security.temporary();
    const machines = new Machines(options, security, config);
    const [first = "", ...others] = hosts;
    const roles = await ClusterRoles.start({
      name: "SSHCluster",
      scheduler: async ({ signal }) => {
        // On all interfaces, it does not know by which of them others reach it; `ssh` does.
        const contact = schedulerOptions.host === undefined &&
          { contactAddress: await hostnameOf(first, connectOptions) };
        const options = { port: 0, ...contact, ...schedulerOptions };
        return await machines.start(first, "The scheduler", { role: "scheduler", options }, signal);
      },
      worker: machines.workers(others, workerOptions),
      workers: {},
      nWorkers: options.nWorkers ?? others.length,
      maximum: Infinity,
      security,
      config,
    }, options);
    return new SSHCluster(roles);
  }
}

/** Starts roles on other machines. */
class Machines {
  readonly #options: SSHClusterOptions;
  readonly #security: Security;
  readonly #config: Config;

  constructor(options: SSHClusterOptions, security: Security, config: Config) {
    this.#options = options;
    this.#security = security;
    this.#config = config;
  }

  /** Starts a role on `host`. */
  async start(host: string, what: string, role: RemoteRoleSpec, signal: AbortSignal): Promise<ClusterRole> {
    const {
      connectOptions = {},
      remoteDeno = "deno",
      remotePackage = PACKAGE.href,
      silenceLogs = "warning",
    } = this.#options;
    const needed = ["--allow-net", "--allow-read", "--allow-sys"];
    const { remoteFlags = role.role === "worker" ? [...needed, "--allow-run"] : needed } = this.#options;
    return await RemoteRole.start({
      what: `${what} on "${host}"`,
      role,
      security: this.#security,
      config: this.#config,
      silenceLogs,
      signal,
      folder: remotePackage.endsWith("/") ? remotePackage : `${remotePackage}/`,
      flags: remoteFlags,
      through: (args) => sshCommand(host, [remoteDeno, ...args], connectOptions),
    });
  }

  /**
   * Starts each worker on the host that has the fewest. Starts that failed count as workers, until one
   * succeeds there: a machine that is down would always have the fewest.
   */
  workers(hosts: readonly string[], options: RemoteWorkerOptions): StartWorker {
    const counts = hosts.map(() => 0);
    let failures = hosts.map(() => 0);
    return async (scheduler, { name, signal }) => {
      const loads = counts.map((count, i) => count + (failures[i] ?? 0));
      const at = loads.indexOf(Math.min(...loads));
      const host = hosts[at] ?? "";
      const change = (by: number) => counts[at] = (counts[at] ?? 0) + by;
      change(1);
      try {
        const role = {
          role: "worker",
          scheduler,
          options: { deathTimeout: "60s", ...options, name },
        } as const;
        const worker = await this.start(host, `Worker "${name}"`, role, signal);
        failures[at] = 0;
        const leave = () => void change(-1);
        worker.finished.then(leave, leave);
        return worker;
      } catch (error) {
        change(-1);
        if (!signal.aborted) failures[at] = (failures[at] ?? 0) + 1;
        // After all have failed, the first that is back is not to get all workers.
        if (!failures.includes(0)) failures = failures.map((count) => count - 1);
        throw error;
      }
    };
  }
}
