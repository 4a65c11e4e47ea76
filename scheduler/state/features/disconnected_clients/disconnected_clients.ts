/**
 * Handles clients whose connection broke. The keys that such a client wants are kept for a grace period, but
 * tasks that no one else needs do not start meanwhile, because the user may have interrupted the program. A
 * client that reconnects proves its identity, and is sent the status of each of these keys.
 */

import { assert } from "../../../../internal/assert.ts";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { StillWanted } from "../../../../protocol/messages/streams/scheduler_to_client.ts";
import type { ClientState } from "../../model/client_state.ts";
import { askAgain } from "../changed_results/changed_results.ts";
import { releaseKeys, removeClient } from "../../handlers/client_stimuli.ts";
import type { Afterwards, SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { ClientAway, ResumeClient } from "../../model/stimulus.ts";
import { State, type TaskState } from "../../model/task_state.ts";

/** Maximum number of keys that are released in one step, or listed in one message. */
const KEYS_PER_BATCH = 1000;

const NONE: readonly never[] = [];

/**
 * Handles a broken client connection. A client that has no session to resume is removed.
 *
 * @param grace Seconds that the client has to reconnect. Default: those of its session.
 */
export function clientAway(m: SchedulerMachine, { client }: ClientAway, grace?: number): Afterwards {
  const cs = m.clients.get(client);
  if (cs === undefined) return;
  if (cs.session === null || cs.session.seconds <= 0) return removeClient(m, client);
  assert(cs.reconnectDeadline === null, "A client that is already disconnected disconnected again");
  cs.disconnectedAt = m.now;
  const seconds = grace ?? cs.session.seconds;
  cs.reconnectDeadline = m.now + seconds;
  m.emit({ event: "client-away", client, seconds });
  // Limit disconnected clients per host, so that a host can't retain more state by breaking connections than
  // by keeping them open.
  const ofHost = m.away.add(cs, cs.session.host);
  for (const ts of cs.wantsWhat) m.suspended.touch(ts);
  if (ofHost.size > m.awayPerHost) m.away.giveUp(ofHost.values().next().value as ClientState, m.now);
}

/**
 * Resumes the session of a client that reconnects, possibly before its old connection was seen to break. The
 * refusal is the same for every cause, so that an unauthenticated peer learns nothing from it.
 */
export function resumeClient(m: SchedulerMachine, stimulus: ResumeClient): void {
  const { ask, client, proof, owner, mayOnlyLook = false } = stimulus;
  const cs = m.clients.get(client);
  const session = cs?.session ?? null;
  // Refuse a client that was demoted to read-only meanwhile: it would still receive results and errors.
  const isDemoted = mayOnlyLook && cs?.mayOnlyLook === false;
  if (cs === undefined || session?.proof !== proof || session.owner !== owner || isDemoted) {
    const refusal = `Cannot resume the session of client "${client}": it is unknown, or has expired`;
    return m.answer(ask, { op: "resume-client", heard: 0, refusal });
  }
  assert(
    m.away.has(cs) === (cs.reconnectDeadline !== null),
    "A reconnecting client's `reconnectDeadline` disagrees with the set of disconnected clients",
  );
  m.away.delete(cs);
  cs.reconnectDeadline = null;
  for (const ts of cs.wantsWhat) m.suspended.touch(ts);
  cs.lastSeen = m.now;
  cs.returns++;
  cs.mayOnlyLook = mayOnlyLook;
  // Rewind to the last completely handled message. The client sends all later messages again.
  cs.lastHandled = cs.lastAcknowledged = cs.lastComplete;
  m.answer(ask, { op: "resume-client", heard: cs.lastComplete });
  m.emit({ event: "client-back", client });
  if (session.isJournaled === true) m.outbox.sendToClient(cs, { op: "durable", number: cs.lastDurable });
  sendWantedKeys(m, cs);
  askAgain(m, cs);
}

/**
 * Sends a client all keys that it wants, grouped by status. Reports sent on its old connection may have been
 * lost. The client cancels every key that is not listed, so keys that have no task yet are listed too.
 */
function sendWantedKeys(m: SchedulerMachine, cs: ClientState): void {
  assert(cs.reconnectDeadline === null, "Cannot resynchronize a disconnected client");
  const send = (status: StillWanted["status"], keys: readonly Key[]) => {
    for (let i = 0; i < keys.length; i += KEYS_PER_BATCH) {
      m.outbox.sendToClient(cs, { op: "still-wanted", status, keys: keys.slice(i, i + KEYS_PER_BATCH) });
    }
  };
  for (const [status, tasks] of Map.groupBy(cs.wantsWhat, (ts) => statusOf(m, ts))) {
    send(status, tasks.map(({ key }) => key));
  }
  send("pending", m.promised.wantedBy(cs));
  m.outbox.sendToClient(cs, { op: "resumed" });
}

function statusOf(m: SchedulerMachine, ts: TaskState): StillWanted["status"] {
  if (ts.state === State.MEMORY) return m.journal?.isReportedLater(ts) === true ? "pending" : "finished";
  if (ts.isDeferred) return "finished";
  return ts.state === State.ERRED ? "error" : "pending";
}

/** Returns the disconnected clients whose grace period has expired. */
export function expiredClients(m: SchedulerMachine, now: number): readonly ClientState[] { // hot: per batch
  return now < m.away.deadline ? NONE : m.away.due(now);
}

/**
 * Releases one batch of the keys of a client whose grace period has expired, and removes the client with the
 * last batch. Its deadline stays in the past until then, so other stimuli are handled between batches.
 */
export function expireClient(m: SchedulerMachine, cs: ClientState, now: number): Afterwards {
  assert(cs.reconnectDeadline !== null, "The grace period of a connected client expired");
  // Do nothing if the client is already removed. That can happen if it has the same name as the internal
  // client of a variable, queue or dataset, and another client's expiry has just deleted that object.
  if (cs.hasLeft) return;
  m.begin(`client-gone-${now}`, now);
  m.away.giveUp(cs, now);
  m.journal?.clientChanged(cs);
  cs.session = null; // too late to reconnect
  const keys: Key[] = [];
  for (const { key } of cs.wantsWhat) {
    if (keys.length === KEYS_PER_BATCH) return releaseKeys(m, cs, keys);
    keys.push(key);
  }
  return removeClient(m, cs.id);
}
