/**
 * The core of a simulation: virtual time, the event queue, and the event trace. Everything that a simulated
 * cluster does runs here, one event at a time; the same seed gives the same trace.
 */

import { setImmediate } from "node:timers";
import { Heap } from "../../internal/collections/heap.ts";
import { Random } from "../../internal/random.ts";

/** Number of trace lines kept for a failure report. */
const LINES_KEPT = 4000;

/** A simulation found a violated invariant. */
export class SimulationFailure extends Error {
  /** Class name. */
  override readonly name = "SimulationFailure";
}

/** Fails the run unless `condition` holds. */
export function check(condition: unknown, what: () => string): asserts condition {
  if (!condition) throw new SimulationFailure(what());
}

class Event {
  heapIndex = -1;
  readonly at: number;
  /**
   * Tie-breaker for simultaneous events. It is equal for the events of one role, so that they keep their
   * order.
   */
  readonly lot: number;
  readonly sequence: number;
  readonly run: () => void;

  constructor(at: number, lot: number, sequence: number, run: () => void) {
    this.at = at;
    this.lot = lot;
    this.sequence = sequence;
    this.run = run;
  }
}

function comesBefore(left: Event, right: Event): boolean {
  if (left.at !== right.at) return left.at < right.at;
  return left.lot !== right.lot ? left.lot < right.lot : left.sequence < right.sequence;
}

/** The virtual time, randomness and event trace of one run. */
export class World {
  /** The only source of randomness. */
  readonly random: Random;
  /** The latest lines of the trace. */
  readonly lines: string[] = [];
  readonly #queue: Heap<Event> = new Heap(comesBefore);
  readonly #salt: number;
  #now = 0;
  #sequence = 0;
  #events = 0;
  #low = 0x811c9dc5;
  #high = 0x9e3779b1;
  #quiet: (() => void)[] = [];
  #failure: unknown = undefined;
  #isFailed = false;

  /** Creates a world at time 0. */
  constructor(seed: number) {
    this.random = new Random(seed);
    this.#salt = this.random.below(2 ** 31);
  }

  /** The current virtual time, in seconds. */
  get now(): number {
    return this.#now;
  }

  /** Number of events run so far. */
  get events(): number {
    return this.#events;
  }

  /** Hash of the whole trace. */
  get digest(): string {
    return (this.#high >>> 0).toString(16).padStart(8, "0") + (this.#low >>> 0).toString(16).padStart(8, "0");
  }

  /**
   * Schedules `run` in `delay` seconds. Simultaneous events of different roles run in an order that the seed
   * decides; those of one role run in the order in which they were scheduled.
   *
   * @param role Number of the role that owns the event; 0 for the world itself.
   * @returns A function that cancels the event.
   */
  schedule(delay: number, run: () => void, role = 0): () => void {
    check(delay >= 0, () => `Cannot schedule an event ${-delay} s in the past`);
    const at = this.#now + delay;
    const lot = role === 0 ? -1 : Math.imul(this.#salt ^ role, Math.floor(at * 1e6) | 1);
    const event = new Event(at, lot, this.#sequence++, run);
    this.#queue.push(event);
    return () => void this.#queue.remove(event);
  }

  /** A random delay of about `mean` seconds; now and then a much longer one. */
  delay(mean: number): number {
    const factor = this.random.chance(0.05) ? 20 : 2;
    return mean * factor * this.random.next();
  }

  /**
   * Runs the next event and all the microtasks that it causes. Returns whether there was an event.
   *
   * @throws The error passed to {@linkcode World.fail}, if any.
   */
  async step(): Promise<boolean> {
    const event = this.#queue.pop();
    if (event === undefined) return false;
    this.#now = event.at;
    this.#events++;
    event.run();
    await allSettled();
    if (this.#isFailed) throw this.#failure;
    const checks = this.#quiet;
    this.#quiet = [];
    for (const run of checks) run();
    return true;
  }

  /** Calls `run` after the current event and all its microtasks have finished. */
  whenQuiet(run: () => void): void {
    this.#quiet.push(run);
  }

  /**
   * Fails the run with `error`. Code whose promise nobody awaits calls this, because throwing would go
   * unnoticed.
   */
  fail(error: unknown): void {
    if (this.#isFailed) return;
    this.#isFailed = true;
    this.#failure = error;
  }

  /** Adds a line to the trace. */
  note(line: string): void {
    const text = `${this.#now.toFixed(4)} ${line}`;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      this.#low = Math.imul(this.#low ^ code, 0x01000193);
      this.#high = Math.imul(this.#high ^ (code + 0x55), 0x85ebca6b);
    }
    this.lines.push(text);
    if (this.lines.length > 2 * LINES_KEPT) this.lines.splice(0, LINES_KEPT);
  }
}

/**
 * Resolves when all microtasks have run. It waits for the next event-loop turn, which starts only after them.
 * Nothing else can run in between, because a simulation has no real timers or I/O.
 */
function allSettled(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}
