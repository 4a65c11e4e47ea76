/** Serves the streams of clients and workers, from registration to disconnect. */

import { addressHost } from "../../comm/core/address.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { hostGroup } from "../../comm/core/limits/admission.ts";
import { resolveAddress } from "../../comm/core/host_resolution.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { clientStreamParts } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { type Address, type ClientId, MessageError } from "../../protocol/messages/types/field_validators.ts";
import type { Versions } from "../../protocol/messages/monitoring/cluster_info.ts";
import type {
  RegisterClient,
  RegisterWorker,
  RegisterWorkerReply,
  StreamStart,
} from "../../protocol/messages/requests/membership.ts";
import { PART_SIZE } from "../../protocol/messages/types/message_splitting.ts";
import type { Runtime } from "../../protocol/messages/types/run_spec.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { workerStreamParts } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { isConnectionLoss } from "../../comm/rpc/disconnect_reason.ts";
import type { SendQueueLimits } from "../../comm/rpc/fairness/send_queue_limits.ts";
import { handleStream } from "../../comm/rpc/handle_stream.ts";
import { callerOf, contactRefusal, proofOf } from "./authorization.ts";
import { contactFailure, withAdvice } from "../driver/reachability_check.ts";
import type { Relay } from "../relay/relay.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import { clientInbox, type InboxHost, workerInbox } from "./message_validation.ts";
import type { ProgramTickets } from "./program_tickets.ts";
import type { PeerLiveness } from "./peer_liveness.ts";
import { type ClientPeer, clientPeer, type WorkerPeer, workerPeer } from "../driver/peer_registry.ts";
import { extraFieldsFor, runtimeOfPeer } from "../python/peer_adapter.ts";
import { mismatchedVersions, tooOld } from "../python/versions.ts";
import { locationOf, type WorkerMachines } from "./worker_machines.ts";
import type { PluginBytes } from "./worker_plugin_registry.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";
import { logInvalidMessage } from "./unknown_message_log.ts";
import { isPython } from "../../comm/core/handshake.ts";

/** What streams need from their scheduler. */
export interface StreamsHost extends InboxHost {
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
  /** Detects peers that vanish without closing their connection. */
  readonly watch: PeerLiveness;
  /** The machines that the workers run on. */
  readonly machines: WorkerMachines;
  /** Tracks the bytes that are queued for slow clients. */
  readonly backlogs: SendQueueLimits;
  /** Returns the setting `contact-address` as an address, if it is set. */
  contactAddress(): Address | undefined;
  /** Clock, id source and network. */
  readonly platform: Platform;
  /** Options for connections to workers. */
  readonly commOptions: CommOptions;
  /** Reaches workers that can't be dialled. */
  readonly relay: Relay;
  /** Checks the tickets of the clients of tasks; undefined without TLS. */
  readonly tickets: ProgramTickets | undefined;
  /** Whether to check that workers are reachable at their contact address. */
  readonly verifiesContact: boolean;
  /** Id of the scheduler: `Scheduler-<uuid>`. */
  readonly id: string;
  /** Maximum seconds that a disconnected client has to reconnect. */
  readonly clientTtl: number;
  /** The same for a program whose session is in the journal. */
  readonly journaledClientTtl: number;
  /** The scheduler's address. */
  address(): Address;
  /** Plugins for a worker that joins. */
  workerPlugins(runtime: Runtime): PluginBytes;
  /** Judges workers by their certificates, and tells new peers whom to trust. */
  readonly joining: {
    workerRefusal(comm: Comm): string | undefined;
    welcome(peer: ClientPeer | WorkerPeer): void;
    workerRegistered(address: Address, name: string): void;
  };
}

/**
 * A client that has disconnected, but stays registered until its pending `fire-and-forget` messages have
 * reached the state machine.
 */
interface DepartedClient {
  /** Identity of the client's certificate; null without TLS. */
  readonly owner: string | null;
  /** Resolves when the client is no longer registered. */
  readonly removed: Promise<void>;
}

/** Serves the streams of a scheduler. */
export class Streams {
  readonly #host: StreamsHost;
  readonly #departed = new Map<ClientId, DepartedClient>();

  constructor(host: StreamsHost) {
    this.#host = host;
  }

  /**
   * Registers a client, or resumes its session after a reconnect, and serves its stream until that ends. If
   * the connection breaks without a graceful close, the client's keys are kept while it may reconnect.
   */
  async serveClient(request: RegisterClient, comm: Comm): Promise<void> {
    const { client, versions } = request;
    const { peers, graphs, backlogs, platform: { clock, ids }, log } = this.#host;
    const unfit = tooOld(versions);
    if (unfit !== undefined) throw new MessageError(unfit);
    const departed = this.#departed.get(client);
    if (departed?.owner === ownerOf(comm)) {
      // The same client is reconnecting under its old name, as Python clients do. Drop its pending graphs so
      // that its old registration ends now: a Python client gives up if it is refused or has to wait.
      graphs.forget(client);
      await departed.removed;
    }
    const seconds = this.#sessionSeconds(request, comm);
    const wouldReconnect = seconds > 0 && comm.receivedBytes !== undefined; // in-process connections can't break
    const isJournaled = wouldReconnect && this.#survivesRestart(comm) && !isReadOnly(comm);
    // The client of a task needs a session only to outlive a restart of the scheduler, as its task does.
    const mayReconnect = request.task === undefined ? wouldReconnect : isJournaled;
    const peer = clientPeer(comm, clock, backlogs, ids.uuid(), mayReconnect, isJournaled);
    let [isRegistered, isBroken] = [false, false];
    try {
      const refusal = request.session === undefined
        ? this.#host.tickets?.refusal(request, comm) ?? await this.#addClient(request, peer, seconds)
        : this.#resumeClient(request, request.session, peer);
      if (refusal !== undefined) return await this.#refuseClient(comm, refusal);
      isRegistered = true;
      const inbox = clientInbox(client, peer, this.#host, () => this.#removeClient(client, comm, true));
      const end = await handleStream(comm, inbox, clientStreamParts);
      isBroken = isConnectionLoss(end.error);
      logInvalidMessage(log, end, comm, `client ${client}`);
    } finally {
      if (peers.clients.get(client) === peer) {
        if (isBroken && mayReconnect) this.#suspendClient(client);
        else await this.#removeClient(client, comm);
      }
      if (isRegistered) await Promise.all([peer.stream.close(), this.#departed.get(client)?.removed]);
    }
  }

  /** Returns the seconds that a client has to reconnect if its connection breaks. */
  #sessionSeconds(
    { reconnect = 0, journal_reconnect = reconnect, task }: RegisterClient,
    comm: Comm,
  ): number {
    // The client of a task or a detached job would wait for ever: it relies on its worker to end it.
    const isOnWorker = task !== undefined || comm.peerInfo.javascript?.job !== undefined;
    return this.#survivesRestart(comm) && !isReadOnly(comm) && !isOnWorker
      ? Math.min(journal_reconnect, this.#host.journaledClientTtl)
      : Math.min(reconnect, this.#host.clientTtl);
  }

  /** Whether the scheduler has a journal, and the peer of `comm` can continue after a restart. */
  #survivesRestart(comm: Comm): boolean {
    return this.#host.state.hasJournal && !isPython(comm.peerInfo);
  }

  /** Registers a new client and sends it `stream-start`. Returns the reason if it is refused. */
  async #addClient(
    { client, versions, task, job_name: jobName }: RegisterClient,
    peer: ClientPeer,
    seconds: number,
  ): Promise<string | undefined> {
    const { driver, platform: { ids } } = this.#host;
    const secret = ids.uuid();
    const session = {
      proof: proofOf(secret),
      owner: ownerOf(peer.comm),
      host: hostGroupOf(peer.comm),
      seconds,
      ...peer.isJournaled && { isJournaled: true },
    };
    const certificate = peer.comm.tls?.peer;
    const job = peer.comm.peerInfo.javascript?.job?.id; // the access guard has checked the ticket
    const question = {
      op: "add-client",
      client,
      ...certificate && { owner: { name: certificate.name, identity: certificate.identity } },
      ...peer.mayReconnect && { session },
      ...task !== undefined && { task },
      ...jobName !== undefined && { jobName },
      ...job !== undefined && { job },
      access: callerOf(peer.comm).access,
    } as const;
    const { refusal } = driver.ask<"add-client">(question);
    if (refusal !== undefined) return refusal;
    if (peer.isJournaled) await driver.committed(); // or a restart could lose the session
    this.#welcomeClient(client, versions, peer, { heard: 0, ...peer.mayReconnect && { session: secret } });
    return undefined;
  }

  /**
   * Resumes a client's session, and aborts its old connection if that still looks open. Returns the reason if
   * it is refused.
   */
  #resumeClient(
    { client, versions }: RegisterClient,
    secret: string,
    peer: ClientPeer,
  ): string | undefined {
    const { driver, peers } = this.#host;
    const question = {
      client,
      proof: proofOf(secret),
      owner: ownerOf(peer.comm),
      access: callerOf(peer.comm).access,
    };
    return driver.ask<"resume-client">({ op: "resume-client", ...question }, ({ refusal, lastHandled }) => {
      if (refusal !== undefined) return;
      const before = peers.clients.get(client);
      this.#welcomeClient(client, versions, peer, { heard: lastHandled });
      before?.stream.abort();
      before?.heartbeatComm?.abort();
    }).refusal;
  }

  #welcomeClient(
    client: ClientId,
    versions: Versions,
    peer: ClientPeer,
    terms: Pick<StreamStart, "heard" | "session">,
  ): void {
    const { peers, watch, state, id, verifiesContact } = this.#host;
    peers.clients.set(client, peer);
    const warning = mismatchedVersions(versions, "Client", state.workers.versionsOf("python"));
    const start = { op: "stream-start", warning, error: "" } as const;
    const journal = peer.isJournaled && { journal: true };
    const more = { id, relays: verifiesContact, ...terms, ...journal, ...watch.addClient(client, peer) };
    peer.stream.send({ ...start, ...extraFieldsFor(peer.comm, more) });
    this.#host.joining.welcome(peer);
  }

  /** Sends a refusal. It includes the scheduler's id, so that the client can detect a restarted scheduler. */
  async #refuseClient(comm: Comm, error: string): Promise<void> {
    this.#host.log.about(comm.peerAddress, error);
    await comm.write([{ op: "stream-start", error, id: this.#host.id } satisfies StreamStart]);
  }

  /**
   * Removes a client that has left. If it has shared or fire-and-forget tasks whose graphs are still being
   * materialized, its keys are released only after those graphs reach the state machine. The connection is
   * closed without waiting for that.
   */
  async #removeClient(client: ClientId, comm: Comm, closedGracefully = false): Promise<void> {
    const { peers, graphs, driver, state } = this.#host;
    peers.clients.delete(client);
    const delivered = driver.isStopped
      ? undefined
      : graphs.whenDeliveredIfNeeded(client, state.clients.hasSharedPromises(client));
    if (delivered === undefined) return await this.#releaseClient(client, comm, closedGracefully);
    const removed = delivered.then(async () => {
      await this.#releaseClient(client, comm, closedGracefully);
      this.#departed.delete(client);
    });
    this.#departed.set(client, { owner: ownerOf(comm), removed });
  }

  /** Releases a client's keys, in chunks if there are many, then removes it from the state machine. */
  async #releaseClient(client: ClientId, comm: Comm, closedGracefully: boolean): Promise<void> {
    const { graphs, driver, state } = this.#host;
    graphs.forget(client);
    const wanted = () => driver.isStopped ? [] : state.clients.wantedBy(client, PART_SIZE);
    for (let keys = wanted(); keys.length === PART_SIZE; keys = wanted()) {
      driver.onClientMessages(client, [{ op: "client-releases-keys", keys }]);
      await comm.pause();
    }
    driver.handle([{ op: "remove-client", client, closedGracefully }]);
    // A closing client waits for its connection to end, so all that it has sent is durable by then. If the
    // scheduler is closing, its last commit has the same effect.
    if (closedGracefully && state.hasJournal) await driver.committed().catch(() => {});
  }

  /** Marks a client as disconnected; it may still reconnect. */
  #suspendClient(client: ClientId): void {
    const { peers, driver } = this.#host;
    peers.clients.delete(client);
    driver.handle([{ op: "client-disconnected", client }]);
  }

  /** Registers a worker, and serves its stream until it ends. */
  async serveWorker(registration: RegisterWorker, comm: Comm, signal: AbortSignal): Promise<void> {
    const { driver, peers, machines, log, platform: { clock } } = this.#host;
    const isDirect = !isRelayed(registration.address);
    const address = isDirect ? await resolveAddress(registration.address) : registration.address;
    const name = registration.name === registration.address ? address : registration.name;
    const location = locationOf(address, name, comm);
    const first = comm.read(); // detects a disconnect during the reachability check
    first.catch(() => {}); // the check or the stream handles the rejection
    const unfit = tooOld(registration.versions) ??
      contactRefusal(address, comm, this.#host.address(), this.#host.commOptions) ??
      (isDirect ? undefined : this.#host.relay.refusal(address, comm));
    if (unfit !== undefined) return await this.#refuseWorker(address, comm, unfit);
    const failure = await this.#contactFailure(address, registration, comm, first, signal);
    if (failure !== undefined) return await this.#answerUnreachable(address, comm, failure);
    // Check this last, so that no other worker joins between this check and `add-worker`.
    const misplaced = machines.refusal(location) ?? this.#host.joining.workerRefusal(comm);
    if (misplaced !== undefined) return await this.#refuseWorker(address, comm, misplaced);
    const peer = workerPeer(comm, clock, ({ key, run_id: runId }, reason) => {
      driver.handle([{ op: "unsendable", worker: address, key, runId, reason }]);
    });
    const runtime = runtimeOfPeer(comm);
    const journal = this.#survivesRestart(comm) && { mayRejoin: true };
    const validTo = comm.tls?.peer.validTo;
    const certificate = {
      owner: ownerOf(comm),
      ...validTo !== undefined && { certificateExpiry: Date.parse(validTo) / 1000 },
    };
    // A Python worker does not say by which address it knows the scheduler.
    const route = runtime === "python" &&
      { schedulerAddress: this.#host.contactAddress() ?? comm.localAddress };
    const worker = { ...registration, address, name, runtime, ...route, ...certificate, ...journal } as const;
    const question = {
      op: "add-worker",
      worker,
      ...registration.rejoin === true && { isRejoining: true },
    } as const;
    let reply: Promise<unknown> | undefined;
    let isOrderly = false;
    try {
      const { refusal } = driver.ask<"add-worker">(question, (answer) => {
        if (answer.refusal !== undefined) return;
        machines.add(location);
        // The reply is a single message and must be sent first; the stream begins after it.
        reply = this.#welcome(worker, peer);
      });
      if (refusal !== undefined) return await this.#refuseWorker(address, comm, refusal);
      await reply;
      const inbox = workerInbox(address, peer, this.#host);
      const end = await handleStream(comm, inbox, workerStreamParts, first);
      isOrderly = end.orderly;
      logInvalidMessage(log, end, comm, `worker ${address}`);
    } finally {
      // Remove the worker only if no other worker has registered with the same address meanwhile.
      if (peers.workers.get(address) === peer) {
        const stimulusId = `handle-worker-cleanup-${clock.time()}`;
        const departure = isOrderly ? "closed" : "disconnected";
        driver.handle([{ op: "remove-worker", worker: address, departure, stimulusId }]);
        peers.workers.delete(address);
      }
      peer.ended.resolve();
      if (reply !== undefined) await peer.stream.close();
    }
  }

  /** Adds a registered worker to the peers. Resolves when the registration reply is sent. */
  #welcome(
    { address, name, runtime, versions, server_id: id, rejoin }: RegisterWorker & {
      readonly runtime: Runtime;
    },
    peer: WorkerPeer,
  ): Promise<unknown> {
    const { peers, watch, graphs, state, platform: { clock }, verifiesContact } = this.#host;
    const reply = peer.comm.write(
      {
        status: "OK",
        time: clock.time(),
        "heartbeat-interval": state.workers.heartbeatInterval,
        "worker-plugins": this.#host.workerPlugins(runtime),
        warning: mismatchedVersions(versions, id, state.workers.versionsOf("python")),
        ...this.#survivesRestart(peer.comm) && { journal: true, rejoined: rejoin === true },
      } satisfies RegisterWorkerReply,
    );
    peers.workers.set(address, peer);
    watch.addWorker(address, peer, verifiesContact && !isRelayed(address));
    this.#host.joining.welcome(peer);
    this.#host.joining.workerRegistered(address, name);
    if (runtime === "python") graphs.workerJoined(address);
    return reply;
  }

  /** Returns why a worker is unreachable; undefined if it is reachable. Does not block other workers. */
  async #contactFailure(
    address: Address,
    registration: RegisterWorker,
    comm: Comm,
    closed: Promise<unknown>,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { verifiesContact, state, commOptions, platform } = this.#host;
    if (!verifiesContact || address.startsWith("inproc:") || isRelayed(address)) return undefined;
    // At a known address, a worker is refused or rejoins, unless it is new and replaces an absent one.
    const replaces = registration.rejoin !== true && state.workers.isAbsent(address);
    if (state.workers.has(address) && !replaces) return undefined;
    return await contactFailure(address, registration, comm.tls?.peer, commOptions, platform, closed, signal);
  }

  /** Offers the relay to a worker that can't be dialled, or refuses a worker that can't use it. */
  async #answerUnreachable(address: Address, comm: Comm, failure: string): Promise<void> {
    const { relay, platform: { clock } } = this.#host;
    if (!relay.isOpenTo(comm)) return await this.#refuseWorker(address, comm, withAdvice(address, failure));
    await comm.write({
      ...SCHEDULER_OPERATIONS["register-worker"].refusal(failure, clock.time()),
      relay: true,
    });
  }

  async #refuseWorker(address: Address, comm: Comm, reason: string): Promise<void> {
    const { log, platform: { clock } } = this.#host;
    log.about(comm.peerAddress, `Refused worker ${address}: ${reason}`);
    await comm.write(SCHEDULER_OPERATIONS["register-worker"].refusal(reason, clock.time()));
  }
}

/** Returns the identity in a peer's certificate, which survives renewal; null without TLS. */
function ownerOf(comm: Comm): string | null {
  return comm.tls?.peer.identity ?? null;
}

function isReadOnly(comm: Comm): boolean {
  return callerOf(comm).access === "observe";
}

function hostGroupOf(comm: Comm): string {
  return hostGroup(addressHost(comm.peerAddress));
}
