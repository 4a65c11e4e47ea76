/**
 * Clients' messages, except graphs (`distributed/scheduler.py`, `client_desires_keys`, `stimulus_cancel`, …).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { CancelKeys } from "../../../protocol/messages/streams/client_scheduler.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/common.ts";
import { keyText } from "../../../protocol/msgpack/keys.ts";
import { ClientState } from "../model/client_state.ts";
import { wantTask } from "./graph.ts";
import type { Afterwards, SchedulerMachine } from "../model/machine.ts";
import { reportTask } from "../placement/reports.ts";
import { State, type TaskState } from "../model/task_state.ts";
import type { AddClient, ClientMessage, Retry } from "../model/stimulus.ts";

const UNKNOWN_KEY = "unknown key";

/** Registers a client, unless its name is taken. */
export function registerClient(m: SchedulerMachine, stimulus: AddClient): void {
  const { ask, client, session, task, mayOnlyLook = false } = stimulus;
  if (m.clients.has(client)) {
    const refusal = `Cannot register client "${client}": it is connected`;
    return m.answer(ask, { op: "add-client", refusal });
  }
  const cs = new ClientState(client, m.now, session);
  cs.mayOnlyLook = mayOnlyLook;
  const parent = task === undefined ? undefined : m.tasks.get(task);
  if (parent !== undefined) m.turns.giveLead(cs, parent);
  m.clients.set(client, cs);
  m.answer(ask, { op: "add-client" });
  m.tell({ event: "client-added", client });
  m.extensions.logEvent(m, topicsOf(cs), { action: "add-client", client });
}

/** An observer has no topic of its own: it chooses its name, which could be that of any topic. */
function topicsOf({ id, mayOnlyLook }: ClientState): readonly string[] {
  return mayOnlyLook ? ["all"] : ["all", id];
}

/** Removes a client, and releases all keys that it wanted. Ignored if it is unknown. */
export function removeClient(m: SchedulerMachine, id: ClientId, saidGoodbye = false): Afterwards {
  const cs = m.clients.get(id);
  if (cs === undefined) return;
  assert(!cs.hasLeft, "A client has left, and is still registered");
  assert(m.away.has(cs) === (cs.awayUntil !== null), "A client leaves that is both away and there");
  m.clients.delete(id);
  m.away.delete(cs);
  m.stranded.graphs.delete(cs);
  if (!cs.isHolder) {
    m.tell({ event: "client-removed", client: id });
    m.extensions.logEvent(m, topicsOf(cs), { action: "remove-client", client: id });
  }
  for (const ts of [...cs.wantsWhat]) releaseTask(m, cs, ts);
  assert(cs.wantsWhat.size === 0, "A client leaves, and still wants something");
  cs.hasLeft = true;
  cs.saidGoodbye = saidGoodbye;
  return cs.isHolder ? undefined : () => m.extensions.clientLeft(m, cs);
}

/**
 * A client wants keys that other clients submitted. An unknown key is reported as cancelled; with Dask, the
 * client would wait for ever.
 */
export function desireKeys(m: SchedulerMachine, cs: ClientState, keys: readonly Key[]): void {
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) {
      m.outbox.cancelKey(cs, key, UNKNOWN_KEY);
      continue;
    }
    wantTask(cs, ts);
    if (ts.state === State.RELEASED) m.recommendations.add(ts, State.WAITING);
    reportTask(m, ts, cs);
  }
}

/** A client no longer wants keys. */
export function releaseKeys(m: SchedulerMachine, cs: ClientState, keys: readonly Key[]): void {
  for (const key of keys) {
    const ts = m.find(key, cs.wantsWhat.first);
    if (ts !== undefined && ts.whoWants.has(cs)) releaseTask(m, cs, ts);
  }
}

/** `_client_releases_keys` */
function releaseTask(m: SchedulerMachine, cs: ClientState, ts: TaskState): void {
  assert(!cs.hasLeft, "A client releases a task after it has left");
  assert(cs.wantsWhat.delete(ts), "A client releases a task that it does not want");
  assert(ts.removeWanter(cs), "A client releases a task that does not know that it is wanted");
  if (ts.whoWants.size > 0) return;
  if (ts.dependents.size === 0) {
    if (ts.state < State.MEMORY) m.turns.gaveUp(cs, ts);
    m.recommendations.add(ts, State.FORGOTTEN);
  } else if (ts.state !== State.ERRED && ts.waiters.size === 0) m.recommendations.add(ts, State.RELEASED);
}

/** A client asks what became of a key. */
export function reportKey(m: SchedulerMachine, cs: ClientState, key: Key): void {
  const ts = m.tasks.get(key);
  if (ts !== undefined) reportTask(m, ts, cs);
  else m.outbox.cancelKey(cs, key, UNKNOWN_KEY);
}

/**
 * Returns the messages with one for each run of cancellations that are alike. Each walks all dependents, so
 * for the tasks of a chain that another client keeps, single ones would take quadratic time.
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
      joined[joined.length - 1] = { ...last, ...message, keys }; // the last number confirms those before it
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
 * A client cancels keys: it no longer wants them, nor any task that depends on them. With `force`, no client
 * does. All clients that wanted a cancelled key are told, for dependent ones with the key that was named.
 *
 * In Dask, without `force` a task that another client wants is not cancelled, and what depends on it is kept
 * for the sender, too. Here what a client gets does not depend on what others want.
 */
export function cancelKeys(m: SchedulerMachine, cs: ClientState, message: CancelKeys): Afterwards {
  const { keys: { length: count }, force = false } = message;
  m.extensions.logEvent(m, [cs.id], { action: "cancel", count, force });
  const cancelled = new Map<ClientState, Map<TaskState | undefined, Key[]>>();
  const named = new Set(message.keys.flatMap((key) => m.tasks.get(key) ?? []));
  for (const [ts, input] of withInputs(named)) {
    for (const wanter of ts.whoWants) {
      if (wanter !== cs && !message.force) continue;
      const byInput = cancelled.get(wanter) ?? new Map<TaskState | undefined, Key[]>();
      cancelled.set(wanter, byInput);
      const keys = byInput.get(input);
      if (keys === undefined) byInput.set(input, [ts.key]);
      else keys.push(ts.key);
    }
  }
  for (const [wanter, byInput] of cancelled) {
    for (const keys of byInput.values()) releaseKeys(m, wanter, keys);
  }
  return () => {
    const { reason, msg, number = cs.heard } = message;
    for (const [wanter, byInput] of cancelled) {
      for (const [input, keys] of byInput) {
        const why = input === undefined ? { reason, msg } : {
          reason: `its input "${keyText(input.key)}" was cancelled`,
          msg: [reason, msg].filter(Boolean).join(": ") || null,
        };
        m.outbox.tellClient(wanter, { op: "cancelled-keys", keys, ...why });
      }
    }
    cs.heard = cs.done = number; // only now: whoever hears it knows all that was cancelled
    m.outbox.confirm(cs);
  };
}

/** Returns `tasks`, and all that depend on them with the one of `tasks` by which they do. */
function withInputs(tasks: ReadonlySet<TaskState>): Map<TaskState, TaskState | undefined> {
  const inputs = new Map<TaskState, TaskState | undefined>();
  for (const ts of tasks) inputs.set(ts, undefined);
  for (const [ts, input = ts] of inputs) { // also walks what is added
    for (const dts of ts.dependents) if (!inputs.has(dts)) inputs.set(dts, input);
  }
  return inputs;
}

function hasFailed({ state }: TaskState): boolean {
  return state === State.ERRED;
}

/** Runs failed tasks again, beginning with the tasks that raised the errors. */
export function retryKeys(m: SchedulerMachine, { ask, keys }: Retry): Afterwards {
  const failed = new Set(keys.flatMap((key) => m.tasks.get(key) ?? []).filter(hasFailed));
  for (const ts of failed) { // grows
    const causes = [...ts.dependencies].filter(hasFailed);
    if (causes.length === 0) m.recommendations.add(ts, State.WAITING);
    for (const cause of causes) failed.add(cause);
  }
  // Leaves out tasks that failed again at once: the caller would wait for a report that never comes. Dask
  // includes them.
  return () => {
    const running = [...failed].filter((ts) => !hasFailed(ts));
    m.answer(ask, { op: "retry", keys: running.map((ts) => ts.key) });
  };
}
