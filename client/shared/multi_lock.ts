/** Sets of locks that are acquired together (`distributed/multi_lock.py`). */

import { outOfRange } from "../../internal/errors.ts";
import { whole } from "../../internal/options/validators.ts";
import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { askWithTimeout, gaveUp, orRelease, type SharedHost, SHORT_REPLY_GRACE_MS } from "./requests.ts";
import { holdLease, type Lease } from "./lease.ts";

/** Options of {@linkcode MultiLock.acquire}. */
export interface MultiLockOptions extends WaitOptions {
  /**
   * Number of locks to acquire; those that become free first are taken. Default: all. As in Dask, a call that
   * had to wait stays queued for the other locks, and also holds those that become free until its lease is
   * released.
   */
  count?: number;
}

const MULTI_LOCK_OPTIONS: Validators<MultiLockOptions> = { ...WAIT_OPTIONS, count: whole(1, 2 ** 32) };

/**
 * Several locks that are acquired at once, so that clients with overlapping sets of locks can't deadlock.
 * Created by `Client.multiLock`; Python's `MultiLock` uses the same locks. Source:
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
   * Waits for the locks. A client can have 512 such waits at a time; further ones are queued, and their
   * `timeout` runs meanwhile.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   * @throws {RangeError} If `count` exceeds the number of locks.
   */
  async acquire(options: MultiLockOptions = {}): Promise<Lease> {
    checkOptions("MultiLock.acquire", options, MULTI_LOCK_OPTIONS);
    const { count = this.names.length } = options;
    if (count > this.names.length) {
      throw outOfRange(
        `MultiLock.acquire can't take ${count} locks: this MultiLock has only ${this.names.length}`,
      );
    }
    const { multi_lock_acquire: acquire, multi_lock_release: free } = SCHEDULER_OPERATIONS;
    // Prefix the id with the client's id, so that the scheduler can free the locks if this client dies.
    const id = `${this.#host.scheduler.clientId}/${this.#host.platform.ids.uuid()}`;
    const request = { locks: this.names as readonly Key[], id, num_locks: count };
    const what = `${count} of ${this.names.length} locks`;
    const release = () => this.#host.scheduler.ask(free, { id }, undefined, "multi_lock_release");
    const hasLocks = await orRelease(
      askWithTimeout(this.#host, acquire, request, options, what, SHORT_REPLY_GRACE_MS),
      release,
    ).finally(() => this.#host.lifecycle.checkOpen()); // a closing client can't keep the locks
    if (!hasLocks) throw gaveUp(what, options);
    return holdLease(this.#host, { what: "the locks of a multi-lock", release });
  }
}
