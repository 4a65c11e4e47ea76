/**
 * Drives the scheduler's state machine: passes stimuli to it, then carries out its effects by sending
 * messages, answering requests and emitting events. One timer serves all deadlines of the state machine. A
 * timeout or delay that concerns only one request or connection is handled by the code that serves it.
 */

import { assert } from "../../internal/assert.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { StoryEntry } from "../../runtime/machine/story.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import type { WorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import type { GraphSpans } from "./graph_spans.ts";
import type { PeerRegistry } from "./peer_registry.ts";
import type { StimulusRecorder } from "./stimulus_recorder.ts";
import type { Answer, AnswerTo, Effects, SchedulerEvent } from "../state/model/effects.ts";
import type { ExtensionRequest } from "../state/model/extension_requests.ts";
import type { SchedulerState } from "../state/scheduler_state.ts";
import type { ClientMessage, SchedulerStimulus, WaitForWorkers } from "../state/model/stimulus.ts";
import type { JournalWriter } from "../journal/journal_writer.ts";
import type { Fact, FactChange } from "../state/model/journal_facts.ts";

/**
 * If the wall clock advances at least this many seconds more than the monotonic clock, it is considered to
 * have jumped forward.
 */
const CLOCK_JUMP_SECONDS = 1;

/** Arguments of {@linkcode Driver.waitForWorkers}: how many workers, which ones, and for how long. */
export type WorkersWanted = Omit<WaitForWorkers, "op" | "ask">;

/** A stimulus that expects an answer, without its request id (`ask`). */
type MachineRequest<Op extends Answer["op"]> = Omit<
  Extract<SchedulerStimulus, { readonly op: Op; readonly ask: number }>,
  "ask"
>;

/** Dependencies of a {@linkcode Driver}. */
export interface DriverParts {
  /** The state machine. */
  readonly state: SchedulerState;
  /** Source of time and timers. */
  readonly clock: Clock;
  /** Sends messages to workers and clients. */
  readonly peers: Pick<PeerRegistry, "sendToWorker" | "sendToClient">;
  /** Creates task spans; undefined if tracing is off. */
  readonly spans?: GraphSpans | undefined;
  /** Records all stimuli. */
  readonly recorder: StimulusRecorder | undefined;
  /** Commits the state machine's facts; undefined without a journal. */
  readonly journal?: Pick<JournalWriter, "commit"> | undefined;
  /** Called with each event. */
  readonly onEvent: (event: SchedulerEvent) => void;
  /** Called if the state machine throws, which is a bug. */
  readonly onFailure: (error: unknown) => void;
}

/** Runs the state machine of one scheduler. */
export class Driver {
  readonly #parts: DriverParts;
  /** Callers that wait for an answer, by request id. */
  readonly #waiting = new Map<number, PromiseWithResolvers<Answer>>();
  #nextRequestId = 0;
  #deadline: number | null = null;
  #cancelTimer: (() => void) | undefined;
  /** Wall clock minus monotonic clock, in seconds, at the previous batch of stimuli. Detects clock jumps. */
  #clockOffset = Infinity;
  #isStopped = false;
  #onTransition: ((entry: StoryEntry<string>) => void) | undefined;

  constructor(parts: DriverParts) {
    this.#parts = parts;
  }

  /** Whether stimuli are ignored, because the scheduler is closing. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Passes stimuli to the machine, and carries out the effects. */
  handle(stimuli: readonly SchedulerStimulus[]): void {
    const effects = this.#decide(stimuli);
    if (effects !== undefined) this.#perform(effects);
  }

  /** Passes a client's messages to the state machine. */
  readonly onClientMessages = (client: ClientId, messages: readonly ClientMessage[]): void => {
    const { spans } = this.#parts;
    this.handle([{
      op: "client-messages",
      client,
      messages: spans?.graphsArrived(client, messages) ?? messages,
    }]);
  };

  /** Passes a worker's messages to the state machine. */
  onWorkerMessages(worker: Address, messages: readonly WorkerStreamMessage[]): void {
    this.handle([{ op: "worker-messages", worker, messages }]);
  }

  /**
   * Makes a request that the state machine answers synchronously.
   *
   * @param onAnswer Called before the other effects are carried out.
   * @throws {DistributedError} If the scheduler is closing.
   */
  ask<Op extends Answer["op"]>(
    request: MachineRequest<Op>,
    onAnswer: (answer: AnswerTo<Op>) => void = () => {},
  ): AnswerTo<Op> {
    const ask = this.#nextRequestId++;
    const effects = this.#decide([{ ...request, ask } as unknown as SchedulerStimulus]);
    if (effects === undefined) throw closingError();
    const found = effects.answers.find(([number]) => number === ask);
    assert(found !== undefined, () => `Request "${request.op}" was not answered`);
    const answer = found[1] as AnswerTo<Op>;
    onAnswer(answer);
    this.#perform(effects);
    return answer;
  }

  /** Makes a request that the state machine may answer later. Stops waiting when `signal` is aborted. */
  async askLater<Op extends Answer["op"]>(
    request: MachineRequest<Op>,
    signal?: AbortSignal,
  ): Promise<AnswerTo<Op>> {
    if (this.#isStopped) throw closingError();
    signal?.throwIfAborted();
    const ask = this.#nextRequestId++;
    const waiting = Promise.withResolvers<Answer>();
    this.#waiting.set(ask, waiting);
    const onAbort = () => {
      if (!this.#waiting.delete(ask)) return;
      this.handle([{ op: "forget", ask }]);
      waiting.reject(signal?.reason);
    };
    signal?.addEventListener("abort", onAbort, { once: true });
    this.handle([{ ...request, ask } as unknown as SchedulerStimulus]);
    try {
      return await waiting.promise as AnswerTo<Op>;
    } finally {
      signal?.removeEventListener("abort", onAbort);
    }
  }

  /** Waits until enough workers run. Returns their addresses, or null after the time-out. */
  async waitForWorkers(wanted: WorkersWanted, signal: AbortSignal): Promise<readonly Address[] | null> {
    const request = { op: "wait-for-workers", ...wanted } as const;
    return (await this.askLater<"wait-for-workers">(request, signal)).workers;
  }

  /**
   * Waits until a worker has confirmed that it freed `keys`, or until the state machine's timeout expires.
   */
  async waitUntilFreed(worker: Address, keys: readonly Key[], signal: AbortSignal): Promise<void> {
    await this.askLater<"wait-until-freed">({ op: "wait-until-freed", worker, keys }, signal);
  }

  /**
   * Sends a request to an extension. Errors have the class names that Dask's scheduler uses.
   *
   * @param owner Identity in the sender's certificate, which decides whose request slots it may use.
   */
  async request(request: ExtensionRequest, signal: AbortSignal, owner?: string): Promise<unknown> {
    const stimulus = { op: "request", request, ...owner !== undefined && { owner } } as const;
    const { reply, error } = await this.askLater<"request">(stimulus, signal);
    if (error !== undefined) throw Object.assign(new Error(error.message), { name: error.name });
    return reply;
  }

  /**
   * Restores the state that a journal's facts describe. Must be the first call.
   *
   * @throws {Error} If the facts contradict each other.
   */
  openJournal(id: string, facts: readonly Fact[]): void {
    const { clock } = this.#parts;
    const start = clock.now();
    this.#perform(this.#step([{ op: "open-journal", id, facts }]));
    // No peer can reconnect or renew a lease during a long restore. So its duration counts as a jump of the
    // clock, which postpones all deadlines.
    this.#clockOffset -= (clock.now() - start) / 1000;
  }

  /**
   * Waits until the journal reflects the present state; without a journal, returns at once. Resolves to the
   * reason if the journal can't be written.
   *
   * @throws {DistributedError} If the scheduler is closing.
   */
  async committed(signal?: AbortSignal): Promise<string | undefined> {
    if (this.#parts.journal === undefined) return undefined;
    return (await this.askLater<"wait-for-commit">({ op: "wait-for-commit" }, signal)).refusal;
  }

  /**
   * Commits the last changes of a scheduler that has stopped. Resolves to the cause if that fails.
   *
   * @param keepsPeers Whether the clients and workers wait for the next scheduler.
   */
  async closeJournal(keepsPeers: boolean): Promise<string | undefined> {
    const { commit = [] } = this.#step([{ op: "close-journal", keepsPeers }]);
    return await this.#parts.journal?.commit(commit);
  }

  /** Calls `onTransition`, which must not throw, with each transition from now on. */
  watchTransitions(onTransition: (entry: StoryEntry<string>) => void): void {
    this.#parts.state.takeNewEntries(); // the first call starts the collection of transitions
    this.#onTransition = onTransition;
  }

  /** Ignores all further stimuli. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  /** Rejects all pending requests. */
  rejectWaits(): void {
    for (const { reject } of this.#waiting.values()) reject(closingError());
    this.#waiting.clear();
  }

  #decide(stimuli: readonly SchedulerStimulus[]): Effects | undefined {
    if (this.#isStopped) return undefined;
    try {
      return this.#step(stimuli);
    } catch (error) {
      this.#parts.onFailure(error);
      return undefined;
    }
  }

  #step(given: readonly SchedulerStimulus[]): Effects {
    const { state, clock, recorder } = this.#parts;
    const now = clock.time();
    const offset = now - clock.now() / 1000;
    const seconds = offset - this.#clockOffset;
    this.#clockOffset = offset;
    const stimuli = seconds < CLOCK_JUMP_SECONDS
      ? given
      : [{ op: "clock-ahead", seconds } as const, ...given];
    recorder?.record(stimuli, now, state.view);
    return state.handle(stimuli, now);
  }

  #perform({ answers, toWorker, toClient, events, commit, nextDeadline }: Effects): void {
    const { peers, onEvent, spans } = this.#parts;
    for (const [ask, answer] of answers) {
      this.#waiting.get(ask)?.resolve(answer);
      this.#waiting.delete(ask);
    }
    for (const [address, commands] of toWorker) {
      peers.sendToWorker(address, spans?.tasksAssigned(address, commands) ?? commands);
    }
    for (const [client, reports] of toClient) peers.sendToClient(client, reports);
    for (const event of events) onEvent(event);
    if (this.#onTransition !== undefined) this.#parts.state.takeNewEntries().forEach(this.#onTransition);
    this.#setTimer(nextDeadline);
    if (commit !== undefined) this.#commit(commit).catch(this.#parts.onFailure);
  }

  async #commit(changes: readonly FactChange[]): Promise<void> {
    const failure = await this.#parts.journal?.commit(changes);
    this.handle([{ op: "commit-ended", ...failure !== undefined && { failure } }]);
  }

  #setTimer(deadline: number | null): void {
    if (deadline === this.#deadline) return;
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#deadline = deadline;
    if (deadline === null || this.#isStopped) return;
    const { clock } = this.#parts;
    this.#cancelTimer = clock.timer(Math.max((deadline - clock.time()) * 1000, 0), () => {
      this.#deadline = null;
      this.handle([{ op: "tick" }]);
    });
  }
}

/** Returns the error for requests that are refused because the scheduler is closing. */
export function closingError(): DistributedError {
  return new DistributedError("SCHEDULER_CLOSING", "Cannot answer: the scheduler is closing");
}
