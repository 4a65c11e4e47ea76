/**
 * Checks what a journal promises about tasks, workers and its own content. `shared_primitives.ts` checks the
 * promises about locks, queues and variables.
 */

import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { standardState } from "../../../scheduler/driver/create_state_machine.ts";
import type { Fact, FactKind } from "../../../scheduler/state/model/journal_facts.ts";
import { check, type World } from "../../../testing/world/world.ts";
import type { VirtualDisk } from "./virtual_disk.ts";

/** Seconds after which a change must be in the journal. */
const DURABLE_AFTER = 1;
/** Seconds after a failed commit until the journal has caught up. */
const RETRY_WITHIN = 2;

/** A worker, as far as its results are concerned. */
export interface Holder {
  /** Keys of all results that the worker ever stored. */
  readonly everHeld: ReadonlySet<Key>;
  /** Whether the worker has left, or something was done to it that may remove it from the cluster. */
  readonly mayBeLost: boolean;
}

/** One run of a task, in virtual seconds. */
export interface TimedRun {
  readonly key: Key;
  readonly start: number;
  /** When it ends, unless it is interrupted. */
  readonly stop: number;
}

/** What the clients of one run may rely on. */
export class JournalPromises {
  /** The scheduler's journal. */
  readonly disk: VirtualDisk;
  /** All workers of the run so far. */
  readonly holders: Holder[] = [];
  /** Addresses of the workers that a program asked to retire. */
  readonly retired: Set<Address> = new Set();
  /** Keys of the failed tasks that a program asked to run again, and of their inputs. */
  readonly retried: Set<Key> = new Set();
  /** The lists to which the runs of some tasks are added as they start. */
  readonly watched: Map<Key, TimedRun[]> = new Map();
  /** Whether the scheduler has died for good. */
  isOver = false;
  readonly #world: World;
  /** When each task last ended on a worker. */
  readonly #ends = new Map<Key, number>();
  /** Tasks that must not run again, each for as long as its function returns true. */
  readonly #finished = new Map<Key, () => boolean>();
  readonly #fired = new Set<Key>();
  readonly #outages: number[] = [];
  /** Whether the scheduler ended while its journal was behind, because of a full disk. */
  #wasBehind = false;

  /** Nothing is promised yet. */
  constructor(world: World, disk: VirtualDisk) {
    this.#world = world;
    this.disk = disk;
  }

  /** Whether a crash has undone more than a second, because the disk was full. */
  get wasBehind(): boolean {
    return this.#wasBehind;
  }

  /** Acknowledged fire-and-forget tasks that have not run yet. */
  get unrun(): Key[] {
    return [...this.#fired].filter((key) => !this.#ends.has(key));
  }

  /** Whether the journal has the session of a client. */
  lists(client: ClientId): boolean {
    return this.disk.facts.some(({ kind, id }) => kind === "client" && id[0] === client);
  }

  /** Notes that the scheduler ends now. */
  noteOutage(): void {
    this.#outages.push(this.#world.now);
    this.#wasBehind ||= this.disk.failedAt > this.#world.now - RETRY_WITHIN;
  }

  /** Whether the journal may lack something that happened at the time `at`. */
  mayHaveMissed(at: number): boolean {
    return this.#wasBehind || this.#outages.some((outage) => Math.abs(outage - at) < DURABLE_AFTER);
  }

  /** At an outage: notes a result that a program has wanted since the time `since`. */
  noteHeld(key: Key, since: number, isStillHeld: () => boolean): void {
    const latest = Math.max(since, this.#ends.get(key) ?? Infinity);
    if (!this.mayHaveMissed(latest)) this.#finished.set(key, isStillHeld);
  }

  /** Notes that the scheduler has acknowledged a fire-and-forget task. */
  noteFired(key: Key): void {
    this.#fired.add(key);
  }

  /** Checks a task that starts on a worker, and will run for `seconds`. */
  checkStart(key: Key, seconds: number): void {
    this.watched.get(key)?.push({ key, start: this.#world.now, stop: this.#world.now + seconds });
    const isKept = this.#finished.get(key)?.() === true && !this.#wasBehind && !this.mayBeLost([key]);
    check(!isKept, () => `"${key}" runs again, although it finished long before the crash and is still held`);
  }

  /** Notes that a task has ended on a worker. */
  noteEnd(key: Key): void {
    this.#ends.set(key, this.#world.now);
  }

  /** Whether the loss of a worker can explain the loss of one of these results. */
  mayBeLost(keys: Iterable<Key>): boolean {
    const wanted = new Set(keys);
    return this.holders.some(({ mayBeLost, everHeld }) => mayBeLost && !everHeld.isDisjointFrom(wanted));
  }

  /** Checks that a new state machine accepts the journal's present content, and is valid then. */
  checkRestores(now: number): void {
    const state = standardState({ validate: true });
    state.handle([{ op: "open-journal", id: "Scheduler-check", facts: this.disk.facts }], now);
    state.validateState();
  }

  /** Checks that the journal has only facts of these kinds. */
  checkOnly(kinds: readonly FactKind[]): void {
    const others = this.disk.facts.filter(({ kind }) => !kinds.includes(kind));
    check(others.length === 0, () => `The journal keeps ${others.map(nameOf).join(", ")}`);
  }
}

function nameOf({ kind, id }: Fact): string {
  return `${kind} ${JSON.stringify(id)}`;
}
