/**
 * All limits on the starts of tasks: finds a task's limiter, and knows when each may grant its next permit.
 */

import { Heap } from "../../../../internal/collections/heap.ts";
import { StringMap } from "../../../../internal/collections/string_map.ts";
import type { Feature } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { LimitSpec } from "../../model/task_details.ts";
import type { TaskState } from "../../model/task_state.ts";
import { settle } from "../../transitions/transitions.ts";
import { Limiter } from "./limiter.ts";

/** The limiters that have tasks, or whose past starts still count. */
export class Limiters implements Feature, Iterable<Limiter> {
  readonly #byId: Map<string, Limiter> = new StringMap();
  readonly #byTime = new Heap<Limiter>((left, right) => left.dueAt < right.dueAt);
  readonly #m: SchedulerMachine;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  /** Returns the time at which {@linkcode Limiters.grant} has something to do; `-Infinity` after a change. */
  deadline(): number { // hot: per task
    return this.#byTime.peek()?.dueAt ?? Infinity;
  }

  tick(now: number): void { // hot: per batch
    if (now < this.deadline()) return;
    this.#m.begin(`limit-${now}`, now);
    settle(this.#m); // grants the permits
  }

  /** Whether a task waits for a permit. */
  get hasWaiting(): boolean {
    return this.#byId.values().some(({ waiting }) => waiting.size > 0);
  }

  /** Returns the limiter of a task, if it exists. */
  of({ limit }: TaskState): Limiter | undefined { // hot: per task
    return limit === null ? undefined : this.#byId.get(limit.id);
  }

  /** Makes a ready task wait for a permit, unless it already does. */
  add(ts: TaskState, spec: LimitSpec): void {
    const limiter = this.#byId.get(spec.id) ?? new Limiter(spec.id);
    this.#byId.set(spec.id, limiter);
    if (!limiter.waiting.has(ts)) limiter.add(ts, spec);
    this.#schedule(limiter, -Infinity);
  }

  restorePermit(ts: TaskState, spec: LimitSpec, hasStarted: boolean): void {
    this.add(ts, spec);
    this.of(ts)?.restorePermit(ts, hasStarted);
  }

  restore(id: string, resumesAt: number): void {
    const limiter = this.#byId.get(id) ?? new Limiter(id);
    this.#byId.set(id, limiter);
    limiter.restore(resumesAt);
    this.#schedule(limiter, -Infinity);
  }

  noteStart(ts: TaskState, at: number): void {
    const limiter = this.of(ts);
    if (limiter?.noteStart(ts, at) !== true) return;
    this.#m.journal?.taskChanged(ts);
    this.#store(limiter);
    this.#schedule(limiter, -Infinity);
  }

  remove(ts: TaskState): void {
    const limiter = this.of(ts);
    if (limiter === undefined || ts.limit === null) return;
    limiter.remove(ts, ts.limit);
    this.#schedule(limiter, -Infinity);
  }

  /** Grants all permits that there is room for now. Returns their tasks. */
  grant(now: number): TaskState[] {
    const granted: TaskState[] = [];
    while (this.deadline() <= now) {
      const limiter = this.#byTime.pop() as Limiter;
      const before = granted.length;
      for (let ts = limiter.grant(now); ts !== undefined; ts = limiter.grant(now)) granted.push(ts);
      if (granted.length > before) this.#store(limiter);
      if (limiter.waiting.size > 0) this.#schedule(limiter, limiter.opensAt);
      else if (limiter.size > 0) this.#schedule(limiter, Infinity);
      else if (limiter.expiresAt > now) this.#schedule(limiter, limiter.expiresAt);
      else {
        this.#byId.delete(limiter.id);
        this.#m.journal?.record("rate", [limiter.id], null);
      }
    }
    return granted;
  }

  #store(limiter: Limiter): void {
    const { journal } = this.#m;
    if (journal === null || limiter.rates.length === 0) return;
    journal.recordLater("rate", [limiter.id], () => ({ nextAt: limiter.resumesAt }));
  }

  #schedule(limiter: Limiter, at: number): void {
    this.#byTime.remove(limiter);
    limiter.dueAt = at;
    this.#byTime.push(limiter);
  }

  setBack(seconds: number): void {
    for (const limiter of this) limiter.setBack(seconds);
  }

  /** The limiters, oldest first. */
  [Symbol.iterator](): Iterator<Limiter> {
    return this.#byId.values();
  }
}
