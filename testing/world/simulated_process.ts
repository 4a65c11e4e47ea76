/**
 * The simulated process of a scheduler, worker or client: virtual time, seeded ids and a virtual network.
 * Once a role is dead, none of its timers or I/O ever completes.
 */

import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { Ids } from "../../internal/ids.ts";
import { Random } from "../../internal/random.ts";
import type { VirtualComm } from "./virtual_comm.ts";
import type { VirtualNetwork } from "./virtual_network.ts";
import { check, type World } from "./world.ts";

/** Maximum seconds by which a timer fires late. */
const LATE_MAX = 0.0005;

/** The kinds of simulated process. */
export type RoleKind = "scheduler" | "worker" | "client";

/** Identity of a role. */
export interface RoleOptions {
  /** Scheduler, worker or client. */
  readonly kind: RoleKind;
  /** A unique number for the role, starting at 1. */
  readonly number: number;
  /** Name in the event trace, such as `"w3"`. */
  readonly name: string;
  /** Address of the machine that the role runs on. */
  readonly host: string;
  /** The time on the role's clock when the simulation begins, in seconds since the epoch. */
  readonly epoch: number;
  /** Set if the role emulates another implementation, such as Python's. */
  readonly emulation?: PeerEmulation | undefined;
}

/** One process of the cluster. */
export class SimulatedProcess {
  /** Name in the event trace, such as `"w3"`. */
  readonly name: string;
  /** Scheduler, worker or client. */
  readonly kind: RoleKind;
  /** Address of the machine that the role runs on. */
  readonly host: string;
  /** The simulated clock, ID generator and network that this process uses. */
  readonly platform: Platform;
  /** Set if the role emulates another implementation, such as Python's. */
  readonly emulation: PeerEmulation | undefined;
  /** The role's ends of its open connections. */
  readonly comms: Set<VirtualComm> = new Set();
  /** Addresses on which the role listens. */
  readonly listening: Set<string> = new Set();
  readonly #world: World;
  readonly #clock: VirtualClock;
  #isDead = false;
  readonly #death: PromiseWithResolvers<undefined> = Promise.withResolvers();
  /**
   * Callbacks that became due while the process is halted, to run when it resumes; undefined if it is not
   * halted.
   */
  #due: (() => void)[] | undefined;

  /** Creates a process that has just started. */
  constructor(world: World, network: VirtualNetwork, options: RoleOptions) {
    const { kind, number, name, host, epoch, emulation } = options;
    this.emulation = emulation;
    this.kind = kind;
    this.name = name;
    this.host = host;
    this.#world = world;
    this.#clock = new VirtualClock(world, number, epoch, (run) => this.whenAwake(run));
    this.platform = {
      clock: this.#clock,
      ids: new SeededIds(world.random.below(2 ** 31)),
      network: network.of(this),
      isSimulated: true,
    };
  }

  /** Whether the role has been killed. */
  get isDead(): boolean {
    return this.#isDead;
  }

  /** Resolves when the role is killed. The role's other pending promises never settle after that. */
  get killed(): Promise<undefined> {
    return this.#death.promise;
  }

  /** Whether the role is halted. */
  get isHalted(): boolean {
    return this.#due !== undefined;
  }

  /** Halts the role, as SIGSTOP does: its machine still answers, and its timers and messages are deferred. */
  halt(): void {
    this.#due ??= [];
  }

  /** Resumes the role, and runs the deferred callbacks. */
  resume(): void {
    const due = this.#due ?? [];
    this.#due = undefined;
    for (const run of due) this.#world.schedule(0, () => this.whenAwake(run));
  }

  /** Calls `run` now, or when this role resumes; never if it dies first. */
  whenAwake(run: () => void): void {
    if (this.#isDead) return;
    if (this.#due === undefined) run();
    else this.#due.push(run);
  }

  /**
   * Kills the role. Its peers see their connections close. If `isMachineGone` is true, they are not notified,
   * and only notice by a timeout.
   */
  kill(isMachineGone: boolean): void {
    this.#isDead = true;
    this.#death.resolve(undefined);
    this.#due = undefined;
    this.#clock.stop();
    this.listening.clear();
    for (const comm of this.comms) comm.die(isMachineGone);
    this.comms.clear();
  }

  /** Checks that the role closed cleanly, with no pending timers, open connections or listeners. */
  checkEnded(): void {
    check(
      this.#clock.pending === 0,
      () => `${this.name} has ended, but ${this.#clock.pending} of its timers are still pending`,
    );
    check(this.comms.size === 0, () => {
      const peers = Array.from(this.comms, (comm) => comm.peerAddress);
      return `${this.name} has ended, but its connections to ${peers.join(", ")} are still open`;
    });
    check(
      this.listening.size === 0,
      () => `${this.name} has ended, but still listens at ${[...this.listening].join(", ")}`,
    );
  }
}

/** The virtual clock of one role. */
class VirtualClock implements Clock {
  readonly #world: World;
  readonly #role: number;
  readonly #epoch: number;
  readonly #whenAwake: (run: () => void) => void;
  readonly #timers: Set<() => void> = new Set();
  #isStopped = false;

  constructor(world: World, role: number, epoch: number, whenAwake: (run: () => void) => void) {
    this.#world = world;
    this.#role = role;
    this.#epoch = epoch;
    this.#whenAwake = whenAwake;
  }

  /** Number of pending timers. */
  get pending(): number {
    return this.#timers.size;
  }

  /** Cancels all timers, and ignores new ones. */
  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timers) cancel();
    this.#timers.clear();
  }

  now(): number {
    return this.#world.now * 1000;
  }

  time(): number {
    return this.#epoch + this.#world.now;
  }

  sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    if (signal?.aborted === true) return Promise.reject(signal.reason);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const onAbort = () => {
      cancel();
      reject(signal?.reason);
    };
    const cancel = this.timer(milliseconds, () => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    });
    signal?.addEventListener("abort", onAbort, { once: true });
    return promise;
  }

  timer(milliseconds: number, callback: () => void): () => void {
    if (this.#isStopped) return () => {};
    const late = LATE_MAX * this.#world.random.next();
    const cancelEvent = this.#world.schedule(Math.max(milliseconds, 0) / 1000 + late, () => {
      this.#whenAwake(() => {
        if (this.#timers.delete(cancel)) callback();
      });
    }, this.#role);
    const cancel = () => {
      if (this.#timers.delete(cancel)) cancelEvent();
    };
    this.#timers.add(cancel);
    return cancel;
  }

  every(milliseconds: number, callback: () => void): () => void {
    let cancel = () => {};
    const next = () => {
      cancel = this.timer(milliseconds, () => {
        next();
        callback();
      });
    };
    next();
    return () => cancel();
  }
}

/** Generates a role's ids from a seed. */
class SeededIds implements Ids {
  readonly #random: Random;

  constructor(seed: number) {
    this.#random = new Random(seed);
  }

  uuid(): string {
    const digits = () => this.#random.below(2 ** 32).toString(16).padStart(8, "0");
    const text = digits() + digits() + digits() + digits();
    return `${text.slice(0, 8)}-${text.slice(8, 12)}-4${text.slice(13, 16)}-a${text.slice(17, 20)}-${
      text.slice(20)
    }`;
  }

  token(): string {
    return this.uuid().replaceAll("-", "");
  }

  random(): number {
    return this.#random.next();
  }
}

/** Translates the messages that a simulated process sends and receives. */
export interface PeerEmulation {
  /** Returns the message to send in place of `message`; undefined drops it. */
  onSend(comm: VirtualComm, message: unknown): unknown;
  /** Returns the message that the simulated process gets in place of the received one; undefined drops it. */
  onReceive(comm: VirtualComm, message: unknown): unknown;
}
