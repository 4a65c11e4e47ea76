/**
 * The locks, queues, variables and events that the programs of a run share, and their invariants under any
 * failure: no lock has too many holders, no queue item is taken twice or out of order, and a variable returns
 * its last written value.
 */

import type { Future } from "../../../client/futures/future.ts";
import { SharedEvent } from "../../../client/shared/event.ts";
import type { SharedHost } from "../../../client/shared/requests.ts";
import { Semaphore } from "../../../client/shared/semaphore.ts";
import { Queue, Variable } from "../../../client/shared/variable_and_queue.ts";
import { TimeoutError } from "../../../internal/errors.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { RpcError } from "../../../comm/rpc/errors.ts";
import type { Random } from "../../../internal/random.ts";
import { check, type World } from "../../../testing/world/world.ts";

/** Locks, with the number of their holders at a time. */
const LOCKS = [["lock", 1], ["semaphore", 2]] as const;
const EVENTS: readonly string[] = ["event-0", "event-1", "event-2"];
const QUEUE = "queue" as Key;
/** Items in the queue at a time. */
const QUEUE_SIZE = 3;
const VARIABLE = "variable" as Key;

/** An item of the queue, or a value of the variable: who made it, and which of his it is. */
type Mark = readonly [program: number, count: number];
/** What programs share: a mark, or a Future. */
type Shared = Mark | Future<unknown>;

/** One writing of the variable. */
interface Writing {
  readonly text: string;
  readonly began: number;
  /** When the writer heard that it was done; `Infinity` if it never did. */
  ended: number;
}

/** One `put` of a mark. */
type Put = Omit<Writing, "text">;

/** A lock that a program has. */
interface Hold {
  readonly name: string;
  readonly member: Member;
}

/** What is known of all that programs share. */
export class Commons {
  readonly #world: World;
  /** Locks that programs have which are well. */
  #holds: readonly Hold[] = [];
  readonly #taken = new Set<string>();
  readonly #writings: Writing[] = [];
  readonly #puts = new Map<string, Put>();
  /** Calls of `get` that have not ended. Those of a dead program never do. */
  getting = 0;
  /** Whether a call of `get` was given up, so that its item may return to the queue late. */
  hasAbandonedGet = false;
  /** Programs that have taken part. */
  members = 0;
  /** Times that the queue was opened, as far as programs know. */
  openings = 0;

  /** Nobody shares anything yet. */
  constructor(world: World) {
    this.#world = world;
  }

  /** A program got a lock. */
  lock(name: string, most: number, member: Member): Hold {
    const hold = { name, member };
    this.#holds = [...this.#holds, hold];
    const same = this.#holds.filter((other) => other.name === name);
    check(same.length <= most, () => {
      const names = same.map((other) => String(other.member)).join(", ");
      return `"${name}" is held by ${names}, and may be held by ${most} at a time`;
    });
    return hold;
  }

  /** A program gives a lock back. */
  unlock(hold: Hold): void {
    this.#holds = this.#holds.filter((other) => other !== hold);
  }

  /** A program died, or lost its scheduler: its locks are taken from it after some time. */
  forget(member: Member): void {
    this.#holds = this.#holds.filter((other) => other.member !== member);
  }

  /** A program puts an item into the queue. */
  put(item: string): Put {
    const put = { began: this.#world.now, ended: Infinity };
    this.#puts.set(item, put);
    return put;
  }

  /** Whether the queue must deliver the item `first` before `second`. */
  mustPrecede(first: string, second: string): boolean {
    if (this.getting > 0 || this.hasAbandonedGet) return false;
    return (this.#puts.get(first)?.ended ?? Infinity) < (this.#puts.get(second)?.began ?? 0);
  }

  /** Checks, when the queue is empty, that each acknowledged item was taken, unless its taker died. */
  checkAllTaken(): void {
    const missing = [...this.#puts].filter(([item, { ended }]) => ended < Infinity && !this.#taken.has(item));
    check(missing.length <= this.getting, () => {
      return `The queue has lost the acknowledged items ${missing.map(([item]) => item).join(", ")}`;
    });
  }

  /** Whether a write of the variable was acknowledged before the time `at`. */
  wasWritten(at: number): boolean {
    return this.#writings.some(({ ended }) => ended < at);
  }

  /** An item was taken out of the queue. */
  take(item: string): void {
    check(!this.#taken.has(item), () => `Item ${item} of the queue was taken twice`);
    this.#taken.add(item);
  }

  /** Somebody writes the variable. */
  write(text: string): Writing {
    const writing = { text, began: this.#world.now, ended: Infinity };
    this.#writings.push(writing);
    return writing;
  }

  /** Somebody asked for the variable at the time `began`, and got this. */
  read(text: string, began: number): void {
    const found = this.#writings.filter((writing) => writing.text === text);
    check(found.length > 0, () => `The variable is ${text}, which nobody wrote`);
    const isOld = found.every(({ ended }) =>
      this.#writings.some((later) => later.began > ended && later.ended < began)
    );
    check(!isOld, () => `The variable is ${text}, and was written since`);
  }
}

/** What a program does with what it shares. */
export interface MemberParts {
  /** Its session. */
  readonly host: SharedHost;
  /** For the record. */
  readonly name: string;
  /** Number of the program. */
  readonly number: number;
  /** Whether nothing was done to it. */
  isWell(): boolean;
  /** Whether it may be given Futures. */
  readonly takesFutures: boolean;
  /** A Future that it can share; undefined if it has none. */
  pickFuture(): Future<unknown> | undefined;
  /** Takes a Future that another one shared. */
  takeFuture(future: Future<unknown>): void;
}

/** One program among those that share. */
export class Member {
  readonly #commons: Commons;
  readonly #random: Random;
  readonly #world: World;
  readonly #parts: MemberParts;
  #count = 0;
  #queue: Promise<Queue<Shared>> | undefined;
  /** Last item that was taken of each program's. */
  readonly #last = new Map<number, number>();
  #isTaking = false;

  /** One that has done nothing yet. */
  constructor(world: World, commons: Commons, parts: MemberParts) {
    this.#world = world;
    this.#random = world.random;
    this.#commons = commons;
    this.#parts = parts;
  }

  /** Its name. */
  toString(): string {
    return this.#parts.name;
  }

  /** Does something. Resolves when it is done, or its time is over. */
  async act(): Promise<void> {
    const dice = this.#random.next();
    const { takesFutures } = this.#parts;
    try {
      if (dice < 0.4) await this.#lock();
      else if (dice < 0.55) await this.#put();
      else if (dice < 0.65) await this.#set();
      else if (dice < 0.9) await (!takesFutures ? this.#lock() : dice < 0.8 ? this.#get() : this.#read());
      else if (dice < 0.95) await this.#event().wait();
      else await this.#happen();
    } catch (error) {
      const isLate = error instanceof RpcError && error.remote.name === "TimeoutError";
      if (!isLate && !(error instanceof TimeoutError)) throw error;
    }
  }

  async #lock(): Promise<void> {
    const [name, most] = this.#random.pick(LOCKS);
    const semaphore = new Semaphore(this.#parts.host, name, most);
    const lease = await semaphore.acquire(this.#random.chance(0.3) ? { timeout: "3s" } : undefined);
    if (!this.#parts.isWell()) {
      await lease.release().catch(() => {}); // its client may be gone, or back
      return;
    }
    const hold = this.#commons.lock(name, most, this);
    this.#world.note(`${this} has ${name}`);
    await this.#parts.host.platform.clock.sleep(this.#world.delay(0.3) * 1000);
    this.#commons.unlock(hold);
    await lease.release();
  }

  #open(): Promise<Queue<Shared>> {
    const open = async (): Promise<Queue<Shared>> => {
      const { host } = this.#parts;
      this.#commons.openings++;
      await host.scheduler.ask(
        SCHEDULER_OPERATIONS.queue_create,
        { name: QUEUE, maxsize: QUEUE_SIZE },
        undefined,
        QUEUE,
      );
      return new Queue<Shared>(host, QUEUE);
    };
    return this.#queue ??= open().catch((error) => {
      this.#queue = undefined; // a full disk or a dead link does not last
      throw error;
    });
  }

  async #put(): Promise<void> {
    const queue = await this.#open();
    const item = this.#something();
    const put = isMark(item) ? this.#commons.put(textOf(item)) : undefined;
    await queue.put(item, { timeout: "2s" });
    if (put !== undefined) put.ended = this.#world.now;
  }

  async #get(): Promise<void> {
    const queue = await this.#open();
    if (this.#isTaking) return; // one after the other, to see their order
    this.#isTaking = true;
    try {
      const item = await this.#take(queue);
      if (!isMark(item)) return this.#parts.takeFuture(item);
      const [program, count] = item;
      this.#commons.take(item.join("-"));
      const last = this.#last.get(program) ?? -1;
      // Concurrent requests that are repeated can overtake each other.
      const isInOrder = count > last ||
        (this.#parts.host.scheduler.isJournaled &&
          !this.#commons.mustPrecede(textOf(item), `${program}-${last}`));
      check(isInOrder, () => `${this} got item ${program}-${count} of the queue after ${program}-${last}`);
      this.#last.set(program, count);
    } finally {
      this.#isTaking = false;
    }
  }

  async #take(queue: Queue<Shared>): Promise<Shared> {
    this.#commons.getting++;
    try {
      const item = await queue.get({ timeout: "2s" });
      if (this.#parts.host.scheduler.isJournaled) this.#world.note(`${this} takes ${textOf(item)}`);
      return item;
    } catch (error) {
      if (!isSchedulerTimeout(error)) this.#commons.hasAbandonedGet = true;
      throw error;
    } finally {
      this.#commons.getting--;
    }
  }

  /** Empties the queue and reads the variable, and checks that no acknowledged write is lost. */
  async audit(): Promise<void> {
    if (this.#commons.wasWritten(this.#world.now)) await this.#read();
    if (this.#commons.openings === 0) return;
    const queue = await this.#open();
    while (await queue.size() > 0) await this.#get();
    this.#commons.checkAllTaken();
  }

  async #set(): Promise<void> {
    const value = this.#something();
    const writing = this.#commons.write(textOf(value));
    await new Variable<Shared>(this.#parts.host, VARIABLE).set(value);
    writing.ended = this.#world.now;
  }

  async #read(): Promise<void> {
    const began = this.#world.now;
    const value = await new Variable<Shared>(this.#parts.host, VARIABLE).get({ timeout: "2s" }).catch(
      (error) => {
        const isLost = isSchedulerTimeout(error) && this.#commons.wasWritten(began);
        check(!isLost, () => "The variable has lost its acknowledged value");
        throw error;
      },
    );
    this.#commons.read(textOf(value), began);
    if (!isMark(value)) this.#parts.takeFuture(value);
  }

  #something(): Shared {
    const future = this.#random.chance(0.4) ? this.#parts.pickFuture() : undefined;
    return future ?? [this.#parts.number, this.#count++];
  }

  #event(): SharedEvent {
    return new SharedEvent(this.#parts.host, this.#random.pick(EVENTS));
  }

  async #happen(): Promise<void> {
    const event = this.#event();
    await event.set();
    check(await event.isSet(), () => `"${event.name}" was set, and is not`);
  }

  /** What all wait for happens, so that they can end. */
  async happenAll(): Promise<void> {
    for (const name of EVENTS) await new SharedEvent(this.#parts.host, name).set();
  }

  /** Ends what is shared, also in place of programs that died. */
  async endAll(): Promise<void> {
    const { host } = this.#parts;
    new Variable(host, VARIABLE).delete();
    if (this.#commons.openings === 0) return;
    const queue = await this.#open();
    while (await queue.size() > 0) {
      const item = await queue.get();
      if (!isMark(item)) item.release();
    }
    for (let i = 0; i < this.#commons.openings; i++) {
      host.scheduler.send({ op: "queue_release", name: QUEUE });
    }
  }
}

/** Whether the scheduler, rather than the client, ended a wait. */
function isSchedulerTimeout(error: unknown): boolean {
  return error instanceof TimeoutError && error.cause instanceof RpcError;
}

function isMark(value: Shared): value is Mark {
  return Array.isArray(value);
}

function textOf(value: Shared): string {
  return isMark(value) ? value.join("-") : value.key;
}
