/**
 * Locks that are taken together (`distributed/multi_lock.py`).
 *
 * @module
 */

import { outOfRange } from "../../internal/errors.ts";
import { whole } from "../../internal/options/kinds.ts";
import { checkOptions, type Kinds } from "../../internal/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { askWithin, gaveUp, orGiveBack, type SharedHost, SHORT_SILENCE_MS } from "./host.ts";
import { holdLease, type Lease } from "./lease.ts";

/** Options of {@linkcode MultiLock.acquire}. */
export interface MultiLockOptions extends WaitOptions {
  /**
   * How many of the locks are needed; those that are free first are taken. Default: all. As in Dask, a call
   * that had to wait stays in line for the other locks, and also holds those that come free until its lease
   * is given back.
   */
  count?: number;
}

const MULTI_LOCK_OPTIONS: Kinds<MultiLockOptions> = { ...WAIT_OPTIONS, count: whole(1, 2 ** 32) };

/**
 * Several locks that a program takes at the same time, so that programs which need some of the same locks
 * can't deadlock. Made by `Client.multiLock`; Python's `MultiLock` has the same locks. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.MultiLock
 *
 * ```ts
 * import { Client, type MultiLock } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const accounts: MultiLock = client.multiLock(["alice", "bob"]);
 * {
 *   await using _both = await accounts.acquire({ timeout: "5s" });
 *   console.log("nobody else has alice or bob"); // nobody else has alice or bob
 * }
 * ```
 */
export class MultiLock {
  /** Names of the locks. */
  readonly names: readonly string[];
  readonly #host: SharedHost;

  /** Use `Client.multiLock`. */
  constructor(host: SharedHost, names: readonly string[]) {
    this.#host = host;
    this.names = [...names];
  }

  /**
   * Waits for the locks. A client can have 512 such waits at a time; further ones begin when one of these has
   * ended, and their `timeout` runs meanwhile.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   * @throws {RangeError} If there are fewer locks than are needed.
   */
  async acquire(options: MultiLockOptions = {}): Promise<Lease> {
    checkOptions("MultiLock.acquire", options, MULTI_LOCK_OPTIONS);
    const { count = this.names.length } = options;
    if (count > this.names.length) {
      throw outOfRange(`MultiLock.acquire can't take ${count} locks: there are ${this.names.length}`);
    }
    const { multi_lock_acquire: acquire, multi_lock_release: free } = SCHEDULER_OPERATIONS;
    const id = `${this.#host.id}/${this.#host.platform.ids.uuid()}`; // tells whose locks they are if it dies
    const request = { locks: this.names as readonly Key[], id, num_locks: count };
    const what = `${count} of ${this.names.length} locks`;
    const release = () => this.#host.ask(free, { id }, undefined, "multi_lock_release");
    const hasLocks = await orGiveBack(
      askWithin(this.#host, acquire, request, options, what, SHORT_SILENCE_MS),
      release,
    ).finally(() => this.#host.checkOpen()); // a client that closes loses its locks, or is refused them
    if (!hasLocks) throw gaveUp(what, options);
    return holdLease(this.#host, { what: "the locks of a multi-lock", release });
  }
}
