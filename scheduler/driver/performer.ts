/**
 * The acting half of a scheduler's shell: it passes stimuli to the state machine, then sends, answers and
 * tells what comes out. One timer serves all deadlines of the machine. Time limits and pauses of a single
 * request or link are with that request or link (`docs/architecture.md`, "Timers").
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { StoryEntry } from "../../internal/machine/story.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/common.ts";
import type { WorkerStreamMessage } from "../../protocol/messages/streams/worker_scheduler.ts";
import type { GraphSpans } from "./graph_spans.ts";
import type { Peers } from "./peers.ts";
import type { Recorder } from "./recorder.ts";
import type { Answer, AnswerTo, Effects, SchedulerEvent } from "../state/model/effects.ts";
import type { ExtensionRequest } from "../state/model/requests.ts";
import type { SchedulerState } from "../state/scheduler_state.ts";
import type { ClientMessage, SchedulerStimulus, WaitForWorkers } from "../state/model/stimulus.ts";

/** Seconds by which the time must outrun the monotonic clock to count as set ahead. */
const STEP_SECONDS = 1;

/** What to wait for. */
export type WorkersWanted = Omit<WaitForWorkers, "op" | "ask">;

/** A stimulus that is answered, without the number of the answer. */
type Question<Op extends Answer["op"]> = Omit<
  Extract<SchedulerStimulus, { readonly op: Op; readonly ask: number }>,
  "ask"
>;

/** Parts of a {@linkcode Performer}. */
export interface PerformerParts {
  /** The state machine. */
  readonly state: SchedulerState;
  /** Time. */
  readonly clock: Clock;
  /** Takes messages to workers and clients. */
  readonly peers: Pick<Peers, "tellWorker" | "tellClient">;
  /** Makes the spans of tasks, if they are wanted. */
  readonly spans?: GraphSpans | undefined;
  /** Records all stimuli. */
  readonly recorder: Recorder | undefined;
  /** Called with each event. */
  readonly onEvent: (event: SchedulerEvent) => void;
  /** Called with a bug: the state machine threw. */
  readonly onFailure: (error: unknown) => void;
}

/** Runs the state machine of one scheduler. */
export class Performer {
  readonly #parts: PerformerParts;
  /** Callers that wait for an answer, by its number. */
  readonly #waiting = new Map<number, PromiseWithResolvers<Answer>>();
  #asks = 0;
  #deadline: number | null = null;
  #cancelTimer: (() => void) | undefined;
  /** The time less the monotonic clock, in seconds, at the last stimuli. */
  #origin = Infinity;
  #isStopped = false;
  #onTransition: ((entry: StoryEntry<string>) => void) | undefined;

  constructor(parts: PerformerParts) {
    this.#parts = parts;
  }

  /** Whether stimuli are ignored, because the scheduler closes. */
  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Passes stimuli to the machine, and carries out the effects. */
  handle(stimuli: readonly SchedulerStimulus[]): void {
    const effects = this.#decide(stimuli);
    if (effects !== undefined) this.#perform(effects);
  }

  /** Passes on what a client said. */
  readonly clientSays = (client: ClientId, messages: readonly ClientMessage[]): void => {
    const { spans } = this.#parts;
    this.handle([{ op: "client-messages", client, messages: spans?.came(client, messages) ?? messages }]);
  };

  /** Passes on what a worker said. */
  workerSays(worker: Address, messages: readonly WorkerStreamMessage[]): void {
    this.handle([{ op: "worker-messages", worker, messages }]);
  }

  /**
   * Asks a question that the machine answers at once.
   *
   * @param onAnswer Called before the other effects are carried out.
   * @throws {DistributedError} If the scheduler closes.
   */
  ask<Op extends Answer["op"]>(
    question: Question<Op>,
    onAnswer: (answer: AnswerTo<Op>) => void = () => {},
  ): AnswerTo<Op> {
    const ask = this.#asks++;
    const effects = this.#decide([{ ...question, ask } as unknown as SchedulerStimulus]);
    if (effects === undefined) throw closingError();
    const found = effects.answers.find(([number]) => number === ask);
    assert(found !== undefined, () => `Question "${question.op}" was not answered`);
    const answer = found[1] as AnswerTo<Op>;
    onAnswer(answer);
    this.#perform(effects);
    return answer;
  }

  /** Asks a question that the machine may answer later. Stops waiting when `signal` is aborted. */
  async askLater<Op extends Answer["op"]>(
    question: Question<Op>,
    signal?: AbortSignal,
  ): Promise<AnswerTo<Op>> {
    if (this.#isStopped) throw closingError();
    signal?.throwIfAborted();
    const ask = this.#asks++;
    const waiting = Promise.withResolvers<Answer>();
    this.#waiting.set(ask, waiting);
    const onAbort = () => {
      if (!this.#waiting.delete(ask)) return;
      this.handle([{ op: "forget", ask }]);
      waiting.reject(signal?.reason);
    };
    signal?.addEventListener("abort", onAbort, { once: true });
    this.handle([{ ...question, ask } as unknown as SchedulerStimulus]);
    try {
      return await waiting.promise as AnswerTo<Op>;
    } finally {
      signal?.removeEventListener("abort", onAbort);
    }
  }

  /** Waits until enough workers run. Returns their addresses, or null after the time-out. */
  async waitForWorkers(wanted: WorkersWanted, signal: AbortSignal): Promise<readonly Address[] | null> {
    const question = { op: "wait-for-workers", ...wanted } as const;
    return (await this.askLater<"wait-for-workers">(question, signal)).workers;
  }

  /** Waits until a worker has confirmed that it freed values, or has had long enough. */
  async waitUntilFreed(worker: Address, keys: readonly Key[], signal: AbortSignal): Promise<void> {
    await this.askLater<"wait-until-freed">({ op: "wait-until-freed", worker, keys }, signal);
  }

  /** Has an extension answer a request. Its errors are those of Python's scheduler. */
  async request(request: ExtensionRequest, signal: AbortSignal): Promise<unknown> {
    const { reply, error } = await this.askLater<"request">({ op: "request", request }, signal);
    if (error !== undefined) throw Object.assign(new Error(error.message), { name: error.name });
    return reply;
  }

  /** Calls `onTransition`, which must not throw, with each transition from now on. */
  watchTransitions(onTransition: (entry: StoryEntry<string>) => void): void {
    this.#parts.state.takeNews(); // it begins to collect them
    this.#onTransition = onTransition;
  }

  /** Ignores all further stimuli. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  /** Tells those who still wait that there will be no answer. */
  rejectWaits(): void {
    for (const { reject } of this.#waiting.values()) reject(closingError());
    this.#waiting.clear();
  }

  #decide(given: readonly SchedulerStimulus[]): Effects | undefined {
    if (this.#isStopped) return undefined;
    const { state, clock, recorder, onFailure } = this.#parts;
    const now = clock.time();
    const origin = now - clock.now() / 1000;
    const seconds = origin - this.#origin;
    this.#origin = origin;
    const stimuli = seconds < STEP_SECONDS ? given : [{ op: "clock-ahead", seconds } as const, ...given];
    try {
      recorder?.record(stimuli, now, state);
      return state.handle(stimuli, now);
    } catch (error) {
      onFailure(error);
      return undefined;
    }
  }

  #perform({ answers, toWorker, toClient, events, nextDeadline }: Effects): void {
    const { peers, onEvent, spans } = this.#parts;
    for (const [ask, answer] of answers) {
      this.#waiting.get(ask)?.resolve(answer);
      this.#waiting.delete(ask);
    }
    for (const [address, commands] of toWorker) {
      peers.tellWorker(address, spans?.placed(address, commands) ?? commands);
    }
    for (const [client, reports] of toClient) peers.tellClient(client, reports);
    for (const event of events) onEvent(event);
    if (this.#onTransition !== undefined) this.#parts.state.takeNews().forEach(this.#onTransition);
    this.#setTimer(nextDeadline);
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

/** Returns the error of what a scheduler no longer does because it closes. */
export function closingError(): DistributedError {
  return new DistributedError("SCHEDULER_CLOSING", "Cannot answer: the scheduler closes");
}
