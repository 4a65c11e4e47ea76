/** Closes a cluster that this program started without losing the tasks that nobody waits for. */

import type { Clock } from "../../internal/async/clock.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { UnfinishedTasks } from "../../protocol/messages/requests/closing.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { ClosingInterrupted, tasks, waitWhileClosing } from "./close_wait.ts";
import { finishPendingWork } from "./finish_pending_work.ts";
import { finishUnawaited } from "./finish_unawaited.ts";
import type { Session } from "./session.ts";

/** Shortest and longest pause in milliseconds between two requests for the fire-and-forget tasks. */
const POLL_MS = { first: 10, last: 200 } as const;

/** What an {@linkcode OwnCluster} needs from the scheduler and its workers. */
export interface OwnRoles {
  readonly clock: Clock;
  /** Returns the unfinished fire-and-forget tasks; null if the scheduler has stopped, or is Dask's. */
  fireAndForgetTasks(signal: AbortSignal): Promise<UnfinishedTasks | null>;
  /** Whether more workers than those with these names may come. */
  canGrow(workers: readonly string[]): boolean;
  /** Stops the workers and the scheduler. */
  close(): Promise<void>;
}

/** The running clusters of this program, by the scheduler's address. */
const running = new Map<Address, OwnCluster>();

/** A cluster that this program started, with this program's clients of it. */
export class OwnCluster {
  readonly #roles: OwnRoles;
  readonly #sessions = new Set<Session>();

  constructor(roles: OwnRoles) {
    this.#roles = roles;
  }

  /** Returns a new cluster that {@linkcode OwnCluster.at} finds until it has finished. */
  static register(
    roles: OwnRoles & { readonly schedulerAddress: Address; readonly finished: Promise<void> },
  ): OwnCluster {
    const { schedulerAddress: address, finished } = roles;
    const cluster = new OwnCluster(roles);
    running.set(address, cluster);
    void finished.then(() => running.get(address) === cluster && running.delete(address));
    return cluster;
  }

  /** Returns this program's cluster whose scheduler has this address, if there is one. */
  static at(address: Address): OwnCluster | undefined {
    return running.get(address);
  }

  /** Adds a client, whose unawaited tasks the cluster waits for if it is still open then. */
  add(session: Session): void {
    this.#sessions.add(session);
    session.canGrow = (workers) => this.#roles.canGrow(workers);
    session.lifecycle.own({ [Symbol.dispose]: () => void this.#sessions.delete(session) });
  }

  /**
   * Waits for the clients' unawaited tasks, calls `closeClients`, waits for the fire-and-forget tasks and
   * their pending work, and stops the cluster. Every step runs, whichever fails; the first error is thrown at
   * the end.
   *
   * @param cancel Ends the waits.
   * @param beforeStop Called when no task is left, while the cluster still runs.
   */
  async close(
    cancel: AbortSignal,
    closeClients: () => Promise<unknown>,
    beforeStop?: () => Promise<unknown>,
  ): Promise<void> {
    const finish = (session: Session) =>
      finishUnawaited(session, cancel).catch(async (error) => {
        if (!(error instanceof ClosingInterrupted)) await session.fireAndForget.confirm();
        throw error;
      });
    const finished = await Promise.allSettled(Array.from(this.#sessions, finish));
    const isInterrupted = finished.some((end) => "reason" in end && end.reason instanceof ClosingInterrupted);
    const ends = [
      ...finished,
      // Close the clients now, because the tasks that they have left may occupy all threads.
      ...await Promise.allSettled([closeClients()]),
      ...await Promise.allSettled([cancel.aborted || isInterrupted || this.#finishFireAndForget(cancel)]),
      ...await Promise.allSettled([beforeStop?.()]),
      ...await Promise.allSettled([this.#roles.close()]),
    ];
    for (const end of ends) if (end.status === "rejected") throw end.reason;
  }

  async #finishFireAndForget(cancel: AbortSignal): Promise<void> {
    const roles = this.#roles;
    let last = null as UnfinishedTasks | null;
    const ended = async (signal: AbortSignal) => {
      for (let pause: number = POLL_MS.first;; pause = Math.min(2 * pause, POLL_MS.last)) {
        last = await roles.fireAndForgetTasks(signal);
        if (!last?.count) return;
        await roles.clock.sleep(pause, signal);
      }
    };
    await waitWhileClosing({
      clock: roles.clock,
      describe: (count) => `${tasks(count)} of fireAndForget`,
      ended,
      survey: (signal) => roles.fireAndForgetTasks(signal),
      known: () => ({ count: last?.count ?? 0, names: [] }),
      canGrow: (workers) => roles.canGrow(workers),
    }, cancel);
    const look = async (signal: AbortSignal) =>
      (await roles.fireAndForgetTasks(signal))?.pending_work ?? null;
    const loss = await finishPendingWork(roles.clock, last?.pending_work ?? null, look, cancel);
    if (loss !== undefined) throw new DistributedError("UNAWAITED_TASK", loss);
  }
}
