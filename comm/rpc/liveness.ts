/**
 * Finds peers that vanished without ending their links: the machine lost power, or the network fails. Dask
 * leaves that to TCP keep-alive and `TCP_USER_TIMEOUT`, which Deno can't set
 * (`docs/decisions/0035-peers-that-vanish.md`).
 *
 * A peer without a sign of life is asked for one: with a connection that its operating system accepts
 * although the process is busy, then with a link that the process itself has to answer.
 *
 * @module
 */

import type { Comm } from "../core/comm.ts";
import { CommClosed } from "../core/errors.ts";
import { mayBeBusy, sharesEventLoop } from "../core/handshake.ts";
import { NotAskedError } from "../core/knock.ts";
import type { Platform } from "../core/platform.ts";
import type { SchedulerRoute } from "../core/scheduler_route.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { Scope } from "../../internal/async/scope.ts";
import type { Address } from "../../protocol/messages/types/common.ts";

/**
 * Time is counted in steps, as a tenth of the limit each. Between two steps the event loop handles what has
 * arrived, so the time for which this process itself was busy or stopped counts as one step at most.
 */
const STEPS = 10;
/** Steps without a sign of life after which a peer is asked for one. */
const ASK_AFTER = 4;
/** Steps after which is judged; the last step before the limit, because the first one may be short. */
const JUDGE_AFTER = 9;
/** Number of signs of life that the peers of streams give within the limit: some may be late. */
const BEATS = 6;
/** Steps in which a peer that answers again gives a sign of life on its stream, too. */
const BEAT_STEPS = Math.ceil(STEPS / BEATS);
/**
 * Steps between two probes of TCP on an idle link. The system's own are 75 s apart, and some firewalls and
 * load balancers forget a link before that, without telling its ends.
 */
const IDLE_STEPS = 5;

/**
 * Multiple of the limit for which a scheduler within a program may be silent if its machine can be reached:
 * the program may be busy, or a proxy may have lost it.
 */
export const SCHEDULER_PATIENCE = 3;

/** How far a new connection to a silent peer came. */
const Reached = { nobody: 0, machine: 1, process: 2 } as const;

/** A link whose peer is watched. */
export interface WatchedLink {
  /** The link. */
  readonly comm: Comm;
  /** Where the peer listens. Absent: nowhere, so that only its machine can be asked. */
  readonly address?: Address | undefined;
  /**
   * Whether the peer gives signs of life regularly, so that the link is dead if it answers on a new one.
   * Default: whether it does so for requests that take long.
   */
  isRegular?(): boolean;
  /**
   * Multiple of the limit for which a peer may be silent if it seems to be busy: its machine can be reached,
   * or never answered. It does not count for a peer in our own event loop, or one that is alone in its own.
   */
  patience(): number;
  /** Whether the peer owes a sign of life. Default: always. Asked in each step: requests cost nothing. */
  isAwaited?(): boolean;
  /** Returns another number after each sign of life. Default: the bytes that came over the link. */
  signs?(): number;
  /**
   * The link, or with `isPeerGone` the peer, is given up. Default: the link is aborted with the reason.
   */
  onGone?(reason: CommClosed, isPeerGone: boolean): void;
}

/** Parts of a {@linkcode LivenessMonitor}. */
export interface LivenessOptions {
  /** Milliseconds without a sign of life after which a peer is given up. Default: never. */
  readonly silenceTimeout?: number | undefined;
  /** Clock and network. */
  readonly platform: Platform;
  /** Where the scheduler was reached. */
  readonly route?: SchedulerRoute | undefined;
  /** Opens a link to a peer that is asked for a sign of life. */
  connect(address: Address, signal: AbortSignal): Promise<Comm>;
}

/** Milliseconds between the signs of life of a role that is given up after `silenceTimeout`. */
export function beatMs(silenceTimeout: number | undefined): number {
  return (silenceTimeout ?? Infinity) / BEATS;
}

/** Watches the links of one role. It has a timer only while there are any. */
export class LivenessMonitor {
  readonly #options: LivenessOptions;
  readonly #clock: Clock;
  readonly #stepMs: number;
  readonly #watched = new Set<Watched>();
  readonly #inquiries = new Scope();
  #stopTimer: (() => void) | undefined;

  /** Watches nothing yet. */
  constructor(options: LivenessOptions) {
    this.#options = options;
    this.#clock = options.platform.clock;
    this.#stepMs = (options.silenceTimeout ?? Infinity) / STEPS;
  }

  /** Milliseconds without a sign of life after which a peer is given up. */
  get silenceTimeout(): number {
    return this.#options.silenceTimeout ?? Infinity;
  }

  /**
   * Maximum milliseconds between two signs of life on a stream, so that neither end gives the other up;
   * `Infinity` if none does.
   */
  beatMs({ peerInfo }: Comm): number {
    return Math.min(beatMs(this.#options.silenceTimeout), beatMs(peerInfo.javascript?.silence));
  }

  /** Watches the peer of a link until the link ends, or the returned function is called. */
  watch(link: WatchedLink): () => void {
    // A link within this process can't break.
    if (this.#stepMs === Infinity || link.comm.receivedBytes === undefined) return () => {};
    const watched = new Watched(link);
    this.#watched.add(watched);
    if (link.address === undefined) this.#findMachine(watched, () => watched.hasAnsweringMachine = true);
    this.#stopTimer ??= this.#clock.every(this.#stepMs, () => this.#step());
    return () => this.#forget(watched);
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
      if (watched.link.comm.closed) {
        this.#forget(watched);
        continue;
      }
      const hasSigns = watched.hasSigns();
      if (hasSigns || watched.link.isAwaited?.() === false) {
        watched.heard();
        watched.idleSteps = hasSigns ? 0 : watched.idleSteps + 1;
        if (!hasSigns && watched.idleSteps % IDLE_STEPS === 0) watched.link.comm.askMachine?.();
        continue;
      }
      watched.steps++;
      const { address, comm } = watched.link;
      if (address === undefined) comm.askMachine?.();
      if (watched.steps === ASK_AFTER) {
        if (address !== undefined) this.#ask(watched, address);
        else if (watched.hasAnsweringMachine) {
          this.#findMachine(watched, () => watched.reached = Reached.machine);
        }
      }
      if (watched.steps >= JUDGE_AFTER) this.#judge(watched);
    }
  }

  #ask(watched: Watched, address: Address): void {
    const { signal } = watched.ask();
    this.#inquiries.add(async (ended) => {
      const given = AbortSignal.any([signal, ended]);
      try {
        await this.#options.platform.network.knock(address, given, this.#options.route);
        watched.reached = Reached.machine;
        const comm = await this.#options.connect(address, given);
        watched.reached = Reached.process;
        watched.answeredAt = watched.steps;
        comm.abort();
      } catch (error) { // `reached` says how far it came
        if (error instanceof NotAskedError) watched.reached = Reached.machine; // in case of doubt
      }
    });
  }

  /**
   * Asks the machine of a peer that listens nowhere: it refuses connections as long as it is there. Only one
   * that did so when the link was new can be missed later, because firewalls may keep it from answering.
   */
  #findMachine(watched: Watched, onAnswer: () => void): void {
    const { comm: { peerAddress, peerInfo } } = watched.link;
    if (sharesEventLoop(peerInfo)) return;
    const { signal } = watched.ask();
    this.#inquiries.add(async (ended) => {
      try {
        await this.#options.platform.network.findMachine(peerAddress, AbortSignal.any([signal, ended]));
        onAnswer();
      } catch (error) {
        if (error instanceof NotAskedError) watched.reached = Reached.machine; // in case of doubt
      }
    });
  }

  #judge(watched: Watched): void {
    const { address } = watched.link;
    const { reached } = watched;
    if (reached === Reached.process && this.#isRegular(watched.link)) {
      // After an outage TCP is silent for as long again as it lasted, at the most.
      const wasOutage = watched.answeredAt > ASK_AFTER;
      if (wasOutage && watched.steps < 2 * watched.answeredAt + BEAT_STEPS) return;
      return this.#giveUp(watched, ", though it answers on new links", false);
    }
    watched.endRound();
    if (reached === Reached.process) {
      watched.heard(); // the answer to a request takes its time
    } else if (reached === Reached.nobody && (address !== undefined || watched.hasAnsweringMachine)) {
      const how = address === undefined ? "its machine does not answer" : "new connections to it fail";
      this.#giveUpPeer(watched, `, and ${how}`, () => true);
    } else if (isPatienceOver(watched, watched.rounds)) {
      const how = address === undefined ? "" : ", though its machine accepts connections";
      // Links that are judged a moment later.
      this.#giveUpPeer(watched, how, (other) => isPatienceOver(other, other.rounds + 1));
    }
  }

  /** Gives up the peer of a link, and the silent links to it that `isGone` selects. */
  #giveUpPeer(watched: Watched, how: string, isGone: (other: Watched) => boolean): void {
    const { address } = watched.link;
    this.#giveUp(watched, how, true);
    if (address === undefined) return;
    for (const other of this.#watched) {
      const isSilent = other.link.address === address && other.steps >= ASK_AFTER;
      if (isSilent && isGone(other)) this.#giveUp(other, how, true);
    }
  }

  #isRegular({ comm, isRegular }: WatchedLink): boolean {
    const { silence = Infinity } = comm.peerInfo.javascript ?? {};
    return isRegular?.() ?? silence <= this.#stepMs * STEPS;
  }

  #giveUp(watched: Watched, how: string, isPeerGone: boolean): void {
    const { comm, onGone } = watched.link;
    const seconds = Number((watched.silentSteps * this.#stepMs / 1000).toPrecision(2));
    const reason = new CommClosed(
      comm.peerAddress,
      `No sign of life from "${comm.peerAddress}" for ${seconds} s${how} (distributed.comm.timeouts.tcp)`,
    );
    this.#forget(watched);
    if (onGone === undefined) comm.abort(reason);
    else onGone(reason, isPeerGone);
  }

  /** Watches no more. Idempotent. */
  async close(): Promise<void> {
    for (const watched of this.#watched) this.#forget(watched);
    await this.#inquiries.close();
  }
}

/** Whether a peer that may be busy has been silent for too many rounds. */
function isPatienceOver({ link: { comm, patience } }: Watched, rounds: number): boolean {
  return !mayBeBusy(comm.peerInfo) || rounds >= patience();
}

/** A watched link. */
class Watched {
  readonly link: WatchedLink;
  /** Steps without a sign of life in this round. */
  steps = 0;
  /** Rounds without a sign of life. */
  rounds = 0;
  /** Steps in which nothing came, and nothing was awaited. */
  idleSteps = 0;
  reached: number = Reached.nobody;
  /** Whether the machine of a peer that listens nowhere has answered once. */
  hasAnsweringMachine = false;
  /** Step at which the process answered. */
  answeredAt = 0;
  /** Steps in which it was not silent. */
  #heardSteps = 0;
  #signs: number;
  #isSending = false;
  #sentBytes = 0;
  #inquiry: AbortController | undefined;

  constructor(link: WatchedLink) {
    this.link = link;
    this.#signs = this.#count();
  }

  get silentSteps(): number {
    return this.rounds * JUDGE_AFTER + this.steps;
  }

  #count(): number {
    return this.link.signs?.() ?? this.link.comm.receivedBytes ?? 0;
  }

  /** Whether there was a sign of life since the last call. */
  hasSigns(): boolean {
    const signs = this.#count();
    const { sentBytes = 0, queuedBytes = 0 } = this.link.comm;
    // While data waits, more is taken only after the peer's machine has confirmed some. But what waits at one
    // look, and not at the next, may just have been written, and be in a buffer here.
    const isSending = queuedBytes > 0;
    const isTaken = this.#isSending && isSending && sentBytes !== this.#sentBytes;
    this.#isSending = isSending;
    this.#sentBytes = sentBytes;
    if (signs === this.#signs && !isTaken) return false;
    this.#signs = signs;
    return true;
  }

  heard(): void {
    // The first question may never be answered.
    if (this.steps > 0 || ++this.#heardSteps === JUDGE_AFTER) this.endRound();
    this.rounds = 0;
  }

  ask(): AbortController {
    return this.#inquiry = new AbortController();
  }

  /** Starts counting again, and gives up an unanswered question. */
  endRound(): void {
    this.rounds++;
    this.steps = 0;
    this.reached = Reached.nobody;
    this.#inquiry?.abort();
    this.#inquiry = undefined;
  }
}
