/**
 * Keeps a client's heartbeats going while user code blocks the event loop: a background thread sends them
 * over its own connection.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { mayLoadPackage } from "../../runtime/modules/package_files.ts";
import { pipeContents } from "../../internal/user_files.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { TlsContext } from "../../security/live/tls_context.ts";
import { HeartbeatThread } from "./heartbeat_thread.ts";
import type { HeartbeatSettings } from "./thread.ts";

const logger = getLogger("distributed.client");

/** Milliseconds before the thread is started: short programs don't need it, and it is slow to load. */
const START_AFTER_MS = 1000;

/**
 * The background heartbeats of one client. The client announces them to the scheduler only if the heartbeat
 * thread can run. Otherwise the scheduler would expect them, and mistake a busy client for a dead one.
 */
export class BackgroundHeartbeats {
  readonly #task: Omit<HeartbeatSettings, "security">;
  readonly #context: TlsContext | undefined;
  readonly #pool: Pick<ConnectionPool, "call">;
  #stop: () => void;

  /** Starts the heartbeats after `START_AFTER_MS`. */
  constructor(
    task: Omit<HeartbeatSettings, "security">,
    context: TlsContext | undefined,
    pool: Pick<ConnectionPool, "call">,
    clock: Clock,
  ) {
    this.#task = task;
    this.#context = context;
    this.#pool = pool;
    this.#stop = clock.timer(START_AFTER_MS, () => this.#start());
  }

  /** Stops the heartbeats, or prevents their start. Idempotent. */
  stop(): void {
    this.#stop();
  }

  #start(): void {
    if (!mayLoadPackage()) {
      return logger.debug(
        "No background heartbeats while the event loop is blocked: threads can't load this package",
      );
    }
    if (!runtime.mayStartThreads()) {
      return logger.debug("No background heartbeats while the event loop is blocked: add --allow-worker");
    }
    const thread = HeartbeatThread.join((message) => {
      logger.debug(`No background heartbeats while the event loop is blocked: ${message}`);
      // Tell the scheduler to stop expecting heartbeats, but only after the request that promised them
      // (`promised`, below) has finished. The two requests may use different connections, and could otherwise
      // arrive out of order.
      void promised.then(() => this.#promise(false));
    });
    const context = this.#context;
    // Send a plain copy, because the `Security` object may have methods.
    const send = () => {
      const security = { ...context && TlsContext.record(context) };
      thread.send({ ...this.#task, security, pipes: pipeContents(context?.files ?? []) });
    };
    const unwatch = context?.onChange(send);
    this.#stop = () => {
      unwatch?.();
      thread.end();
    };
    send();
    const promised = this.#promise(true);
  }

  /** Informs the scheduler whether it can rely on background heartbeats. */
  async #promise(isGiven: boolean): Promise<void> {
    const { scheduler, client, secret } = this.#task;
    const request = { client, secret, ends: !isGiven };
    await this.#pool.call(scheduler, SCHEDULER_OPERATIONS.client_pulse, request).catch((error) => {
      logger.debug(`The scheduler refused background heartbeats: ${String(error)}`);
    });
  }
}
