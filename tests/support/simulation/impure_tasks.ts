/**
 * Tasks of a simulated program that are not pure, and that other programs never see: graphs with random
 * results, and calls with a side effect that nobody waits for.
 */

import { CancelledError, SchedulerClosed, TaskError } from "../../../client/futures/errors.ts";
import { ALONE } from "../../../client/futures/unawaited_tasks.ts";
import { finishUnawaited } from "../../../client/session/finish_unawaited.ts";
import type { Session } from "../../../client/session/session.ts";
import type { KeyState } from "../../../client/state/key_state.ts";
import { CommClosed } from "../../../comm/core/errors.ts";
import { STEPS } from "../../../protocol/messages/types/collection_tasks.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { check } from "../../../testing/world/world.ts";
import type { Setting } from "./setting.ts";
import { bodyOf, type Definition, NO_ARGUMENTS, referencesOf, unpackValue } from "./workload.ts";

/** The impure tasks of one program. */
export class ImpureTasks {
  readonly #setting: Setting;
  readonly #session: Session;
  readonly #name: string;
  /** Whether its random graphs are marked like those of a Bag, whose unread results are replaced. */
  readonly #isCollection: boolean;
  /** The tasks of random graphs that the program holds. */
  readonly #held = new Map<Definition, KeyState>();
  /** The values that the program has read, and those that they were computed from. */
  readonly #seen = new Map<Key, number>();
  /** The calls with a side effect. Each has a state if the program keeps its Future. */
  readonly #calls = new Map<Definition, KeyState | undefined>();
  /** How often each call had run when the program was told that it has finished. */
  readonly #runsAtEnd = new Map<Definition, number>();

  /** @param name Name of the program. */
  constructor(setting: Setting, session: Session, name: string) {
    this.#setting = setting;
    this.#session = session;
    this.#name = name;
    this.#isCollection = setting.profile.impure > 0 && setting.world.random.chance(0.5);
  }

  /** Submits, reads or releases something. */
  async act(): Promise<void> {
    const { random } = this.#setting.world;
    const dice = random.next();
    if (dice < 0.2) return this.#call();
    if (dice < 0.55 || this.#held.size === 0) return this.#submitGraph();
    const some = [...this.#held.keys()].filter(() => random.chance(0.25));
    if (dice < 0.85) await this.#read(some);
    else this.#release(some);
  }

  /** Notes the calls that have finished. */
  noteReports(): void {
    for (const [definition, state] of this.#calls) {
      if (state?.status !== "finished" || this.#runsAtEnd.has(definition)) continue;
      this.#runsAtEnd.set(definition, this.#setting.catalogue.runsOf(definition).length);
    }
  }

  /** Reads all results that the program holds, one by one, and then ends as {@linkcode end} does. */
  async readAll(): Promise<void> {
    for (const definition of [...this.#held.keys()]) await this.#read([definition]);
    await this.end();
  }

  /** Waits as `Client.close` does, and checks that each call has run, and not again without need. */
  async end(): Promise<void> {
    const { catalogue, journal } = this.#setting;
    const calls = [...this.#calls];
    this.#release([...this.#held.keys()]);
    try {
      await finishUnawaited(this.#session);
    } catch (error) {
      const { cause } = error as Error;
      // The program's other tasks fail on purpose, and it need not have read that.
      if (this.#isExplained(cause) || (cause instanceof TaskError && cause.message.includes("boom:"))) return;
      throw error;
    } finally {
      this.#calls.clear();
      this.#session.tasks.release(calls.flatMap(([, state]) => state ?? []));
    }
    for (const [definition] of calls) {
      const { length } = catalogue.runsOf(definition);
      check(length > 0, () => `${this.#name} closes, and its call "${definition.key}" never ran`);
      // A journal may lack the end of a task, and a worker that was cut off may still run one.
      const mayRepeat = journal !== undefined || this.#setting.profile.connectionFaults > 0;
      check(mayRepeat || length === (this.#runsAtEnd.get(definition) ?? length), () => {
        return `${this.#name}: "${definition.key}" ran again, although nobody needed its result`;
      });
    }
  }

  #call(): void {
    const { catalogue, world } = this.#setting;
    const definition = catalogue.makeImpure("effect", []);
    const state = this.#submit(definition);
    const isKept = world.random.chance(0.5);
    this.#session.tasks.unawaited.add(state, ALONE);
    if (!isKept) this.#session.tasks.unawaited.onCollected(state);
    this.#calls.set(definition, isKept ? state : undefined);
  }

  #submitGraph(): void {
    const { catalogue, world: { random } } = this.#setting;
    const made: Definition[] = [];
    const own = this.#isCollection ? { [STEPS]: "draw" } : undefined;
    for (let left = 1 + random.below(4); left > 0; left--) {
      const inputs = [...this.#held.keys()].slice(-6).filter(() => random.chance(0.3));
      const definition = catalogue.makeImpure("random", inputs);
      this.#held.set(definition, this.#submit(definition, own && { own }));
      made.push(definition);
    }
    this.#release(made.slice(0, -1).filter(() => random.chance(0.4)));
  }

  #submit(definition: Definition, annotations = {}): KeyState {
    const [{ key, hash, dependencies }, references] = [definition, referencesOf(definition)];
    this.#setting.world.note(`${this.#name} submits ${key}(${references.map(([name]) => name)})`);
    const inputs = dependencies.flatMap((one) => this.#held.get(one) ?? []);
    return this.#session.tasks.submit(
      { hash, body: bodyOf(hash) },
      [key, NO_ARGUMENTS, references],
      annotations,
      inputs,
    );
  }

  #release(definitions: readonly Definition[]): void {
    this.#session.tasks.release(definitions.flatMap((one) => this.#held.get(one) ?? []));
    for (const one of definitions) this.#held.delete(one);
  }

  async #read(definitions: readonly Definition[]): Promise<void> {
    let values: readonly unknown[];
    try {
      values = await this.#session.tasks.fetch(
        definitions.flatMap((one) => this.#held.get(one) ?? []),
        undefined,
      );
    } catch (error) {
      if (definitions.some((one) => !this.#held.has(one)) || this.#isExplained(error)) return;
      throw error;
    }
    this.#setting.world.note(`${this.#name} reads ${definitions.map(({ key }) => key)}`);
    definitions.forEach((one, i) => this.#see(one, unpackValue(values[i])));
  }

  /** Checks that a value, and all that it was computed from, agree with what the program has read before. */
  #see(definition: Definition, value: number): void {
    const { key, dependencies } = definition;
    const before = this.#seen.get(key);
    check(
      (before ?? value) === value,
      () => `${this.#name}: "${key}" has two values, ${before} and ${value}`,
    );
    if (before !== undefined) return;
    this.#seen.set(key, value);
    const run = this.#setting.catalogue.runsOf(definition).find((one) => one.value === value);
    check(run !== undefined, () => `${this.#name}: "${key}" is ${value}, which no run returned`);
    dependencies.forEach((one, i) => this.#see(one, run.inputs[i] ?? -1));
  }

  /** Whether the faults of this run explain an error. */
  #isExplained(error: unknown): boolean {
    const { journal, profile, deaths, catalogue } = this.#setting;
    if (error instanceof CommClosed || error instanceof SchedulerClosed) return true;
    if (error instanceof CancelledError) return (journal?.disk.failedAt ?? -Infinity) > -Infinity;
    if (!(error instanceof TaskError)) return false;
    const [, changed] = /The result of task "([^"]+)" was lost/.exec(error.message) ?? [];
    const definition = changed === undefined ? undefined : catalogue.get(changed as Key);
    if (definition !== undefined) {
      return new Set(catalogue.runsOf(definition).map((run) => run.value)).size > 1;
    }
    return deaths > profile.allowedFailures || profile.unreachable + profile.gatherFailures > 0;
  }
}
