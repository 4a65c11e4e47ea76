/**
 * Worker start-up: validates the options, finds the scheduler, opens the listener, starts the executor, and
 * registers. If a step fails, everything created before it is closed.
 */

import { systemPlatform } from "../comm/core/injected_dependencies.ts";
import { SchedulerSearch } from "../comm/core/scheduler_search.ts";
import { commSettings } from "../comm/core/options_from_config.ts";
import { newRelayedAddress } from "../comm/relay/relayed_address.ts";
import { Tunnel } from "../comm/relay/tunnel.ts";
import { accessGuard } from "../comm/rpc/access_guard.ts";
import { serve } from "../comm/rpc/handlers.ts";
import { Server } from "../comm/rpc/server.ts";
import { Deadline, orAborted } from "../internal/async/deadline.ts";
import { TimeoutError } from "../internal/errors.ts";
import { defaultHeapLimit } from "../runtime/memory/policy.ts";
import { WORKER_OPERATIONS } from "../protocol/messages/requests/worker_operations.ts";
import type { Address, Key } from "../protocol/messages/types/field_validators.ts";
import { configOf } from "../runtime/config/load.ts";
import { getLogger } from "../runtime/config/logging.ts";
import type { PluginWorker } from "../runtime/plugins/plugins.ts";
import { taskClientSettings } from "../runtime/config/task_client_settings.ts";
import { preloadPlugins } from "../runtime/plugins/preload.ts";
import { coreCount } from "../runtime/processes/cgroup_limits.ts";
import type { DespiteRestarts } from "./actors/actor_routes.ts";
import { rulesOfTasks, TaskConnectionProxy } from "./actors/task_connection_proxy.ts";
import type { WorkerCredentials } from "./driver/worker_credentials.ts";
import { chooseExecutor, executorKindOf, processLimitsOf } from "./driver/executor_selection.ts";
import { executorSettings, type WorkerOptions, workerSettings } from "./driver/options.ts";
import { OutgoingTransfers } from "./driver/outgoing_transfers.ts";
import type { StartExecutor } from "./executor/executor.ts";
import { heapMibOf } from "./executor/task_settings.ts";
import { WorkerMemory } from "./memory/worker_memory.ts";
import { workerOperations } from "./operations.ts";
import { checkAddresses, contactOf, defaultHost, listenForPeers } from "./registration/addresses.ts";
import { RelayOffered } from "./registration/scheduler_stream.ts";
import { type WorkerParts, WorkerShell } from "./worker_shell.ts";

const logger = getLogger("distributed.worker");

/**
 * Starts a worker, and registers it with the scheduler at `address`. If the scheduler can't dial it, it
 * starts again with a relayed address, because its threads and its state machine know the address.
 *
 * @throws {CommAuthError} If one side rejects the other's certificate.
 * @throws {TimeoutError} If no scheduler answered within `deathTimeout`.
 * @throws {SecurityError} If the certificates are unusable, or `requireEncryption` forbids plain text.
 */
export async function startWorkerShell(
  address: string | undefined,
  options: WorkerOptions,
  credentials: WorkerCredentials,
  parts: WorkerParts = {},
): Promise<WorkerShell> {
  try {
    return await start(address, options, credentials, parts);
  } catch (offer) {
    if (!(offer instanceof RelayOffered)) throw offer;
    logger[parts.wasRelayed === true ? "debug" : "warning"](
      `The scheduler can't reach this worker at "${offer.address}", so its data goes through the ` +
        "scheduler, which is slower. For direct transfers, open a port (--worker-port), or give an address " +
        `that leads here (--host, --contact-address). The scheduler says: ${offer.message}`,
    );
    return await start(address, options, credentials, parts, offer.address);
  }
}

/** @param unreachable The address that the scheduler could not dial, if the worker is to be relayed. */
async function start(
  address: string | undefined,
  options: WorkerOptions,
  credentials: WorkerCredentials,
  parts: WorkerParts,
  unreachable?: Address,
): Promise<WorkerShell> {
  const { platform = systemPlatform } = parts;
  const config = configOf(options.config);
  const startExecutor = parts.startExecutor ?? await chooseExecutor(options, config);
  const settings = workerSettings(options, config);
  const commOptions = {
    ...credentials.commOptions,
    ...commSettings("worker", config),
    limits: settings.limits,
  };
  const addresses = checkAddresses(address, options, commOptions, config);
  const preloads = await preloadPlugins<PluginWorker>(options, config, "distributed.worker", logger);
  const { signal, deathTimeout: timeout } = options;

  await using stack = new AsyncDisposableStack();
  const nthreads = options.nthreads ?? coreCount();
  const self: { shell?: WorkerShell } = {}; // set below; requests can arrive earlier
  const onLost = (key: Key) => self.shell?.driver.lose(key);
  const memory = parts.makeStore === undefined
    ? stack.use(await WorkerMemory.open(settings.memory, nthreads, platform.clock, onLost))
    : undefined;
  const store = parts.makeStore?.() ?? (memory as WorkerMemory).store;

  using search = new SchedulerSearch(addresses.scheduler, { signal, timeout, commOptions, platform, logger });
  const comm = await search.reach();
  stack.defer(() => comm.abort());

  const transfers = new OutgoingTransfers(platform.clock);
  const handlers = workerOperations(
    store,
    () => self.shell,
    (data, comm) => self.shell?.driver.takeData(data, comm) ?? { nbytes: {} },
    settings.transfersMax,
    transfers,
  );
  const server = stack.use(
    new Server({
      name: "Worker",
      platform,
      silenceTimeout: commOptions.silenceTimeout,
      limits: settings.limits,
      takesChannels: true,
      operations: serve(WORKER_OPERATIONS, handlers),
      blockedHandlers: settings.blockedHandlers,
      access: accessGuard({ role: "worker", context: commOptions.context }),
    }),
  );
  const tunnel = unreachable && stack.use(
    new Tunnel({
      own: newRelayedAddress(unreachable, comm.peerAddress, platform.ids),
      scheduler: () => comm.peerAddress,
      server,
      commOptions,
      platform,
    }),
  );
  if (tunnel !== undefined) await orAborted(tunnel.opened, search.signal);
  const listener = tunnel ??
    await listenForPeers(server, comm, addresses, await defaultHost(comm, addresses, search.signal));
  const contact = tunnel?.contactAddress ?? await contactOf(listener, options, platform.clock);

  const despiteRestarts: DespiteRestarts = (attempt, signal) =>
    self.shell?.scheduler.despiteRestarts(attempt, signal) ?? attempt();
  const killBytes = parts.nanny === undefined
    ? Infinity
    : (memory?.limit || Infinity) * settings.memory.terminate;
  const threadsInProcess = executorKindOf(options, config) === "threads" ? nthreads : 1;
  const startThreads: StartExecutor = (given) =>
    startExecutor({
      address: contact,
      ...executorSettings(settings),
      localCluster: options.localCluster,
      memoryBytes: memory?.limit ?? 0,
      defaultThreadHeapBytes: defaultHeapLimit(killBytes, threadsInProcess),
      disk: memory?.disk,
      scheduler: comm.peerAddress,
      clientSettings: taskClientSettings(config),
      startProxy: (answer, sandbox) =>
        new TaskConnectionProxy(
          () => credentials.ofTasks.options(),
          answer,
          rulesOfTasks(sandbox),
          despiteRestarts,
        ),
      callActor: (...args) => self.shell?.actorRoutes.call(...args),
      onConsole: (line) => self.shell?.scheduler.output.add(line),
      onPendingWork: (source, work) => self.shell?.scheduler.reportPendingWork(source, work),
      ...given,
    });
  const executor = stack.use(
    await startThreads({
      nthreads,
      tasksPerThread: settings.tasksPerThread,
      // Each start of a thread blocks the program for 40 ms, and a small job needs few of its workers.
      isLazy: options.localCluster === "threads",
      disk: memory?.disk && { ...memory.disk, adoptsFiles: true },
      onOutcomes: (batch) => self.shell?.onOutcomes(batch),
      onSecede: (key, seconds) => self.shell?.onSecede(key, seconds),
      onTaskReport: (report) => self.shell?.scheduler.report(report),
      onThreads: (threads) => self.shell?.onThreads(threads),
    }),
  );

  const network = { commOptions, comm, server, listener, contact, credentials, transfers };
  const limits = {
    sandbox: processLimitsOf(options, config).permissions,
    memoryBytes: memory?.limit ?? 0,
    heapMib: heapMibOf(executorSettings(settings)),
  };
  const jobs = { limits, clientSettings: taskClientSettings(config) };
  const resources = { platform, settings, ...network, executor, startThreads, store, memory, jobs };
  const shell = self.shell = stack.use(new WorkerShell(options, resources, parts));
  // Registration gets a fresh deadline, because starting the threads can take a while.
  const timedOut = (ms: number) =>
    new TimeoutError(
      `"${comm.peerAddress}" accepted the connection, but did not answer within ${ms / 1000} s. ` +
        `Can it reach this worker at "${contact}"? The scheduler checks that address before it answers`,
    );
  using deadline = new Deadline({ signal, timeout }, timedOut, platform.clock);
  await shell.register(deadline, [...preloads, ...options.plugins ?? []], signal);
  stack.move();
  return shell;
}
