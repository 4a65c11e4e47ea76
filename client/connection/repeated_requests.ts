/**
 * Repeats the requests whose connection breaks, if the scheduler has a journal. Such a scheduler handles a
 * request with an id only once, even across a restart.
 */

import { isOutage } from "../../comm/rpc/errors.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { ClientId } from "../../protocol/messages/types/field_validators.ts";
import { type RequestId, SHARED_REQUESTS } from "../../protocol/messages/types/journal.ts";
import type { Lifecycle } from "./lifecycle.ts";

/** Milliseconds before a repetition, in which the client can notice that its stream has broken too. */
const PAUSE_MS = 200;

/** The requests that need no id, because handling them twice does no harm. */
const IDEMPOTENT: ReadonlySet<string> = new Set(["identity", "who_has", "wait_for_workers", "retry"]);

/** What {@linkcode RepeatedRequests} needs from the `SchedulerClient`. */
interface Scheduler {
  readonly clientId: ClientId;
  whenReconnected(signal: AbortSignal | undefined): Promise<void>;
}

/** The repeatable requests of one session. */
export class RepeatedRequests {
  readonly #scheduler: Scheduler;
  readonly #lifecycle: Pick<Lifecycle, "checkOpen" | "signal">;
  readonly #clock: Pick<Clock, "sleep">;
  readonly #freeSlots: number[] = [];
  #slots = 0;
  #requests = 0;

  constructor(
    scheduler: Scheduler,
    lifecycle: Pick<Lifecycle, "checkOpen" | "signal">,
    clock: Pick<Clock, "sleep">,
  ) {
    this.#scheduler = scheduler;
    this.#lifecycle = lifecycle;
    this.#clock = clock;
  }

  /**
   * Makes a request of the operation `op`. `send` gets the fields to add, and is called again if that is
   * safe.
   */
  async request<Reply>(
    op: string,
    send: (fields: { readonly request_id?: RequestId }) => Promise<Reply>,
    signal: AbortSignal | undefined,
  ): Promise<Reply> {
    if (IDEMPOTENT.has(op)) return await this.repeat(() => send({}), signal);
    if (!SHARED_REQUESTS.has(op)) return await send({});
    const slot = this.#freeSlots.pop() ?? this.#slots++;
    const request_id = [this.#scheduler.clientId, slot, ++this.#requests] as const;
    try {
      return await this.repeat(() => send({ request_id }), signal);
    } finally {
      this.#freeSlots.push(slot);
    }
  }

  /** Calls `attempt` until it ends otherwise than by the loss of the scheduler, or the session has ended. */
  async repeat<Reply>(attempt: () => Promise<Reply>, signal: AbortSignal | undefined): Promise<Reply> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (signal?.aborted === true || !isOutage(error)) throw error;
      }
      this.#lifecycle.checkOpen();
      const { signal: closed } = this.#lifecycle;
      const either = signal === undefined ? closed : AbortSignal.any([signal, closed]);
      await this.#clock.sleep(PAUSE_MS, either);
      await this.#scheduler.whenReconnected(signal);
    }
  }
}
