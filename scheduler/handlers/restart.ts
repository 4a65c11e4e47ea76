/**
 * Restarts workers, for `restart` and `restart_workers`.
 *
 * A Deno worker gets the order on its stream, because its nanny's port may be closed. It then has its nanny
 * replace its process; without one, it drops its tasks and results, and registers again with new threads. As
 * in Dask, a Python worker is restarted by a request to its nanny, and closed if it has none.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { Deadline, orAborted } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { ByWorker, FAN_OUT_REQUESTS } from "../../protocol/messages/requests/fan_out.ts";
import type { Restart } from "../../protocol/messages/requests/membership.ts";
import { NANNY_OPERATIONS } from "../../protocol/messages/requests/nanny_operations.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { PeerLiveness } from "../streams/peer_liveness.ts";
import type { PeerRegistry } from "../driver/peer_registry.ts";
import type { Driver } from "../driver/driver.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

const logger = getLogger("distributed.scheduler");

/** Maximum number of worker names listed in an error message. */
const NAMES_SHOWN = 10;
/** Seconds that a nanny has to replace an unresponsive worker, as in Dask. */
const SILENT_RESTART_SECONDS = 30;
/** Milliseconds that a Deno worker has to react to the order to restart, before its nanny is asked. */
const REACTION_MS = 2000;

/** What a restart needs from its scheduler. */
export interface RestartHost {
  /** Connections to nannies. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
  /** Runs the state machine. */
  readonly driver: Driver;
  /** Registered peers. */
  readonly peers: Pick<PeerRegistry, "orderRestart">;
  /** Source of time and timers. */
  readonly clock: Clock;
  /** Keeps answering the heartbeats of removed workers until their nannies restart them. */
  readonly watch: Pick<PeerLiveness, "leaveToNanny">;
}

/** The deadline of a restart. It covers both the requests to nannies and the wait for the new workers. */
class RestartDeadline extends Deadline {
  readonly #clock: Clock;
  readonly #end: number;

  /** @param seconds The timeout; null for no limit. */
  constructor(seconds: number | null, signal: AbortSignal, clock: Clock) {
    const timeout = (seconds ?? Infinity) * 1000;
    super(
      { signal, timeout },
      () => new TimeoutError(`The restart did not finish within ${seconds} s`),
      clock,
    );
    this.#clock = clock;
    this.#end = clock.now() + timeout;
  }

  /** Remaining seconds; null if there is no timeout. */
  get left(): number | null {
    return this.#end === Infinity ? null : Math.max(this.#end - this.#clock.now(), 0) / 1000;
  }
}

/** Cancels all tasks and restarts all workers. With `wait_for_workers`, waits until they are back. */
export async function restart(
  { timeout, wait_for_workers: isWaiting }: Restart,
  signal: AbortSignal,
  host: RestartHost,
): Promise<null> {
  using deadline = new RestartDeadline(timeout, signal, host.clock);
  const { count, nannies, closed } = startRestart(host, `restart-${host.clock.time()}`, timeout);
  if (!isWaiting) return null;
  const wanted = { count, among: null, timeout: deadline.left };
  if (await host.driver.waitForWorkers(wanted, signal) !== null) {
    // The nannies reply only after their new workers have registered, so wait for those replies too. The
    // restart has succeeded even if a nanny never replies.
    await orAborted(nannies, deadline.signal).catch(() => signal.throwIfAborted());
    return null;
  }
  throw new TimeoutError(
    `Waited for ${count} workers to reconnect after restarting; but after ${timeout} s, only ` +
      `${host.state.workers.count} have returned${closedWorkersNote(closed)}`,
  );
}

/** Returns the part of an error message that lists the workers that were closed for lack of a nanny. */
function closedWorkersNote(closed: readonly string[]): string {
  if (closed.length === 0) return "";
  const shown = closed.slice(0, NAMES_SHOWN).map((name) => `"${name}"`).join(", ");
  const more = closed.length > NAMES_SHOWN ? `, … ${closed.length} in all` : "";
  return `. These workers were closed because they have no nanny to restart them: ${shown}${more}`;
}

/**
 * Starts the restart of all workers. Returns:
 *
 * - `count`: the number of workers to wait for. As in Dask, it includes the workers in `closed`.
 * - `nannies`: resolves when every nanny that had to be asked has started its new worker, or has failed to.
 * - `closed`: the names of the workers that were closed because they can't be restarted.
 */
function startRestart(
  host: RestartHost,
  stimulusId: string,
  seconds: number | null,
): { readonly count: number; readonly nannies: Promise<unknown>; readonly closed: readonly string[] } {
  const nannies: Promise<void>[] = [];
  const closed: string[] = [];
  const workers = host.state.workers.members();
  logger.info(`Restarting ${workers.length} workers and releasing all keys`);
  host.driver.handle([{ op: "cancel-all", stimulusId }]);
  const removal = { op: "remove-worker", expected: true, announce: false, stimulusId } as const;
  for (const { address, name, nanny } of workers) {
    const disconnected = host.peers.orderRestart(address);
    const close = nanny === null && disconnected === undefined;
    host.driver.handle([{ ...removal, worker: address, close }]);
    if (close) {
      closed.push(name);
      logger.warning(`Worker ${address} has no nanny to restart it, so it is closed`);
    }
    if (nanny === null) continue;
    const restarted = hasReacted(disconnected, host.clock).then(async (isDone) => {
      if (!isDone) await restartNanny(host, nanny, seconds, "scheduler-restart");
    });
    nannies.push(host.watch.leaveToNanny(address, restarted));
  }
  return { count: workers.length, nannies: Promise.all(nannies), closed };
}

/**
 * Whether a worker has disconnected soon after the order to restart. If not, it may be hung, and only its
 * nanny can end it.
 *
 * @param disconnected Undefined if the worker got no order.
 */
function hasReacted(disconnected: Promise<void> | undefined, clock: Clock): Promise<boolean> {
  if (disconnected === undefined) return Promise.resolve(false);
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const cancel = clock.timer(REACTION_MS, () => resolve(false));
  void disconnected.then(() => resolve(true));
  return promise.finally(cancel);
}

/**
 * Asks a nanny to replace a worker that stopped sending heartbeats. Python nannies don't detect a hung worker
 * themselves.
 */
export async function replaceSilent(pool: RestartHost["pool"], nanny: Address): Promise<void> {
  await restartNanny({ pool }, nanny, SILENT_RESTART_SECONDS, "scheduler-check-worker-ttl");
}

async function restartNanny(
  { pool }: Pick<RestartHost, "pool">,
  nanny: Address,
  seconds: number | null,
  reason: string,
): Promise<void> {
  const request = { timeout: seconds, reason };
  const outcome = await pool.call(nanny, NANNY_OPERATIONS.restart, request).catch(messageOf);
  if (outcome !== "OK") logger.error(`Nanny ${nanny} did not restart its worker: ${outcome}`);
}

/**
 * Restarts some workers, and returns the outcome for each. A Python worker without a nanny is closed, and not
 * waited for.
 */
export async function restartWorkers(
  { workers, timeout, wait_for_workers: isWaiting, on_error: onError }: ReturnType<
    typeof FAN_OUT_REQUESTS.restart_workers.request
  >,
  signal: AbortSignal,
  { pool, state, driver, clock, peers, watch }: RestartHost,
): Promise<ByWorker<string>> {
  const stimulusId = `restart-workers-${clock.time()}`;
  const members = state.workers.members();
  const chosen = workers === null
    ? members
    : members.filter(({ address, name }) => workers.includes(address) || workers.includes(name));
  logger.info(`Restarting ${chosen.length} workers`);
  using deadline = new RestartDeadline(timeout, signal, clock);
  const replace = async (nanny: Address, disconnected: Promise<void> | undefined) => {
    if (await hasReacted(disconnected, clock)) return "OK";
    const request = { timeout, reason: stimulusId };
    const outcome = await pool.call(nanny, NANNY_OPERATIONS.restart, request, deadline.signal).catch(
      messageOf,
    );
    if (outcome === "OK") return "OK";
    logger.error(`Nanny ${nanny} did not restart its worker within ${timeout} s: ${outcome}`);
    return "timed out";
  };
  const outcomes = await Promise.all(chosen.map(async ({ address, nanny }) => {
    const remove = (close: boolean) =>
      driver.handle([{ op: "remove-worker", worker: address, stimulusId, expected: true, close }]);
    const disconnected = peers.orderRestart(address);
    if (disconnected !== undefined) {
      remove(false);
      if (nanny === null) return [address, "OK"] as const;
      return [address, await watch.leaveToNanny(address, replace(nanny, disconnected))] as const;
    }
    const outcome = nanny === null ? "removed" : await replace(nanny, undefined);
    if (outcome !== "OK") remove(true);
    return [address, outcome] as const;
  }));
  const failed = outcomes.filter(([, outcome]) => outcome === "timed out");
  if (failed.length > 0 && onError === "raise") {
    throw new TimeoutError(
      `${failed.length}/${chosen.length} nanny worker(s) did not shut down within ${timeout}s`,
    );
  }
  const removed = outcomes.filter(([, outcome]) => outcome === "removed");
  const wanted = { count: members.length - removed.length, among: null, timeout: deadline.left };
  const byWorker: Record<string, string> = Object.fromEntries(outcomes);
  if (!isWaiting || await driver.waitForWorkers(wanted, signal) !== null) return byWorker;
  if (onError === "raise") {
    throw new TimeoutError(
      `Waited for ${chosen.length} worker(s) to reconnect after restarting but, after ${timeout}s, not all have ` +
        "returned",
    );
  }
  // A restarted worker may have another address. As in Dask, match it by its nanny, or else by its name.
  const present = new Set(state.workers.members().map(({ nanny, name }) => nanny ?? name));
  for (const { address, nanny, name } of chosen) {
    if (byWorker[address] === "OK" && !present.has(nanny ?? name)) byWorker[address] = "timed out";
  }
  return byWorker;
}
