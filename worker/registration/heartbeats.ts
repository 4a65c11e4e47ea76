/**
 * Sends the worker's heartbeats to the scheduler, one request at a time, and estimates their clock offset.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { type Clock, TIMER_MAX_MS } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import type { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import type { HeartbeatWorkerReply } from "../../protocol/messages/requests/membership.ts";

const logger = getLogger("distributed.worker");

/** Seconds between heartbeats until the scheduler sets the interval. */
const FIRST_HEARTBEAT = 1;

/** Measurement error, in seconds, that is tolerated before the clock offset is adjusted. */
const TOLERANCE_SECONDS = 0.01;

/** Dependencies of {@linkcode Heartbeats}. */
export interface HeartbeatsParts {
  readonly clock: Clock;
  /** Runs the heartbeat requests, and aborts them when the worker closes. */
  readonly scope: AsyncTaskGroup;
  /** Sends a heartbeat. */
  readonly send: (signal: AbortSignal) => Promise<HeartbeatWorkerReply>;
  /**
   * Called when the scheduler does not know this worker. `isLost` is true if the cause is an outage rather
   * than retirement.
   */
  readonly onUnknown: (isLost: boolean) => void;
  /** Maximum milliseconds between two heartbeats. */
  readonly maxIntervalMs: number;
}

/** The timing fields of a scheduler's reply. */
type Timing = Pick<HeartbeatWorkerReply, "time" | "heartbeat-interval">;

/** Sends heartbeats. Each interval starts when the previous heartbeat is answered. */
export class Heartbeats {
  readonly #parts: HeartbeatsParts;
  #seconds = FIRST_HEARTBEAT;
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;
  #answers = 0;
  /** Whether the last heartbeat failed. If so, the next reply may come from a replacement scheduler. */
  #hasFailed = false;
  /** Round-trip time of the last heartbeat, in seconds; 0 before the first one. */
  latency = 0;
  /** Seconds that the scheduler's clock is ahead of this machine's (`Worker.scheduler_delay`). */
  delay = 0;
  /** When the last heartbeat, or initially the registration, was sent, by {@linkcode Clock.now}. */
  #sentAt: number;

  constructor(parts: HeartbeatsParts) {
    this.#parts = parts;
    this.#sentAt = parts.clock.now();
  }

  /** Number of heartbeats that the scheduler has answered. */
  get answers(): number {
    return this.#answers;
  }

  /** Starts sending heartbeats, at the interval given in the registration reply. */
  start(reply: Timing = {}): void {
    this.#applyTiming(reply);
    this.#schedule();
  }

  #applyTiming({ time = NaN, "heartbeat-interval": seconds }: Timing): void {
    this.#seconds = seconds ?? this.#seconds;
    if (!Number.isFinite(time)) return;
    // The scheduler read its clock at some point during the round trip, which bounds the offset. Keep the
    // current offset if it is within those bounds, so that a slow reply does not shift it.
    const { clock } = this.#parts;
    const minDelay = time - clock.time();
    const maxDelay = minDelay + (clock.now() - this.#sentAt) / 1000;
    if (this.delay < minDelay - TOLERANCE_SECONDS) this.delay = minDelay;
    else if (this.delay > maxDelay + TOLERANCE_SECONDS) this.delay = maxDelay;
  }

  /** Stops sending heartbeats. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  #schedule(): void {
    if (this.#isStopped) return;
    const { clock, scope, maxIntervalMs } = this.#parts;
    this.#cancelTimer = clock.timer(Math.min(this.#seconds * 1000, maxIntervalMs, TIMER_MAX_MS), () => {
      scope.add(async (signal) => {
        await this.#beat(signal);
        this.#schedule();
      });
    });
  }

  async #beat(signal: AbortSignal): Promise<void> {
    try {
      this.#sentAt = this.#parts.clock.now();
      const reply = await this.#parts.send(signal);
      this.latency = (this.#parts.clock.now() - this.#sentAt) / 1000;
      this.#answers++;
      if (this.#isStopped) return; // the reply is about a registration that has ended
      if (reply.status === "missing") this.#parts.onUnknown(reply.lost ?? this.#hasFailed);
      else this.#applyTiming(reply);
      this.#hasFailed = false;
    } catch (error) {
      if (signal.aborted) return;
      this.#hasFailed = true;
      // Only log the failure. A lost scheduler is detected on the worker's stream, not through heartbeats.
      logger.warning(`Heartbeat failed: ${messageOf(error)}`);
    }
  }
}
