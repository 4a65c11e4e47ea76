/** Hands tasks over to the scheduler, and makes sure that it has accepted them before the client closes. */

import type { Clock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import { FIRE_AND_FORGET } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Driver } from "../connection/driver.ts";
import type { Lifecycle } from "../connection/lifecycle.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";
import type { KeyState } from "../state/key_state.ts";

const logger = getLogger("distributed.client");

/** Milliseconds that a client which never reconnects waits to learn whether its tasks were accepted. */
const ANSWER_MS = 30_000;

/** Constructor arguments of {@linkcode FireAndForget}. */
interface FireAndForgetParts {
  readonly lifecycle: Lifecycle;
  readonly scheduler: SchedulerClient;
  readonly driver: Driver;
  readonly clock: Clock;
  /** Milliseconds for which the client tries to reconnect, and so the longest wait for the scheduler. */
  readonly reconnectMs: number;
}

/** The fire-and-forget messages of one session. */
export class FireAndForget {
  readonly #parts: FireAndForgetParts;
  /** Sequence number of the last message; 0 if there was none. */
  #last = 0;
  /** Sequence number of the last message that `confirm` has dealt with. */
  #confirmed = 0;
  /**
   * The tasks that the scheduler may still refuse, each with the number of releases that are held back. The
   * client gets reports only for keys that it holds.
   */
  readonly #undecided = new Map<KeyState, number>();
  #refused: { count: number; readonly first: KeyState } | undefined;

  constructor(parts: FireAndForgetParts) {
    this.#parts = parts;
  }

  /** Whether the session has sent any. */
  get isUsed(): boolean {
    return this.#last > 0;
  }

  /** Has the scheduler run tasks to completion, even if no client wants their results. */
  add(states: readonly KeyState[]): void {
    const { scheduler, driver } = this.#parts;
    scheduler.send({
      op: "client-desires-keys",
      keys: states.map(({ key }) => key),
      client: FIRE_AND_FORGET,
    });
    const effects = driver.handle([]);
    this.#last = effects.last;
    for (const state of states) {
      if (state.ended) this.#noteIfRefused(state);
      else if (!this.#undecided.has(state)) this.#undecided.set(state, 0);
    }
    void driver.acknowledged(effects).then(() => this.#decide(states));
  }

  /** Returns those of `states` that can be released now. The others are released once they are decided. */
  holdBack(states: readonly KeyState[]): readonly KeyState[] { // hot: per task
    if (this.#undecided.size === 0) return states;
    return states.filter((state) => {
      const releases = this.#undecided.get(state);
      if (releases !== undefined) this.#undecided.set(state, releases + 1);
      return releases === undefined;
    });
  }

  /** Handles any task of the session that has ended. */
  onEnded(state: KeyState): void { // hot: per task
    if (this.#undecided.size === 0 || !this.#undecided.has(state)) return;
    this.#noteIfRefused(state);
    this.#decide([state]);
  }

  /** Returns the number of refused tasks and the first of them, if there are any, and forgets them. */
  takeRefused(): { readonly count: number; readonly first: KeyState } | undefined {
    const refused = this.#refused;
    this.#refused = undefined;
    return refused;
  }

  /**
   * Waits until the scheduler has accepted or refused the tasks, and warns if they may be lost. The
   * connection may have broken without either side knowing yet.
   *
   * @param needsRefusals Whether to wait even if the client would not reconnect.
   */
  async confirm(needsRefusals = false): Promise<void> {
    if (this.#confirmed === this.#last) return;
    this.#confirmed = this.#last;
    const { lifecycle, scheduler, driver, clock, reconnectMs } = this.#parts;
    if (this.#isAcknowledged()) return warnOfLoss(driver.commitFailure);
    if (reconnectMs === 0 && !needsRefusals) return;
    const timeout = reconnectMs || ANSWER_MS;
    const late = () => new TimeoutError(`the scheduler did not answer within ${timeout} ms`);
    using deadline = new Deadline({ timeout }, late, clock);
    const whyLost = () => lifecycle.failure ?? driver.commitFailure;
    warnOfLoss(await scheduler.acknowledged(deadline).then(whyLost, (error) => error));
  }

  /** Handles a broken connection to Dask's scheduler, which gets no message a second time. */
  onMessagesLost(cause: unknown): void {
    if (!this.#isAcknowledged()) warnOfLoss(cause);
    this.#decide([...this.#undecided.keys()]);
  }

  #noteIfRefused(state: KeyState): void {
    // The end of the session cancels all Futures, whether or not the scheduler runs their tasks.
    if (state.status !== "cancelled" || state.isCancelledByProgram || this.#parts.lifecycle.hasEnded) return;
    (this.#refused ??= { count: 0, first: state }).count++;
  }

  /** Stops watching tasks for a refusal, and sends the releases that were held back. */
  #decide(states: readonly KeyState[]): void {
    const keyRefs: KeyState[] = [];
    for (const state of states) {
      for (let left = this.#undecided.get(state) ?? 0; left > 0; left--) keyRefs.push(state);
      this.#undecided.delete(state);
    }
    if (keyRefs.length > 0) this.#parts.driver.handle([{ op: "release", keyRefs }]);
  }

  #isAcknowledged(): boolean {
    return this.#parts.driver.handle([]).answered >= this.#last;
  }
}

function warnOfLoss(cause: unknown): void {
  if (cause !== undefined) logger.warning(`The last tasks of fireAndForget may be lost: ${messageOf(cause)}`);
}
