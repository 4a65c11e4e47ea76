/**
 * Signs of life of a client while its program is busy: a thread beside the program gives them, over a link of
 * its own (`docs/decisions/0036-a-thread-for-signs-of-life.md`).
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { mayLoadPackage } from "../../internal/modules/package_files.ts";
import { runtime } from "../../internal/runtime.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { TlsContext } from "../../security/live/context.ts";
import { SharedThread } from "./shared_thread.ts";
import type { PulseTask } from "./thread.ts";

const logger = getLogger("distributed.client");

/** Milliseconds after which the thread is started: short programs need none, and it takes a while to load. */
const START_AFTER_MS = 1000;

/**
 * The signs of life of one client. Where no thread can run, the scheduler is promised nothing, and never
 * takes a busy program for one that is gone.
 */
export class Pulse {
  readonly #task: Omit<PulseTask, "security">;
  readonly #context: TlsContext | undefined;
  readonly #pool: Pick<ConnectionPool, "call">;
  #stop: () => void;

  /** Begins in a while. */
  constructor(
    task: Omit<PulseTask, "security">,
    context: TlsContext | undefined,
    pool: Pick<ConnectionPool, "call">,
    clock: Clock,
  ) {
    this.#task = task;
    this.#context = context;
    this.#pool = pool;
    this.#stop = clock.timer(START_AFTER_MS, () => this.#start());
  }

  /** Ends the signs of life, or keeps them from beginning. Idempotent. */
  stop(): void {
    this.#stop();
  }

  #start(): void {
    if (!mayLoadPackage()) {
      return logger.debug("No signs of life while the program is busy: threads can't load this package");
    }
    if (!runtime.mayStartThreads()) {
      return logger.debug("No signs of life while the program is busy: add --allow-worker");
    }
    const thread = SharedThread.join((message) => {
      logger.debug(`No signs of life while the program is busy: ${message}`);
      // Only after the promise below has arrived: the two requests may take different links.
      void promised.then(() => this.#promise(false));
    });
    const context = this.#context;
    // A copy, because the record may have methods.
    const send = () => thread.send({ ...this.#task, security: { ...context && TlsContext.record(context) } });
    const unwatch = context?.onChange(send);
    this.#stop = () => {
      unwatch?.();
      thread.end();
    };
    send();
    const promised = this.#promise(true);
  }

  /** Tells the scheduler whether it can count on signs of life. */
  async #promise(isGiven: boolean): Promise<void> {
    const { scheduler, client, secret } = this.#task;
    const request = { client, secret, ends: !isGiven };
    await this.#pool.call(scheduler, SCHEDULER_OPERATIONS.client_pulse, request).catch((error) => {
      logger.debug(`The scheduler takes no signs of life: ${String(error)}`);
    });
  }
}
