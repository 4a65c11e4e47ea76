/**
 * How much of its abstract resources the tasks of a worker want. The worker itself makes them wait for
 * their turn; the scheduler only estimates how long (`docs/decisions/0120-resources-are-balanced.md`).
 *
 * @module
 */

import { RESOURCE_ROUNDING } from "../../../protocol/messages/types/names.ts";

/** Amounts of abstract resources, by name. */
export type Amounts = Readonly<Record<string, number>>;

/** The sum of what some tasks need. */
export class Demand {
  readonly #amounts: Map<string, number>;

  /** Begins with what `other` has, or with nothing. */
  constructor(other?: Demand) {
    this.#amounts = new Map(other && other.#amounts);
  }

  /** Counts a task. */
  add(needs: Amounts): void {
    for (const name in needs) this.#amounts.set(name, this.of(name) + (needs[name] ?? 0));
  }

  /** No longer counts a task. */
  remove(needs: Amounts): void {
    for (const name in needs) this.#amounts.set(name, this.of(name) - (needs[name] ?? 0));
  }

  /** How much of a resource the tasks need. */
  of(name: string): number {
    return this.#amounts.get(name) ?? 0;
  }

  /** Whether some of the tasks have to wait on a worker that `has` so much. */
  exceeds(has: Amounts): boolean {
    return this.#amounts.entries().some(([name, amount]) => roundsOf(amount, has[name] ?? 0) > 0);
  }
}

/** Returns for how many rounds the last of some tasks waits, if they want so much of a resource. */
export function roundsOf(wanted: number, available: number): number {
  return wanted - available > RESOURCE_ROUNDING * available ? (wanted - available) / available : 0;
}

/** The tasks of a worker that need resources. */
export class Claims<Task> {
  /** What each of them needed when it was placed, in that order. */
  readonly tasks: Map<Task, Amounts> = new Map();
  /** Their sum. */
  readonly demand: Demand = new Demand();
  /** Those of them that have left their threads, and hold their resources while they wait for other tasks. */
  readonly seceded: Set<Task> = new Set();
  /** By resource: when a task last ended that needed it, or the first of the present ones came. */
  readonly #progressAt = new Map<string, number>();

  /** Notes a task. */
  add(task: Task, needs: Amounts, now: number): void {
    for (const name in needs) if (!this.#isHeld(name, needs[name] ?? 0)) this.#progressAt.set(name, now);
    this.tasks.set(task, needs);
    this.demand.add(needs);
  }

  /** Forgets a task, if it is one of them. `endedAt` is undefined if it may just have moved on. */
  delete(task: Task, endedAt: number | undefined): void {
    const needs = this.tasks.get(task);
    if (needs === undefined) return;
    this.tasks.delete(task);
    this.seceded.delete(task);
    this.demand.remove(needs);
    if (endedAt !== undefined) { for (const name in needs) this.#progressAt.set(name, endedAt); }
  }

  /** Returns for how long a resource has been held and no task with it has ended. */
  secondsHeld(name: string, need: number, now: number): number {
    return this.#isHeld(name, need) ? now - (this.#progressAt.get(name) ?? now) : 0;
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    for (const [name, time] of this.#progressAt) this.#progressAt.set(name, time - seconds);
  }

  /** What rounding has left of earlier tasks does not count. */
  #isHeld(name: string, need: number): boolean {
    return this.demand.of(name) > RESOURCE_ROUNDING * need;
  }
}
