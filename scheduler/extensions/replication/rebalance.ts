/**
 * Plans which results to move so that workers use about the same amount of memory
 * (`distributed/scheduler.py`, `_rebalance_find_msgs`).
 */

import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import { sum } from "../../../internal/sum.ts";
import type { MemoryMeasure } from "../../../protocol/messages/requests/diagnostics.ts";
import { canDial } from "../../state/model/records/transfer_routes.ts";
import { memoryUsed } from "../../state/model/records/worker_memory.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";

/** Thresholds for `rebalance`, as fractions of a worker's memory limit. */
export interface RebalanceLimits {
  /** A worker below this fraction sends nothing. */
  readonly senderMin: number;
  /** A worker above this fraction receives nothing. */
  readonly recipientMax: number;
  /** A difference in memory use between two workers that is smaller than this fraction causes no move. */
  readonly gap: number;
  /** Which memory measure is compared. */
  readonly measure: MemoryMeasure;
}

/** A result that moves from one worker to another. */
export interface Move {
  /** The task whose result moves. */
  readonly task: TaskState;
  /** The sender. */
  readonly from: WorkerState;
  /** The recipient. */
  readonly to: WorkerState;
}

interface Balance {
  readonly ws: WorkerState;
  /** Bytes that the worker must send or receive for its memory use to equal the mean of all workers. */
  maxBytes: number;
  /** Bytes that the worker must send or receive for its memory use to be within half of `gap` of the mean. */
  minBytes: number;
}

interface Sender extends Balance, HeapItem {
  /** Movable results that were not considered yet, roughly oldest first. */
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
  const senders = new Heap<Sender>((left, right) => left.maxBytes > right.maxBytes);
  const recipients: Balance[] = [];
  for (const [i, ws] of workers.entries()) {
    const [nbytes = 0, limit] = [used[i], ws.memoryLimit];
    const half = Math.floor(limits.gap / 2 * limit);
    if (ws.hasWhat.size > 0 && nbytes >= mean + half && nbytes >= limits.senderMin * limit) {
      const left = Iterator.from(ws.hasWhat).filter(({ key }) => movable === null || movable.has(key));
      senders.push({ heapIndex: -1, ws, maxBytes: nbytes - mean, minBytes: nbytes - mean - half, left });
    } else if (nbytes < mean - half && (limit === 0 || nbytes < limits.recipientMax * limit)) {
      recipients.push({ ws, maxBytes: mean - nbytes, minBytes: mean - nbytes - half });
    }
  }
  const moves: Move[] = [];
  recipients.sort((left, right) => right.maxBytes - left.maxBytes);
  // Always take from the fullest sender: recipients may fill up before all senders are at the mean.
  while (recipients.length > 0) {
    const sender = senders.pop();
    if (sender === undefined) break;
    const task = sender.left.next().value;
    if (task === undefined || sender.minBytes <= 0) continue;
    const to = give(task, sender, recipients);
    if (to !== undefined) moves.push({ task, from: sender.ws, to });
    senders.push(sender);
  }
  return moves;
}

/** Assigns a result to the recipient with the most room, and returns it; undefined if the result stays. */
function give(task: TaskState, sender: Balance, recipients: Balance[]): WorkerState | undefined {
  // Don't move a result that would take the sender's memory use below the mean.
  if (task.size > sender.maxBytes) return undefined;
  // Between workers that can't dial each other, the move or each later use would go through the scheduler.
  // A Python worker can neither read a result in parts nor serve a range of it.
  const index = recipients.findIndex(({ ws }) =>
    !task.whoHas.has(ws) && canDial(ws, sender.ws) && canDial(sender.ws, ws) &&
    (task.parts === null || ws.pool.runtime !== "python")
  );
  const recipient = recipients[index];
  // Recipients are sorted by free room, so if the result doesn't fit this one, it fits no later one.
  if (recipient === undefined || task.size > recipient.maxBytes) return undefined;
  for (const balance of [sender, recipient]) {
    balance.maxBytes -= task.size;
    balance.minBytes -= task.size;
  }
  recipients.splice(index, 1);
  if (recipient.minBytes > 0) recipients.splice(insertionIndex(recipient, recipients), 0, recipient);
  return recipient.ws;
}

/**
 * Returns the index at which to insert a recipient into the sorted list, by binary search. Sorting the list
 * again after each move would take seconds in total.
 */
function insertionIndex({ maxBytes }: Balance, sorted: readonly Balance[]): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] as Balance).maxBytes > maxBytes) low = middle + 1;
    else high = middle;
  }
  return low;
}
