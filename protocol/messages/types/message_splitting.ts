/**
 * Splits large stream messages into smaller ones with the same meaning. The receiver does this to yield
 * between parts, and the sender to stay within the receiver's limits. Messages are split before they are
 * parsed: a malformed one stays whole, and its parser rejects it.
 */

import { StringMap } from "../../../internal/collections/string_map.ts";
import { AdjacencyLists } from "../../../analysis/order/adjacency_lists.ts";
import { lowMemoryOrder } from "../../../analysis/order/low_memory_order.ts";
import { isRecord, type RawMessage } from "./field_validators.ts";

/** Default number of tasks or keys in a part. */
export const PART_SIZE = 1000;
/** Number of graph rows processed between two yields. */
const ROWS_AT_ONCE = 10_000;
/**
 * A graph is not reordered if it needs at most this many results in memory at a time, as a tree reduction
 * does.
 */
const FEW_RESULTS = 64;

/** The parts of a message, in order. `undefined` marks a point at which to yield to other work. */
export type Parts = Iterable<RawMessage | undefined>;

/**
 * A function that splits a message with more than `size` tasks or keys into parts. A sender passes `size`,
 * and the receiver may split those parts again. A receiver omits `size`.
 */
export type Cut = (message: RawMessage, size?: number) => Parts | undefined;

/** Splits a message by its `keys`. */
export const keyParts: Cut = listParts("keys");

/** Splits a message by its `results`. */
export const resultParts: Cut = listParts("results");

/** Splits a message by its `functions`. */
export const functionParts: Cut = listParts("functions");

/**
 * Splits a `cancel-keys` message. Only the last part keeps the sequence number, so that the message is
 * acknowledged only after all of its keys are cancelled.
 */
export function cancelParts(message: RawMessage, size: number = PART_SIZE): Parts | undefined {
  const { number: _, ...unnumbered } = message;
  const parts = keyParts(unnumbered, size);
  return parts === undefined ? undefined : numberedLast(parts, message);
}

function* numberedLast(parts: Parts, { number }: RawMessage): Parts {
  let previous: RawMessage | undefined;
  for (const part of parts) {
    if (previous !== undefined) yield previous;
    previous = part;
  }
  yield number === undefined ? previous : { ...previous, number };
}

/** Splits a message by the keys of its `who_has` and `nbytes`. */
export const valueParts: Cut = recordParts("who_has", "nbytes");

/** Splits a message by the keys of its `who_has`. */
export const holderParts: Cut = recordParts("who_has");

function listParts(field: string): Cut {
  return (message, size = PART_SIZE) => {
    const items = message[field];
    const all: readonly unknown[] = Array.isArray(items) ? items : items instanceof Set ? [...items] : [];
    return all.length > size ? withMore(cutList(message, field, all, size), message) : undefined;
  };
}

/**
 * If a split message has a sequence number, sets `more` on all parts but the last. The receiver then does not
 * acknowledge the message if the connection breaks before the last part.
 */
function* withMore(parts: Parts, { number }: RawMessage): Parts {
  if (number === undefined) return yield* parts;
  let previous: RawMessage | undefined;
  for (const part of parts) {
    if (part === undefined) {
      yield undefined;
      continue;
    }
    if (previous !== undefined) yield { ...previous, more: true };
    previous = part;
  }
  yield previous;
}

function* cutList(message: RawMessage, field: string, items: readonly unknown[], size: number): Parts {
  for (let i = 0; i < items.length; i += size) yield { ...message, [field]: items.slice(i, i + size) };
}

/** Returns a function that splits a message whose `fields` are maps with the same keys. */
function recordParts(...fields: readonly [string, ...string[]]): Cut {
  return (message, size = PART_SIZE) => {
    const records = fields.map((field) => message[field]);
    if (!records.every(isRecord)) return undefined;
    const keys = Object.keys(records[0] as RawMessage);
    return keys.length > size ? withMore(cutRecords(message, fields, keys, size), message) : undefined;
  };
}

function* cutRecords(
  message: RawMessage,
  fields: readonly string[],
  keys: readonly string[],
  size: number,
): Parts {
  for (let i = 0; i < keys.length; i += size) {
    const part = keys.slice(i, i + size);
    const picked = fields.map((field) => [field, pick(message[field] as RawMessage, part)]);
    yield { ...message, ...Object.fromEntries(picked) };
  }
}

function pick(record: RawMessage, keys: readonly string[]): RawMessage {
  const picked: Record<string, unknown> = Object.create(null); // a key may be `__proto__`
  for (const key of keys) if (Object.hasOwn(record, key)) picked[key] = record[key];
  return picked;
}

/** An unvalidated row of a graph: key, arguments, references. */
type RawRow = readonly unknown[];

/**
 * Splits a graph, with its tasks in the order in which the scheduler would run them. That is submission
 * order, with each dependent task directly after its last dependency, unless another order holds far fewer
 * results in memory. Each task must therefore come after the tasks that it refers to.
 *
 * @param size See {@linkcode Cut}. Without it, the tasks within a part are grouped by function.
 */
export function graphParts(message: RawMessage, size?: number): Parts | undefined {
  const { groups, functions } = message;
  if (!Array.isArray(groups) || !Array.isArray(functions)) return undefined;
  let count = 0;
  for (const group of groups) {
    if (!isRecord(group) || !Array.isArray(group["tasks"])) return undefined;
    count += group["tasks"].length;
  }
  if (count + functions.length <= (size ?? PART_SIZE)) return undefined;
  return withMore(cutGraph(message, groups, functions, size ?? PART_SIZE, size === undefined), message);
}

/**
 * Yields the parts of a graph: first its function bodies, then its tasks.
 *
 * @param mayRegroup If true, all tasks of a function within a part are put in one group. That is cheaper, but
 * can put a task before its dependency. So it is only allowed for parts that are not split again.
 */
function* cutGraph(
  message: RawMessage,
  groups: readonly RawMessage[],
  functions: readonly unknown[],
  size: number,
  mayRegroup: boolean,
): Parts {
  yield* cutList({ ...message, groups: [] }, "functions", functions, size);
  const rows: RawRow[] = [];
  const sources: RawMessage[] = []; // the group of each row
  let edges = 0;
  // Iterate over all groups and their rows in a single loop. V8 would deoptimize at each exit of a nested
  // loop, and there can be as many groups as rows.
  for (let group = 0, at = 0; group < groups.length;) {
    const source = groups[group] as RawMessage;
    const tasks = source["tasks"] as readonly unknown[];
    if (at === tasks.length) {
      group++;
      at = 0;
      continue;
    }
    const item = tasks[at++];
    const row: RawRow = Array.isArray(item) ? item : [];
    const references = row[2];
    if (Array.isArray(references)) edges += references.length;
    rows.push(row);
    sources.push(source);
    if (rows.length % ROWS_AT_ONCE === 0) yield undefined;
  }
  const order = edges > 0 ? yield* orderOf(rows, edges) : undefined; // undefined: keep the message's order
  for (let start = 0; start < rows.length; start += size) {
    const part = new PartGroups(mayRegroup);
    for (let i = start; i < Math.min(start + size, rows.length); i++) {
      const index = order?.[i] ?? i;
      part.add(rows[index] as RawRow, sources[index] as RawMessage);
    }
    yield { ...message, groups: part.groups, functions: [] };
  }
}

/** An unvalidated group of a graph. */
interface RawGroup {
  readonly function: unknown;
  readonly tasks: RawRow[];
  readonly variant?: unknown;
  readonly label?: unknown;
}

/** Builds the groups of one part as rows are added. */
class PartGroups {
  readonly groups: RawGroup[] = [];
  /** The latest group of each function; undefined if a row may only join the current group. */
  readonly #byFunction: Map<unknown, RawGroup> | undefined;
  #current: RawGroup | undefined = undefined;

  constructor(mayRegroup: boolean) {
    this.#byFunction = mayRegroup ? new Map() : undefined;
  }

  /** Adds a row, keeping the function, options and label of its original group. */
  add(row: RawRow, { function: hash, variant, label }: RawMessage): void { // hot: per task
    let group = this.#current?.function === hash ? this.#current : this.#byFunction?.get(hash);
    if (group === undefined || group.variant !== variant || group.label !== label) {
      const fields = { ...variant !== undefined && { variant }, ...label !== undefined && { label } };
      group = { function: hash, tasks: [], ...fields };
      this.groups.push(group);
      this.#byFunction?.set(hash, group);
    }
    group.tasks.push(row);
    this.#current = group;
  }
}

/** Returns the row indexes in the order in which the tasks run. `edges` is the total number of references. */
function* orderOf(rows: readonly RawRow[], edges: number): Generator<undefined, Uint32Array> {
  /** For each row, the index of the last root task that it depends on; its own index if it is a root. */
  const last = new Uint32Array(rows.length);
  /** Row indexes by task key. The table is filled lazily, and so far holds only the first `known` rows. */
  const indices = new StringMap<string, number>();
  let known = 0;
  const inputs = new AdjacencyLists(rows.length, edges);
  for (let i = 0; i < rows.length; i++) {
    const row = rows[i] as RawRow;
    const references: readonly unknown[] = Array.isArray(row[2]) ? row[2] : [];
    let needed = -1;
    for (let j = 0; j < references.length; j++) {
      const reference = references[j];
      if (!Array.isArray(reference)) continue;
      // First look for the dependency among the directly preceding rows. In chains and in reductions over all
      // tasks it is always there, so they never need to fill `indices`.
      let index: number | undefined = i - references.length + j;
      if (index < 0 || rows[index]?.[0] !== reference[0]) {
        while (known < i) {
          const key = rows[known]?.[0];
          if (typeof key === "string") indices.set(key, known);
          if (++known % ROWS_AT_ONCE === 0) yield undefined;
        }
        index = typeof reference[0] === "string" ? indices.get(reference[0]) : undefined;
      }
      if (index === undefined) continue;
      needed = Math.max(needed, last[index] ?? 0);
      inputs.add(index);
    }
    inputs.endList();
    last[i] = needed < 0 ? i : needed;
    if (i % ROWS_AT_ONCE === 0) yield undefined;
  }
  // Order the whole graph here, because a single part doesn't show which results later parts need.
  return yield* lowMemoryOrder(inputs, sortedBy(last), FEW_RESULTS);
}

/** Counting sort: returns the indexes of `places`, stably ordered by their values. */
function sortedBy(places: Uint32Array): Uint32Array {
  const starts = new Uint32Array(places.length + 1);
  for (let i = 0; i < places.length; i++) {
    const next = (places[i] ?? 0) + 1;
    starts[next] = (starts[next] ?? 0) + 1;
  }
  for (let i = 0; i < places.length; i++) starts[i + 1] = (starts[i + 1] ?? 0) + (starts[i] ?? 0);
  const sorted = new Uint32Array(places.length);
  for (let i = 0; i < places.length; i++) {
    const place = places[i] ?? 0;
    const at = starts[place] ?? 0;
    sorted[at] = i;
    starts[place] = at + 1;
  }
  return sorted;
}
