/**
 * Waits for workers.
 *
 * @module
 */

import type { Platform } from "../../comm/core/platform.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Deadline, DeadlineOptions } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operations.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";

const logger = getLogger("distributed.client");

/** Pause before Dask's scheduler is asked again, in milliseconds (`Client._wait_for_workers`). */
const PAUSE = 100;
/** Milliseconds until a program is told that its tasks wait for workers of this package. */
const PATIENCE_MS = 3000;

/** What the wait needs from its session. */
interface Host {
  readonly platform: Pick<Platform, "clock">;
  ask<Request, Reply>(
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    options: DeadlineOptions | undefined,
    what: string,
  ): Promise<Reply>;
}

/** Workers to wait for. */
interface Wanted {
  /** Number of workers. */
  readonly count: number;
  /** Addresses, names or hosts of the workers that count; null for all. */
  readonly names: readonly string[] | null;
  /** End of the wait. */
  readonly deadline: Deadline;
}

/**
 * Waits until enough workers run. Returns their addresses.
 *
 * @param isPython Whether the scheduler is Dask's own, which has to be asked again and again.
 */
export async function runningWorkers(
  host: Host,
  isPython: boolean,
  { count, names, deadline }: Wanted,
): Promise<readonly Address[]> {
  // The deadline is kept here: the scheduler forgets the wait when the request is given up.
  const request = { n: count, workers: names, timeout: null };
  for (;;) {
    const found = isPython
      ? await runningNow(host, names, deadline)
      : await host.ask(SCHEDULER_OPERATIONS.wait_for_workers, request, deadline, "workers");
    if (found !== null && (!isPython || found.length >= count)) return found;
    if (isPython) await host.platform.clock.sleep(PAUSE, deadline.signal);
  }
}

/** Returns the addresses of workers that run functions of TypeScript, as Dask's own scheduler knows them. */
export async function workersOfTypescript(
  host: Pick<Host, "ask">,
  options: DeadlineOptions | undefined,
): Promise<Address[]> {
  const { workers } = await host.ask(SCHEDULER_OPERATIONS.identity, { n_workers: -1 }, options, "workers");
  return Object.entries(workers)
    .filter(([, worker]) => (worker as { readonly runtime?: unknown }).runtime === "deno")
    .map(([address]) => address as Address);
}

/** Says that a scheduler has no workers for functions of TypeScript, and what to do. */
export function lackOfWorkers(scheduler: Address): string {
  return `the scheduler at "${scheduler}" has no worker for functions of TypeScript. Start one ` +
    "(jsr:@dask/distributed/worker), or call functions of Python by client.python";
}

/** What waits for a worker. */
type Waiting = "Tasks" | "Actors";

/** What a {@linkcode WorkerLookout} needs from its session. */
interface LookoutHost extends Host {
  readonly schedulerAddress: Address;
  readonly use: { readonly isAwaited: boolean };
  own(resource: Disposable): () => void;
}

/** Warns if Dask's own scheduler has no workers for functions of TypeScript: it says nothing itself. */
export class WorkerLookout {
  readonly #host: LookoutHost;
  readonly #lookedFor = new Set<Waiting>();

  constructor(host: LookoutHost) {
    this.#host = host;
  }

  /** Looks soon: once for tasks, and again and again for actors, as a program stands still for each. */
  look(waiting: Waiting): void {
    if (this.#lookedFor.has(waiting)) return;
    this.#lookedFor.add(waiting);
    const cancel = this.#host.platform.clock.timer(PATIENCE_MS, () => {
      disown();
      const { isAwaited } = this.#host.use; // if nobody waits now, the next task is a reason to look again
      if (!isAwaited || waiting === "Actors") this.#lookedFor.delete(waiting);
      if (!isAwaited) return;
      this.#warn(waiting).catch((error) => logger.debug(`Cannot look for workers: ${messageOf(error)}`));
    });
    const disown = this.#host.own({ [Symbol.dispose]: cancel });
  }

  async #warn(waiting: Waiting): Promise<void> {
    if ((await workersOfTypescript(this.#host, undefined)).length > 0) return;
    logger.warning(`${waiting} wait: ${lackOfWorkers(this.#host.schedulerAddress)}`);
  }
}

async function runningNow(
  host: Host,
  names: readonly string[] | null,
  deadline: Deadline,
): Promise<readonly Address[]> {
  const { workers } = await host.ask(SCHEDULER_OPERATIONS.identity, { n_workers: -1 }, deadline, "workers");
  return Object.entries(workers)
    .filter(([address, { name, host, status }]) =>
      status === "running" &&
      (names === null || [address, String(name), host].some((own) => names.includes(own)))
    )
    .map(([address]) => address as Address);
}
