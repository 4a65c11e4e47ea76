/**
 * Contents of variables and queues: plain data, or tasks. A task is kept alive until the client that took it
 * has said that it wants the task itself.
 *
 * @module
 */

import { TextMap } from "../../../internal/collections/text_map.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import type { SharedRecord } from "../../../protocol/messages/requests/coordination.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import { RequestError } from "../../state/model/requests.ts";
import { goOn, kept, shown, wait } from "./waiters.ts";

/** A value as it is stored. */
export type Stored = { readonly key: Key } | { readonly data: unknown };

/** Returns a value in the form in which it is stored. */
export function stored(key: Key | null, data: unknown): Stored {
  return key === null ? { data: kept(data) } : { key };
}

/**
 * Returns a value in the form in which it is sent: with the state of its task, and the error of a failed one.
 */
export function recordOf(m: SchedulerMachine, value: Stored): SharedRecord {
  if (!("key" in value)) return { type: "msgpack", value: value.data };
  const ts = m.tasks.get(value.key);
  return {
    type: "Future",
    value: value.key,
    state: ts?.stateName ?? "lost",
    ...ts?.failure && { exception: ts.failure.exception, traceback: ts.failure.traceback },
  };
}

/** Requests that wait until a key is known: what names it can overtake the graph in which it comes. */
export class Arrivals {
  readonly #waiting = new TextMap<Key, Map<number, () => unknown>>();

  /**
   * Answers with what `go` returns, as soon as the key is known.
   *
   * @param seconds Time after which the request fails; null for no limit.
   */
  when(
    m: SchedulerMachine,
    key: Key,
    { ask, seconds, go }: { ask: number; seconds: number | null; go: () => unknown },
  ): unknown {
    if (m.tasks.has(key)) return go();
    const waiting = this.#waiting.get(key);
    if (waiting === undefined) this.#waiting.set(key, new Map([[ask, go]]));
    else waiting.set(ask, go);
    m.awaitedKeys.add(key);
    return wait(m, ask, seconds, () => {
      this.#forget(m, key, ask);
      throw new RequestError("TimeoutError", `Task ${shown(key)} unknown to scheduler.`);
    });
  }

  /** Goes on with requests whose keys are known now. */
  arrived(m: SchedulerMachine, keys: readonly Key[]): void {
    for (const key of keys) {
      for (const [ask, go] of this.#waiting.get(key) ?? []) {
        goOn(m, ask, go);
      }
      this.#waiting.delete(key);
    }
  }

  #forget(m: SchedulerMachine, key: Key, ask: number): void {
    const waiting = this.#waiting.get(key);
    waiting?.delete(ask);
    if (waiting?.size !== 0) return;
    this.#waiting.delete(key);
    m.awaitedKeys.delete(key);
  }
}
