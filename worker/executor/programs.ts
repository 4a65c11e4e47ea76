/**
 * Decides when a thread or process must be replaced, so that a later program gets nothing that an earlier one
 * left in it. `guest/programs/` separates the programs that share one.
 */

import type { ProgramId } from "../../protocol/messages/types/programs.ts";

/** Number of departed programs that are remembered. A task of a forgotten one costs a new thread. */
const DEPARTED_MAX = 1000;

/** The programs that an executor knows of. */
export class Programs {
  /** Increases whenever a program arrives or leaves. */
  changes = 0;
  /** Increases whenever a program arrives. */
  arrivals = 0;
  readonly #connected = new Set<ProgramId>();
  /** Programs that are not connected, but may still have tasks, oldest first. */
  readonly #departed = new Set<ProgramId>();
  #lastNoted: ProgramId | undefined;
  readonly #onChange: () => void;

  /** @param onChange Called when a {@linkcode Tenancy} may have become spent. */
  constructor(onChange: () => void = () => {}) {
    this.#onChange = onChange;
  }

  /** Whether a program is connected to the scheduler, or may still reconnect. */
  isConnected(program: ProgramId): boolean {
    return this.#connected.has(program);
  }

  /** Records that a program is connected. */
  join(program: ProgramId): void {
    if (this.#connected.has(program)) return;
    this.#connected.add(program);
    this.#departed.delete(program);
    this.#arrive();
  }

  /** Records that a program has left. */
  leave(program: ProgramId): void {
    if (!this.#connected.delete(program)) return;
    this.#remember(program);
    this.changes++;
    this.#onChange();
  }

  /** Records that exactly these programs are connected. */
  reset(connected: readonly ProgramId[]): void {
    for (const program of this.#connected.difference(new Set(connected))) this.leave(program);
    for (const program of connected) this.join(program);
  }

  /** Records the program of a new request. An unknown one has left before any of its tasks came here. */
  note(program: ProgramId): void { // hot: per task
    if (program === this.#lastNoted) return;
    this.#lastNoted = program;
    if (this.#connected.has(program) || this.#departed.has(program)) return;
    this.#remember(program);
    this.#arrive();
  }

  #arrive(): void {
    this.arrivals++;
    this.changes++;
    this.#onChange();
  }

  #remember(program: ProgramId): void {
    const departed = this.#departed.add(program);
    if (departed.size > DEPARTED_MAX) departed.delete(departed.values().next().value as ProgramId);
  }
}

/**
 * The programs that have used one thread or process. It is spent when the last connected one leaves. One that
 * has only run the remaining tasks of departed programs is spent when another program arrives, so that those
 * tasks don't cost a thread each.
 */
export class Tenancy {
  /** The programs that the executor knows of. */
  readonly programs: Programs;
  /** The connected programs whose tasks were sent here. */
  readonly #tenants = new Set<ProgramId>();
  #last: ProgramId | undefined;
  /** The count of arrivals at the first task. */
  #arrivals = Infinity;
  /** The count of changes for which `#isSpent` is up to date. */
  #changes = 0;
  #isSpent = false;

  constructor(programs: Programs) {
    this.programs = programs;
  }

  /** Whether the thread or process has had a task. */
  get isUsed(): boolean {
    return this.#last !== undefined;
  }

  /** Whether the thread or process must take no further task. Once true, it stays true. */
  get isSpent(): boolean { // hot: per task
    if (this.#changes !== this.programs.changes) this.#update();
    return this.#isSpent;
  }

  /** Records a task of `program`, which {@linkcode Programs.note} has seen. */
  add(program: ProgramId): void { // hot: per task
    if (program === this.#last) return;
    if (!this.isUsed) this.#arrivals = this.programs.arrivals;
    this.#last = program;
    if (this.programs.isConnected(program)) this.#tenants.add(program);
  }

  #update(): void {
    const programs = this.programs;
    this.#changes = programs.changes;
    const isOutdated = this.#tenants.size > 0 || programs.arrivals > this.#arrivals;
    for (const program of this.#tenants) if (!programs.isConnected(program)) this.#tenants.delete(program);
    this.#isSpent ||= isOutdated && this.#tenants.size === 0;
  }
}
