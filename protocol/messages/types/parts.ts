/**
 * Cuts large messages of streams into smaller ones that mean the same: at the receiver, so that it can do
 * other things in between, and at the sender, if the receiver takes only small ones. Messages are cut before
 * they are parsed: what has not the expected form stays whole, and its parser refuses it.
 *
 * @module
 */

import { KeyTable } from "../../../internal/collections/key_table.ts";
import { Edges } from "../../../internal/order/edges.ts";
import { frugalOrder } from "../../../internal/order/frugal_order.ts";
import { isRecord, type RawMessage } from "./common.ts";

/** Number of tasks or keys in a part, if no other size is asked for. */
export const PART_SIZE = 1000;
/** Number of rows of a graph that are looked at in one go. */
const ROWS_AT_ONCE = 10_000;
/** A large graph that holds no more results, as a tree does, is not worth the search for a better order. */
const FEW_RESULTS = 64;

/** The parts of a message, in order; `undefined` where others can have their turn. */
export type Parts = Iterable<RawMessage | undefined>;

/**
 * Cuts a message if there are more than `size` tasks or keys in it. Senders give a size, and their parts may
 * be cut again. Receivers give none.
 */
export type Cut = (message: RawMessage, size?: number) => Parts | undefined;

/** Cuts a message about many keys. */
export const keyParts: Cut = listParts("keys");

/** Cuts a message with many results. */
export const resultParts: Cut = listParts("results");

/** Cuts a message about many functions. */
export const functionParts: Cut = listParts("functions");

/**
 * Cuts a message that cancels many keys. Only the last part keeps its number, as that is confirmed when all
 * is done.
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

/** Cuts a message with holders and sizes of many values. */
export const valueParts: Cut = recordParts("who_has", "nbytes");

/** Cuts a message with holders of many values. */
export const holderParts: Cut = recordParts("who_has");

function listParts(field: string): Cut {
  return (message, size = PART_SIZE) => {
    const items = message[field];
    const all: readonly unknown[] = Array.isArray(items) ? items : items instanceof Set ? [...items] : [];
    return all.length > size ? withMore(cutList(message, field, all, size), message) : undefined;
  };
}

/**
 * Marks all parts of a numbered message but the last with `more`: the receiver has not handled the message
 * before the last one, and must say so if the link breaks in between.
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

/** Returns a cut of maps with the same keys. */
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
  const picked: Record<string, unknown> = Object.create(null); // a key can have any name
  for (const key of keys) if (Object.hasOwn(record, key)) picked[key] = record[key];
  return picked;
}

/** A row of a graph that was not checked: key, arguments, references. */
type RawRow = readonly unknown[];

/**
 * Cuts a graph. Its tasks come in the order in which a scheduler would run them: as they were submitted, but
 * a task that takes results directly behind the last of them; or in an order that holds far fewer results. So
 * a task must stand behind those that it refers to.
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
 * @param mayRegroup Whether a part has one group for each function. That is cheaper, but can put a task
 * before one that it refers to. So it is only for parts that are not cut again.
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
  // One loop: V8 deoptimized at each end of an inner one, and there can be a group for each row.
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
  const order = edges > 0 ? yield* orderOf(rows, edges) : undefined; // else it is that of the message
  for (let start = 0; start < rows.length; start += size) {
    const part = new PartGroups(mayRegroup);
    for (let i = start; i < Math.min(start + size, rows.length); i++) {
      const index = order?.[i] ?? i;
      part.add(rows[index] as RawRow, sources[index] as RawMessage);
    }
    yield { ...message, groups: part.groups, functions: [] };
  }
}

/** A group of a graph that was not checked. */
interface RawGroup {
  readonly function: unknown;
  readonly tasks: RawRow[];
  readonly variant?: unknown;
}

/** The groups of one part, while rows are added. */
class PartGroups {
  readonly groups: RawGroup[] = [];
  /** The last group of each function, if rows may join an earlier one than the last of all. */
  readonly #byFunction: Map<unknown, RawGroup> | undefined;
  #current: RawGroup | undefined = undefined;

  constructor(mayRegroup: boolean) {
    this.#byFunction = mayRegroup ? new Map() : undefined;
  }

  /** Adds a row with the function and the options of the group that it came in. */
  add(row: RawRow, { function: hash, variant }: RawMessage): void { // hot: per task
    let group = this.#current?.function === hash ? this.#current : this.#byFunction?.get(hash);
    if (group === undefined || group.variant !== variant) {
      group = variant === undefined ? { function: hash, tasks: [] } : { function: hash, tasks: [], variant };
      this.groups.push(group);
      this.#byFunction?.set(hash, group);
    }
    group.tasks.push(row);
    this.#current = group;
  }
}

/** Returns the indices of rows in the order in which their tasks run. They have `edges` references. */
function* orderOf(rows: readonly RawRow[], edges: number): Generator<undefined, Uint32Array> {
  /**
   * For each row, the last one that it needs and that needs no other; its own index if it takes no results.
   */
  const last = new Uint32Array(rows.length);
  /** Of the first `known` rows, by key. */
  const indices = new KeyTable<string, number>();
  let known = 0;
  const inputs = new Edges(rows.length, edges);
  for (let i = 0; i < rows.length; i++) {
    const row = rows[i] as RawRow;
    const references: readonly unknown[] = Array.isArray(row[2]) ? row[2] : [];
    let needed = -1;
    for (let j = 0; j < references.length; j++) {
      const reference = references[j];
      if (!Array.isArray(reference)) continue;
      // Chains need no map, nor do tasks that take the results of all the rows before them.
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
  // Here, as one part does not show which of its results the later ones take.
  return yield* frugalOrder(inputs, sortedBy(last), FEW_RESULTS);
}

/** Returns the indices of `places` by their values, and in order where these are equal. */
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
