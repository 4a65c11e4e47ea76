/**
 * Locks and semaphores that all clients of a cluster share (`distributed/semaphore.py`,
 * `distributed/lock.py`).
 */

import type { Config } from "../../runtime/config/config.ts";
import { Deadline, orAborted, timeoutMs } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { ConcurrencyLimiter } from "../../internal/async/concurrency_limiter.ts";
import { checkOptions } from "../../runtime/options/options.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { askWithTimeout, orRelease, type SharedHost, withGracePeriod } from "./requests.ts";
import { holdLease, type Lease } from "./lease.ts";

/**
 * The local queue of callers, by client and semaphore. At most `maxLeases` of them ask the scheduler at a
 * time, because each request occupies a connection.
 */
const GATES = new WeakMap<SharedHost, Map<string, ConcurrencyLimiter>>();

/**
 * Returns the seconds after which the scheduler expires a lease whose client stopped renewing it; null for
 * never.
 */
function leaseSeconds(config: Config): number | null {
  const key = "distributed.scheduler.locks.lease-timeout";
  const seconds = config.get(key) === "inf" ? 0 : config.seconds(key) ?? 0;
  return seconds > 0 ? seconds : null; // 0 means no timeout, as in Dask
}

/**
 * A cluster-wide semaphore, which limits the number of concurrent holders. Created by `Client.semaphore` and
 * `Client.lock`; a Python `Semaphore` or `Lock` of the same name is the same object. Source:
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
  /** The semaphore's cluster-wide name. */
  readonly name: string;
  /** Maximum number of concurrent leases. */
  readonly maxLeases: number;
  readonly #host: SharedHost;
  /** The name of this object in error messages. */
  readonly #kind: "Semaphore" | "Lock";

  /** Use `Client.semaphore` or `Client.lock`. */
  constructor(host: SharedHost, name: string, maxLeases: number, kind: "Semaphore" | "Lock" = "Semaphore") {
    this.#host = host;
    this.#kind = kind;
    this.name = name;
    this.maxLeases = maxLeases;
  }

  /**
   * Waits for a lease. Callers on one client get leases in the order of their calls, and clients take turns.
   * A client can wait for 512 locks and semaphores at a time; further waits are queued.
   *
   * Dask's Python scheduler can't cancel a request, so after an abort the client releases the lease when it
   * arrives. If the client has closed by then, the lease stays held for the lease timeout, 30 s by default. A
   * wait that ends by `timeout` leaves no request behind.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   * @throws {RpcError} If the semaphore is held with a different `maxLeases`.
   */
  async acquire(options?: WaitOptions): Promise<Lease> {
    checkOptions(`${this.#kind}.acquire`, options, WAIT_OPTIONS);
    options?.signal?.throwIfAborted();
    const { clock } = this.#host.platform;
    const milliseconds = timeoutMs(options?.timeout);
    const until = clock.now() + milliseconds;
    const tooLate = () => new TimeoutError(`Gave up waiting for ${this.#what} after ${milliseconds} ms`);
    const gates = GATES.get(this.#host) ?? new Map<string, ConcurrencyLimiter>();
    const id = `${this.maxLeases} ${this.name}`;
    const gate = gates.get(id) ?? new ConcurrencyLimiter(this.maxLeases);
    GATES.set(this.#host, gates.set(id, gate));
    {
      using deadline = new Deadline(options, tooLate, clock);
      await gate.enter(deadline.signal);
    }
    // With Dask's scheduler, which can't cancel a request, the request keeps running after an abort and keeps
    // its slot in `gate`. Polling with short requests is no alternative: each would go to the back of the
    // scheduler's queue, and might never get a contended lock.
    const asking = this.#ask(this.#host.scheduler.isPython ? undefined : options?.signal, until).finally(
      () => {
        gate.leave();
        if (gate.inside === 0) gates.delete(id);
      },
    );
    const lease = await orRelease(orAborted(asking, options?.signal), async () => (await asking)?.release());
    if (lease === undefined) throw tooLate();
    return lease;
  }

  get #what(): string {
    return `${this.#kind.toLowerCase()} "${this.name}"`;
  }

  /** Asks the scheduler for a lease. Resolves to undefined if none was granted by the time `until`. */
  async #ask(signal: AbortSignal | undefined, until: number): Promise<Lease | undefined> {
    const { semaphore_acquire: acquire, semaphore_release: release, semaphore_register: register } =
      SCHEDULER_OPERATIONS;
    const name = this.name as Key;
    // Prefix the lease id with the client's id, so that the scheduler can free the lease if this client dies.
    const lease_id = `${this.#host.scheduler.clientId}/${this.#host.platform.ids.uuid()}`;
    const limits = { max_leases: this.maxLeases, lease_timeout: leaseSeconds(this.#host.config) };
    // The scheduler enforces the timeout, so that a free lease is granted even with a timeout of 0.
    const left = () => ({ signal, timeout: Math.max(until - this.#host.platform.clock.now(), 0) });
    // This package's scheduler does both in one step, so that no restart or other size can come between them.
    const { isPython } = this.#host.scheduler;
    if (isPython) {
      await this.#host.scheduler.ask(register, { name, ...limits }, withGracePeriod(left()), this.#what);
    }
    const grant = await orRelease(
      askWithTimeout(this.#host, acquire, { name, lease_id, ...!isPython && limits }, left(), this.#what),
      () => this.#host.scheduler.ask(release, { name, lease_id }, undefined, "release"),
    ).finally(() => this.#host.lifecycle.checkOpen()); // a closing client can't keep the lease
    return grant === false
      ? undefined
      : this.#leaseOf(lease_id, grant === true ? limits.lease_timeout : grant);
  }

  /** Returns the number of leases that are currently held. */
  async count(options?: WaitOptions): Promise<number> {
    checkOptions(`${this.#kind}.count`, options, WAIT_OPTIONS);
    return await this.#host.scheduler.ask(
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
    const ask = () => host.scheduler.ask(refresh, { name, lease_ids: [id] }, undefined, "renewal");
    return holdLease(host, {
      what: this.#what,
      release: () => host.scheduler.ask(release, { name, lease_id: id }, undefined, "release"),
      renewal: seconds === null ? undefined : { seconds, ask },
    });
  }
}
