/**
 * Which workers can dial which, and where the others fetch instead. Two things keep workers apart:
 *
 * - A relayed worker accepts no connections, and Python workers can't use the relay.
 * - Python workers don't trust the certificates of joined workers, so neither can dial the other.
 *
 * A worker that can dial no holder of a result fetches it from the scheduler.
 */

import type { Address } from "../../../../protocol/messages/types/field_validators.ts";
import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** How many times as long a transfer takes through the relay, where it is decrypted and sent again. */
const RELAY_SLOWDOWN = 3;

/** Whether a result is in memory, but only on relayed workers. */
export function isOnlyRelayed({ whoHas: { list } }: TaskState): boolean { // hot: per input
  for (const ws of list) if (!ws.isRelayed) return false;
  return list.length > 0;
}

/** Returns the factor by which fetching a result takes longer than a direct transfer. */
export function slowdownOf(ts: TaskState): number { // hot: per input
  return isOnlyRelayed(ts) ? RELAY_SLOWDOWN : 1;
}

/** Whether `reader` is able to dial the address of `holder`. The connection may still fail. */
export function canDial(reader: WorkerState, holder: WorkerState): boolean { // hot: per input
  if (reader.pool.runtime === "python") return holder.isOpenToPython;
  return !reader.isJoined || holder.pool.runtime !== "python";
}

/** Whether a result is in memory, but only on workers that Python workers can't dial. */
export function isClosedToPython({ whoHas: { list } }: TaskState): boolean { // hot: per input
  for (const ws of list) if (ws.isOpenToPython) return false;
  return list.length > 0;
}

/** Whether a Python task has an input that no Python worker can fetch from its holders. */
export function lacksDirectInput({ pool, dependencies }: TaskState): boolean { // hot: per task
  return pool?.runtime === "python" && dependencies.list.some(isClosedToPython);
}

/**
 * Returns all addresses at which `ws` can fetch a result: those of the `holders` that it can dial, or else
 * the scheduler's.
 */
export function allSourcesFor(ws: WorkerState, holders: readonly WorkerState[]): Address[] {
  const dialable = holders.filter((holder) => canDial(ws, holder));
  const addresses = dialable.map(({ address }) => address);
  const needsScheduler = dialable.length < holders.length && dialable.every((holder) => holder === ws);
  return needsScheduler ? [...addresses, ws.schedulerAddress] : addresses;
}

/**
 * Returns the addresses from which `ws` should fetch a result first. Relayed holders are left out if it can
 * dial another one. A worker that gets nothing there asks for the rest.
 */
export function sourcesFor(ws: WorkerState, holders: readonly WorkerState[]): readonly Address[] {
  const only = holders.length === 1 ? holders[0] : undefined; // hot: per input
  if (only !== undefined && canDial(ws, only)) return only.addresses;
  const direct = holders.filter((holder) => !holder.isRelayed && canDial(ws, holder));
  if (direct.some((holder) => holder !== ws)) return direct.map(({ address }) => address);
  return allSourcesFor(ws, holders);
}
