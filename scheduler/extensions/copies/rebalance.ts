/**
 * Which results move, so that workers use about the same share of memory (`distributed/scheduler.py`,
 * `_rebalance_find_msgs`).
 *
 * @module
 */

import type { Key } from "../../../protocol/messages/types/common.ts";
import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import { sum } from "../../../internal/sum.ts";
import type { MemoryMeasure } from "../../../protocol/messages/requests/diagnostics.ts";
import { memoryUsed } from "../../state/model/memory.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";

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

interface Sender extends Balance, HeapItem {
  /** Its movable results that were not looked at yet, roughly the oldest first. */
  readonly left: Iterator<TaskState, undefined>;
}

/** Returns moves from workers that hold more than the mean to those that hold less. */
export function planMoves(
  workers: readonly WorkerState[],
  movable: ReadonlySet<Key> | null,
  limits: RebalanceLimits,
): Move[] {
  const used = workers.map((ws) => memoryUsed(ws, limits.measure));
  const mean = Math.floor(sum(used, (bytes) => bytes) / Math.max(workers.length, 1));
  const senders = new Heap<Sender>((left, right) => left.most > right.most);
  const recipients: Balance[] = [];
  for (const [i, ws] of workers.entries()) {
    const [nbytes = 0, limit] = [used[i], ws.memoryLimit];
    const half = Math.floor(limits.gap / 2 * limit);
    if (ws.hasWhat.size > 0 && nbytes >= mean + half && nbytes >= limits.senderMin * limit) {
      const left = Iterator.from(ws.hasWhat).filter(({ key }) => movable === null || movable.has(key));
      senders.push({ heapIndex: -1, ws, most: nbytes - mean, least: nbytes - mean - half, left });
    } else if (nbytes < mean - half && (limit === 0 || nbytes < limits.recipientMax * limit)) {
      recipients.push({ ws, most: mean - nbytes, least: mean - nbytes - half });
    }
  }
  const moves: Move[] = [];
  recipients.sort((left, right) => right.most - left.most);
  // Always from the fullest: the recipients may have no room left before all senders are at the mean.
  while (recipients.length > 0) {
    const sender = senders.pop();
    if (sender === undefined) break;
    const task = sender.left.next().value;
    if (task === undefined || sender.least <= 0) continue;
    const to = give(task, sender, recipients);
    if (to !== undefined) moves.push({ task, from: sender.ws, to });
    senders.push(sender);
  }
  return moves;
}

/** Counts a result for the recipient that has most room, and returns that; undefined if the result stays. */
function give(task: TaskState, sender: Balance, recipients: Balance[]): WorkerState | undefined {
  if (task.size > sender.most) return undefined; // it would make a recipient of the sender, and come back
  const index = recipients.findIndex(({ ws }) => !task.whoHas.has(ws));
  const recipient = recipients[index];
  if (recipient === undefined || task.size > recipient.most) return undefined; // later ones take even less
  for (const balance of [sender, recipient]) {
    balance.most -= task.size;
    balance.least -= task.size;
  }
  recipients.splice(index, 1);
  if (recipient.least > 0) recipients.splice(placeOf(recipient, recipients), 0, recipient);
  return recipient.ws;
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
