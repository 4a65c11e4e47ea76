/**
 * Locks and semaphores that all programs of a cluster share (`distributed/semaphore.py`,
 * `distributed/lock.py`).
 *
 * @module
 */

import type { Config } from "../../runtime/config/config.ts";
import { Deadline, orAborted, timeoutMs } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { Gate } from "../../internal/async/gate.ts";
import { checkOptions } from "../../internal/options/options.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import { askWithin, orGiveBack, type SharedHost, withPatience } from "./host.ts";
import { holdLease, type Lease } from "./lease.ts";

/**
 * Those who wait for leases, by client and semaphore. At most `maxLeases` of them ask the scheduler at a
 * time, as each takes a link.
 */
const GATES = new WeakMap<SharedHost, Map<string, Gate>>();

/**
 * Seconds after which the scheduler ends a lease that is not renewed, because its program died; null: never.
 */
function leaseSeconds(config: Config): number | null {
  const key = "distributed.scheduler.locks.lease-timeout";
  const seconds = config.get(key) === "inf" ? 0 : config.seconds(key) ?? 0;
  return seconds > 0 ? seconds : null; // 0 is none, as in Dask
}

/**
 * Lets a limited number of programs go on at the same time, wherever they run. Made by `Client.semaphore` and
 * `Client.lock`; Python's `Semaphore` and `Lock` of the same name are the same. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.Semaphore
 *
 * ```ts
 * import { Client, type Semaphore } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const database: Semaphore = client.semaphore("database", 2);
 * {
 *   await using _lease = await database.acquire({ timeout: "5s" });
 *   console.log(await database.count()); // 1
 * }
 * console.log(await database.count()); // 0
 * ```
 */
export class Semaphore {
  /** Name, the same for all who share it. */
  readonly name: string;
  /** Number of leases at a time. */
  readonly maxLeases: number;
  readonly #host: SharedHost;
  /** What the program asked for, which errors name. */
  readonly #kind: "Semaphore" | "Lock";

  /** Use `Client.semaphore` or `Client.lock`. */
  constructor(host: SharedHost, name: string, maxLeases: number, kind: "Semaphore" | "Lock" = "Semaphore") {
    this.#host = host;
    this.#kind = kind;
    this.name = name;
    this.maxLeases = maxLeases;
  }

  /**
   * Waits for a lease. Callers of one client get leases in the order of their calls, and clients take turns.
   * A client can wait for 512 locks and semaphores at a time; further waits begin when one of these has
   * ended.
   *
   * Dask's own scheduler can't take a request back, so after an abort the client gives the lease back when it
   * comes. If the client is closed by then, the lease stays taken for the lease time-out, 30 s by default. A
   * wait that ends by `timeout` leaves no request behind.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   * @throws {RpcError} If the semaphore exists with another number of leases.
   */
  async acquire(options?: WaitOptions): Promise<Lease> {
    checkOptions(`${this.#kind}.acquire`, options, WAIT_OPTIONS);
    options?.signal?.throwIfAborted();
    const { clock } = this.#host.platform;
    const milliseconds = timeoutMs(options?.timeout);
    const until = clock.now() + milliseconds;
    const tooLate = () => new TimeoutError(`Gave up waiting for ${this.#what} after ${milliseconds} ms`);
    const gates = GATES.get(this.#host) ?? new Map<string, Gate>();
    const id = `${this.maxLeases} ${this.name}`;
    const gate = gates.get(id) ?? new Gate(this.maxLeases);
    GATES.set(this.#host, gates.set(id, gate));
    {
      using deadline = new Deadline(options, tooLate, clock);
      await gate.enter(deadline.signal);
    }
    // Dask's own scheduler can't take a request back. So it goes on, and keeps its place in the gate.
    // Short requests in a row would each go to the end of its line, and might never get a busy lock.
    const asking = this.#ask(this.#host.isPython ? undefined : options?.signal, until).finally(() => {
      gate.leave();
      if (gate.inside === 0) gates.delete(id);
    });
    const lease = await orGiveBack(orAborted(asking, options?.signal), async () => (await asking)?.release());
    if (lease === undefined) throw tooLate();
    return lease;
  }

  get #what(): string {
    return `${this.#kind.toLowerCase()} "${this.name}"`;
  }

  /** Asks the scheduler for a lease. Resolves to undefined if there was none `until` then. */
  async #ask(signal: AbortSignal | undefined, until: number): Promise<Lease | undefined> {
    const { semaphore_acquire: acquire, semaphore_release: release, semaphore_register: register } =
      SCHEDULER_OPERATIONS;
    const name = this.name as Key;
    const lease_id = `${this.#host.id}/${this.#host.platform.ids.uuid()}`; // tells whose lease it is
    const limits = { name, max_leases: this.maxLeases, lease_timeout: leaseSeconds(this.#host.config) };
    // The scheduler says when the time is over: with none at all, a free lease is still taken.
    const left = () => ({ signal, timeout: Math.max(until - this.#host.platform.clock.now(), 0) });
    const shorter = await this.#host.ask(register, limits, withPatience(left()), this.#what);
    const hasLease = await orGiveBack(
      askWithin(this.#host, acquire, { name, lease_id }, left(), this.#what),
      () => this.#host.ask(release, { name, lease_id }, undefined, "release"),
    ).finally(() => this.#host.checkOpen()); // a client that closes loses its leases, or is refused them
    return hasLease ? this.#leaseOf(lease_id, shorter ?? limits.lease_timeout) : undefined;
  }

  /** Returns the number of leases that are taken. */
  async count(options?: WaitOptions): Promise<number> {
    checkOptions(`${this.#kind}.count`, options, WAIT_OPTIONS);
    return await this.#host.ask(
      SCHEDULER_OPERATIONS.semaphore_value,
      { name: this.name as Key },
      options,
      "count",
    );
  }

  #leaseOf(id: string, seconds: number | null): Lease {
    const { semaphore_refresh_leases: refresh, semaphore_release: release } = SCHEDULER_OPERATIONS;
    const host = this.#host;
    const name = this.name as Key;
    const ask = () => host.ask(refresh, { name, lease_ids: [id] }, undefined, "renewal");
    return holdLease(host, {
      what: this.#what,
      release: () => host.ask(release, { name, lease_id: id }, undefined, "release"),
      renewal: seconds === null ? undefined : { seconds, ask },
    });
  }
}
