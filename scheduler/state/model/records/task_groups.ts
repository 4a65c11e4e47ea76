/**
 * Assigns tasks to groups.
 *
 * Dask groups tasks by a part of the key. Native tasks are grouped by their function, their label, and the
 * name before the token in their key. So two anonymous functions are two groups with separate durations, and
 * so are two maps with different `key` options. Tasks whose whole keys the user chose form one group per
 * function, because each of them may have a different name.
 */

import { assert } from "../../../../internal/assert.ts";
import { StringMap } from "../../../../internal/collections/string_map.ts";
import type { FunctionHash, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";
import { keySplit, keySplitGroup, nameBeforeToken } from "../../../../protocol/messages/types/key_split.ts";
import { GROUP_RULES, type GroupRules, type PrefixTotals, TaskGroup } from "./task_group.ts";
import { TaskPrefix, UNKNOWN_SECONDS } from "../load/task_prefix.ts";
import { State, STATE_NAMES } from "./task_state.ts";

/** Maximum number of groups without tasks that are kept for their learned durations. */
const HISTORY_MAX = 4096;
/** The name under which further prefixes are counted, once `HISTORY_MAX` of them have totals. */
const OTHERS = "(others)";

/**
 * Returns the label of a function's tasks that were submitted without one; undefined if the function is
 * unknown.
 *
 * @param name The name before the token in their keys; undefined if the user chose the whole keys.
 */
export type Labeller = (hash: FunctionHash, name: string | undefined) => string | undefined;

/** The groups of one function. */
interface FunctionGroups {
  /** The groups by name, which a label follows on a second line. Keys without a token have the empty name. */
  readonly byName: Map<string, TaskGroup>;
  /** Number of groups that have tasks. */
  active: number;
}

/** All groups that have tasks, and recently emptied groups that are kept for their durations. */
export class TaskGroups {
  readonly #defaultDurations: Readonly<Record<string, number>>;
  /** Assumed seconds per task for prefixes that have no default duration, until one has run. */
  readonly unknownDuration: number;
  readonly #rules: GroupRules;
  readonly #labelOf: Labeller;
  /** Groups by function and name, including kept ones without tasks. */
  readonly #ofFunctions: Map<FunctionHash, FunctionGroups> = new Map();
  /** Number of groups in `#ofFunctions` that have tasks. */
  #active = 0;
  readonly #ofNames: Map<string, TaskGroup> = new StringMap();
  /** Durations of the tasks without a function, by key prefix. */
  readonly #prefixes: Map<string, TaskPrefix> = new StringMap();
  /**
   * Groups that became empty and were kept, oldest first. An entry stays when its group gets tasks again,
   * because most clients reuse a function many times.
   */
  readonly #emptied: Set<TaskGroup> = new Set();
  /** The newest entry of `#emptied`. */
  #latest: TaskGroup | undefined;
  /** Number of tasks in groups that were dropped. */
  #forgotten = 0;
  readonly #totals: Map<string, PrefixTotals> = new StringMap();

  /**
   * @param defaultDurations Assumed seconds per task until the first one has run, by key prefix.
   * @param unknownDuration Assumed seconds per task for all other prefixes. Default: 0.5.
   * @param rules Placement settings for all groups.
   */
  constructor(
    defaultDurations: Readonly<Record<string, number>>,
    unknownDuration?: number,
    rules: GroupRules = GROUP_RULES,
    labelOf: Labeller = () => undefined,
  ) {
    this.#labelOf = labelOf;
    this.#defaultDurations = defaultDurations;
    this.unknownDuration = unknownDuration ?? UNKNOWN_SECONDS;
    this.#rules = rules;
  }

  /** Number of groups that have tasks. */
  get size(): number {
    return this.#active + this.#ofNames.size;
  }

  /** The groups that have tasks. */
  *values(): Generator<TaskGroup, void, undefined> {
    for (const group of this.#withFunction()) if (!group.isKept) yield group;
    yield* this.#ofNames.values();
  }

  *#withFunction(): Generator<TaskGroup, void, undefined> {
    for (const { byName } of this.#ofFunctions.values()) yield* byName.values();
  }

  /** Number of tasks that were forgotten so far. */
  get forgotten(): number {
    let count = this.#forgotten;
    for (const group of this.values()) count += group.counts[State.FORGOTTEN] ?? 0;
    return count;
  }

  /** The totals by prefix. They outlive the groups. */
  get totals(): ReadonlyMap<string, Readonly<PrefixTotals>> {
    return this.#totals;
  }

  /** Returns the totals of a group's prefix, for updating. */
  totalsOf(group: TaskGroup): PrefixTotals { // hot: per task
    if (group.totals !== null) return group.totals;
    const name = this.#totals.has(group.name) || this.#totals.size < HISTORY_MAX ? group.name : OTHERS;
    group.totals = this.#totals.get(name) ?? { compute: 0, transfer: 0, finished: 0, erred: 0, deaths: 0 };
    this.#totals.set(name, group.totals);
    return group.totals;
  }

  /**
   * Yields the duration statistics of all prefixes, including those without tasks. Names need not be unique.
   */
  *prefixes(): Generator<TaskPrefix, void, undefined> {
    for (const { prefix } of this.#withFunction()) yield prefix;
    yield* this.#prefixes.values();
  }

  /** Whether any known task uses the function. */
  hasFunction(hash: FunctionHash): boolean {
    return (this.#ofFunctions.get(hash)?.active ?? 0) > 0;
  }

  /** Returns the group for a new task `key` with a function, and with the label that its client gave it. */
  ofFunction(hash: FunctionHash, key: Key, label?: string): TaskGroup { // hot: per task
    let groups = this.#ofFunctions.get(hash);
    if (groups === undefined) this.#ofFunctions.set(hash, groups = { byName: new StringMap(), active: 0 });
    const name = nameBeforeToken(key);
    const id = label === undefined ? name ?? "" : `${name ?? ""}\n${label}`;
    let group = groups.byName.get(id);
    if (group === undefined) {
      group = new TaskGroup(hash, this.#newPrefix(name ?? keySplit(key)), undefined, this.#rules);
      group.id = id;
      group.givenLabel = label;
      groups.byName.set(id, group);
    } else if (group.isKept) {
      assert(group.taskCount === 0, "A group that is marked as empty has tasks");
      group.isKept = false;
    } else return group;
    group.label = label ?? this.#labelOf(hash, name) ?? group.name;
    groups.active++;
    this.#active++;
    return group;
  }

  /** Labels the groups anew, after their functions were restored. */
  relabel(): void {
    for (const [hash, { byName }] of this.#ofFunctions) {
      for (const [name, group] of byName) {
        group.label = group.givenLabel ?? this.#labelOf(hash, name || undefined) ?? group.name;
      }
    }
  }

  /**
   * Returns the group for a new task `key` without a function. As in Dask, the start of the key selects it.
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
      if (this.#prefixes.size >= HISTORY_MAX) this.#prefixes.clear();
      this.#prefixes.set(name, prefix = this.#newPrefix(name));
    }
    return prefix;
  }

  #newPrefix(name: string): TaskPrefix {
    const isPreset = Object.hasOwn(this.#defaultDurations, name);
    const seconds = (isPreset ? this.#defaultDurations[name] : undefined) ?? -1;
    return new TaskPrefix(name, seconds, this.unknownDuration);
  }

  /** Drops a group whose last task was forgotten. */
  drop(group: TaskGroup): void {
    this.#forgotten += group.size;
    group.reset();
    if (group.function === null) {
      this.#ofNames.delete(group.groupName);
      return;
    }
    assert(group.prefix.processing === 0, () => `Dropped group ${group.name} still has processing tasks`);
    this.#groupsOf(group).active--;
    this.#active--;
    if (group.prefix.hasLearned) this.#keep(group);
    else this.#delete(group);
  }

  /** Keeps an empty group for its durations, evicting the oldest one if there are too many. */
  #keep(group: TaskGroup): void {
    group.isKept = true;
    if (this.#latest !== group) {
      this.#emptied.delete(group);
      this.#emptied.add(group);
      this.#latest = group;
    }
    if (this.#emptied.size <= HISTORY_MAX) return;
    const oldest = this.#emptied.values().next().value as TaskGroup;
    this.#emptied.delete(oldest);
    if (oldest.isKept) this.#delete(oldest);
  }

  #delete(group: TaskGroup): void {
    const { byName } = this.#groupsOf(group);
    byName.delete(group.id);
    if (byName.size === 0) this.#ofFunctions.delete(group.function as FunctionHash);
  }

  #groupsOf(group: TaskGroup): FunctionGroups {
    const groups = group.function === null ? undefined : this.#ofFunctions.get(group.function);
    assert(groups !== undefined, "A group is not registered under its function");
    return groups;
  }

  /** Returns the bytes of the results that workers hold, by the name of the tasks. */
  bytesByName(): Map<string, number> {
    const found = new StringMap<string, number>();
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
    const found = new StringMap<string, Record<string, number>>();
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
