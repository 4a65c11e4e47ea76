/** Hands tasks over to the scheduler, and makes sure that it has them before the client closes. */

import type { Clock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import { FIRE_AND_FORGET } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Driver } from "../connection/driver.ts";
import type { Lifecycle } from "../connection/lifecycle.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";

const logger = getLogger("distributed.client");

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

  constructor(parts: FireAndForgetParts) {
    this.#parts = parts;
  }

  /** Whether the session has sent any. */
  get isUsed(): boolean {
    return this.#last > 0;
  }

  /** Has the scheduler run tasks to completion, even if no client wants their results. */
  add(keys: Key[]): void {
    const { scheduler, driver } = this.#parts;
    scheduler.send({ op: "client-desires-keys", keys, client: FIRE_AND_FORGET });
    this.#last = driver.handle([]).last;
  }

  /**
   * Waits until the scheduler has the tasks, and warns if they may be lost. The connection may have broken
   * without either side knowing yet.
   */
  async confirm(): Promise<void> {
    const { lifecycle, scheduler, driver, clock, reconnectMs: timeout } = this.#parts;
    if (this.#isAcknowledged()) return warnOfLoss(this.isUsed ? driver.commitFailure : undefined);
    if (timeout === 0) return;
    const late = () => new TimeoutError(`the scheduler did not answer within ${timeout} ms`);
    using deadline = new Deadline({ timeout }, late, clock);
    const whyLost = () => lifecycle.failure ?? driver.commitFailure;
    warnOfLoss(await scheduler.acknowledged(deadline).then(whyLost, (error) => error));
  }

  /** Handles a broken connection to Dask's scheduler, which gets no message a second time. */
  onMessagesLost(cause: unknown): void {
    if (!this.#isAcknowledged()) warnOfLoss(cause);
  }

  #isAcknowledged(): boolean {
    return this.#parts.driver.handle([]).answered >= this.#last;
  }
}

function warnOfLoss(cause: unknown): void {
  if (cause !== undefined) logger.warning(`The last tasks of fireAndForget may be lost: ${messageOf(cause)}`);
}
