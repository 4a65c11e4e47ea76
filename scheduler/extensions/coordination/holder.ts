/**
 * Variables, queues and datasets keep tasks alive. To the state machine each of them is a client that wants
 * these tasks and has no link, as in Dask.
 *
 * @module
 */

import type { ClientId, Key } from "../../../protocol/messages/types/common.ts";
import { releaseKeys, removeClient } from "../../state/handlers/client_stimuli.ts";
import { ClientState } from "../../state/model/client_state.ts";
import { wantTask } from "../../state/handlers/graph.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import { State } from "../../state/model/task_state.ts";

/** What can hold tasks. */
export type HolderKind = "published" | "queue" | "variable";

/** Wants tasks for something that holds them. Unknown keys are left out. */
export function hold(m: SchedulerMachine, kind: HolderKind, name: Key, keys: readonly Key[]): void {
  holdAs(m, idOf(kind, name), keys);
}

/** Wants tasks in the name of a client without a link. Unknown keys are left out. */
export function holdAs(m: SchedulerMachine, id: ClientId, keys: readonly Key[]): void {
  let cs = m.clients.get(id);
  if (cs === undefined) {
    m.clients.set(id, cs = new ClientState(id, m.now));
    cs.isHolder = true;
  }
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) continue;
    wantTask(cs, ts);
    if (ts.state === State.RELEASED) m.recommendations.add(ts, State.WAITING);
  }
}

/** Lets go of tasks. */
export function letGo(m: SchedulerMachine, kind: HolderKind, name: Key, keys: readonly Key[]): void {
  const cs = m.clients.get(idOf(kind, name));
  if (cs !== undefined) releaseKeys(m, cs, keys);
}

/** Lets go of all tasks. */
export function letAllGo(m: SchedulerMachine, kind: HolderKind, name: Key): void {
  removeClient(m, idOf(kind, name))?.(); // a real client can have the same name
}

function idOf(kind: HolderKind, name: Key): ClientId {
  return `${kind}-${name}` as ClientId;
}
