/**
 * Clients whose link broke. What they want is kept for a while. A client that is back proves that it is the
 * same one, and is told what it still wants (`docs/decisions/0062-clients-come-back.md`).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import type { StillWanted } from "../../../protocol/messages/streams/scheduler_client.ts";
import type { ClientState } from "../model/client_state.ts";
import { releaseKeys, removeClient } from "./client_stimuli.ts";
import type { Afterwards, SchedulerMachine } from "../model/machine.ts";
import type { ClientAway, ResumeClient } from "../model/stimulus.ts";
import { State, type TaskState } from "../model/task_state.ts";

/** Keys that are released or named in one go. */
const KEYS_AT_ONCE = 1000;

const NONE: readonly never[] = [];

/** The link of a client broke. One that can't come back is removed. */
export function clientAway(m: SchedulerMachine, { client }: ClientAway): Afterwards {
  const cs = m.clients.get(client);
  if (cs === undefined) return;
  if (cs.session === null || cs.session.seconds <= 0) return removeClient(m, client);
  assert(cs.awayUntil === null, "The link of a client breaks twice");
  cs.awaySince = m.now;
  cs.awayUntil = m.now + cs.session.seconds;
  m.tell({ event: "client-away", client, seconds: cs.session.seconds });
  // A host that opens links and breaks them can't have more kept than it could have with all links open.
  const ofHost = m.away.add(cs, cs.session.host);
  if (ofHost.size > m.awayPerHost) m.away.giveUp(ofHost.values().next().value as ClientState, m.now);
}

/**
 * A client is back, maybe before its old link was seen to break. The refusal is the same whatever is wrong:
 * it tells a stranger nothing.
 */
export function resumeClient(m: SchedulerMachine, stimulus: ResumeClient): void {
  const { ask, client, proof, owner, mayOnlyLook = false } = stimulus;
  const cs = m.clients.get(client);
  const session = cs?.session ?? null;
  // If the rules have changed meanwhile, it would still be sent the results and errors of what it wanted.
  const isLowered = mayOnlyLook && cs?.mayOnlyLook === false;
  if (cs === undefined || session?.proof !== proof || session.owner !== owner || isLowered) {
    const refusal = `Cannot take up client "${client}": it is not known, or was given up meanwhile`;
    return m.answer(ask, { op: "resume-client", heard: 0, refusal });
  }
  assert(m.away.has(cs) === (cs.awayUntil !== null), "A client is back that was both away and there");
  m.away.delete(cs);
  cs.awayUntil = null;
  cs.lastSeen = m.now;
  cs.returns++;
  cs.mayOnlyLook = mayOnlyLook;
  // What followed on the old link was lost, and is said again.
  cs.heard = cs.told = cs.done;
  m.answer(ask, { op: "resume-client", heard: cs.done });
  m.tell({ event: "client-back", client });
  tellWants(m, cs);
}

/** Names all that a client wants, by how far it is: reports on the old link may have been lost. */
function tellWants(m: SchedulerMachine, cs: ClientState): void {
  assert(cs.awayUntil === null, "A client is told what it wants while it is away");
  const byStatus = Map.groupBy(cs.wantsWhat, statusOf);
  for (const [status, tasks] of byStatus) {
    for (let i = 0; i < tasks.length; i += KEYS_AT_ONCE) {
      const keys = tasks.slice(i, i + KEYS_AT_ONCE).map(({ key }) => key);
      m.outbox.tellClient(cs, { op: "still-wanted", status, keys });
    }
  }
  m.outbox.tellClient(cs, { op: "resumed" });
}

function statusOf({ state }: TaskState): StillWanted["status"] {
  if (state === State.MEMORY) return "finished";
  return state === State.ERRED ? "error" : "pending";
}

/** Returns the clients that have been away for too long. */
export function clientsGone(m: SchedulerMachine, now: number): readonly ClientState[] { // hot: per batch
  return now < m.away.deadline ? NONE : m.away.due(now);
}

/**
 * Lets go of some of what a client wanted that is not waited for any more, and in the end of the client. Its
 * deadline stays in the past until then, so others have their turn in between.
 */
export function letGo(m: SchedulerMachine, cs: ClientState, now: number): Afterwards {
  assert(cs.awayUntil !== null, "A client is given up whose link is up");
  if (cs.hasLeft) return; // it had the name of a holder, which ended with a client that was due before it
  m.begin(`client-gone-${now}`, now);
  m.away.giveUp(cs, now);
  cs.session = null; // too late to come back
  const keys: Key[] = [];
  for (const { key } of cs.wantsWhat) {
    if (keys.length === KEYS_AT_ONCE) return releaseKeys(m, cs, keys);
    keys.push(key);
  }
  return removeClient(m, cs.id);
}
