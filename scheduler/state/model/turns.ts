/**
 * Clients take turns.
 *
 * Dask orders tasks by the priority that the program gave, then by generation, then by the place in the
 * graph. A later graph is of a later generation, so a client with ten tasks waits for all of another with ten
 * thousand.
 *
 * Here, all tasks to which programs gave the same priority lie on one line, and a graph begins behind the
 * last one of its client, but not before what runs now. So the graphs of several clients lie side by side. A
 * graph at the end of the line begins a generation, as in Dask; those of a client that is alone all do. The
 * numbers stay Dask's, (priority, generation, place), and a worker needs no others to run the tasks of
 * clients in turn.
 *
 * The first tasks that a task submits come before all of its generation, at places below zero. So a recursion
 * goes into depth, and few tasks wait at a time (`docs/decisions/0122-subtasks-come-first.md`).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { ClientState } from "./client_state.ts";
import type { Rank, TaskState } from "./task_state.ts";
import { isRootish } from "./task_traits.ts";

/** Number of generations, and of lines, that are remembered. What lies before them counts as their begin. */
const REMEMBERED = 1000;

/** Number of ended tasks that tell what runs now. Workers can be at very different places of a line. */
const RECENT = 128;

/** Number of tasks that a task may submit out of turn. More would keep other clients waiting. */
export const LEAD = 64;

/** The places out of turn that a task has left. */
interface Lead {
  /** Each run of the task has its own. */
  readonly runId: TaskState["runId"];
  readonly urgency: number;
  readonly generation: number;
  next: number;
  readonly end: number;
}

/** Where a graph begins. */
export interface Place {
  /** Returns the priority of the task with this number in the graph. */
  priority(order: number): Rank;
  /** Reserves places for the graph's `count` tasks. The client's next graph begins behind them. */
  occupy(count: number): void;
}

/** What {@linkcode Turns} asks of the scheduler. */
interface Work {
  /** Whether no task runs or is queued. */
  readonly isIdle: boolean;
}

/** The order of all tasks. */
export class Turns {
  readonly #work: Work;
  /** Lines by the first number of the priority of their tasks. */
  readonly #lines = new Map<number, PriorityLine>();
  /** The line that was used last. */
  #line: PriorityLine | undefined;
  /** Of tasks, and of their clients: all clients of a task share one. */
  readonly #leads = new WeakMap<TaskState | ClientState, Lead>();

  constructor(work: Work) {
    this.#work = work;
  }

  /** Lets the first tasks of a client come before `parent`, the task that it belongs to. */
  giveLead(cs: ClientState, parent: TaskState): void {
    const { runId, urgency, generation, order } = parent;
    const end = Math.min(order, 0);
    const known = this.#leads.get(parent);
    const lead = known?.runId === runId ? known : { runId, urgency, generation, next: end - LEAD, end };
    this.#leads.set(parent, lead).set(cs, lead);
  }

  /** Returns the first number of the priority of a client's tasks that were given none: that of its task. */
  urgencyOf(cs: ClientState): number {
    return this.#leads.get(cs)?.urgency ?? 0;
  }

  /**
   * Finds a place for a graph.
   *
   * @param urgency First number of the priority of its tasks.
   * @param generation Generation that it begins, if it comes after all others.
   * @param isJoined Whether it lies beside the others of that generation, as Python's graphs do, and not
   * behind them.
   */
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

  /** A task ended: those behind it come next. */
  ended(ts: TaskState): void { // hot: per task
    const { urgency, generation, order } = ts;
    if (order < 0 || !Number.isInteger(generation)) return; // a task submitted it: it is on no line
    this.#lineOf(urgency).noteEnd(generation, order, isRootish(ts));
  }

  /** A client gave up a task that had not ended: what it submits next need not wait behind that. */
  gaveUp(cs: ClientState, { urgency }: TaskState): void {
    this.#lineOf(urgency).ends.delete(cs);
  }

  #lineOf(urgency: number): PriorityLine {
    if (this.#line?.urgency === urgency) return this.#line;
    let line = this.#lines.get(urgency);
    if (line === undefined) {
      if (this.#lines.size >= REMEMBERED) this.#lines.clear();
      this.#lines.set(urgency, line = new PriorityLine(urgency));
    }
    this.#line = line;
    return line;
  }
}

/** Tasks to which programs gave the same priority. */
class PriorityLine {
  readonly urgency: number;
  /** Numbers of its generations, and the positions at which they begin. */
  readonly #generations: number[] = [];
  readonly #starts: number[] = [];
  /** Position behind all tasks. */
  #end = 0;
  /** Position before which no task is left to run. */
  #done = 0;
  /** Positions behind the tasks of each client. */
  readonly ends = new WeakMap<ClientState, number>();
  /** Rings with the generations of the tasks that ended last, and with their places in these. */
  readonly #endedGenerations: number[] = [];
  readonly #endedOrders: number[] = [];
  /** Index in the rings for the next one. */
  #next = 0;
  /** Number of their last entries that count. */
  #recent = 0;

  constructor(urgency: number) {
    this.urgency = urgency;
  }

  /** Returns the position at which a graph begins. */
  begin(cs: ClientState, generation: number, isJoined: boolean): number {
    assert(!cs.hasLeft, "A client gets a turn after it has left");
    const from = this.#currentFrom(Math.max(this.ends.get(cs) ?? 0, this.#done));
    if (from < this.#end) return from;
    if (this.#generations.at(-1) !== generation) {
      this.#generations.push(generation);
      this.#starts.push(this.#end);
      assert(this.#starts.length === this.#generations.length, "A generation begins nowhere");
      if (this.#starts.length > REMEMBERED) {
        this.#generations.shift();
        this.#starts.shift();
      }
    }
    return isJoined ? this.#starts.at(-1) ?? 0 : this.#end;
  }

  /** A client has tasks up to a position. */
  occupy(cs: ClientState, end: number): void {
    this.ends.set(cs, Math.max(this.ends.get(cs) ?? 0, end));
    this.#end = Math.max(this.#end, end);
  }

  priority(position: number): Rank { // hot: per task
    const index = lastUpTo(this.#starts, position);
    return [this.urgency, this.#generations[index] ?? 0, position - (this.#starts[index] ?? 0)];
  }

  /** Whether no task is behind those of a client. */
  endsWith(cs: ClientState): boolean {
    return this.ends.get(cs) === this.#end;
  }

  /** No task is left to run. The last one may have been a straggler from far back. */
  noteAllEnded(): void {
    this.#done = this.#end;
  }

  /** A task has ended. One that could be queued began in its turn, so those before it no longer count. */
  noteEnd(generation: number, order: number, isQueueable: boolean): void { // hot: per task
    this.#recent = isQueueable ? 1 : Math.min(this.#recent + 1, RECENT);
    this.#endedGenerations[this.#next] = generation;
    this.#endedOrders[this.#next] = order;
    this.#next = (this.#next + 1) % RECENT;
  }

  /**
   * Returns the position of what runs now, or `least` if that is later. Each recent task tells one: as if all
   * that ended since had come right behind it. The earliest counts.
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

  /** Returns the position behind a task. */
  #behind(generation: number, order: number): number {
    const index = lastUpTo(this.#generations, generation);
    return (this.#starts[index] ?? 0) + (this.#generations[index] === generation ? order + 1 : 0);
  }
}

/** Returns the index of the last of some sorted numbers that is not above `value`; 0 if all are. */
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
