/** Events that all clients of a cluster share (`distributed/event.py`). */

import { checkOptions } from "../../runtime/options/options.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { askWithTimeout, gaveUp, type SharedHost, SHORT_REPLY_GRACE_MS } from "./requests.ts";

/**
 * A cluster-wide flag that clients can wait for. Created by `Client.event`; a Python `Event` of the same name
 * is the same event. Source: https://distributed.dask.org/en/stable/api.html#distributed.Event
 *
 * ```ts
 * import { Client, type SharedEvent } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const loaded: SharedEvent = client.event("loaded");
 * const waiting = loaded.wait();
 * await loaded.set();
 * await waiting;
 * console.log(await loaded.isSet()); // true
 * ```
 */
export class SharedEvent {
  /** The event's cluster-wide name. */
  readonly name: string;
  readonly #host: SharedHost;

  /** Use `Client.event`. */
  constructor(host: SharedHost, name: string) {
    this.#host = host;
    this.name = name;
  }

  /**
   * Waits until the event is set. A client can have 512 such waits at a time; further ones are queued, and
   * their `timeout` runs meanwhile.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   */
  async wait(options?: WaitOptions): Promise<void> {
    checkOptions("SharedEvent.wait", options, WAIT_OPTIONS);
    const { event_wait: wait } = SCHEDULER_OPERATIONS;
    const name = this.name as Key;
    const what = `event "${name}"`;
    const isSet = await askWithTimeout(this.#host, wait, { name }, options, what, SHORT_REPLY_GRACE_MS);
    if (!isSet) throw gaveUp(what, options);
  }

  /** Sets the event, and wakes all waiters. */
  async set(options?: WaitOptions): Promise<void> {
    checkOptions("SharedEvent.set", options, WAIT_OPTIONS);
    await this.#host.scheduler.ask(
      SCHEDULER_OPERATIONS.event_set,
      { name: this.name as Key },
      options,
      "event_set",
    );
  }

  /** Clears the event, so that `wait` blocks again. */
  async clear(options?: WaitOptions): Promise<void> {
    checkOptions("SharedEvent.clear", options, WAIT_OPTIONS);
    await this.#host.scheduler.ask(
      SCHEDULER_OPERATIONS.event_clear,
      { name: this.name as Key },
      options,
      "event_clear",
    );
  }

  /** Returns whether the event is set. */
  async isSet(options?: WaitOptions): Promise<boolean> {
    checkOptions("SharedEvent.isSet", options, WAIT_OPTIONS);
    return await this.#host.scheduler.ask(
      SCHEDULER_OPERATIONS.event_is_set,
      { name: this.name as Key },
      options,
      "event_is_set",
    );
  }
}
