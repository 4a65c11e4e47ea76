/**
 * Decides when a thread or process must be replaced, so that a later program gets nothing that an earlier one
 * left in it. `guest/programs/` decides whether connected programs may take turns in one.
 */

import type { ProgramId } from "../../protocol/messages/types/programs.ts";

/** Number of departed programs that are remembered. A task of a forgotten one costs a new thread. */
const DEPARTED_MAX = 1000;

/** The programs that an executor knows of. */
export class Programs {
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
  readonly #programs: Programs;
  /** The programs that keep it. */
  #tenants = new Set<ProgramId>();
  #last: ProgramId | undefined;
  /** The count of arrivals at the first task. */
  #arrivals = Infinity;

  constructor(programs: Programs) {
    this.#programs = programs;
  }

  /** Whether the thread or process has had a task. */
  get isUsed(): boolean {
    return this.#last !== undefined;
  }

  /** Whether the thread or process must take no further task. */
  get isSpent(): boolean {
    const programs = this.#programs;
    if (this.#tenants.size === 0) return programs.arrivals > this.#arrivals;
    return !this.#tenants.values().some((one) => programs.isConnected(one));
  }

  /** Records a task of `program`, which {@linkcode Programs.note} has seen. */
  add(program: ProgramId): void { // hot: per batch
    if (program === this.#last) return;
    const programs = this.#programs;
    if (!this.isUsed) this.#arrivals = programs.arrivals;
    this.#last = program;
    if (!programs.isConnected(program)) return;
    for (const tenant of this.#tenants) if (!programs.isConnected(tenant)) this.#tenants.delete(tenant);
    this.#tenants.add(program);
  }

  /** Records that it belongs to one program, so that the others no longer keep it. */
  restrictTo(owner: ProgramId): void {
    this.#last = owner;
    this.#tenants = this.#tenants.intersection(new Set([owner]));
  }
}
