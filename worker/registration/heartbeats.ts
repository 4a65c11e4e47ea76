/**
 * A worker's heartbeats: requests to its scheduler, one after the other.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { type Clock, TIMER_MAX_MS } from "../../internal/async/clock.ts";
import { freeIfIdle } from "../../internal/v8/shared_memory.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Scope } from "../../internal/async/scope.ts";
import type { HeartbeatWorkerReply } from "../../protocol/messages/requests/membership.ts";

const logger = getLogger("distributed.worker");

/** Seconds between heartbeats until the scheduler sets the interval. */
const FIRST_HEARTBEAT = 1;

/** Seconds by which clocks may seem to differ although they don't. */
const TOLERANCE_SECONDS = 0.01;

/** Parts of {@linkcode Heartbeats}. */
export interface HeartbeatsParts {
  /** Time. */
  readonly clock: Clock;
  /** Owns the requests. */
  readonly scope: Scope;
  /** Sends a heartbeat. */
  readonly send: (signal: AbortSignal) => Promise<HeartbeatWorkerReply>;
  /** Called when the scheduler does not know the worker. `isLost`: after an outage, so it was not retired. */
  readonly onUnknown: (isLost: boolean) => void;
  /** Maximum milliseconds between two heartbeats. */
  readonly mostMs: number;
}

/** What a scheduler says of time. */
type Timing = Pick<HeartbeatWorkerReply, "time" | "heartbeat-interval">;

/** Sends heartbeats. The interval begins with the answer to the last one. */
export class Heartbeats {
  readonly #parts: HeartbeatsParts;
  #seconds = FIRST_HEARTBEAT;
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;
  #answers = 0;
  /** Whether the last heartbeat failed. Then another scheduler may answer while the stream is silent. */
  #hasFailed = false;
  /** Seconds that the scheduler took for the last heartbeat; 0 before the first one. */
  latency = 0;
  /** Seconds that the scheduler's clock is ahead of this machine's (`Worker.scheduler_delay`). */
  delay = 0;
  /** When the scheduler was last asked, by {@linkcode Clock.now}. The registration is asked for first. */
  #askedAt: number;

  /** Sends nothing before {@linkcode Heartbeats.start}. */
  constructor(parts: HeartbeatsParts) {
    this.#parts = parts;
    this.#askedAt = parts.clock.now();
  }

  /** Number of answers. */
  get answers(): number {
    return this.#answers;
  }

  /** Starts sending heartbeats, as the answer to the registration says. */
  start(reply: Timing = {}): void {
    this.#follow(reply);
    this.#schedule();
  }

  #follow({ time = NaN, "heartbeat-interval": seconds }: Timing): void {
    this.#seconds = seconds ?? this.#seconds;
    if (!Number.isFinite(time)) return;
    // The scheduler read its clock at some moment since it was asked. A delay that fits this stays, so that a
    // slow answer moves nothing.
    const { clock } = this.#parts;
    const least = time - clock.time();
    const most = least + (clock.now() - this.#askedAt) / 1000;
    if (this.delay < least - TOLERANCE_SECONDS) this.delay = least;
    else if (this.delay > most + TOLERANCE_SECONDS) this.delay = most;
  }

  /** Stops sending heartbeats. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  #schedule(): void {
    if (this.#isStopped) return;
    const { clock, scope, mostMs } = this.#parts;
    this.#cancelTimer = clock.timer(Math.min(this.#seconds * 1000, mostMs, TIMER_MAX_MS), () => {
      freeIfIdle();
      scope.add(async (signal) => {
        await this.#beat(signal);
        this.#schedule();
      });
    });
  }

  async #beat(signal: AbortSignal): Promise<void> {
    try {
      this.#askedAt = this.#parts.clock.now();
      const reply = await this.#parts.send(signal);
      this.latency = (this.#parts.clock.now() - this.#askedAt) / 1000;
      this.#answers++;
      if (reply.status === "missing") this.#parts.onUnknown(reply.lost ?? this.#hasFailed);
      else this.#follow(reply);
      this.#hasFailed = false;
    } catch (error) {
      if (signal.aborted) return;
      this.#hasFailed = true;
      logger.warning(`Heartbeat failed: ${messageOf(error)}`); // the stream tells if the scheduler is gone
    }
  }
}
