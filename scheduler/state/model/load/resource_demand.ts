/**
 * Tracks how much of a worker's abstract resources its tasks need. The worker itself makes tasks wait for
 * resources; the scheduler only estimates for how long.
 */

import { RESOURCE_ROUNDING } from "../../../../protocol/messages/types/name_validators.ts";

/** Amounts of abstract resources, by name. */
export type Amounts = Readonly<Record<string, number>>;

/** The total resources that a set of tasks needs. */
export class Demand {
  readonly #amounts: Map<string, number>;

  /** Starts as a copy of `other`, or empty. */
  constructor(other?: Demand) {
    this.#amounts = new Map(other && other.#amounts);
  }

  /** Adds the needs of a task. */
  add(needs: Amounts): void {
    for (const name in needs) this.#amounts.set(name, this.of(name) + (needs[name] ?? 0));
  }

  /** Subtracts the needs of a task. */
  remove(needs: Amounts): void {
    for (const name in needs) this.#amounts.set(name, this.of(name) - (needs[name] ?? 0));
  }

  /** How much of a resource the tasks need. */
  of(name: string): number {
    return this.#amounts.get(name) ?? 0;
  }

  /** Whether the demand exceeds a worker's resources `has`, so that some tasks must wait. */
  exceeds(has: Amounts): boolean {
    return this.#amounts.entries().some(([name, amount]) => roundsOf(amount, has[name] ?? 0) > 0);
  }
}

/**
 * Returns how long the last task has to wait for a resource, as a multiple of a task's duration. `wanted` is
 * the amount that all tasks need together, and `available` is the amount that the worker has.
 */
export function roundsOf(wanted: number, available: number): number {
  return wanted - available > RESOURCE_ROUNDING * available ? (wanted - available) / available : 0;
}

/** The tasks of a worker that need resources. */
export class Claims<Task> {
  /** The resources that each task needed when it was placed, in placement order. */
  readonly tasks: Map<Task, Amounts> = new Map();
  /** The total needs of these tasks. */
  readonly demand: Demand = new Demand();
  /** The tasks that have seceded. They keep their resources while they wait for other tasks. */
  readonly seceded: Set<Task> = new Set();
  /** By resource: when a task that needed it last ended, or when it last went from unused to claimed. */
  readonly #progressAt = new Map<string, number>();

  /** Adds a task. */
  add(task: Task, needs: Amounts, now: number): void {
    for (const name in needs) if (!this.#isHeld(name, needs[name] ?? 0)) this.#progressAt.set(name, now);
    this.tasks.set(task, needs);
    this.demand.add(needs);
  }

  /** Removes a task, if present. `endedAt` is undefined if the task may only have moved to another worker. */
  delete(task: Task, endedAt: number | undefined): void {
    const needs = this.tasks.get(task);
    if (needs === undefined) return;
    this.tasks.delete(task);
    this.seceded.delete(task);
    this.demand.remove(needs);
    if (endedAt !== undefined) { for (const name in needs) this.#progressAt.set(name, endedAt); }
  }

  /** Returns the seconds for which a resource has been held without any task that uses it ending. */
  secondsHeld(name: string, need: number, now: number): number {
    return this.#isHeld(name, need) ? now - (this.#progressAt.get(name) ?? now) : 0;
  }

  /** Shifts stored times after the clock was set back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    for (const [name, time] of this.#progressAt) this.#progressAt.set(name, time - seconds);
  }

  /** Whether any task claims a resource, ignoring rounding errors left by earlier tasks. */
  #isHeld(name: string, need: number): boolean {
    return this.demand.of(name) > RESOURCE_ROUNDING * need;
  }
}
