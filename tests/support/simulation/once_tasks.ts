/**
 * Tasks of a simulated program that have `rerun: false`, among ordinary ones that take and feed them.
 * `Catalogue.noteStart` checks that none starts twice.
 */

import { CancelledError, SchedulerClosed, TaskError } from "../../../client/futures/errors.ts";
import type { Session } from "../../../client/session/session.ts";
import type { KeyState } from "../../../client/state/key_state.ts";
import { CommClosed } from "../../../comm/core/errors.ts";
import { DistributedError } from "../../../internal/errors.ts";
import { NOT_RERUN_CODE } from "../../../protocol/messages/types/not_rerun.ts";
import type { Setting } from "./setting.ts";
import { bodyOf, type Definition, NO_ARGUMENTS, referencesOf } from "./workload.ts";

/** The tasks of one program. Other programs never see them. */
export class OnceTasks {
  readonly #setting: Setting;
  readonly #session: Session;
  readonly #name: string;
  readonly #held = new Map<Definition, KeyState>();

  /** @param name Name of the program. */
  constructor(setting: Setting, session: Session, name: string) {
    this.#setting = setting;
    this.#session = session;
    this.#name = name;
  }

  /** Submits, reads, retries or releases some tasks. */
  async act(): Promise<void> {
    const { random } = this.#setting.world;
    const dice = random.next();
    const some = [...this.#held.keys()].filter(() => random.chance(0.3));
    if (dice < 0.5 || some.length === 0) {
      for (let left = 1 + random.below(5); left > 0; left--) this.#submit();
    } else if (dice < 0.7) await this.#read(some);
    else if (dice < 0.85) await this.#retry(some);
    else this.#release(some);
  }

  /** Waits for the end of each task that the program holds, and releases them. */
  async readAll(): Promise<void> {
    const all = [...this.#held.keys()];
    for (const definition of all) await this.#read([definition]);
    this.#release(all);
  }

  #submit(): void {
    const { catalogue, world } = this.#setting;
    const inputs = [...this.#held.keys()].slice(-6).filter(() => world.random.chance(0.15));
    const isOnce = world.random.chance(0.7);
    const definition = isOnce ? catalogue.makeOnce(inputs) : catalogue.makeImpure("beside", inputs);
    const { key, hash } = definition;
    world.note(`${this.#name} submits ${key}(${inputs.map((one) => one.key)})`);
    const row = [key, NO_ARGUMENTS, referencesOf(definition)] as const;
    const annotations = isOnce ? { rerun: false } as const : {};
    const fn = { hash, body: bodyOf(hash) };
    this.#held.set(definition, this.#session.tasks.submit(fn, row, annotations, this.#statesOf(inputs)));
  }

  async #read(definitions: readonly Definition[]): Promise<void> {
    try {
      await this.#session.tasks.fetch(this.#statesOf(definitions), undefined);
    } catch (error) {
      if (definitions.every((one) => this.#held.has(one)) && !isExpected(error)) throw error;
    }
  }

  async #retry(definitions: readonly Definition[]): Promise<void> {
    this.#setting.world.note(`${this.#name} retries ${definitions.map(({ key }) => key)}`);
    try {
      await this.#session.tasks.retry(this.#statesOf(definitions), undefined);
    } catch (error) {
      const isRefused = error instanceof DistributedError && error.code === NOT_RERUN_CODE;
      const wasDiskFull = (this.#setting.journal?.disk.failedAt ?? -Infinity) > -Infinity;
      if (!isRefused && !isExpected(error) && !wasDiskFull) throw error;
    }
  }

  #release(definitions: readonly Definition[]): void {
    this.#session.tasks.release(this.#statesOf(definitions));
    for (const one of definitions) this.#held.delete(one);
  }

  #statesOf(definitions: readonly Definition[]): KeyState[] {
    return definitions.flatMap((one) => this.#held.get(one) ?? []);
  }
}

function isExpected(error: unknown): boolean {
  return [TaskError, CancelledError, CommClosed, SchedulerClosed].some((kind) => error instanceof kind);
}
