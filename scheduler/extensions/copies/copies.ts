/**
 * Copies of results that somebody asks for: more of them, for speed and safety, or others, so that memory is
 * used evenly (`distributed/scheduler.py`, `replicate`, `rebalance`). Workers fetch them from each other.
 *
 * @module
 */

import { TextSet } from "../../../internal/collections/text_map.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import type { CopyReply } from "../../../protocol/messages/requests/coordination.ts";
import { CopyRequests } from "../../state/handlers/copy_requests.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import { Receivers } from "../../state/handlers/receivers.ts";
import { Renewal } from "../../state/model/renewal.ts";
import { dropReplicas } from "../../state/placement/replicas.ts";
import { LATER, RequestError } from "../../state/model/requests.ts";
import { stays } from "../../state/handlers/retire.ts";
import { State, type TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";
import { loseCopy } from "../../state/handlers/worker_stimuli.ts";
import { planMoves, type RebalanceLimits } from "./rebalance.ts";

/** Seconds without a new copy after which the missing ones are given up, plus more for each MB. */
const PATIENCE = 30;
/** A holder sends to many at once, so each gets only a part of what the network carries. */
const PATIENCE_PER_MB = 1;
/** With more missing copies than this, an order looks at all of them only at its renewals. */
const FEW = 1000;

/** Copies that are being made for one request. */
interface Order {
  readonly ask: number;
  /** Workers that fetch each result. */
  readonly receivers: Map<TaskState, Set<WorkerState>>;
  /** Bytes that each of them was to fetch at first. */
  readonly bytes: ReadonlyMap<WorkerState, number>;
  /** Workers that drop each result when it is elsewhere. */
  readonly senders: Map<TaskState, Set<WorkerState>>;
  /** Receivers that tried to fetch each result, in vain. */
  readonly refused: Map<TaskState, Set<WorkerState>>;
  /** Results that were given up, and why. */
  readonly failed: Map<TaskState, string>;
  /** Results that may be done since the last look: their last copy came, or a receiver has failed. */
  readonly tried: Set<TaskState>;
  /** Seconds that it waits for the next copy, which may be of its largest result. */
  readonly patience: number;
  /** When the missing copies are given up, in seconds since the epoch. */
  until: number;
  /** When they are asked for again. */
  readonly renewal: Renewal;
  /** The answer if all copies are made. */
  readonly success: CopyReply | null;
}

/** Makes copies of results. */
export class Copies implements Extension {
  readonly #orders = new Map<number, Order>();
  /** Bytes that open orders have for each worker. Else all requests of a moment would choose the same. */
  readonly #coming = new Map<WorkerState, number>();
  readonly #limits: RebalanceLimits;

  /** @param limits When memory counts as used unevenly. */
  constructor(limits: RebalanceLimits) {
    this.#limits = limits;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    replicate: (m, { keys, n, workers: names, delete: isDeleting }, ask) => {
      const workers = new Set(runningAmong(m, names));
      const count = Math.min(n ?? workers.size, workers.size);
      if (count < 1) throw new RequestError("ValueError", "Can not use replicate to delete data");
      const tasks = keys.map((key) => m.tasks.get(key));
      const missing = keys.filter((_, i) => tasks[i]?.state !== State.MEMORY);
      if (missing.length > 0) return failure(missing);
      const receivers = new Map<TaskState, Set<WorkerState>>();
      const pools = m.pools.map((pool) => {
        const members = workers.values().filter((ws) => ws.pool === pool);
        return { pool, candidates: new Receivers(members, (ws) => ws.nbytes + (this.#coming.get(ws) ?? 0)) };
      });
      for (const ts of new Set(tasks as TaskState[])) {
        const holders = [...ts.whoHas].filter((ws) => workers.has(ws));
        if (holders.length > count && isDeleting) drop(m, ts, holders.sort(byLoad).slice(count));
        const [maker] = ts.whoHas; // a worker of its language can use it best
        const chosen = new Set<WorkerState>();
        const fits = (ws: WorkerState) => workers.has(ws) && !ts.whoHas.has(ws) && !chosen.has(ws);
        const lacking = () => count - holders.length - chosen.size;
        for (const order of this.#orders.values()) { // those that get it anyway
          if (lacking() <= 0) break;
          if (order.senders.has(ts)) continue; // a move makes no further copy
          for (const ws of order.receivers.get(ts) ?? []) if (lacking() > 0 && fits(ws)) chosen.add(ws);
        }
        const ownFirst = pools.toSorted((a, b) =>
          Number(b.pool === maker?.pool) - Number(a.pool === maker?.pool)
        );
        for (const { candidates } of ownFirst) {
          for (const ws of candidates.choose(lacking(), ts.size, fits)) chosen.add(ws);
        }
        if (chosen.size > 0) receivers.set(ts, chosen);
      }
      return this.#order(m, ask, { receivers, senders: new Map() }, null);
    },
    rebalance: (m, { keys, workers: names }, ask) => {
      const lost = (keys ?? []).filter((key) => m.tasks.get(key)?.state !== State.MEMORY);
      if (lost.length > 0) return failure(lost);
      const receivers = new Map<TaskState, Set<WorkerState>>();
      const senders = new Map<TaskState, Set<WorkerState>>();
      const movable = keys === null ? null : new TextSet(keys);
      for (const { task, from, to } of planMoves(runningAmong(m, names), movable, this.#limits)) {
        receivers.set(task, (receivers.get(task) ?? new Set()).add(to));
        senders.set(task, (senders.get(task) ?? new Set()).add(from));
      }
      return this.#order(m, ask, { receivers, senders }, { status: "OK" });
    },
  };

  /** When copies are asked for again. */
  get deadline(): number {
    let next = Infinity;
    for (const { renewal } of this.#orders.values()) next = Math.min(next, renewal.at);
    return next;
  }

  /** Asks again for what is missing, and gives up what took too long. */
  tick(m: SchedulerMachine): void {
    for (const order of this.#orders.values()) {
      if (m.now < order.renewal.at) continue;
      this.#look(m, order, order.receivers.keys()); // a worker may have left since the last one
      if (!this.#orders.has(order.ask)) continue;
      if (m.now >= order.until) this.#end(m, order);
      else if (order.renewal.renew(m.now, countMissing(order))) request(m, order);
    }
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    for (const order of this.#orders.values()) {
      order.renewal.at -= seconds;
      order.until -= seconds;
    }
  }

  /** See {@linkcode Extension.isToFetch}. */
  isToFetch(ts: TaskState, ws: WorkerState): boolean {
    return this.#orders.values().some(({ receivers }) => receivers.get(ts)?.has(ws) === true);
  }

  /** See {@linkcode Extension.copying}. */
  copying(): Iterable<TaskState> {
    return this.#orders.values().flatMap(({ receivers }) => receivers.keys());
  }

  /** See {@linkcode Extension.fetched}. */
  fetched(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per copy
    if (this.#orders.size === 0) return;
    for (const order of this.#orders.values()) {
      const receivers = order.receivers.get(ts);
      if (receivers === undefined) continue;
      if (receivers.delete(ws)) order.until = m.now + order.patience;
      if (receivers.size === 0 || order.refused.has(ts)) order.tried.add(ts);
    }
  }

  /** See {@linkcode Extension.notFetched}. */
  notFetched(ts: TaskState, ws: WorkerState): void {
    for (const { receivers, refused, tried } of this.#orders.values()) {
      if (receivers.get(ts)?.has(ws) !== true) continue;
      refused.set(ts, (refused.get(ts) ?? new Set()).add(ws));
      tried.add(ts);
    }
  }

  /** Ends orders whose copies are there. */
  copiesChanged(m: SchedulerMachine): void {
    for (const order of this.#orders.values()) {
      const isFew = order.receivers.size <= FEW && countMissing(order) <= FEW;
      this.#look(m, order, isFew ? order.receivers.keys() : order.tried);
    }
  }

  #order(
    m: SchedulerMachine,
    ask: number,
    { receivers, senders }: Pick<Order, "receivers" | "senders">,
    success: Order["success"],
  ): unknown {
    if (receivers.size === 0) return success;
    const largest = receivers.keys().reduce((most, { size }) => Math.max(most, size), 0);
    const patience = PATIENCE + Math.floor(PATIENCE_PER_MB * largest / 1e6);
    const bytes = new Map<WorkerState, number>();
    for (const [ts, workers] of receivers) for (const ws of workers) addBytes(bytes, ws, ts.size);
    for (const [ws, amount] of bytes) addBytes(this.#coming, ws, amount);
    const order: Order = {
      ask,
      receivers,
      bytes,
      senders,
      refused: new Map(),
      failed: new Map(),
      tried: new Set(),
      patience,
      until: m.now + patience,
      renewal: Renewal.after(m.now),
      success,
    };
    this.#orders.set(ask, order);
    m.extensions.logEvent(m, ["all"], {
      "action": senders.size > 0 ? "rebalance" : "replicate",
      "key-count": receivers.size,
    });
    m.requests.add(ask, Infinity, () => this.#forget(ask));
    request(m, order);
    return LATER;
  }

  #look(m: SchedulerMachine, order: Order, tasks: Iterable<TaskState>): void {
    for (const ts of tasks) {
      const receivers = order.receivers.get(ts) as Set<WorkerState>;
      for (const ws of receivers) {
        if (ts.whoHas.has(ws)) order.until = m.now + order.patience;
        if (ts.whoHas.has(ws) || m.workers.get(ws.address) !== ws) receivers.delete(ws);
      }
      const isThere = receivers.size === 0;
      if (isThere) drop(m, ts, [...order.senders.get(ts) ?? []].filter((ws) => ts.whoHas.has(ws)));
      const isGone = ts.state !== State.MEMORY;
      const reason = isGone ? whyGone(order) : whyStuck(m, ts, receivers, order.refused.get(ts));
      if (reason !== undefined) order.failed.set(ts, reason);
      if (isThere || isGone || reason !== undefined) order.receivers.delete(ts);
    }
    order.tried.clear();
    if (order.receivers.size === 0) this.#end(m, order);
  }

  #end(m: SchedulerMachine, { ask, receivers, failed, patience, success }: Order): void {
    this.#forget(ask);
    const keys = [...failed.keys(), ...receivers.keys()].map(({ key }) => key);
    const late = `no copy came within ${patience} s. See the logs of the workers, or try again`;
    const [reason = late] = failed.values();
    m.reply(ask, keys.length === 0 ? success : { ...failure(keys), reason });
  }

  #forget(ask: number): void {
    for (const [ws, amount] of this.#orders.get(ask)?.bytes ?? []) addBytes(this.#coming, ws, -amount);
    this.#orders.delete(ask);
    if (this.#orders.size === 0) this.#coming.clear(); // sums of huge sizes are not exact
  }
}

function addBytes(byWorker: Map<WorkerState, number>, ws: WorkerState, amount: number): void {
  const total = (byWorker.get(ws) ?? 0) + amount;
  if (total > 0) byWorker.set(ws, total);
  else byWorker.delete(ws);
}

/** Returns why a result that is gone fails an order. One that was only to be moved does not. */
function whyGone({ senders }: Order): string | undefined {
  return senders.size > 0
    ? undefined
    : "they were lost with a worker, or released, before their copies were made";
}

/**
 * Returns why none of the receivers that still lack a result can fetch it; undefined while there is hope.
 * Each must have tried: what failed between two workers before may have been the fault of another result.
 */
function whyStuck(
  m: SchedulerMachine,
  ts: TaskState,
  receivers: ReadonlySet<WorkerState>,
  refused: ReadonlySet<WorkerState> | undefined,
): string | undefined {
  if (refused === undefined) return undefined;
  for (const ws of receivers) if (!refused.has(ws) || m.reach.canHave(ws, ts)) return undefined;
  const [[receiver], [holder]] = [receivers, ts.whoHas];
  return receiver === undefined || holder === undefined ? undefined : m.reach.failure(receiver, holder);
}

function failure(keys: readonly Key[]): CopyReply {
  return { status: "partial-fail", keys };
}

function countMissing({ receivers }: Order): number {
  return receivers.values().reduce((count, { size }) => count + size, 0);
}

function request(m: SchedulerMachine, order: Order): void {
  const requests = new CopyRequests();
  for (const [ts, workers] of order.receivers) {
    if (ts.state !== State.MEMORY) continue;
    for (const ws of workers) requests.add(ws, ts);
  }
  requests.send(m, m.stimulusId);
}

/** Has workers drop their copies; the last one on a worker that stays is kept. */
function drop(m: SchedulerMachine, ts: TaskState, workers: readonly WorkerState[]): void {
  for (const ws of workers) {
    if (!ts.whoHas.values().some((other) => other !== ws && stays(other))) continue;
    loseCopy(m, ws, ts.key);
    dropReplicas(m, ws, [ts.key]);
  }
}

function byLoad(left: WorkerState, right: WorkerState): number {
  return left.nbytes - right.nbytes;
}

/** Returns the running workers with one of these addresses, names or hosts; all for null. */
function runningAmong(m: SchedulerMachine, names: readonly string[] | null): WorkerState[] {
  const found = new Set<WorkerState>(names === null ? m.workers.values() : []);
  for (const name of names ?? []) {
    const named = m.workersByName.get(name);
    if (named === undefined) {
      throw new RequestError("KeyError", `No worker has the address, name or host "${name}"`);
    }
    for (const ws of named) found.add(ws);
  }
  return [...found].filter((ws) => ws.pool.running.has(ws));
}
