/**
 * Fire-and-forget tasks, which run to completion although no client waits for them (`fire_and_forget` in
 * `distributed/client.py`).
 *
 * @module
 */

import { FIRE_AND_FORGET } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import { releaseKeys } from "../../state/handlers/client_stimuli.ts";
import type { Extension, ExtensionHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/state_machine_data.ts";
import { State, type TaskState } from "../../state/model/task_state.ts";
import { holdAs } from "./pseudo_clients.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";

/** Keeps fire-and-forget tasks alive until they finish or fail. */
export class FireAndForget implements Extension {
  readonly #tasks = new Set<TaskState>();

  /** Handlers of clients' messages, by operation. */
  readonly clientStream: ExtensionHandlers = {
    "fire-and-forget": (m, _cs, { keys }) => this.#add(m, keys),
  };

  #add(m: SchedulerMachine, keys: readonly Key[]): void {
    const running = keys.filter((key) => {
      const ts = m.tasks.get(key);
      if (ts === undefined || hasEnded(ts) || this.#tasks.has(ts)) return false;
      this.#tasks.add(ts);
      m.watch(ts);
      m.journal?.record("fire-and-forget", [key], {});
      return true;
    });
    holdAs(m, FIRE_AND_FORGET, running);
  }

  /** See {@linkcode Extension.restore}. */
  restore(m: SchedulerMachine, facts: StoredFacts): void {
    const keys = facts.of("fire-and-forget").map(({ id: [key] }) => key);
    if (keys.length > 0) this.#add(m, keys);
  }

  /** Releases a fire-and-forget task once it is done. */
  taskChanged(m: SchedulerMachine, ts: TaskState): void {
    if (!hasEnded(ts) || !this.#tasks.delete(ts)) return;
    m.unwatch(ts);
    m.journal?.record("fire-and-forget", [ts.key], null);
    const cs = m.clients.get(FIRE_AND_FORGET);
    if (cs !== undefined) releaseKeys(m, cs, [ts.key]);
  }
}

function hasEnded({ state }: TaskState): boolean {
  return state === State.MEMORY || state === State.ERRED || state === State.FORGOTTEN;
}
