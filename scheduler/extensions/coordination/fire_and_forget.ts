/**
 * Fire-and-forget tasks, which run to completion although no client waits for them (`fire_and_forget` in
 * `distributed/client.py`).
 */

import { FIRE_AND_FORGET } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import { releaseKeys } from "../../state/handlers/client_stimuli.ts";
import type { Extension, ExtensionHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { holdAs } from "./pseudo_clients.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";

/** Keeps fire-and-forget tasks alive until they finish or fail. */
export class FireAndForget implements Extension {
  readonly #tasks = new Set<TaskState>();
  /** The clients that were warned of refused tasks. */
  readonly #warned = new WeakSet<ClientState>();

  /** Handlers of clients' messages, by operation. */
  readonly clientStream: ExtensionHandlers = {
    "fire-and-forget": (m, cs, { keys }) => {
      this.#warnIfRefused(m, cs, keys);
      const added = this.#add(m, keys.filter((key) => !cs.refusedKeys.has(key)));
      for (const key of added) m.journal?.record("fire-and-forget", [key], {});
    },
  };

  /** Warns a client whose tasks were refused, because nobody looks at their Futures. */
  #warnIfRefused(m: SchedulerMachine, cs: ClientState, keys: readonly Key[]): void {
    const ofUnknown = m.journal?.refusal ?? m.features.taskMemory.lastRefusal(cs);
    const refusal = keys.values()
      .map((key) => cs.refusedKeys.get(key) ?? (m.tasks.has(key) ? undefined : ofUnknown))
      .find((reason) => reason !== undefined);
    if (refusal === undefined) return void this.#warned.delete(cs);
    if (this.#warned.has(cs)) return;
    this.#warned.add(cs);
    const text = `Tasks of fireAndForget will not run: ${refusal}`;
    m.outbox.sendToClient(cs, { op: "event", topic: "warn", event: [m.now, text] });
  }

  /** Returns the keys of the tasks that are unfinished, and were not kept yet. */
  #add(m: SchedulerMachine, keys: readonly Key[]): Key[] {
    const running = keys.filter((key) => {
      const ts = m.tasks.get(key);
      if (ts === undefined || hasEnded(ts) || this.#tasks.has(ts)) return false;
      this.#tasks.add(ts);
      m.extensions.watch(ts);
      return true;
    });
    holdAs(m, FIRE_AND_FORGET, running);
    return running;
  }

  restore(m: SchedulerMachine, facts: StoredFacts): void {
    const keys = facts.of("fire-and-forget").map(({ id: [key] }) => key);
    if (keys.length > 0) this.#add(m, keys);
  }

  /** Releases a fire-and-forget task once it is done. */
  taskChanged(m: SchedulerMachine, ts: TaskState): void {
    if (!hasEnded(ts) || !this.#tasks.delete(ts)) return;
    m.extensions.unwatch(ts);
    m.journal?.record("fire-and-forget", [ts.key], null);
    const cs = m.clients.get(FIRE_AND_FORGET);
    if (cs !== undefined) releaseKeys(m, cs, [ts.key]);
  }
}

function hasEnded({ state, isDeferred }: TaskState): boolean {
  return isDeferred || state === State.MEMORY || state === State.ERRED || state === State.FORGOTTEN;
}
