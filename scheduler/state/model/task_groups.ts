/**
 * Sorts tasks into groups.
 *
 * Dask groups by a part of the key. Here most tasks name their function, which is more exact: two anonymous
 * functions are two groups with separate durations.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { TextMap } from "../../../internal/collections/text_map.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/common.ts";
import { keyText } from "../../../protocol/msgpack/keys.ts";
import { keySplit, keySplitGroup } from "../../../protocol/messages/types/key_split.ts";
import { GROUP_RULES, type GroupRules, TaskGroup } from "./task_group.ts";
import { TaskPrefix } from "./task_prefix.ts";
import { State, STATE_NAMES } from "./task_state.ts";

/** Maximum number of groups without tasks that are kept for their learned durations. */
const REMEMBERED = 4096;
/** Stands for names that there is no room for. */
const OTHERS = "(others)";

/** The groups that have tasks, and some that had tasks. */
export class TaskGroups {
  readonly #defaultDurations: Readonly<Record<string, number>>;
  readonly #unknownDuration: number | undefined;
  readonly #rules: GroupRules;
  /** Groups by function, including kept ones without tasks. */
  readonly #ofFunctions: Map<FunctionHash, TaskGroup> = new Map();
  readonly #ofNames: Map<string, TaskGroup> = new TextMap();
  /** Durations of the tasks without a function, by the function part of their keys. */
  readonly #prefixes: Map<string, TaskPrefix> = new TextMap();
  /**
   * Functions whose group had no tasks and was kept; the one that was emptied last is at the end. Some have
   * tasks again: most programs use a function again and again, so it is not taken out for that.
   */
  readonly #emptied: Set<FunctionHash> = new Set();
  /** The last of them. */
  #latest: FunctionHash | undefined;
  /** Number of groups that have no tasks and are kept. */
  #kept = 0;
  /** Number of tasks of groups that ended. */
  #forgotten = 0;
  /** Number of times that workers died while they ran tasks of a name. */
  readonly #deaths: Map<string, number> = new TextMap();

  /**
   * @param defaultDurations Seconds that a task is assumed to take before the first one has run, by the
   * function part of its key.
   * @param unknownDuration The same for all others. Default: 0.5.
   * @param rules What counts for the placement of all groups.
   */
  constructor(
    defaultDurations: Readonly<Record<string, number>>,
    unknownDuration?: number,
    rules: GroupRules = GROUP_RULES,
  ) {
    this.#defaultDurations = defaultDurations;
    this.#unknownDuration = unknownDuration;
    this.#rules = rules;
  }

  /** Number of groups that have tasks. */
  get size(): number {
    return this.#ofFunctions.size - this.#kept + this.#ofNames.size;
  }

  /** The groups that have tasks. */
  *values(): Generator<TaskGroup, void, undefined> {
    for (const group of this.#ofFunctions.values()) if (!group.isKept) yield group;
    yield* this.#ofNames.values();
  }

  /** Number of tasks that were forgotten so far. */
  get forgotten(): number {
    let count = this.#forgotten;
    for (const group of this.values()) count += group.counts[State.FORGOTTEN] ?? 0;
    return count;
  }

  /** Number of times that workers died while they ran tasks of a name, by that name. */
  get deaths(): ReadonlyMap<string, number> {
    return this.#deaths;
  }

  /** A worker died while it ran a task of this group. */
  noteDeath({ name }: TaskGroup): void {
    const known = this.#deaths.has(name) || this.#deaths.size < REMEMBERED ? name : OTHERS;
    this.#deaths.set(known, (this.#deaths.get(known) ?? 0) + 1);
    assert(this.#deaths.size <= REMEMBERED + 1, "Deaths are counted for more names than there is room for");
  }

  /** How long tasks took, also of groups that have none any more; several can have one name. */
  *prefixes(): Generator<TaskPrefix, void, undefined> {
    for (const { prefix } of this.#ofFunctions.values()) yield prefix;
    yield* this.#prefixes.values();
  }

  /** Whether some task names the function. */
  hasFunction(hash: FunctionHash): boolean {
    return this.#ofFunctions.get(hash)?.isKept === false;
  }

  /** Returns the group for a new task `key` with a function. */
  ofFunction(hash: FunctionHash, key: Key): TaskGroup { // hot: per task
    let group = this.#ofFunctions.get(hash);
    if (group === undefined) {
      group = new TaskGroup(hash, this.#newPrefix(keySplit(key)), undefined, this.#rules);
      this.#ofFunctions.set(hash, group);
    } else if (group.isKept) {
      assert(group.taskCount === 0, "A group was kept for its durations alone, and has tasks");
      group.isKept = false;
      this.#kept--;
    }
    return group;
  }

  /**
   * Returns the group for a new task `key` without a function: all such tasks whose keys begin alike, as in
   * Dask.
   */
  ofName(key: Key): TaskGroup {
    const text = keyText(key);
    const name = keySplitGroup(text);
    let group = this.#ofNames.get(name);
    if (group === undefined) {
      group = new TaskGroup(null, this.#prefixOf(keySplit(text)), name, this.#rules);
      this.#ofNames.set(name, group);
    }
    return group;
  }

  #prefixOf(name: string): TaskPrefix {
    let prefix = this.#prefixes.get(name);
    if (prefix === undefined) {
      if (this.#prefixes.size >= REMEMBERED) this.#prefixes.clear();
      this.#prefixes.set(name, prefix = this.#newPrefix(name));
    }
    return prefix;
  }

  #newPrefix(name: string): TaskPrefix {
    const isPreset = Object.hasOwn(this.#defaultDurations, name);
    const seconds = (isPreset ? this.#defaultDurations[name] : undefined) ?? -1;
    return new TaskPrefix(name, seconds, this.#unknownDuration);
  }

  /** The last task of a group was forgotten. */
  drop(group: TaskGroup): void {
    this.#forgotten += group.size;
    group.reset();
    if (group.function === null) {
      this.#ofNames.delete(group.groupName);
      return;
    }
    assert(group.prefix.processing === 0, () => `Workers are busy with forgotten tasks of ${group.name}`);
    if (group.prefix.hasLearned) this.#keep(group, group.function);
    else this.#ofFunctions.delete(group.function);
  }

  /** Keeps a group without tasks, in place of the one that has had none for longest if there are many. */
  #keep(group: TaskGroup, hash: FunctionHash): void {
    assert(this.#ofFunctions.get(hash) === group, "A group is kept, and can't be found");
    group.isKept = true;
    this.#kept++;
    if (this.#latest !== hash) {
      this.#emptied.delete(hash);
      this.#emptied.add(hash);
      this.#latest = hash;
    }
    if (this.#emptied.size > REMEMBERED) this.#dropOldest();
  }

  #dropOldest(): void {
    for (const oldest of this.#emptied) {
      if (this.#emptied.size <= REMEMBERED) return;
      this.#emptied.delete(oldest);
      if (this.hasFunction(oldest)) continue;
      this.#ofFunctions.delete(oldest);
      this.#kept--;
    }
  }

  /** Returns the bytes of the results that workers hold, by the name of the tasks. */
  bytesByName(): Map<string, number> {
    const found = new TextMap<string, number>();
    for (const { name, heldBytes } of this.values()) {
      if (heldBytes > 0) found.set(name, (found.get(name) ?? 0) + heldBytes);
    }
    return found;
  }

  /**
   * Returns the number of tasks in each state, by the name of the tasks. Tasks of one function can have
   * different names, and functions can share a name.
   */
  countsByName(): Map<string, Record<string, number>> {
    const found = new TextMap<string, Record<string, number>>();
    for (const group of this.values()) {
      const counts = found.get(group.name) ?? {};
      STATE_NAMES.forEach((name, state) => {
        if (name === "none" || name === "forgotten") return;
        counts[name] = (counts[name] ?? 0) + (group.counts[state] ?? 0);
      });
      found.set(group.name, counts);
    }
    return found;
  }
}
