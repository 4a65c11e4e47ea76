/** Metadata that clients store on the scheduler, in nested maps (`Scheduler.set_metadata`). */

import { StringMap } from "../../../internal/collections/string_map.ts";
import { isRecord, type Key } from "../../../protocol/messages/types/field_validators.ts";
import { isIndex } from "../../../protocol/msgpack/plain_data.ts";
import { EnumMember } from "../../../protocol/msgpack/serialized.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { kept, shown } from "./request_helpers.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";

/**
 * Whether the caller gave no default value. In that case, Python clients send the enum member `no_default`.
 */
function isNone(fallback: unknown): boolean {
  return fallback === undefined || (fallback instanceof EnumMember && fallback.name === "no_default");
}

/**
 * Maximum number of keys in a metadata key path. A reply can contain a whole subtree of the metadata, and
 * messages can only be nested to a limited depth.
 */
const NAMES_MAX = 100;

class Branch {
  readonly items: Map<Key, unknown> = new StringMap();
}

/** The metadata of a scheduler. */
export class Metadata implements Extension {
  readonly #root = new Branch();
  /** Tasks whose key is also a top-level metadata key. */
  readonly #tasks = new Set<TaskState>();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    set_metadata: (m, { keys, value }) => {
      const last = keys.at(-1);
      if (last === undefined) {
        throw new RequestError("ValueError", "Cannot set metadata: the key path is empty");
      }
      if (keys.length > NAMES_MAX) {
        throw new RequestError(
          "ValueError",
          `A metadata key path can have at most ${NAMES_MAX} keys, not ${keys.length}`,
        );
      }
      this.#keepAsLongAsTask(m, keys[0] as Key);
      let { items } = this.#root;
      for (const key of keys.slice(0, -1)) {
        let next = items.get(key);
        if (!(next instanceof Branch)) items.set(key, next = new Branch());
        ({ items } = next as Branch);
      }
      items.set(last, branched(kept(value)));
      this.#record(m, keys[0] as Key);
      return null;
    },
    get_metadata: (_m, { keys, default: fallback, boxed }) => {
      let found: unknown = this.#root;
      for (const key of keys) {
        if (found instanceof Branch && found.items.has(key)) {
          found = found.items.get(key);
          continue;
        }
        if (!(found instanceof Branch)) {
          throw new RequestError(
            "TypeError",
            `Cannot look up ${shown(key)} in a metadata value that is not a map`,
          );
        }
        if (isNone(fallback)) throw new RequestError("KeyError", shown(key));
        return boxed ? [fallback] : fallback;
      }
      return boxed ? [plain(found)] : plain(found);
    },
  };

  /** Deletes the metadata stored under a task's key when the task is forgotten. */
  taskChanged(m: SchedulerMachine, ts: TaskState): void {
    if (ts.state !== State.FORGOTTEN || !this.#tasks.delete(ts)) return;
    m.extensions.unwatch(ts);
    this.#root.items.delete(ts.key);
    this.#record(m, ts.key);
  }

  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id: [name], value: { data } } of facts.of("metadata")) {
      this.#root.items.set(name, branched(data));
      this.#keepAsLongAsTask(m, name);
    }
  }

  #record(m: SchedulerMachine, name: Key): void {
    const { items } = this.#root;
    m.journal?.recordLater(
      "metadata",
      [name],
      () => items.has(name) ? { data: plain(items.get(name)) } : null,
    );
  }

  #keepAsLongAsTask(m: SchedulerMachine, key: Key): void {
    const ts = m.tasks.get(key);
    if (ts === undefined || this.#tasks.has(ts)) return;
    this.#tasks.add(ts);
    m.extensions.watch(ts);
  }
}

/** Converts maps with string keys to branches, recursively, so that key paths can address their entries. */
function branched(value: unknown): unknown {
  const entries = value instanceof Map ? [...value] : isRecord(value) ? Object.entries(value) : undefined;
  if (entries === undefined || entries.some(([name]) => typeof name !== "string")) return value;
  const branch = new Branch();
  for (const [name, item] of entries) branch.items.set(name as Key, branched(item));
  return branch;
}

function plain(value: unknown): unknown {
  if (!(value instanceof Branch)) return value;
  const entries = Array.from(value.items, ([name, item]) => [name, plain(item)] as const);
  // An object would move names such as "7" to the front.
  return entries.some(([name]) => isIndex(name)) ? new Map(entries) : Object.fromEntries(entries);
}
