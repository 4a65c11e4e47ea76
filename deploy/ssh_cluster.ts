/** Clusters on machines that are reached by SSH. Source: `distributed/deploy/ssh.py`. */

import { withAbsoluteFiles } from "../security/absolute_files.ts";
import { addressHost } from "../comm/core/address.ts";
import { AddressError } from "../comm/core/errors.ts";
import { isLoopback } from "../comm/core/host_resolution.ts";
import { CONFIG, type Config, type ConfigOption } from "../runtime/config/config.ts";
import { configOf } from "../runtime/config/load.ts";
import type { LogLevel } from "../runtime/config/logging.ts";
import { wrongArgument } from "../internal/errors.ts";
import { listOf, RECORD } from "../internal/options/validators.ts";
import { checkOptions, type Validators, withAbsolutePaths } from "../runtime/options/options.ts";
import { needsDeno } from "../internal/js_runtime_compat.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import { Security } from "../security/security.ts";
import { Cluster, SIZE } from "./cluster.ts";
import { ClusterLifecycle } from "../launcher/cluster_lifecycle.ts";
import { SILENCE } from "../launcher/options.ts";
import { packageUrlOf, REMOTE_OPTIONS, WORD } from "../launcher/remote_options.ts";
import { RemoteProcess } from "../launcher/remote_process.ts";
import {
  REMOTE_SCHEDULER_OPTIONS,
  REMOTE_WORKER_OPTIONS,
  type RemoteRoleSpec,
  type RemoteSchedulerOptions,
  type RemoteWorkerOptions,
} from "../launcher/remote_messages.ts";
import type { ClusterRole, StartWorker } from "../launcher/spec.ts";
import { destinationOf, SSH_CONNECT_OPTIONS, sshCommand, type SSHConnectOptions } from "../launcher/ssh.ts";

/** Options of {@linkcode SSHCluster.start}. */
export interface SSHClusterOptions extends WaitOptions {
  /**
   * Hosts, in any form that `ssh` accepts. The first runs the scheduler, and the others run workers. Repeat a
   * host to run both on it, or to give it more workers. Workers dial the scheduler by the first host's name,
   * unless `schedulerOptions` gives an address.
   */
  hosts: readonly string[];
  /** Options for `ssh`. Default: the user's SSH configuration. */
  connectOptions?: SSHConnectOptions;
  /** Number of workers at the start. Default: one for each host after the first. */
  nWorkers?: number;
  /** Options of the scheduler. Default: any free port, on all interfaces. */
  schedulerOptions?: RemoteSchedulerOptions;
  /**
   * Options of each worker. Default: one thread per core, and a `deathTimeout` of one minute, so that
   * start-up fails if a worker can't reach the scheduler.
   */
  workerOptions?: RemoteWorkerOptions;
  /**
   * Certificates of the cluster. They are sent over the SSH connections. The scheduler and the workers each
   * get only their own private key, and nothing is written to disk. Default: temporary certificates in
   * memory.
   */
  security?: Security;
  /** The `deno` command on the machines, such as `"~/.deno/bin/deno"`. Default: `"deno"`. */
  remoteDeno?: string;
  /**
   * Permission flags of the scheduler and workers. Default: `["--allow-net", "--allow-read", "--allow-sys"]`;
   * `--allow-sys` is for finding addresses and memory limits. Workers also get `--allow-run`, so that a nanny
   * can run each worker in its own process (without that permission) and restart it when it dies.
   */
  remoteFlags?: readonly string[];
  /**
   * URL of this package's folder, as seen from the hosts. Default: the URL that this process loaded it from;
   * a local folder must exist at the same path on the hosts.
   */
  remotePackage?: string;
  /** Lowest log level that the scheduler and workers print; `false` for no change. Default: `"warning"`. */
  silenceLogs?: LogLevel | false;
  /**
   * Configuration of the scheduler and the workers. Default: Dask's files and environment variables of this
   * program.
   */
  config?: ConfigOption;
}

/** Validators for {@linkcode SSHClusterOptions}. */
const SSH_CLUSTER_OPTIONS: Validators<SSHClusterOptions> = {
  ...WAIT_OPTIONS,
  hosts: listOf("hosts", WORD, 2, 10_000),
  connectOptions: RECORD,
  nWorkers: SIZE,
  schedulerOptions: RECORD,
  workerOptions: RECORD,
  security: RECORD,
  ...REMOTE_OPTIONS,
  silenceLogs: SILENCE,
  config: CONFIG,
};

/**
 * A scheduler and workers on other machines, started by `ssh`. Needs `--allow-run=ssh`. The machines need
 * Deno and passwordless SSH login. The scheduler and workers exit when this process does, even if it crashes.
 * Source: https://distributed.dask.org/en/stable/api.html#distributed.SSHCluster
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
   * Starts the scheduler and the initial workers, and waits until they are running. If any of them fails to
   * start, the others are closed again.
   *
   * @throws {DistributedError} If the `ssh` command can't be run, or if the scheduler or a worker fails to
   * start.
   * @throws {AddressError} If the scheduler's address is loopback, and `hosts` names another machine.
   * @throws {TimeoutError} If `timeout` passes first.
   */
  static async start(options: SSHClusterOptions): Promise<SSHCluster> {
    needsDeno("SSHCluster.start");
    checkOptions("SSHCluster.start", options, SSH_CLUSTER_OPTIONS);
    const { hosts = [], connectOptions: ofSsh = {}, schedulerOptions = {}, workerOptions = {} } = options;
    if (hosts.length < 2) {
      throw wrongArgument("SSHCluster.start needs hosts: one for the scheduler, and one or more for workers");
    }
    checkOptions("connectOptions of SSHCluster.start", ofSsh, SSH_CONNECT_OPTIONS);
    const connectOptions = withAbsolutePaths(ofSsh, SSH_CONNECT_OPTIONS);
    checkOptions("schedulerOptions of SSHCluster.start", schedulerOptions, REMOTE_SCHEDULER_OPTIONS);
    checkOptions("workerOptions of SSHCluster.start", workerOptions, REMOTE_WORKER_OPTIONS);
    const packageUrl = packageUrlOf("An SSHCluster", options.remotePackage);
    const given = configOf(options.config);
    const config = options.security === undefined ? given.without("distributed.comm.tls") : given;
    const security = withAbsoluteFiles(options.security) ?? await Security.temporary();
    const machines = new Machines({ ...options, connectOptions }, packageUrl, security, config);
    const [first = "", ...others] = hosts;
    const roles = await ClusterLifecycle.start({
      name: "SSHCluster",
      scheduler: async ({ signal }) => {
        // A scheduler listening on all interfaces does not know its public name, so ask `ssh` for it.
        const contact = schedulerOptions.host === undefined &&
          { contactAddress: (await destinationOf(first, connectOptions)).hostname };
        const options = { port: 0, ...contact, ...schedulerOptions };
        const scheduler = await machines.start(
          first,
          "The scheduler",
          { role: "scheduler", options },
          signal,
        );
        try {
          await checkReachable(scheduler.address, hosts, connectOptions);
          return scheduler;
        } catch (error) {
          await scheduler.close();
          throw error;
        }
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

/**
 * Checks that no worker would be told to dial loopback on another machine than the scheduler's.
 *
 * @throws {AddressError} If one would.
 */
async function checkReachable(
  scheduler: string,
  [first = "", ...others]: readonly string[],
  options: SSHConnectOptions,
): Promise<void> {
  if (!isLoopback(addressHost(scheduler))) return;
  const { server } = await destinationOf(first, options);
  for (const host of new Set(others)) {
    if (host === first || (await destinationOf(host, options)).server === server) continue;
    throw new AddressError(
      scheduler,
      `Cannot start workers on "${host}": the scheduler on "${first}" has the loopback address "${scheduler}", ` +
        `which other machines can't reach. Name the first host by an address that they can reach, or give that ` +
        `address in schedulerOptions, as "contactAddress" or "host"`,
    );
  }
}

/** Starts the scheduler and workers on other machines, through `ssh`. */
class Machines {
  readonly #options: SSHClusterOptions;
  readonly #packageUrl: string;
  readonly #security: Security;
  readonly #config: Config;

  constructor(options: SSHClusterOptions, packageUrl: string, security: Security, config: Config) {
    this.#options = options;
    this.#packageUrl = packageUrl;
    this.#security = security;
    this.#config = config;
  }

  /** Starts a scheduler or worker on `host`. `what` names it in errors. */
  async start(host: string, what: string, role: RemoteRoleSpec, signal: AbortSignal): Promise<ClusterRole> {
    const { connectOptions = {}, remoteDeno = "deno", silenceLogs = "warning" } = this.#options;
    const needed = ["--allow-net", "--allow-read", "--allow-sys"];
    const { remoteFlags = role.role === "worker" ? [...needed, "--allow-run"] : needed } = this.#options;
    return await RemoteProcess.start({
      what: `${what} on "${host}"`,
      role,
      security: this.#security,
      config: this.#config,
      silenceLogs,
      signal,
      folder: this.#packageUrl,
      flags: remoteFlags,
      through: (args) => sshCommand(host, [remoteDeno, ...args], connectOptions),
    });
  }

  /**
   * Returns a function that starts a worker on the host that currently has the fewest workers. Each failed
   * start counts as one worker on its host, until a start succeeds there. Otherwise a host that is down would
   * always be chosen.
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
        // If starts have failed on every host, lower all failure counts. Otherwise the first host to recover
        // would get all further workers.
        if (!failures.includes(0)) failures = failures.map((count) => count - 1);
        throw error;
      }
    };
  }
}
