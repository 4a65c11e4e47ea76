/**
 * The journal of a simulated scheduler: rows that outlive its process, and commits that take virtual time.
 */

import { decodeRows } from "../../../scheduler/journal/rows.ts";
import type { JournalRow, JournalStore, RowChange } from "../../../scheduler/journal/store.ts";
import type { Fact } from "../../../scheduler/state/model/journal_facts.ts";
import type { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import { check, type World } from "../../../testing/world/world.ts";

/** Name of the journal in options and messages. */
export const JOURNAL_NAME = "virtual.journal";

/** The message of a commit that fails. */
export const DISK_FULL = "The virtual disk is full";

/** One journal, which one scheduler after another opens. */
export class VirtualDisk {
  /** Called after each commit that changed the rows. */
  onCommit: () => void = () => {};
  /** Virtual time of the latest failed commit; `-Infinity` if none has failed. */
  failedAt = -Infinity;
  readonly #world: World;
  readonly #commitSeconds: number;
  readonly #rows = new Map<string, JournalRow>();
  /** The process that has the journal open. */
  #owner: SimulatedProcess | undefined;
  #fullUntil = -Infinity;

  /** @param commitSeconds Mean duration of a commit. */
  constructor(world: World, commitSeconds: number) {
    this.#world = world;
    this.#commitSeconds = commitSeconds;
  }

  /** The facts that a restart would find. */
  get facts(): Fact[] {
    return decodeRows(JOURNAL_NAME, this.#copyRows());
  }

  /** Whether commits fail. */
  get isFull(): boolean {
    return this.#world.now < this.#fullUntil;
  }

  /** Makes commits fail for the next `seconds`. */
  fill(seconds: number): void {
    this.#world.note(`the disk is full for ${seconds.toFixed(2)} s`);
    this.#fullUntil = this.#world.now + seconds;
  }

  /** Opens the journal for a process. If the process dies, its pending call never ends. */
  open(role: SimulatedProcess): JournalStore {
    check(this.#owner?.isDead ?? true, () => "The previous scheduler has not closed its journal");
    this.#owner = role;
    let isBusy = false;
    const call = async <Result>(work: () => Result): Promise<Result> => {
      if (role.isDead) return new Promise(() => {});
      if (isBusy || this.#owner !== role) this.#world.fail(new Error("The journal is busy or closed"));
      isBusy = true;
      await this.#pause(role);
      try {
        return work();
      } finally {
        await this.#pause(role); // a crash here leaves a commit that nobody was told of
        isBusy = false;
      }
    };
    return {
      name: JOURNAL_NAME,
      read: () => call(() => this.#copyRows()),
      commit: (changes) => call(() => this.#apply(changes)),
      close: async () => {
        if (this.#owner === role) await call(() => this.#owner = undefined);
      },
    };
  }

  #pause(role: SimulatedProcess): Promise<void> {
    const seconds = this.#world.delay(this.#commitSeconds / 2);
    return new Promise((resolve) => this.#world.schedule(seconds, () => role.whenAwake(resolve)));
  }

  /** Returns the rows in an order other than that of their creation, since a store promises none. */
  #copyRows(): JournalRow[] {
    return Array.from(this.#rows.values(), (row) => ({ ...row, value: row.value.slice() })).reverse();
  }

  #apply(changes: readonly RowChange[]): void {
    if (this.isFull) {
      this.failedAt = this.#world.now;
      this.#world.note("a commit fails");
      throw new Error(DISK_FULL);
    }
    for (const { kind, key, value } of changes) {
      if (value === null) this.#rows.delete(kind + key);
      else this.#rows.set(kind + key, { kind, key, value: value.slice() });
    }
    const kinds = new Set(changes.map(({ kind, value }) => value === null ? `-${kind}` : kind));
    this.#world.note(`commit of ${[...kinds].join(" ")}`);
    this.#world.whenQuiet(this.onCommit);
  }
}
