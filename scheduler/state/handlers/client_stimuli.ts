/**
 * Handles client messages other than graphs (`distributed/scheduler.py`, `client_desires_keys`,
 * `stimulus_cancel`, …).
 */

import { isTaskClient, nameOf, type ProgramId } from "../../../protocol/messages/types/programs.ts";
import { assert } from "../../../internal/assert.ts";
import type { CancelKeys } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import { ClientState } from "../model/records/client_state.ts";
import { wantTask } from "./graph.ts";
import type { Afterwards, SchedulerMachine } from "../model/scheduler_machine.ts";
import { reportTask } from "../dispatch/task_messages.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import { noteSeen } from "../transitions/lost_results.ts";
import type { AddClient, ClientMessage, Retry } from "../model/stimulus.ts";
import { KEPT_INPUTS } from "../model/records/kept_inputs.ts";
import {
  ADMINISTRATOR,
  callerOfClient,
  controlRefusal,
  mayAccess,
  mayHaveOpened,
  ownersOfClient,
  ownersOfJob,
  submittersOf,
} from "../model/ownership.ts";

const UNKNOWN_KEY = "unknown key";
const RESTARTED = "the cluster was restarted";

/** Registers a client, unless its name is taken. */
export function registerClient(m: SchedulerMachine, stimulus: AddClient): void {
  const { ask, client, session, task, access = "administer" } = stimulus;
  if (m.clients.has(client) || client === KEPT_INPUTS) {
    const refusal = `Cannot register client "${client}": a client with that name is already registered`;
    return m.answer(ask, { op: "add-client", refusal });
  }
  // A client chooses its id. With that of an earlier program, it would get the output of the remaining tasks.
  const earlier = m.features.jobs.ofProgram(client as string as ProgramId);
  if (earlier && !mayAccess({ identity: stimulus.owner?.identity ?? "", access }, ownersOfJob(earlier))) {
    const refusal = `Cannot register client "${client}": that name belongs to a job of another user`;
    return m.answer(ask, { op: "add-client", refusal });
  }
  const job = stimulus.job && m.features.jobs.find(stimulus.job);
  if (stimulus.job !== undefined && (job?.state !== "running" || job.isClosed || isTaskClient(client))) {
    const refusal =
      `Cannot register client "${client}": its job has ended, or its name is that of a task's client`;
    return m.answer(ask, { op: "add-client", refusal });
  }
  const cs = new ClientState(client, m.now, session);
  cs.access = access;
  cs.jobName = stimulus.jobName ?? nameOf(client) ?? cs.jobName; // Python sends no `job_name`
  cs.owner = stimulus.owner ?? null;
  cs.plainDetails.submitterIdentity = cs.owner?.identity ?? "";
  cs.openedBy = task ?? null;
  const parent = task === undefined ? undefined : m.tasks.get(task);
  if (parent !== undefined && mayHaveOpened(parent, client)) m.features.fairShare.giveLead(cs, parent);
  m.clients.set(client, cs);
  if (job !== undefined) m.features.jobs.attach(job, cs);
  m.journal?.clientChanged(cs);
  m.answer(ask, { op: "add-client" });
  m.emit({ event: "client-added", client });
  m.extensions.logEvent(m, topicsOf(cs), { action: "add-client", client });
}

/**
 * Returns the topics for a client's events. A read-only client gets no topic of its own, because it chooses
 * its name and could pick that of any existing topic.
 */
function topicsOf({ id, isReadOnly }: ClientState): readonly string[] {
  return isReadOnly ? ["all"] : ["all", id];
}

/** Removes a client, and releases all keys that it wanted. Ignored if it is unknown. */
export function removeClient(m: SchedulerMachine, id: ClientId, closedGracefully = false): Afterwards {
  const cs = m.clients.get(id);
  if (cs === undefined) return;
  assert(!cs.hasLeft, "A removed client is still registered");
  m.clients.delete(id);
  m.journal?.clientChanged(cs);
  m.features.disconnectedClients.forget(cs);
  m.promised.graphs.delete(cs);
  if (!cs.isInternal) {
    m.emit({ event: "client-removed", client: id });
    m.extensions.logEvent(m, topicsOf(cs), { action: "remove-client", client: id });
  }
  for (const ts of [...cs.wantsWhat]) releaseTask(m, cs, ts);
  assert(cs.wantsWhat.size === 0, "A removed client still wants tasks");
  cs.hasLeft = true;
  if (!cs.isInternal) settlePromises(m, m.promised.withdraw(cs));
  cs.closedGracefully = closedGracefully;
  if (cs.isInternal) return;
  return () => {
    m.features.changedResults.clientLeft(cs);
    m.features.jobs.clientLeft(cs);
    m.extensions.clientLeft(m, cs);
  };
}

/**
 * Registers a client's interest in keys that other clients submitted. An unknown key is reported as
 * cancelled; with Dask, the client would wait forever.
 */
export function desireKeys(m: SchedulerMachine, cs: ClientState, keys: readonly Key[]): void {
  let holders: ClientState[] | undefined;
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) {
      if (m.promised.want(key, cs)) continue;
      m.outbox.cancelKey(cs, key, whyUnknown(key, holders ??= holdersOfCancelled(m)));
      continue;
    }
    wantTask(m, cs, ts);
    if (ts.state === State.RELEASED) m.recommendations.add(ts, State.WAITING);
    reportTask(m, ts, cs);
  }
}

/** Returns the datasets, variables and queues that still list a task which was cancelled. */
function holdersOfCancelled(m: SchedulerMachine): ClientState[] {
  return m.clients.values().filter(({ isInternal, refusedKeys }) => isInternal && refusedKeys.size > 0)
    .toArray();
}

function whyUnknown(key: Key, holders: readonly ClientState[]): string {
  return holders.find(({ refusedKeys }) => refusedKeys.has(key))?.refusedKeys.get(key) ?? UNKNOWN_KEY;
}

/** Gives the clients that want promised keys their tasks, or cancels the keys for which there is no task. */
export function settlePromises(m: SchedulerMachine, keys: readonly Key[]): void {
  if (m.promised.size === 0) return;
  for (const key of keys) for (const cs of m.promised.take(key)) desireKeys(m, cs, [key]);
}

/**
 * Releases keys that a client no longer wants.
 *
 * @param isUnread Whether the client has said that it has read none of their results.
 */
export function releaseKeys(
  m: SchedulerMachine,
  cs: ClientState,
  keys: readonly Key[],
  isUnread = false,
): void {
  for (const key of keys) {
    const ts = m.find(key, cs.wantsWhat.first);
    if (ts !== undefined && ts.whoWants.has(cs)) releaseTask(m, cs, ts, isUnread);
    else releaseWithoutTask(m, cs, key);
  }
}

/** Releases a key for which the client has no task: it is promised, or was refused. */
function releaseWithoutTask(m: SchedulerMachine, cs: ClientState, key: Key): void {
  m.promised.release(key, cs);
  cs.refusedKeys.delete(key);
}

/** Releases one task for a client (Dask's `_client_releases_keys`). */
function releaseTask(m: SchedulerMachine, cs: ClientState, ts: TaskState, isUnread = false): void {
  if (!isUnread && !cs.isInternal) noteSeen(m, ts);
  assert(!cs.hasLeft, "A client releases a task after it has left");
  assert(cs.wantsWhat.delete(ts), "A client releases a task that it does not want");
  assert(ts.removeWanter(cs), "A released task does not list the client in `whoWants`");
  m.journal?.taskChanged(ts);
  m.features.holdBack.demandChanged(ts);
  if (ts.whoWants.size > 0) return;
  if (ts.dependents.size === 0) {
    if (ts.state < State.MEMORY) m.features.fairShare.gaveUp(cs, ts);
    m.recommendations.add(ts, State.FORGOTTEN);
  } else if (ts.state !== State.ERRED && ts.waiters.size === 0) m.recommendations.add(ts, State.RELEASED);
}

/** Reports the status of a key to the client that asked for it. */
export function reportKey(m: SchedulerMachine, cs: ClientState, key: Key): void {
  const ts = m.tasks.get(key);
  if (ts !== undefined) reportTask(m, ts, cs);
  else if (!m.promised.has(key)) m.outbox.cancelKey(cs, key, whyUnknown(key, holdersOfCancelled(m)));
}

/**
 * Merges consecutive `cancel-keys` messages that have the same options. Each cancellation walks all
 * dependents of its keys. If another client still wants a chain of tasks, the chain is not released, and
 * cancelling it key by key would walk it once for each key.
 */
export function joinCancellations(messages: readonly ClientMessage[]): readonly ClientMessage[] {
  if (!messages.some(isCancellation)) return messages; // hot: per batch
  const joined: ClientMessage[] = [];
  let keys: Key[] = [];
  for (const message of messages) {
    const last = joined.at(-1);
    if (!isCancellation(message)) {
      joined.push(message);
    } else if (last?.op === "cancel-keys" && areAlike(last, message)) {
      for (const key of message.keys) keys.push(key);
      // Keep the last sequence number: acknowledging it acknowledges the earlier ones.
      joined[joined.length - 1] = { ...last, ...message, keys };
    } else {
      keys = [...message.keys];
      joined.push(message);
    }
  }
  return joined;
}

function isCancellation(message: ClientMessage): message is CancelKeys {
  return message.op === "cancel-keys";
}

function areAlike(left: CancelKeys, right: CancelKeys): boolean {
  return left.force === right.force && left.reason === right.reason && left.msg === right.msg;
}

/**
 * Cancels keys: the client no longer wants them, nor any task that depends on them. With `force`, they are
 * cancelled for all clients of the same owner, and by an administrator for all clients. Each affected client
 * is notified; for a dependent task, the notice names the cancelled input.
 *
 * In Dask, without `force` a task that another client wants is not cancelled, and its dependents are kept for
 * the sender, too. Here the outcome for one client does not depend on what other clients want.
 */
export function cancelKeys(m: SchedulerMachine, cs: ClientState, message: CancelKeys): Afterwards {
  const { keys: { length: count }, force = false } = message;
  m.extensions.logEvent(m, [cs.id], { action: "cancel", count, force });
  for (const key of message.keys) releaseWithoutTask(m, cs, key);
  const cancelled = new Map<ClientState, Map<TaskState | undefined, Key[]>>();
  const named = new Set(message.keys.flatMap((key) => m.tasks.get(key) ?? []));
  for (const [ts, input] of withInputs(named)) {
    for (const wanter of ts.whoWants) {
      if (wanter !== cs && !(force && mayCancelFor(m, cs, wanter, ts))) continue;
      const byInput = cancelled.get(wanter) ?? new Map<TaskState | undefined, Key[]>();
      cancelled.set(wanter, byInput);
      const keys = byInput.get(input);
      if (keys === undefined) byInput.set(input, [ts.key]);
      else keys.push(ts.key);
    }
  }
  for (const [wanter, byInput] of cancelled) {
    for (const [input, keys] of byInput) {
      releaseKeys(m, wanter, keys);
      if (!wanter.isInternal) continue;
      // Later readers of the dataset, variable or queue get the reason too.
      const { reason, msg } = whyCancelled(message, input);
      const text = [reason, msg].filter(Boolean).join(": ") || "another client cancelled it";
      for (const key of keys) wanter.refusedKeys.set(key, text);
    }
  }
  return () => {
    const { number = cs.lastHandled } = message;
    for (const [wanter, byInput] of cancelled) {
      const own = wanter === cs && message.number !== undefined && { own: true }; // Python sends no number
      for (const [input, keys] of byInput) {
        m.outbox.sendToClient(wanter, {
          op: "cancelled-keys",
          keys,
          ...whyCancelled(message, input),
          ...own,
        });
      }
    }
    // Acknowledge last, so that the client has received all cancellations by then.
    cs.lastHandled = cs.lastComplete = number;
    m.outbox.confirm(cs);
    m.journal?.hurry(cs);
  };
}

/** Whether a client may cancel another's interest in a task. A dataset or the like has no owner. */
function mayCancelFor(m: SchedulerMachine, cs: ClientState, wanter: ClientState, ts: TaskState): boolean {
  const affected = wanter.isInternal ? submittersOf(m, ts) : [ownersOfClient(m, wanter)];
  return affected.every((owners) => mayAccess(callerOfClient(m, cs), owners));
}

/** Returns the reason for a task that a cancellation names or, with `input`, for a dependent of that. */
function whyCancelled(
  { reason, msg }: CancelKeys,
  input: TaskState | undefined,
): Pick<CancelKeys, "reason" | "msg"> {
  return input === undefined ? { reason, msg } : {
    reason: `its input "${keyText(input.key)}" was cancelled`,
    msg: [reason, msg].filter(Boolean).join(": ") || null,
  };
}

/**
 * Releases all keys that clients want, and notifies the clients: the first half of a restart
 * (`distributed/scheduler.py`, `restart`).
 */
export function cancelAll(m: SchedulerMachine): Afterwards {
  const wanted = new Map<ClientState, readonly Key[]>();
  for (const cs of m.clients.values()) {
    const keys = Array.from(cs.wantsWhat, (ts) => ts.key);
    wanted.set(cs, keys);
    releaseKeys(m, cs, keys);
  }
  m.extensions.logEvent(m, ["all"], { action: "restart" });
  return () => {
    for (const [cs, keys] of wanted) {
      assert(cs.wantsWhat.size === 0, "A client still wants tasks after a restart");
      for (const key of keys) m.outbox.cancelKey(cs, key, RESTARTED);
      m.outbox.sendToClient(cs, { op: "restart" });
    }
  };
}

/**
 * Returns `tasks` and their transitive dependents, as the keys of a map. The value for each dependent is the
 * member of `tasks` that it depends on.
 */
function withInputs(tasks: ReadonlySet<TaskState>): Map<TaskState, TaskState | undefined> {
  const inputs = new Map<TaskState, TaskState | undefined>();
  for (const ts of tasks) inputs.set(ts, undefined);
  for (const [ts, input = ts] of inputs) { // also visits entries added during the loop
    for (const dts of ts.dependents) if (!inputs.has(dts)) inputs.set(dts, input);
  }
  return inputs;
}

function hasFailed({ state }: TaskState): boolean {
  return state === State.ERRED;
}

/**
 * Runs failed tasks again, beginning with the tasks that raised the errors, unless one may not rerun or
 * belongs to another user.
 */
export function retryKeys(m: SchedulerMachine, stimulus: Retry): Afterwards {
  const { ask, keys, taskClient } = stimulus;
  const cs = taskClient === undefined ? undefined : m.clients.get(taskClient);
  const caller = cs === undefined ? stimulus.caller ?? ADMINISTRATOR : callerOfClient(m, cs);
  const failed = new Set(keys.flatMap((key) => m.tasks.get(key) ?? []).filter(hasFailed));
  for (const ts of failed) { // also visits tasks added during the loop
    const refusal = controlRefusal(m, ts, caller, "retry");
    if (refusal !== undefined) return m.answer(ask, { op: "retry", keys: [], refusal });
    if (ts.mayHaveStarted) return m.answer(ask, { op: "retry", keys: [], notRerun: ts.key });
    for (const dts of ts.dependencies) if (hasFailed(dts)) failed.add(dts);
  }
  for (const ts of failed) {
    m.features.changedResults.allowChange(ts);
    if (!ts.dependencies.list.some(hasFailed)) m.recommendations.add(ts, State.WAITING);
  }
  m.extensions.tasksRetried(m, failed);
  // Leave out tasks that failed again immediately, or the caller would wait for a report that never comes.
  // Dask includes them.
  return () => {
    const running = [...failed].filter((ts) => !hasFailed(ts));
    m.answer(ask, { op: "retry", keys: running.map((ts) => ts.key) });
  };
}
