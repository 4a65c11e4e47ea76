/**
 * The driver of a client's state machine: it feeds in stimuli, sends the resulting messages, and notifies
 * waiting callers. One timer serves all deadlines of the machine. Each call handles its own timeouts and
 * back-off.
 */

import type { ClusterTrust } from "../../protocol/messages/requests/joining.ts";
import { PLACE_LENGTH_MAX } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { locate } from "../functions/program/call_sites.ts";
import { assert } from "../../internal/assert.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import {
  type LocatePositions,
  parseClientReport,
} from "../../protocol/messages/streams/scheduler_to_client.ts";
import type { Key, RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { FlushTiming } from "./flush_timing.ts";
import { TopicListeners } from "./topic_listeners.ts";
import { GcTrigger } from "../futures/gc_trigger.ts";
import { Watchers } from "../futures/watchers.ts";
import type { ClientState } from "../state/client_state.ts";
import type { ClientEffects } from "../state/effects.ts";
import type { KeyRefId, KeyState } from "../state/key_state.ts";
import type { PendingWork } from "../../protocol/messages/types/pending_work.ts";
import type { ClientStimulus } from "../state/stimulus.ts";

const FLUSH: ClientStimulus = { op: "flush" };
const TICK: ClientStimulus = { op: "tick" };

/** Constructor arguments of a {@linkcode Driver}. */
export interface DriverParts {
  /** The state machine. */
  readonly state: ClientState;
  /** The clock of the machine. */
  readonly clock: Clock;
  /** The initial connection to the scheduler. */
  readonly connection: MessageSink;
  /** Callbacks that wait for tasks to end. */
  readonly watchers: Watchers;
  /** Whether to trigger garbage collection, which frees the results of dropped Futures. Default: true. */
  readonly collectsGarbage?: boolean;
  /** Called with the tasks that have ended, before their watchers. */
  readonly onEnded?: (states: readonly KeyState[]) => void;
  /** Called when the program's job was cancelled, after its Futures. */
  readonly onJobCancelled?: (reason: string) => void;
  /** Called with what the scheduler trusts, after the registration and after each change. */
  readonly onTrust?: (trust: ClusterTrust) => void;
}

/** The sending side of the connection to the scheduler. */
interface MessageSink {
  readonly isPython: boolean;
  send(messages: readonly ClientStreamMessage[]): void;
  hurry(): void;
}

/** Runs the state machine of one session. */
export class Driver {
  /** Callbacks that wait for tasks to end. */
  readonly watchers: Watchers;
  /** Callbacks that wait until a result is lost, or its holders change. */
  readonly changes: Watchers = new Watchers();
  /** Callbacks that are called with each task that fails or is cancelled. They must not throw. */
  readonly failureListeners: Set<(state: KeyState) => void> = new Set();
  /** Callbacks for topic events. */
  readonly listeners: TopicListeners = new TopicListeners();
  /** What the program's tasks have left pending on workers, and the first write of theirs that was lost. */
  readonly pendingWork: { pending: PendingWork | null; lost: string | null } = { pending: null, lost: null };
  /** The current connection to the scheduler. */
  connection: MessageSink;
  readonly #state: ClientState;
  readonly #clock: Clock;
  readonly #onEnded: DriverParts["onEnded"];
  readonly #onJobCancelled: DriverParts["onJobCancelled"];
  readonly #onTrust: DriverParts["onTrust"];
  readonly #forgotten: GcTrigger | undefined;
  /** Callers that wait until the scheduler has acknowledged the message with a given number, in order. */
  readonly #awaitingAck = new Fifo<PromiseWithResolvers<void> & { readonly number: number }>();
  #confirmation: Promise<void> | undefined;
  readonly #flushes = new FlushTiming(() => this.#clock.now(), () => this.handle([FLUSH]));
  /** Start time of this event-loop turn, cached so that the clock is not read for each submit. */
  #turn = 0;
  /** Time of the machine's next deadline, for which a timer is set. */
  #deadline = Infinity;
  #cancelTimer: (() => void) | undefined;

  constructor(parts: DriverParts) {
    const { state, clock, connection, watchers, collectsGarbage = true, onEnded, onJobCancelled } = parts;
    this.#onJobCancelled = onJobCancelled;
    this.#onTrust = parts.onTrust;
    this.watchers = watchers;
    this.#onEnded = onEnded;
    this.#forgotten = collectsGarbage
      ? new GcTrigger((key) => state.get(key)?.status === "finished")
      : undefined;
    this.#state = state;
    this.#clock = clock;
    this.connection = connection;
    this.handle([]);
  }

  /** Returns the state of a key that this client holds a Future of. */
  get(key: Key): KeyState | undefined {
    return this.#state.get(key);
  }

  /** Yields all key references that have Futures. */
  states(): Iterable<KeyState> {
    return this.#state.keyRefs();
  }

  get discards(): number {
    return this.#state.discards;
  }

  /** Whether the client has ever held a key. */
  get hasHadKeys(): boolean {
    return this.#state.hasHadKeys;
  }

  /** Number of keys that this client holds Futures of. */
  get keyCount(): number {
    return this.#state.keyCount;
  }

  /** Why the scheduler could not commit this client's latest messages; undefined if it could. */
  get commitFailure(): string | undefined {
    return this.#state.commitFailure;
  }

  /** Whether a key reference is still live: neither released nor cancelled. */
  has(want: KeyRefId): boolean {
    return this.#state.has(want);
  }

  /** Passes stimuli to the machine, and carries out the effects. */
  handle(stimuli: readonly ClientStimulus[]): ClientEffects { // hot: per task
    if (!this.#flushes.isDue) this.#turn = this.#clock.now();
    const effects = this.#state.handle(stimuli, this.#turn);
    if (effects.messages.length > 0) this.connection.send(effects.messages);
    if (effects.isFlushDue) this.#flushes.request(this.#turn, !this.connection.isPython);
    if (effects.nextDeadline !== this.#deadline) this.#setTimer(effects.nextDeadline);
    if (effects.ended.length > 0) this.#onEnded?.(effects.ended);
    if (this.failureListeners.size > 0) this.#notifyFailures(effects.ended);
    this.watchers.notify(effects.ended);
    if (effects.changed.length > 0) this.changes.notify(effects.changed);
    if (this.#awaitingAck.size > 0) this.#resolveAcked(effects.answered);
    return effects;
  }

  #notifyFailures(ended: readonly KeyState[]): void {
    for (const state of ended) { // hot: per task
      if (state.status !== "finished") { for (const listener of this.failureListeners) listener(state); }
    }
  }

  /** Handles a stimulus that creates a Future, and returns the Future's state. */
  want(stimulus: ClientStimulus): KeyState { // hot: per task
    const { wanted } = this.handle([stimulus]);
    assert(wanted !== undefined, "A stimulus that creates a Future produced no key reference");
    return wanted;
  }

  /** Passes stimuli to the machine, and flushes the outbox immediately. */
  handleNow(stimuli: readonly ClientStimulus[]): ClientEffects {
    return this.handle([...stimuli, FLUSH]);
  }

  /** Writes batched messages immediately. */
  hurry(): void {
    if (this.#flushes.isWaiting) this.handle([FLUSH]);
    this.connection.hurry();
  }

  /** Handles messages from the scheduler. */
  readonly receive = (messages: readonly RawMessage[]): void => {
    this.#flushes.endBurst();
    const reports: ClientStimulus[] = [];
    let cancellation: string | undefined;
    for (const message of messages) { // hot: per task
      const report = parseClientReport(message);
      if (report?.op === "event") this.listeners.notify(report);
      else if (report?.op === "job-cancelled") cancellation = report.reason;
      else if (report?.op === "trust-changed") this.#onTrust?.(report.trust);
      else if (report?.op === "locate-positions") reports.push(placesOf(report));
      else if (report?.op === "pending-work") {
        this.pendingWork.pending = report.pending;
        this.pendingWork.lost ??= report.lost;
      } else if (report !== undefined) reports.push(report);
      if (report?.op === "resumed") this.pendingWork.pending = null; // a new report follows, if there is any
    }
    for (const { key, nbytes } of this.handle(reports).ended) this.#forgotten?.add(key, nbytes);
    if (cancellation !== undefined) this.#onJobCancelled?.(cancellation);
  };

  /**
   * Resolves when the scheduler has acknowledged all messages up to the last one in the given effects, or
   * when the scheduler is gone.
   */
  acknowledged({ last, answered }: ClientEffects): Promise<void> {
    if (answered >= last) return Promise.resolve();
    const wait = { number: last, ...Promise.withResolvers<void>() };
    this.#awaitingAck.push(wait);
    return wait.promise;
  }

  /** Like {@linkcode Driver.acknowledged}, for a cancellation. The promise is kept as `confirmation`. */
  confirmed(effects: ClientEffects): Promise<void> {
    if (effects.answered >= effects.last) return Promise.resolve();
    return this.#confirmation = this.acknowledged(effects);
  }

  /** The last promise of {@linkcode Driver.confirmed}, while it is pending. */
  get confirmation(): Promise<void> | undefined {
    return this.#confirmation;
  }

  #resolveAcked(acked: number): void {
    for (
      let first = this.#awaitingAck.at(0);
      first !== undefined && first.number <= acked;
      first = this.#awaitingAck.at(0)
    ) {
      this.#awaitingAck.drop();
      first.resolve();
      if (first.promise === this.#confirmation) this.#confirmation = undefined;
    }
  }

  #setTimer(deadline: number): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#deadline = deadline;
    if (deadline === Infinity) return;
    this.#cancelTimer = this.#clock.timer(Math.max(deadline - this.#clock.now(), 0), () => {
      this.#deadline = Infinity;
      this.handle([TICK, FLUSH]);
    });
  }
}

function placesOf({ positions }: LocatePositions): ClientStimulus {
  const places = positions.map((position) =>
    [position, locate(position)?.slice(0, PLACE_LENGTH_MAX) ?? null] as const
  );
  return { op: "positions-located", places };
}
