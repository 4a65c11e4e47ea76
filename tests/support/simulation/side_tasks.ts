/**
 * Tasks of a simulated program that other programs never see, and that only a journal puts at risk: those
 * under a reused key, and fire-and-forget tasks.
 */

import { CancelledError, TaskError } from "../../../client/futures/errors.ts";
import { type Future, stateOf } from "../../../client/futures/future.ts";
import type { Session } from "../../../client/session/session.ts";
import { CommClosed } from "../../../comm/core/errors.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { check } from "../../../testing/world/world.ts";
import type { JournalPromises } from "./journal_checks.ts";
import type { Setting } from "./setting.ts";
import { bodyOf, type Definition, NO_ARGUMENTS, unpackValue, versionArguments } from "./workload.ts";
import { deserializeInline } from "../../../protocol/values/serialize.ts";

/** The side tasks of one program. */
export class SideTasks {
  readonly #setting: Setting;
  readonly #promises: JournalPromises;
  readonly #session: Session;
  readonly #name: string;
  readonly #reused: Definition;
  #version = 0;
  #future: Future<unknown> | undefined;
  readonly #fired: { readonly key: Key; readonly at: number }[] = [];

  /** @param name Name of the program. */
  constructor(setting: Setting, promises: JournalPromises, session: Session, name: string) {
    this.#setting = setting;
    this.#promises = promises;
    this.#session = session;
    this.#name = name;
    this.#reused = setting.catalogue.makePrivate("reused");
  }

  /** The key whose result depends on which of its tasks has run. */
  get reusedKey(): Key {
    return this.#reused.key;
  }

  /** Releases the reused key, and at once submits another task under it. */
  redefine(): void {
    this.#future?.release();
    this.#setting.world.note(`${this.#name} submits version ${++this.#version} of ${this.#reused.key}`);
    this.#future = this.#submit(this.#reused, versionArguments(this.#version));
  }

  /** Checks that the reused key has the result of its latest task. */
  async checkReused(): Promise<void> {
    const future = this.#future;
    if (future === undefined) return;
    const { profile } = this.#setting;
    try {
      const [value] = await this.#session.tasks.fetch([stateOf(future)], undefined);
      if (future === this.#future) this.#checkValue(value);
    } catch (error) {
      const isExplained = future !== this.#future || error instanceof CommClosed ||
        (error instanceof CancelledError && this.#promises.disk.failedAt > -Infinity) ||
        (error instanceof TaskError && this.#setting.deaths > profile.allowedFailures);
      if (!isExplained) throw error;
    }
  }

  /** Checks the result of the reused key, if it came with the scheduler's report. */
  checkReported(): void {
    const result = this.#future === undefined ? undefined : stateOf(this.#future).result;
    if (result !== undefined) this.#checkValue(deserializeInline(result));
  }

  /** Releases the reused key. */
  release(): void {
    this.#future?.release();
    this.#future = undefined;
  }

  /** Submits a task that must run although nobody waits for it. */
  fireAndForget(): void {
    const { catalogue, world } = this.#setting;
    const definition = catalogue.makePrivate("fired");
    world.note(`${this.#name} fires ${definition.key}`);
    const future = this.#submit(definition, NO_ARGUMENTS);
    this.#session.tasks.runToEnd([stateOf(future)]);
    future.release();
    this.#fired.push({ key: definition.key, at: world.now });
  }

  /** Notes that the scheduler has acknowledged the fire-and-forget tasks so far. */
  noteAcknowledged(): void {
    const { profile, deaths } = this.#setting;
    if (profile.allowedFailures < deaths + 10) return; // the tasks may fail with their workers
    for (const { key, at } of this.#fired) {
      // A scheduler refuses new work from a failed commit until the retry, which follows within a second.
      if (at > this.#promises.disk.failedAt + 2) this.#promises.noteFired(key);
    }
  }

  #checkValue(value: unknown): void {
    const [{ key }, version] = [this.#reused, this.#version];
    check(unpackValue(value) === this.#setting.catalogue.expectedOf(key, version), () => {
      return `${this.#name}: "${key}" has a stale result, not that of version ${version}`;
    });
  }

  #submit({ key, hash }: Definition, args: Uint8Array): Future<unknown> {
    const fn = { hash, body: bodyOf(hash) };
    return this.#session.tasks.future(this.#session.tasks.submit(fn, [key, args, []], {}));
  }
}
