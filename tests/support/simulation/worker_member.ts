/**
 * A worker of a simulated cluster: the real one on a virtual platform with virtual threads, and the faults
 * that can hit it.
 */

import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import { MemoryStore } from "../../../worker/memory/memory_store.ts";
import type { WorkerState } from "../../../worker/state/worker_state.ts";
import { WorkerCredentials } from "../../../worker/driver/worker_credentials.ts";
import { WorkerShell } from "../../../worker/worker_shell.ts";
import { startWorkerShell } from "../../../worker/startup.ts";
import { PythonWorkerEmulation } from "./python/python_worker.ts";
import type { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import { SCHEDULER_ADDRESS } from "./scheduler_member.ts";
import type { Setting } from "./setting.ts";
import { VirtualExecutor } from "./virtual_executor.ts";
import { check } from "../../../testing/world/world.ts";
import { OUTAGE_SECONDS } from "./profile.ts";

/** How a worker is made. */
export interface WorkerMemberOptions {
  /** Its machine. */
  readonly host: string;
  /** Whose tasks it runs. */
  readonly runtime: Runtime;
  /** Where it listens there. */
  readonly port: number;
  /** Unique in the cluster, if it is taken. */
  readonly name: string;
  /** Threads. */
  readonly nthreads: number;
  /** How many times slower than others it is. */
  readonly slowness: number;
  /** Whether it is behind a firewall. Default: false. */
  readonly isRelayed?: boolean;
  /** It has taken a relayed address in place of `before`. */
  readonly onRelayed?: (member: WorkerMember, before: Address) => void;
  /** It can't be reached any more. */
  readonly onGone: (member: WorkerMember) => void;
}

/** One worker, from its start to its end. */
export class WorkerMember {
  /** Contact address. It changes once if the scheduler can't dial it. */
  address: Address;
  /** What it runs on. */
  readonly role: SimulatedProcess;
  /** Results. */
  readonly store: MemoryStore = new MemoryStore();
  /** Keys of all results that it ever stored. */
  readonly everHeld: Set<Key> = new Set();
  /** Whether the network, or its machine, did something to it. */
  isTroubled = false;
  /** Whether the scheduler took it for dead. */
  isBlamed = false;
  /** Whether it was told to pause. */
  isPaused = false;
  readonly #setting: Setting;
  readonly #options: WorkerMemberOptions;
  #state: WorkerState | undefined;
  #executor: VirtualExecutor | undefined;
  #worker: WorkerShell | undefined;
  #isGone = false;
  #isLeaving = false;

  /** Starts. */
  constructor(setting: Setting, options: WorkerMemberOptions) {
    this.#setting = setting;
    this.#options = options;
    this.address = `tcp://${options.host}:${options.port}` as Address;
    const emulation = options.runtime === "python"
      ? new PythonWorkerEmulation(setting, (key) => this.#state?.stateOf(key))
      : undefined;
    this.role = setting.makeRole("worker", options.host, emulation);
    const { nthreads, runtime } = options;
    setting.world.note(
      `${this.role.name} starts at ${this.address} with ${nthreads} threads, for ${runtime}`,
    );
    setting.journal?.holders.push(this);
    this.#start().catch((error) => setting.world.fail(error));
  }

  /** Whose tasks it runs. */
  get runtime(): Runtime {
    return this.#options.runtime;
  }

  /** Whether it is one of this runtime that is known by the address of this machine. */
  isAt(host: string, runtime: Runtime): boolean {
    return this.#options.host === host && this.runtime === runtime && this.#options.isRelayed !== true;
  }

  /** Whether the scheduler may have known it. */
  get wasMember(): boolean {
    return this.#worker !== undefined || this.isTroubled;
  }

  /** Whether it died before it knew that it was registered. */
  get diedEarly(): boolean {
    return this.#worker === undefined && this.isTroubled;
  }

  /** Whether it has registered, and does not leave. */
  get isRunning(): boolean {
    return this.#worker !== undefined && !this.#isGone && !this.#isLeaving;
  }

  /** Whether it has left, or something was done to it that may remove it from the cluster. */
  get mayBeLost(): boolean {
    return this.#isGone || this.#isExcused;
  }

  /** Whether a scheduler that has a journal may give it up. */
  get #isExcused(): boolean {
    const { journal } = this.#setting;
    return this.isTroubled || this.#isLeaving || this.runtime === "python" ||
      journal?.retired.has(this.address) === true;
  }

  /** Whether the running scheduler has sent it messages on a connection that still works. */
  get hasStream(): boolean {
    return this.role.comms.values().some(({ isStream, isBroken, peerRole }) =>
      isStream && !isBroken && peerRole.kind === "scheduler"
    );
  }

  /** The machine. */
  get state(): WorkerState {
    check(this.#state !== undefined, () => `${this.role.name} has no machine yet`);
    return this.#state;
  }

  /** The threads. */
  get executor(): VirtualExecutor {
    check(this.#executor !== undefined, () => `${this.role.name} has no threads yet`);
    return this.#executor;
  }

  async #start(): Promise<void> {
    const { world, journal } = this.#setting;
    const { host, port, name, nthreads, slowness, runtime } = this.#options;
    const config = runtime === "python" ? this.#setting.pythonConfig : this.#setting.config;
    const { role } = this;
    try {
      const options = { host, port, name, nthreads, protocol: "tcp", config } as const;
      this.#worker = await startWorkerShell(
        SCHEDULER_ADDRESS,
        options,
        await WorkerCredentials.load(options), // without TLS, there is nothing to close
        {
          platform: role.platform,
          rejoinTimeout: OUTAGE_SECONDS * 1000,
          makeStore: () => this.store,
          makeState: (options) => this.#makeState(options),
          startExecutor: (options) => {
            this.#executor = new VirtualExecutor(this.#setting, role, slowness, options);
            return this.#executor.start();
          },
          usage: () => ({ memory: 0, cpuSeconds: 0 }),
        },
      );
    } catch (error) {
      world.note(`${role.name} does not start: ${String(error)}`);
      return this.#end();
    }
    world.note(`${role.name} is a member`);
    const joined = world.now;
    await this.#worker.finished.catch((error) => {
      if (journal?.isOver !== true) throw error;
    });
    const { lost } = this.#worker.scheduler;
    const isListed = journal !== undefined && !journal.mayHaveMissed(joined) && !this.#isExcused;
    check(lost === undefined || !isListed, () => `${role.name} can't rejoin: ${lost?.message}`);
    this.#end();
  }

  #makeState(options: ConstructorParameters<typeof WorkerState>[0]): WorkerState {
    const { parts, profile, world } = this.#setting;
    const before = this.address;
    this.address = options.address;
    if (this.address !== before) this.#options.onRelayed?.(this, before);
    const state = parts.makeWorker({
      ...options,
      validate: true,
      transferIncomingBytesLimit: profile.transferIncomingBytesLimit,
      transitionCounterMax: 1_000_000,
      ...this.runtime === "python" && { cancelGrace: Infinity }, // it can't replace threads
    });
    const handle = state.handle.bind(state);
    state.handle = (stimuli, now) => {
      world.whenQuiet(() => this.#checkStore());
      return handle(stimuli, now);
    };
    this.#state = state;
    return state;
  }

  #end(): void {
    this.#gone("ended");
    this.#setting.world.whenQuiet(() => this.role.checkEnded());
  }

  #gone(how: string): void {
    if (this.#isGone) return;
    this.#isGone = true;
    this.#setting.world.note(`${this.role.name} ${how}`);
    this.#options.onGone(this);
  }

  /** Dies, with all it holds; with its machine, nobody is told. */
  crash(isMachineGone: boolean): void {
    this.isTroubled = true;
    this.#setting.network.drop(this.role, isMachineGone);
    this.role.kill(isMachineGone);
    this.#gone(isMachineGone ? "dies with its machine" : "dies");
  }

  /** One of its links breaks, or goes dead without anybody being told. */
  breakConnection(isMute: boolean): void {
    const { random } = this.#setting.world;
    if (this.role.comms.size === 0) return;
    const comm = random.pick([...this.role.comms]);
    this.isTroubled = true;
    if (isMute) comm.goMute();
    else comm.cut();
  }

  /** Ends as its operator wants; gracefully: others take its results first. */
  leave(isGraceful: boolean): void {
    const worker = this.#worker;
    if (worker === undefined || !this.isRunning) return;
    this.#isLeaving = true;
    this.#setting.world.note(`${this.role.name} leaves${isGraceful ? " gracefully" : ""}`);
    const ends = isGraceful ? WorkerShell.closeGracefully([worker]) : worker.close();
    ends.catch((error) => this.#setting.world.fail(error));
  }

  /** The scheduler, as it seems, tells it to begin nothing new, or to go on. */
  order(status: "paused" | "running"): void {
    const stream = [...this.role.comms].find((comm) => comm.isStream && comm.peerRole.kind === "scheduler");
    if (stream === undefined) return;
    this.isPaused = status === "paused";
    const command = { op: "worker-status-change", status, stimulus_id: "ordered" };
    stream.other.write([command]).catch(() => {});
  }

  #checkStore(): void {
    if (this.#isGone) return;
    let count = 0;
    for (const [key] of this.state.data()) {
      count++;
      this.everHeld.add(key);
      check(this.store.has(key), () => {
        return `${this.address} takes "${key}" for stored, and it is not`;
      });
    }
    check(count === this.store.size, () => {
      const extra = [...this.store.keys()].filter((key) => this.state.stateOf(key) !== "memory");
      return `${this.address} stores ${extra.join(", ")} and does not know`;
    });
  }
}
