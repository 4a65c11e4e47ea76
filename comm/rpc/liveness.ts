/**
 * Detects peers that vanished without closing their connections, after a power loss or a network failure.
 * Dask relies on TCP keep-alive and `TCP_USER_TIMEOUT` for this, which Deno cannot configure.
 *
 * A silent peer is probed in two stages: first with a TCP connection, which its operating system accepts even
 * if the process is busy, then with a handshake, which the process itself must answer.
 */

import type { Comm } from "../core/comm.ts";
import { CommClosed } from "../core/errors.ts";
import { sharesEventLoop } from "../core/handshake.ts";
import { NotAskedError } from "../core/tcp_probe.ts";
import type { Platform } from "../core/injected_dependencies.ts";
import type { SchedulerRoute } from "../core/scheduler_route.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";

/**
 * Number of timer steps per silence timeout. Silence is counted in steps rather than clock time, so a period
 * in which this process itself was blocked or suspended counts as one step at most.
 */
const STEPS = 10;
/** Number of timer steps without data from a peer after which the peer is probed. */
const PROBE_AFTER = 4;
/**
 * Number of timer steps without data from a peer after which the result of its probe is evaluated. It is one
 * less than `STEPS`, so that a dead peer is detected within the silence timeout.
 */
const EVALUATE_AFTER = 9;
/**
 * Number of heartbeats that a stream sends per silence timeout. There are several, so that a late heartbeat
 * does not trigger the timeout.
 */
const HEARTBEATS = 6;
/** Number of timer steps between two heartbeats on a stream, rounded up. */
const HEARTBEAT_STEPS = Math.ceil(STEPS / HEARTBEATS);
/**
 * Number of steps between TCP keep-alive probes on an idle connection. The system's own probes are 75 s
 * apart, and some firewalls and load balancers silently drop a connection sooner.
 */
const IDLE_STEPS = 5;

/**
 * A scheduler may be silent for this many silence timeouts, as long as its machine accepts connections: a
 * good five minutes by default. Its process may be stopped, swapping or busy, and giving it up loses all
 * results. The wait is still limited, because a proxy may have lost the connection.
 */
export const SCHEDULER_TIMEOUT_FACTOR = 12;

/** How far the probe of a silent peer got: nobody answered, the peer's machine did, or its process did. */
const Reached = { nobody: 0, machine: 1, process: 2 } as const;

/** A connection whose peer is monitored. */
export interface WatchedConnection {
  /** The connection. */
  readonly comm: Comm;
  /** Address at which the peer listens. If absent, only the peer's machine can be probed. */
  readonly address?: Address | undefined;
  /**
   * Whether the peer sends regular heartbeats. If so, a silent connection is dead even though the peer
   * answers a probe. Default: whether the peer sends keep-alives during slow requests often enough.
   */
  isRegular?(): boolean;
  /**
   * Returns the number of silence timeouts for which a peer that seems busy may be silent. A peer seems busy
   * if its machine is reachable, or if its machine has never answered probes. The factor is ignored for a
   * peer that shares our event loop.
   */
  timeoutFactor(): number;
  /**
   * Whether we expect data from the peer. Default: always. The monitor calls this at each timer step, so
   * callers need not notify it of each request.
   */
  isAwaited?(): boolean;
  /** Returns a counter that changes whenever the peer is active. Default: the bytes received on the comm. */
  signs?(): number;
  /**
   * Called when the connection is declared dead. `isPeerGone` is true if the peer itself is considered dead,
   * and not only this connection. Default: aborts the comm with `reason`.
   */
  onGone?(reason: CommClosed, isPeerGone: boolean): void;
}

/** Options of a {@linkcode LivenessMonitor}. */
export interface LivenessOptions {
  /** Milliseconds of silence after which a peer is declared dead. Default: no timeout. */
  readonly silenceTimeout?: number | undefined;
  /** Clock and network. */
  readonly platform: Platform;
  /** Provides the scheduler's IP address for probes. */
  readonly route?: SchedulerRoute | undefined;
  /** Opens a connection to probe a silent peer. */
  connect(address: Address, signal: AbortSignal): Promise<Comm>;
}

/** Returns the heartbeat interval in milliseconds that suits a peer with the given `silenceTimeout`. */
export function beatMs(silenceTimeout: number | undefined): number {
  return (silenceTimeout ?? Infinity) / HEARTBEATS;
}

/** Monitors the connections of one role. Its timer runs only while there are any. */
export class LivenessMonitor {
  readonly #options: LivenessOptions;
  readonly #clock: Clock;
  readonly #stepMs: number;
  readonly #watched = new Set<Watched>();
  readonly #probes = new AsyncTaskGroup();
  #stopTimer: (() => void) | undefined;

  constructor(options: LivenessOptions) {
    this.#options = options;
    this.#clock = options.platform.clock;
    this.#stepMs = (options.silenceTimeout ?? Infinity) / STEPS;
  }

  /** Milliseconds of silence after which a peer is declared dead. */
  get silenceTimeout(): number {
    return this.#options.silenceTimeout ?? Infinity;
  }

  /**
   * Returns the heartbeat interval in milliseconds that satisfies the silence timeouts of both ends of a
   * stream; `Infinity` if neither has one.
   */
  beatMs({ peerInfo }: Comm): number {
    return Math.min(beatMs(this.#options.silenceTimeout), beatMs(peerInfo.javascript?.silence));
  }

  /** Monitors the peer of a connection until the connection closes, or the returned function is called. */
  watch(connection: WatchedConnection): () => void {
    // Monitor nothing if there is no silence timeout, or if the comm is in-process and so cannot break.
    if (this.#stepMs === Infinity || connection.comm.receivedBytes === undefined) return () => {};
    const watched = new Watched(connection);
    this.#watched.add(watched);
    if (connection.address === undefined) {
      this.#probeMachine(watched, () => watched.hasAnsweringMachine = true);
    }
    this.#stopTimer ??= this.#clock.every(this.#stepMs, () => this.#step());
    return () => this.#forget(watched);
  }

  /** Whether the peer at `address` is silent, and a time limit on its silence is still running. */
  isWaitingFor(address: Address): boolean {
    return this.#watched.values().some(({ connection, steps, seemsBusy }) =>
      (seemsBusy || steps >= PROBE_AFTER) && connection.address === address &&
      connection.timeoutFactor() < Infinity
    );
  }

  #forget(watched: Watched): void {
    if (!this.#watched.delete(watched)) return;
    watched.endRound();
    if (this.#watched.size > 0) return;
    this.#stopTimer?.();
    this.#stopTimer = undefined;
  }

  #step(): void {
    for (const watched of this.#watched) {
      if (watched.connection.comm.closed) {
        this.#forget(watched);
        continue;
      }
      const hasActivity = watched.hasActivity();
      if (hasActivity || watched.connection.isAwaited?.() === false) {
        watched.markAlive();
        watched.idleSteps = hasActivity ? 0 : watched.idleSteps + 1;
        if (!hasActivity && watched.idleSteps % IDLE_STEPS === 0) {
          watched.connection.comm.sendKeepAliveProbe?.();
        }
        continue;
      }
      watched.steps++;
      const { address, comm } = watched.connection;
      if (address === undefined) comm.sendKeepAliveProbe?.();
      if (watched.steps === PROBE_AFTER) {
        if (address !== undefined) this.#probe(watched, address);
        else if (watched.hasAnsweringMachine) {
          this.#probeMachine(watched, () => watched.reached = Reached.machine);
        }
      }
      if (watched.steps >= EVALUATE_AFTER) this.#evaluate(watched);
    }
  }

  #probe(watched: Watched, address: Address): void {
    const { signal } = watched.startProbe();
    this.#probes.add(async (ended) => {
      const given = AbortSignal.any([signal, ended]);
      try {
        await this.#options.platform.network.probePort(address, given, this.#options.route);
        watched.reached = Reached.machine;
        const comm = await this.#options.connect(address, given);
        watched.reached = Reached.process;
        watched.answeredAt = watched.steps;
        comm.abort();
      } catch (error) { // `reached` records how far the probe got
        // If the probe could not be sent, assume that the peer's machine is up.
        if (error instanceof NotAskedError) watched.reached = Reached.machine;
      }
    });
  }

  /**
   * Probes the machine of a peer that has no listening port: a running machine refuses the connection.
   * Firewalls may drop such probes, so a missing response counts only if the machine responded when the
   * connection was new.
   */
  #probeMachine(watched: Watched, onAnswer: () => void): void {
    const { comm: { peerAddress, peerInfo } } = watched.connection;
    if (sharesEventLoop(peerInfo)) return;
    const { signal } = watched.startProbe();
    this.#probes.add(async (ended) => {
      try {
        await this.#options.platform.network.probeMachine(peerAddress, AbortSignal.any([signal, ended]));
        onAnswer();
      } catch (error) {
        // If the probe could not be sent, assume that the peer's machine is up.
        if (error instanceof NotAskedError) watched.reached = Reached.machine;
      }
    });
  }

  #evaluate(watched: Watched): void {
    const { address } = watched.connection;
    const reached = watched.reached === Reached.nobody && this.#mayHaveFullBacklog(address)
      ? Reached.machine
      : watched.reached;
    watched.seemsBusy = reached === Reached.machine;
    if (reached === Reached.process && this.#isRegular(watched.connection)) {
      // If the probe was answered late, the network was probably down. TCP's retransmission back-off can then
      // keep the connection silent for as long again as the outage lasted, so wait that long before giving
      // up.
      const wasOutage = watched.answeredAt > PROBE_AFTER;
      if (wasOutage && watched.steps < 2 * watched.answeredAt + HEARTBEAT_STEPS) return;
      return this.#giveUp(watched, ", though it answers on new connections", false);
    }
    watched.endRound();
    if (reached === Reached.process) {
      watched.markAlive(); // the process is alive, and is just slow to reply
    } else if (reached === Reached.nobody && (address !== undefined || watched.hasAnsweringMachine)) {
      const how = address === undefined ? "its machine does not answer" : "new connections to it fail";
      this.#giveUpPeer(watched, `, and ${how}`, () => true);
    } else if (isBusyTooLong(watched, watched.rounds)) {
      const how = address === undefined ? "" : ", though its machine accepts connections";
      // Also drop the peer's other silent connections that are within one silence timeout of their own limit.
      this.#giveUpPeer(watched, how, (other) => isBusyTooLong(other, other.rounds + 1));
    }
  }

  /**
   * Whether a peer may fail probes only because earlier probes have filled its listen backlog, which a
   * stopped process does not empty. This is assumed only while a time limit on the peer's silence is running.
   */
  #mayHaveFullBacklog(address: Address | undefined): boolean {
    return address !== undefined &&
      this.#watched.values().some(({ connection, seemsBusy }) =>
        seemsBusy && connection.address === address && connection.timeoutFactor() < Infinity
      );
  }

  /**
   * Declares a peer dead. Drops the connection `watched`, and every other silent connection to that peer for
   * which `isGone` returns true.
   */
  #giveUpPeer(watched: Watched, how: string, isGone: (other: Watched) => boolean): void {
    const { address } = watched.connection;
    this.#giveUp(watched, how, true);
    if (address === undefined) return;
    for (const other of this.#watched) {
      const isSilent = other.connection.address === address && other.steps >= PROBE_AFTER;
      if (isSilent && isGone(other)) this.#giveUp(other, how, true);
    }
  }

  #isRegular({ comm, isRegular }: WatchedConnection): boolean {
    const { silence = Infinity } = comm.peerInfo.javascript ?? {};
    return isRegular?.() ?? silence <= this.#stepMs * STEPS;
  }

  #giveUp(watched: Watched, how: string, isPeerGone: boolean): void {
    const { comm, onGone } = watched.connection;
    const seconds = Number((watched.silentSteps * this.#stepMs / 1000).toPrecision(2));
    const reason = new CommClosed(
      comm.peerAddress,
      `No heartbeat from "${comm.peerAddress}" for ${seconds} s${how} (distributed.comm.timeouts.tcp)`,
    );
    this.#forget(watched);
    if (onGone === undefined) comm.abort(reason);
    else onGone(reason, isPeerGone);
  }

  /** Stops all monitoring. Idempotent. */
  async close(): Promise<void> {
    for (const watched of this.#watched) this.#forget(watched);
    await this.#probes.close();
  }
}

/** Whether `rounds` silence timeouts are more than the peer could have spent being busy. */
function isBusyTooLong({ connection: { comm, timeoutFactor } }: Watched, rounds: number): boolean {
  return sharesEventLoop(comm.peerInfo) || rounds >= timeoutFactor();
}

/** Monitoring state of one connection. A round is one silence timeout's worth of steps. */
class Watched {
  readonly connection: WatchedConnection;
  /** Number of timer steps for which the peer has been silent in the current round (one silence timeout). */
  steps = 0;
  /** Number of consecutive rounds (silence timeouts) in which the peer was silent. */
  rounds = 0;
  /** Number of consecutive steps in which no data arrived and none was expected. */
  idleSteps = 0;
  reached: number = Reached.nobody;
  /** Whether the peer's machine has ever responded to a probe; only for peers without a listening port. */
  hasAnsweringMachine = false;
  /** Whether the last round ended with a silent process on a machine that answers. */
  seemsBusy = false;
  /** Step at which the peer's process answered the probe. */
  answeredAt = 0;
  /** Number of steps in which the peer was not silent. */
  #activeSteps = 0;
  #signs: number;
  #isSending = false;
  #sentBytes = 0;
  #pendingProbe: AbortController | undefined;

  constructor(connection: WatchedConnection) {
    this.connection = connection;
    this.#signs = this.#count();
  }

  get silentSteps(): number {
    return this.rounds * EVALUATE_AFTER + this.steps;
  }

  #count(): number {
    return this.connection.signs?.() ?? this.connection.comm.receivedBytes ?? 0;
  }

  /** Whether the peer has sent or acknowledged data since the last call. */
  hasActivity(): boolean {
    const signs = this.#count();
    const { sentBytes = 0, queuedBytes = 0 } = this.connection.comm;
    // Progress in sending counts as activity: once the socket's buffer is full, it accepts more data only
    // after the peer's machine has acknowledged some. Data must be queued at two consecutive checks, because
    // otherwise the progress may only have filled the local buffer.
    const isSending = queuedBytes > 0;
    const isTaken = this.#isSending && isSending && sentBytes !== this.#sentBytes;
    this.#isSending = isSending;
    this.#sentBytes = sentBytes;
    if (signs === this.#signs && !isTaken) return false;
    this.#signs = signs;
    return true;
  }

  markAlive(): void {
    // End the round, which cancels any pending probe, if the peer had been silent. Also do so once after the
    // first silence timeout, because the probe sent when the connection was new may never be answered.
    if (this.steps > 0 || ++this.#activeSteps === EVALUATE_AFTER) this.endRound();
    this.rounds = 0;
    this.seemsBusy = false;
  }

  startProbe(): AbortController {
    return this.#pendingProbe = new AbortController();
  }

  /** Ends the current round (one silence timeout): resets the step count, and cancels a pending probe. */
  endRound(): void {
    this.rounds++;
    this.steps = 0;
    this.reached = Reached.nobody;
    this.#pendingProbe?.abort();
    this.#pendingProbe = undefined;
  }
}
