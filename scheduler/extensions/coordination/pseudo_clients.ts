/**
 * Lets variables, queues and datasets keep tasks alive. As in Dask, the state machine sees each of them as a
 * pseudo-client: it wants the tasks, but has no connection.
 */

import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { releaseKeys, removeClient } from "../../state/handlers/client_stimuli.ts";
import { ClientState } from "../../state/model/records/client_state.ts";
import { wantTask } from "../../state/handlers/graph.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State } from "../../state/model/records/task_state.ts";

/** The kinds of objects that can keep tasks alive. */
export type HolderKind = "published" | "queue" | "variable";

/** Why a shared task is unknown, if no better reason is known, as after a restart. */
const GONE = "the shared task was cancelled, or its value was lost";

/** Keeps tasks alive on behalf of a variable, queue or dataset. Unknown keys are ignored. */
export function hold(m: SchedulerMachine, kind: HolderKind, name: Key, keys: readonly Key[]): void {
  holdAs(m, idOf(kind, name), keys);
}

/** Keeps tasks alive on behalf of the pseudo-client `id`. Unknown keys are ignored. */
export function holdAs(m: SchedulerMachine, id: ClientId, keys: readonly Key[]): void {
  let cs = m.clients.get(id);
  if (cs === undefined) {
    m.clients.set(id, cs = new ClientState(id, m.now));
    cs.isInternal = true;
  }
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) {
      if (!m.promised.want(key, cs) && !cs.refusedKeys.has(key)) cs.refusedKeys.set(key, GONE);
      continue;
    }
    wantTask(m, cs, ts);
    if (ts.state === State.RELEASED) m.recommendations.add(ts, State.WAITING);
  }
}

/** Releases some of the tasks that a variable, queue or dataset keeps alive. */
export function releaseHeld(m: SchedulerMachine, kind: HolderKind, name: Key, keys: readonly Key[]): void {
  const cs = m.clients.get(idOf(kind, name));
  if (cs !== undefined) releaseKeys(m, cs, keys);
}

/** Releases all tasks that a variable, queue or dataset keeps alive. */
export function releaseAllHeld(m: SchedulerMachine, kind: HolderKind, name: Key): void {
  // Also run the cleanup callback, which is returned if a real client has the pseudo-client's name.
  removeClient(m, idOf(kind, name))?.();
}

function idOf(kind: HolderKind, name: Key): ClientId {
  return `${kind}-${name}` as ClientId;
}
