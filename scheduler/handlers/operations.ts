/** Handlers of requests from clients, workers and tools. */

import type { Refusals } from "../../security/live/refusals.ts";
import { NotRerun } from "../../protocol/messages/types/not_rerun.ts";
import type { Comm } from "../../comm/core/comm.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { UpdateData } from "../../protocol/messages/types/update_data.ts";
import {
  type Address,
  type ClientId,
  type Key,
  MessageError,
  type RawMessage,
} from "../../protocol/messages/types/field_validators.ts";
import {
  COORDINATION,
  type CoordinationRequest,
  type CopyReply,
  type SharedRecord,
} from "../../protocol/messages/requests/coordination.ts";
import type {
  ConnectionInfo,
  SchedulerIdentity,
  WorkerIdentity,
} from "../../protocol/messages/monitoring/cluster_info.ts";
import type {
  HeartbeatWorker,
  HeartbeatWorkerReply,
  RegisterNannyReply,
  RetireWorkers,
  Unregister,
} from "../../protocol/messages/requests/membership.ts";
import type { Named } from "../../protocol/messages/types/operation_table.ts";
import type { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { Entries } from "../../protocol/framing/incremental_encoding.ts";
import type { Handlers } from "../../comm/rpc/handlers.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { callerOf, checkMayList, checkMayLog, checkSpeaksFor, refusal } from "../streams/authorization.ts";
import { relayCalls } from "./actor_relay.ts";
import type { DebuggingRequests } from "./debugging_requests.ts";
import type { FanOutRequests } from "./fan_out_requests.ts";
import { barrierOf } from "../extensions/shuffles/shuffles.ts";
import type { DashboardOperation } from "../http/dashboard_operation.ts";
import { identities } from "./identity.ts";
import { jobHandlers } from "./jobs.ts";
import type { Gatherer } from "./gatherer.ts";
import type { MonitoringRequests } from "./monitoring_requests.ts";
import type { PeerLiveness } from "../streams/peer_liveness.ts";
import type { PeerRegistry } from "../driver/peer_registry.ts";
import type { Joining } from "../join/joining.ts";
import type { Driver } from "../driver/driver.ts";
import type { GraphQueue } from "../python/graph_queue.ts";
import {
  checkTasks,
  checkWorkers,
  holdersFor,
  identityFor,
  runtimeOfPeer,
  scatterTargetsFor,
  serializersFor,
} from "../python/peer_adapter.ts";
import { restart } from "./restart.ts";
import { ResultRelay } from "./result_relay.ts";
import type { ScatterRelay } from "./scatter_relay.ts";
import type { WorkerPluginRegistry } from "../streams/worker_plugin_registry.ts";
import { type SubmitHost, submitJob } from "./submit_job.ts";
import { endInputs } from "./shuffle_barrier.ts";
import type { Relay } from "../relay/relay.ts";
import type { Streams } from "../streams/streams.ts";
import { checkRetireOptions } from "../state/features/retirement/workers_to_close.ts";
import type { RetireOptions } from "../state/model/stimulus.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";
import type { WorkerDescription } from "../state/model/records/worker_state.ts";
import { SHARED_REQUESTS } from "../../protocol/messages/types/journal.ts";
import { RateLimitedLog } from "../../comm/core/rate_limited_log.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { parseClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { parseWorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { handleStream } from "../../comm/rpc/handle_stream.ts";
import { unsupportedOpLogger } from "../streams/unknown_message_log.ts";
import type { ProgramTickets } from "../streams/program_tickets.ts";

/** What the handlers need from their scheduler. */
export interface OperationHost extends SubmitHost {
  /** The state machine; handlers only read it. */
  readonly state: SchedulerView;
  /** Runs the state machine. */
  readonly driver: Driver;
  /** Registered peers. */
  readonly peers: PeerRegistry;
  /** Connections to nannies and workers. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** Source of time and timers. */
  readonly clock: Clock;
  /** Serves clients and workers that register. */
  readonly streams: Streams;
  /** Checks the tickets of the clients of tasks; undefined without TLS. */
  readonly tickets: ProgramTickets | undefined;
  /** Detects peers that vanish without closing their connection. */
  readonly watch: PeerLiveness;
  /** Collects results from workers. */
  readonly gatherer: Gatherer;
  /** Serves the requests about failed tasks. */
  readonly debugging: DebuggingRequests;
  /** Connects callers to workers that can't be dialled. */
  readonly relay: Relay;
  /** Stores values on workers. */
  readonly scatterRelay: ScatterRelay;
  /** Receives clients' stream messages. */
  readonly graphs: GraphQueue;
  /** Serves feeds, worker status subscriptions and state dumps. */
  readonly observers: MonitoringRequests;
  /** Serves the requests that fan out to workers. */
  readonly fanOut: FanOutRequests;
  /** Serves the requests for certificates, and revocations. */
  readonly joining: Joining;
  /**
   * Moves the results of workers to other workers, then removes the workers. Returns info on the workers that
   * were drained.
   */
  retire(options: RetireOptions, signal: AbortSignal): Promise<Record<Address, WorkerDescription>>;
  /** Describes the scheduler and at most `nWorkers` workers; -1 for all. */
  identity(nWorkers: number): SchedulerIdentity;
  /** Lists the hosts at which other machines may reach the scheduler's machine. */
  outerHosts(): string[];
  /** Lists the open connections. */
  links(): ConnectionInfo[];
  /** Answers a request for a path of the dashboard. */
  readonly dashboard: DashboardOperation;
  /** Records the requests that are denied for lack of permission; undefined without TLS. */
  readonly refusals: Refusals | undefined;
  /** Called before all tasks are cancelled and all workers restart. */
  onRestart(): void;
  /** Closes the scheduler after the reply to the current request has been sent. */
  closeSoon(): void;
}

/** Returns the handlers by operation. */
export function schedulerOperations(host: OperationHost): Handlers<typeof SCHEDULER_OPERATIONS> {
  const { state, driver, observers } = host;
  /** Passes on a request whose outcome depends on who owns its tasks. */
  const askAsCaller = <Reply>(request: CoordinationRequest, comm: Comm, signal: AbortSignal) =>
    driver.request({ ...request, caller: callerOf(comm) }, signal) as Promise<Reply>;
  const results = new ResultRelay(host);
  return {
    close: () => "OK",
    identity: ({ n_workers: nWorkers }, comm) => identityFor(comm, host.identity(nWorkers ?? -1), state),
    echo: ({ data }) => data,
    links: () => host.links(),
    dashboard: ({ target }, comm, signal) => host.dashboard(target, comm, signal),
    ncores: ({ workers }) => Object.fromEntries(state.workers.ncores(workers)),
    who_has: ({ keys }, comm) => {
      if (keys === null) {
        checkMayList(comm, "who_has", host.refusals);
        return new Entries(state.tasks.allHolders());
      }
      const found: Record<Key, readonly Address[]> = Object.create(null);
      for (let i = 0; i < keys.length; i++) { // `??=` skips keys that the request repeats
        const key = keys[i] as Key;
        found[key] ??= holdersFor(comm, state.tasks.holdersOf(key), state);
      }
      return found;
    },
    has_what: ({ workers }) => Object.fromEntries(state.workers.hasWhat(workers)),
    processing: ({ workers }, comm) => {
      checkWorkers(comm, workers, state);
      return Object.fromEntries(state.workers.processing(workers));
    },
    get_task_prefix_states: () => state.tasks.prefixStates(),
    gather: ({ keys }, comm, signal) => host.gatherer.gather(keys, serializersFor(comm), signal),
    get_data: (request, comm, signal) => {
      if (request.who !== null) speaksFor(host, comm, "get_data", request.who);
      return results.serve(request, comm, signal);
    },
    get_call: ({ key, to_run: toRun }, comm, signal) => host.debugging.getCall(key, toRun, comm.tls, signal),
    explain_failure: ({ key }, comm, signal) => host.debugging.explainFailure(key, comm.tls, signal),
    scatter: async (request, _comm, signal) => {
      const { journalRefusal } = state;
      if (journalRefusal !== undefined) {
        throw Object.assign(new Error(`Cannot scatter: ${journalRefusal}`), { name: "OSError" });
      }
      const keys = await host.scatterRelay.scatter(request, signal);
      host.graphs.dropReleasesOf(request.client, keys);
      await driver.committed(signal);
      return keys;
    },
    actor_execute: (request, _comm, signal) => relayCalls(host, request, signal),
    update_data: (message) => updateData(host, message),
    retry: async ({ op, keys, client, ticket }, comm, signal) => {
      checkTasks(comm, keys, state);
      const taskClient = client !== undefined && host.tickets?.proves(client, ticket) ? client : undefined;
      const answer = driver.ask<"retry">({ op, keys, caller: callerOf(comm), taskClient });
      if (answer.refusal !== undefined) throw refusal(comm, op, answer.refusal, host.refusals);
      if (answer.notRerun !== undefined) throw new NotRerun(answer.notRerun, "it may have started before");
      await driver.committed(signal);
      return [...answer.keys];
    },
    wait_for_workers: ({ n, workers, timeout, typescript = false }, _comm, signal) => {
      const runtime = typescript ? "deno" : undefined;
      return driver.waitForWorkers({ count: n, among: workers, timeout, runtime }, signal);
    },
    "register-client": (request, comm) => dropIfClosing(host, comm, host.streams.serveClient(request, comm)),
    client_pulse: (request, comm) => {
      host.watch.pulse(request, comm);
      return null;
    },
    open_tunnel: (request, comm) => host.relay.serveTunnel(request, comm),
    relay: (request, comm) => host.relay.serveCaller(request, comm),
    outer_hosts: () => host.outerHosts(),
    "register-worker": (request, comm, signal) =>
      dropIfClosing(host, comm, host.streams.serveWorker(request, comm, signal)),
    register_nanny: (_request, comm) => serveNanny(comm, host.fanOut.plugins),
    heartbeat_worker: (request, comm) => heartbeatWorker(host, request, comm),
    unregister: (request, comm) => unregister(host, request, comm),
    retire_workers: (request, comm, signal) => retireWorkers(host, request, comm, signal),
    restart: async (request, _comm, signal) => {
      host.onRestart();
      const reply = await restart(request, signal, host);
      await driver.committed(signal);
      return reply;
    },
    terminate: ({ client, exit_code: code = 0 }) => {
      if (client !== undefined) driver.onClientMessages(client, [{ op: "exit-code", code }]);
      host.closeSoon();
      return "OK";
    },
    add_keys: ({ worker, keys }, comm) => {
      speaksFor(host, comm, "add_keys", worker);
      driver.onWorkerMessages(worker, [{
        op: "add-keys",
        keys,
        stimulus_id: `add-keys-${host.clock.time()}`,
      }]);
      return state.workers.has(worker) ? "OK" : "not found";
    },
    dump_state: ({ exclude }, _comm, signal) => observers.describe(exclude, signal),
    feed: (request, comm, signal) => observers.feed(request, comm, signal),
    subscribe_worker_status: (_request, comm, signal) => observers.serveWorkerStatus(comm, signal),
    connection_stream: (_request, comm) => serveConnectionStream(comm, host),
    run_function: refusePythonCode,
    performance_report: refusePythonCode,
    ...host.fanOut.handlers,
    ...host.joining.handlers,
    ...forwarded(host),
    submit_job: (request, comm, signal) => submitJob(host, request, comm, signal),
    ...jobHandlers(driver, host.refusals),
    ncores_running: async (request, comm, signal) =>
      scatterTargetsFor(comm, await driver.request(request, signal) as Record<string, number>, state),
    replicate: async (request, comm, signal) => {
      checkTasks(comm, request.keys, state);
      return await driver.request(request, signal) as CopyReply | null;
    },
    log_event: async (request, comm, signal) => {
      checkMayLog(comm, request.topic, host.refusals);
      await askAsCaller(request, comm, signal);
      return null;
    },
    events: askAsCaller,
    get_task_stream: askAsCaller,
    get_runspec: askAsCaller,
    set_restrictions: askAsCaller,
    ...workerScopedHandlers(host),
    shuffle_barrier: async (request, comm, signal) => {
      checkRuns(host, comm, request.op, barrierOf(request.id));
      const workers = await driver.request(request, signal) as readonly Address[];
      const run = { shuffle_id: request.id, run_id: request.run_id };
      await endInputs(run, workers, signal, { ...host, broadcast: host.fanOut.broadcast });
      return null;
    },
  };
}

/** Refuses `run_function` and `performance_report`, which both run Python code on the scheduler. */
function refusePythonCode(): never {
  const text =
    "This scheduler runs no Python, so run_on_scheduler and performance_report can't work. Libraries that " +
    "call run_on_scheduler, such as XGBoost (xgboost.dask.train) and Optuna (DaskStorage), need Dask's own " +
    "scheduler. client.run runs functions on workers; client.get_task_stream(), client.profile() and " +
    "client.dump_cluster_state() have the data of a report";
  throw Object.assign(new Error(text), { name: "NotImplementedError" });
}

/**
 * Serves a stream. If a scheduler with a journal closes during the registration, drops the connection: a
 * refusal would be final, but after a broken connection the peer tries the next scheduler.
 */
async function dropIfClosing(
  { driver, state }: OperationHost,
  comm: Comm,
  serving: Promise<void>,
): Promise<void> {
  try {
    await serving;
  } catch (error) {
    if (!driver.isStopped || !state.hasJournal) throw error;
    comm.abort();
  }
}

/** Passes requests on to the extensions, which are part of the state machine. */
function forwarded(host: OperationHost): Handlers<Named<typeof COORDINATION>> {
  const forward = (request: CoordinationRequest, comm: Comm, signal: AbortSignal) =>
    host.state.hasJournal
      ? requestDurably(host, request, comm, signal)
      : host.driver.request(request, signal);
  // A shared Future comes with its error, and who gets it is known only here.
  const read = async (request: CoordinationRequest, comm: Comm, signal: AbortSignal) => {
    const reply = await forward(request, comm, signal) as SharedRecord | SharedRecord[];
    const shown = (record: SharedRecord) => host.state.tasks.recordFor(record, callerOf(comm));
    return Array.isArray(reply) ? reply.map(shown) : shown(reply);
  };
  const handlers = Object.fromEntries(Object.keys(COORDINATION).map((op) => [op, forward]));
  return { ...handlers, variable_get: read, queue_get: read } as Handlers<Named<typeof COORDINATION>>;
}

/** Passes a request on, and holds back the reply about a shared value until the journal reflects it. */
async function requestDurably(
  { driver }: OperationHost,
  request: CoordinationRequest,
  comm: Comm,
  signal: AbortSignal,
): Promise<unknown> {
  const reply = await driver.request(request, signal, comm.tls?.peer.identity);
  const treatment = SHARED_REQUESTS.get(request.op);
  const fault = treatment === undefined ? undefined : await driver.committed(signal);
  if (fault === undefined || treatment?.needsJournal !== true) return reply;
  const text = `"${request.op}" was handled, but would not survive a restart: ${fault}`;
  throw Object.assign(new Error(text), { name: "OSError" });
}

/**
 * Returns the handlers of operations that a worker may use only for itself: its own resources, the shuffles
 * that it joins, and the tasks that it runs.
 */
function workerScopedHandlers(
  host: OperationHost,
): Pick<
  Handlers<Named<typeof COORDINATION>>,
  "set_resources" | "shuffle_get" | "shuffle_get_or_create" | "shuffle_restrict_task"
> {
  const forward = (
    request: CoordinationRequest & { readonly worker: Address },
    comm: Comm,
    signal: AbortSignal,
  ) => {
    speaksFor(host, comm, request.op, request.worker);
    return host.driver.request(request, signal);
  };
  return {
    set_resources: async (request, comm, signal) => String(await forward(request, comm, signal)),
    shuffle_get: forward,
    shuffle_get_or_create: forward,
    shuffle_restrict_task: (request, comm, signal) => {
      checkRuns(host, comm, request.op, request.key);
      return host.driver.request(request, signal);
    },
  };
}

/** Checks that a peer with the worker role is running the task that its request names. */
function checkRuns(host: OperationHost, comm: Comm, op: string, key: Key): void {
  if (comm.tls?.peer.grant?.role !== "worker") return;
  const worker = host.state.tasks.runnerOf(key);
  if (worker === undefined) throw new MessageError(`Cannot handle "${op}": task "${key}" is not running`);
  speaksFor(host, comm, op, worker);
}

/** Throws unless the peer of `comm` may act on behalf of the worker at `address`. */
function speaksFor(host: OperationHost, comm: Comm, op: string, address: Address): void {
  const { state, peers } = host;
  const owner = state.workers.isAbsent(address)
    ? { identity: state.workers.ownerOf(address) }
    : peers.workers.get(address)?.comm.tls?.peer;
  checkSpeaksFor(comm, op, address, owner, host.refusals);
}

/**
 * Registers a nanny. The connection stays open until the nanny's first worker has started; the nanny then
 * confirms the start and closes the connection. If a client registers a nanny plugin in the meantime, that
 * request waits until the nanny has started.
 */
async function serveNanny(comm: Comm, plugins: WorkerPluginRegistry): Promise<void> {
  using _start = plugins.nannyStarts();
  const shipped = plugins.forNanny(runtimeOfPeer(comm));
  await comm.write({ status: "OK", "nanny-plugins": shipped } satisfies RegisterNannyReply);
  await comm.read().catch(() => {});
}

function updateData(host: OperationHost, message: UpdateData): null {
  if (!host.state.clients.has(message.client)) {
    throw new MessageError(
      `Cannot store scattered values for client "${message.client}": it is not connected`,
    );
  }
  const { number: _, ...values } = message; // sequence numbers apply only to the client's own stream
  host.driver.onClientMessages(message.client, [values]);
  host.graphs.dropReleasesOf(message.client, Object.keys(values.who_has) as Key[]);
  return null;
}

function heartbeatWorker(
  host: OperationHost,
  { address, metrics, executing, digests }: HeartbeatWorker,
  comm: Comm,
): HeartbeatWorkerReply {
  speaksFor(host, comm, "heartbeat_worker", address);
  const heartbeat = { op: "heartbeat", worker: address, metrics, executing, digests } as const;
  return host.watch.heartbeat(address, host.driver.ask<"heartbeat">(heartbeat).reply, host.clock.time());
}

/** Handles a worker's graceful close; its stream ends right after. */
function unregister(host: OperationHost, { address, stimulus_id }: Unregister, comm: Comm): null {
  speaksFor(host, comm, "unregister", address);
  const stimulusId = stimulus_id ?? `unregister-${host.clock.time()}`;
  host.driver.handle([{ op: "remove-worker", worker: address, stimulusId, expected: true }]);
  return null;
}

/** Handles `retire_workers`. A worker may retire only itself; an administrator may retire any worker. */
async function retireWorkers(
  host: OperationHost,
  request: RetireWorkers,
  comm: Comm,
  signal: AbortSignal,
): Promise<Record<Address, WorkerIdentity>> {
  const options = retireOptions(request);
  checkRetireOptions(options);
  if (comm.tls?.peer.grant?.role === "worker") {
    for (const address of host.state.workers.toRetire(options)) {
      speaksFor(host, comm, "retire_workers", address);
    }
  }
  return identities(await host.retire(options, signal));
}

function retireOptions(request: RetireWorkers): RetireOptions {
  const { workers, names, n, target, minimum, remove } = request;
  return {
    workers,
    names,
    n,
    target,
    minimum,
    memoryRatio: request.memory_ratio,
    closeWorkers: request.close_workers,
    remove,
    stimulusId: request.stimulus_id,
  };
}

const streamLog = RateLimitedLog.warnings(getLogger("distributed.scheduler"));

type StreamReceiver = Pick<OperationHost, "graphs" | "driver">;

/**
 * Forwards stream messages from a connection without a registration, until it closes (`distributed/core.py`,
 * `connection_stream`). Each message names the client or worker on whose behalf it is sent, so only
 * administrators may use this.
 */
async function serveConnectionStream(comm: Comm, receiver: StreamReceiver): Promise<void> {
  const onSkipped = unsupportedOpLogger(streamLog, comm, comm.peerAddress);
  await handleStream(comm, (batch) => {
    for (const message of batch) if (!passOn(message, receiver)) onSkipped(String(message["op"]));
  });
}

/** Forwards one message. Returns false if it names no client or worker, or its operation is not forwarded. */
function passOn(message: RawMessage, receiver: StreamReceiver): boolean {
  const { client, worker } = message as Readonly<Record<"client" | "worker", unknown>>;
  if (typeof client === "string") {
    const parsed = parseClientStreamMessage(message);
    // The client would take such tasks for its own, and might replay their code on its machine.
    if (parsed === undefined || parsed.op === "update-graph") return false;
    receiver.graphs.receive(client as ClientId, [parsed]);
    return true;
  }
  if (typeof worker !== "string") return false;
  const parsed = parseWorkerStreamMessage(message);
  if (parsed !== undefined) receiver.driver.onWorkerMessages(worker as Address, [parsed]);
  return parsed !== undefined;
}
