/**
 * Which results move, so that workers use about the same share of memory (`distributed/scheduler.py`,
 * `_rebalance_find_msgs`).
 *
 * @module
 */

import type { Key } from "../../../messages/common.ts";
import { sum } from "../../../internal/sum.ts";
import type { MemoryMeasure } from "../../../messages/diagnostics.ts";
import { memoryUsed } from "../../state/memory.ts";
import type { TaskState } from "../../state/task_state.ts";
import type { WorkerState } from "../../state/worker_state.ts";

/** When memory counts as used unevenly, as shares of a worker's limit. */
export interface RebalanceLimits {
  /** A worker that uses less gives nothing away. */
  readonly senderMin: number;
  /** A worker that uses more takes nothing. */
  readonly recipientMax: number;
  /** Difference between two workers that is not worth a move. */
  readonly gap: number;
  /** What counts as used. */
  readonly measure: MemoryMeasure;
}

/** A result that moves from one worker to another. */
export interface Move {
  /** Its task. */
  readonly task: TaskState;
  /** Holds it. */
  readonly from: WorkerState;
  /** Gets it. */
  readonly to: WorkerState;
}

interface Balance {
  readonly ws: WorkerState;
  /** Bytes to give away, or to take, until the worker is at the mean. */
  most: number;
  /** Bytes to give away, or to take, until it is near enough to the mean. */
  least: number;
}

/** Returns moves from workers that hold more than the mean to those that hold less. */
export function planMoves(
  workers: readonly WorkerState[],
  movable: ReadonlySet<Key> | null,
  limits: RebalanceLimits,
): Move[] {
  const used = workers.map((ws) => memoryUsed(ws, limits.measure));
  const mean = Math.floor(sum(used, (bytes) => bytes) / Math.max(workers.length, 1));
  const senders: Balance[] = [];
  const recipients: Balance[] = [];
  for (const [i, ws] of workers.entries()) {
    const [nbytes = 0, limit] = [used[i], ws.memoryLimit];
    const half = Math.floor(limits.gap / 2 * limit);
    if (ws.hasWhat.size > 0 && nbytes >= mean + half && nbytes >= limits.senderMin * limit) {
      senders.push({ ws, most: nbytes - mean, least: nbytes - mean - half });
    } else if (nbytes < mean - half && (limit === 0 || nbytes < limits.recipientMax * limit)) {
      recipients.push({ ws, most: mean - nbytes, least: mean - nbytes - half });
    }
  }
  const moves: Move[] = [];
  recipients.sort(byMost);
  for (const sender of senders.sort(byMost)) {
    for (const task of sender.ws.hasWhat) { // roughly the oldest first
      if (sender.least <= 0) break;
      // A larger one would make a recipient of the sender, and come back.
      if (task.size > sender.most || (movable !== null && !movable.has(task.key))) continue;
      const index = recipients.findIndex(({ ws }) => !task.whoHas.has(ws));
      const recipient = recipients[index];
      if (recipient === undefined || task.size > recipient.most) continue; // later ones take even less
      moves.push({ task, from: sender.ws, to: recipient.ws });
      for (const balance of [sender, recipient]) {
        balance.most -= task.size;
        balance.least -= task.size;
      }
      recipients.splice(index, 1);
      if (recipient.least > 0) recipients.splice(placeOf(recipient, recipients), 0, recipient);
    }
  }
  return moves;
}

/** Returns where a recipient belongs among sorted ones. To sort them for each move would take seconds. */
function placeOf({ most }: Balance, sorted: readonly Balance[]): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] as Balance).most > most) low = middle + 1;
    else high = middle;
  }
  return low;
}

function byMost(left: Balance, right: Balance): number {
  return right.most - left.most;
}
