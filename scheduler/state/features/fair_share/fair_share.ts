/**
 * Fair sharing between clients: interleaves their tasks by the priorities that it assigns.
 *
 * Dask orders tasks by user priority, then by generation, then by position in the graph. A later graph has a
 * later generation, so a client with ten tasks waits for all ten thousand of an earlier client.
 *
 * Here, all tasks with the same user priority have positions on one line. A graph starts after its own
 * client's previous graph, but not before the tasks that are running now. So the graphs of different clients
 * overlap, and their tasks alternate. A graph at the end of the line starts a generation, as in Dask; with a
 * single client, every graph does. Priorities keep Dask's form (priority, generation, position), so workers
 * need no further information.
 *
 * The first subtasks that a task submits get negative positions, ahead of the rest of its generation. So
 * recursion proceeds depth-first, and few parent tasks wait at a time.
 */

import { assert } from "../../../../internal/assert.ts";
import type { ClientState } from "../../model/records/client_state.ts";
import type { FairShareHooks, Place } from "../../model/feature_hooks.ts";
import { isRootish } from "../../model/records/task_classification.ts";
import type { Rank, TaskState } from "../../model/records/task_state.ts";

/**
 * Maximum number of `PriorityLine`s (task orders, one per user priority) that are remembered, and of graph
 * generations in each. Tasks of older generations are treated as if they were first in their order.
 */
const HISTORY_MAX = 1000;

/**
 * Number of recently ended tasks from which the scheduler estimates how far execution has advanced in the
 * task order. One task is not enough, because different workers can be at very different positions.
 */
const RECENT = 128;

/** Maximum number of subtasks per task that jump the queue. More would keep other clients waiting. */
export const LEAD = 64;

/** The range of queue-jumping positions that a task has left for its subtasks. */
interface Lead {
  /** The run of the task that this range belongs to. Each run gets a new range. */
  readonly runId: TaskState["runId"];
  readonly urgency: number;
  readonly generation: number;
  next: number;
  readonly end: number;
}

/** The part of the scheduler's state that {@linkcode FairShare} reads. */
interface Work {
  /** Whether no task runs or is queued. */
  readonly isIdle: boolean;
}

/** Assigns priorities to graphs, so that clients share the cluster fairly. */
export class FairShare implements FairShareHooks {
  readonly #work: Work;
  /** The task order for each user priority (`urgency`). */
  readonly #lines = new Map<number, PriorityLine>();
  /** The most recently used entry of `#lines`, cached to save a lookup. */
  #line: PriorityLine | undefined;
  /**
   * The positions that are reserved for subtasks to jump the queue, by parent task and by client. All clients
   * opened by a task share that task's positions.
   */
  readonly #leads = new WeakMap<TaskState | ClientState, Lead>();

  constructor(work: Work) {
    this.#work = work;
  }

  giveLead(cs: ClientState, parent: TaskState): void {
    const { runId, urgency, generation, order } = parent;
    const end = Math.min(order, 0);
    const known = this.#leads.get(parent);
    const lead = known?.runId === runId ? known : { runId, urgency, generation, next: end - LEAD, end };
    this.#leads.set(parent, lead).set(cs, lead);
  }

  urgencyOf(cs: ClientState): number {
    return this.#leads.get(cs)?.urgency ?? 0;
  }

  place(
    cs: ClientState,
    urgency: number,
    { generation, isJoined }: { readonly generation: number; readonly isJoined: boolean },
  ): Place {
    const line = this.#lineOf(urgency);
    if (!line.endsWith(cs) && this.#work.isIdle) line.noteAllEnded();
    const start = line.begin(cs, generation, isJoined);
    const lead = this.#leads.get(cs);
    const ahead = lead === undefined ? 0 : lead.end - lead.next;
    return {
      priority: (order) =>
        lead !== undefined && order < ahead
          ? [urgency, lead.generation, lead.next + order]
          : line.priority(start + order - ahead),
      occupy: (count) => {
        if (lead !== undefined) lead.next += Math.min(count, ahead);
        line.occupy(cs, start + Math.max(count - ahead, 0));
      },
    };
  }

  /** Updates the estimate of how far execution has advanced in the task order. */
  ended(ts: TaskState): void { // hot: per task
    const { urgency, generation, order } = ts;
    // Ignore subtasks that jumped the queue, because they have no position in the regular order.
    if (order < 0 || !Number.isInteger(generation)) return;
    this.#lineOf(urgency).noteEnd(generation, order, isRootish(ts));
  }

  gaveUp(cs: ClientState, { urgency }: TaskState): void {
    this.#lineOf(urgency).ends.delete(cs);
  }

  #lineOf(urgency: number): PriorityLine {
    if (this.#line?.urgency === urgency) return this.#line;
    let line = this.#lines.get(urgency);
    if (line === undefined) {
      if (this.#lines.size >= HISTORY_MAX) this.#lines.clear();
      this.#lines.set(urgency, line = new PriorityLine(urgency));
    }
    this.#line = line;
    return line;
  }
}

/** The positions of all tasks that have the same user priority. */
class PriorityLine {
  readonly urgency: number;
  /** The generations on this line, and the positions at which they start. */
  readonly #generations: number[] = [];
  readonly #starts: number[] = [];
  /** Position after the last task. */
  #end = 0;
  /** All tasks before this position have ended. */
  #done = 0;
  /** Position after the last task of each client. */
  readonly ends = new WeakMap<ClientState, number>();
  /** Ring buffers with the generation and order of the most recently ended tasks. */
  readonly #endedGenerations: number[] = [];
  readonly #endedOrders: number[] = [];
  /** Next write index in the ring buffers. */
  #next = 0;
  /** Number of valid entries in the ring buffers, counted from the newest. */
  #recent = 0;

  constructor(urgency: number) {
    this.urgency = urgency;
  }

  /** Returns the position at which a graph starts. */
  begin(cs: ClientState, generation: number, isJoined: boolean): number {
    assert(!cs.hasLeft, "Cannot order a graph for a removed client");
    const from = this.#currentFrom(Math.max(this.ends.get(cs) ?? 0, this.#done));
    if (from < this.#end) return from;
    if (this.#generations.at(-1) !== generation) {
      this.#generations.push(generation);
      this.#starts.push(this.#end);
      assert(
        this.#starts.length === this.#generations.length,
        "The lists of generations and of their start positions differ in length",
      );
      if (this.#starts.length > HISTORY_MAX) {
        this.#generations.shift();
        this.#starts.shift();
      }
    }
    return isJoined ? this.#starts.at(-1) ?? 0 : this.#end;
  }

  /** Records that a client has tasks up to the position `end`. */
  occupy(cs: ClientState, end: number): void {
    this.ends.set(cs, Math.max(this.ends.get(cs) ?? 0, end));
    this.#end = Math.max(this.#end, end);
  }

  priority(position: number): Rank { // hot: per task
    const index = lastUpTo(this.#starts, position);
    return [this.urgency, this.#generations[index] ?? 0, position - (this.#starts[index] ?? 0)];
  }

  /** Whether the last task in this order belongs to the client `cs`. */
  endsWith(cs: ClientState): boolean {
    return this.ends.get(cs) === this.#end;
  }

  /**
   * Records that no task is left to run. The position of the last task that ended does not show this, because
   * that task may have been a straggler from early in the order.
   */
  noteAllEnded(): void {
    this.#done = this.#end;
  }

  /**
   * Records an ended task. Queueable tasks start in priority order, so such a task shows by itself how far
   * execution has advanced, and the tasks recorded before it are discarded.
   */
  noteEnd(generation: number, order: number, isQueueable: boolean): void { // hot: per task
    this.#recent = isQueueable ? 1 : Math.min(this.#recent + 1, RECENT);
    this.#endedGenerations[this.#next] = generation;
    this.#endedOrders[this.#next] = order;
    this.#next = (this.#next + 1) % RECENT;
  }

  /**
   * Estimates the position of the tasks that are running now; the result is never below `least`. Each
   * recently ended task gives one estimate: its own position, plus the number of tasks that ended since. The
   * smallest estimate is used.
   */
  #currentFrom(least: number): number { // hot: per graph
    let current = this.#recent === 0 ? 0 : this.#end;
    for (let since = 0; since < this.#recent && current > least; since++) {
      const i = (this.#next - 1 - since + RECENT) % RECENT;
      const behind = this.#behind(this.#endedGenerations[i] ?? 0, this.#endedOrders[i] ?? 0);
      current = Math.min(current, behind + since);
    }
    return Math.max(current, least);
  }

  /** Returns the position just after a task. */
  #behind(generation: number, order: number): number {
    const index = lastUpTo(this.#generations, generation);
    return (this.#starts[index] ?? 0) + (this.#generations[index] === generation ? order + 1 : 0);
  }
}

/** Returns the index of the last number in `sorted` that is at most `value`; 0 if there is none. */
function lastUpTo(sorted: readonly number[], value: number): number {
  let low = 0;
  let high = sorted.length - 1;
  if ((sorted[high] ?? 0) <= value) return Math.max(high, 0);
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if ((sorted[middle] ?? 0) <= value) low = middle;
    else high = middle - 1;
  }
  return low;
}
