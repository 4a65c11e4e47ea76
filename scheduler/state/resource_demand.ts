/**
 * How much of its abstract resources the tasks of a worker want. The worker itself makes them wait for
 * their turn; the scheduler only estimates how long (`docs/decisions/0120-resources-are-balanced.md`).
 *
 * @module
 */

/** Amounts of abstract resources, by name. */
export type Amounts = Readonly<Record<string, number>>;

/** Share of a resource that is taken for an error of rounding, as in ten times 0.1. */
const ROUNDING = 1e-9;

/** The sum of what some tasks need. */
export class Demand {
  readonly #amounts: Map<string, number>;

  /** Begins with what `other` has, or with nothing. */
  constructor(other?: Demand) {
    this.#amounts = new Map(other && other.#amounts);
  }

  /** Counts a task. */
  add(needs: Amounts): void {
    for (const name in needs) this.#amounts.set(name, (this.#amounts.get(name) ?? 0) + (needs[name] ?? 0));
  }

  /** No longer counts a task. */
  remove(needs: Amounts): void {
    for (const name in needs) this.#amounts.set(name, (this.#amounts.get(name) ?? 0) - (needs[name] ?? 0));
  }

  /** Whether some of the tasks have to wait on a worker that `has` so much. */
  exceeds(has: Amounts): boolean {
    return this.#amounts.entries().some(([name, amount]) => roundsOf(amount, has[name] ?? 0) > 0);
  }

  /** Returns for how many of its own durations one more task would wait, if the others take as long. */
  roundsBefore(needs: Amounts, has: Amounts): number {
    let rounds = 0;
    for (const name in needs) {
      const amount = (this.#amounts.get(name) ?? 0) + (needs[name] ?? 0);
      if (needs[name] !== 0) rounds = Math.max(rounds, roundsOf(amount, has[name] ?? 0));
    }
    return rounds;
  }
}

function roundsOf(wanted: number, available: number): number {
  return wanted - available > ROUNDING * available ? (wanted - available) / available : 0;
}

/** The tasks of a worker that need resources. */
export class Claims<Task> {
  /** What each of them needed when it was placed, in that order. */
  readonly tasks: Map<Task, Amounts> = new Map();
  /** Their sum. */
  readonly demand: Demand = new Demand();

  /** Notes a task. */
  add(task: Task, needs: Amounts): void {
    this.tasks.set(task, needs);
    this.demand.add(needs);
  }

  /** Forgets a task, if it is one of them. */
  delete(task: Task): void {
    const needs = this.tasks.get(task);
    if (needs !== undefined && this.tasks.delete(task)) this.demand.remove(needs);
  }
}
