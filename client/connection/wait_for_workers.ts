/** Waits for running workers, and warns if a cluster has no TypeScript workers. */

import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Deadline, DeadlineOptions } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { Clock } from "../../internal/async/clock.ts";

const logger = getLogger("distributed.client");

/** Milliseconds between two polls of Dask's scheduler (`Client._wait_for_workers`). */
const PAUSE = 100;
/** Milliseconds before the warning that tasks are waiting for a TypeScript worker. */
const WARN_AFTER_MS = 3000;

/** What this module needs from the `SchedulerClient`. */
interface Scheduler {
  readonly address: Address;
  readonly isPython: boolean;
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
  /** The deadline of the wait. */
  readonly deadline: Deadline;
}

/** Waits until enough workers are running, and returns their addresses. Dask's scheduler has to be polled. */
export async function runningWorkers(
  scheduler: Scheduler,
  clock: Clock,
  { count, names, deadline }: Wanted,
): Promise<readonly Address[]> {
  const { isPython } = scheduler;
  // Send no timeout. The client aborts the request at its deadline, and the scheduler then stops waiting.
  const request = { n: count, workers: names, timeout: null };
  for (;;) {
    const found = isPython
      ? await runningNow(scheduler, names, deadline)
      : await scheduler.ask(SCHEDULER_OPERATIONS.wait_for_workers, request, deadline, "workers");
    if (found !== null && (!isPython || found.length >= count)) return found;
    if (isPython) await clock.sleep(PAUSE, deadline.signal);
  }
}

/** Returns the addresses of the TypeScript workers that Dask's scheduler knows. */
export async function typescriptWorkers(
  scheduler: Scheduler,
  options: DeadlineOptions | undefined,
): Promise<Address[]> {
  const { workers } = await scheduler.ask(
    SCHEDULER_OPERATIONS.identity,
    { n_workers: -1 },
    options,
    "workers",
  );
  return Object.entries(workers)
    .filter(([, worker]) => (worker as { readonly runtime?: unknown }).runtime === "deno")
    .map(([address]) => address as Address);
}

/** Returns the message that a scheduler has no TypeScript workers, with advice. */
export function noWorkersMessage(scheduler: Address): string {
  return `the scheduler at "${scheduler}" has no worker for TypeScript functions. Start one ` +
    "(jsr:@dask/distributed/worker), or call Python functions with client.python";
}

/** The kind of work that waits for a worker. */
type Waiting = "Tasks" | "Actors";

/** What a {@linkcode NoWorkerWarning} needs from its session. */
interface NoWorkerWarningHost {
  readonly platform: Pick<Platform, "clock">;
  readonly lifecycle: Lifecycle;
  readonly scheduler: Scheduler;
}

/** Warns if Dask's scheduler has no TypeScript workers, which that scheduler does not report itself. */
export class NoWorkerWarning {
  readonly #host: NoWorkerWarningHost;
  readonly #scheduled = new Set<Waiting>();

  constructor(host: NoWorkerWarningHost) {
    this.#host = host;
  }

  /**
   * Schedules a check for TypeScript workers. For tasks, the check runs once per client. For actors it runs
   * again for later actors, because user code blocks until each actor is created.
   */
  scheduleCheck(waiting: Waiting): void {
    if (this.#scheduled.has(waiting)) return;
    this.#scheduled.add(waiting);
    const cancel = this.#host.platform.clock.timer(WARN_AFTER_MS, () => {
      disown();
      // Warn only if user code is waiting. Otherwise the next submitted task schedules another check.
      const { isAwaited } = this.#host.lifecycle.activity;
      if (!isAwaited || waiting === "Actors") this.#scheduled.delete(waiting);
      if (!isAwaited) return;
      this.#warn(waiting).catch((error) => logger.debug(`Cannot list the workers: ${messageOf(error)}`));
    });
    const disown = this.#host.lifecycle.own({ [Symbol.dispose]: cancel });
  }

  async #warn(waiting: Waiting): Promise<void> {
    if ((await typescriptWorkers(this.#host.scheduler, undefined)).length > 0) return;
    logger.warning(`${waiting} are waiting: ${noWorkersMessage(this.#host.scheduler.address)}`);
  }
}

async function runningNow(
  scheduler: Scheduler,
  names: readonly string[] | null,
  deadline: Deadline,
): Promise<readonly Address[]> {
  const { workers } = await scheduler.ask(
    SCHEDULER_OPERATIONS.identity,
    { n_workers: -1 },
    deadline,
    "workers",
  );
  return Object.entries(workers)
    .filter(([address, { name, host, status }]) =>
      status === "running" &&
      (names === null || [address, String(name), host].some((own) => names.includes(own)))
    )
    .map(([address]) => address as Address);
}
