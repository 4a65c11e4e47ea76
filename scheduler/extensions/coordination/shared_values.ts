/**
 * The values in variables and queues: plain data, or tasks. After a client reads a task, the task is kept
 * alive until that client has registered its own Future for it.
 */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SharedRecord } from "../../../protocol/messages/requests/coordination.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { kept, resumeRequest, shown, wait } from "./request_helpers.ts";
import type { SharedValue } from "../../state/model/journal_facts.ts";

/** A stored value: the key of a task, or plain data. */
export type Stored = SharedValue;

/** Converts the fields of a request to a stored value. */
export function stored(key: Key | null, data: unknown): Stored {
  return key === null ? { data: kept(data) } : { key };
}

/** Converts a stored value to its wire form. For a task, that includes its state and any error. */
export function recordOf(m: SchedulerMachine, value: Stored): SharedRecord {
  if (!("key" in value)) return { type: "msgpack", value: value.data };
  const ts = m.tasks.get(value.key);
  return {
    type: "Future",
    value: value.key,
    state: ts?.stateName ?? (m.promised.has(value.key) ? "waiting" : "lost"),
    ...ts?.failure && { exception: ts.failure.exception, traceback: ts.failure.traceback },
  };
}

/** Requests that wait until the scheduler knows a key: a request can overtake the graph with that key. */
export class Arrivals {
  readonly #waiting = new StringMap<Key, Map<number, () => unknown>>();

  /**
   * Answers a request with the result of `go`, as soon as the scheduler knows the key.
   *
   * @param seconds Time after which the request fails; null for no limit.
   */
  when(
    m: SchedulerMachine,
    key: Key,
    { ask, seconds, go }: { ask: number; seconds: number | null; go: () => unknown },
  ): unknown {
    if (m.tasks.has(key) || m.promised.has(key)) return go();
    const waiting = this.#waiting.get(key);
    if (waiting === undefined) this.#waiting.set(key, new Map([[ask, go]]));
    else waiting.set(ask, go);
    m.extensions.awaitedKeys.add(key);
    return wait(m, ask, seconds, () => {
      this.#forget(m, key, ask);
      throw new RequestError("TimeoutError", `Task ${shown(key)} unknown to scheduler.`);
    });
  }

  /** Resumes the requests that wait for these keys. */
  arrived(m: SchedulerMachine, keys: readonly Key[]): void {
    for (const key of keys) {
      for (const [ask, go] of this.#waiting.get(key) ?? []) {
        resumeRequest(m, ask, go);
      }
      this.#waiting.delete(key);
    }
  }

  #forget(m: SchedulerMachine, key: Key, ask: number): void {
    const waiting = this.#waiting.get(key);
    waiting?.delete(ask);
    if (waiting?.size !== 0) return;
    this.#waiting.delete(key);
    m.extensions.awaitedKeys.delete(key);
  }
}
