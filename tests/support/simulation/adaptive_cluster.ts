/**
 * An adaptive cluster in virtual time, with the real scheduler, workers, client and cluster. No faults are
 * injected.
 */

import { silenceLogs } from "../../../runtime/config/logging.ts";
import type { AdaptOptions } from "../../../launcher/adaptive.ts";
import { ClusterLifecycle } from "../../../launcher/cluster_lifecycle.ts";
import type { ClusterRole, StartWorker } from "../../../launcher/spec.ts";
import type { Address } from "../../../protocol/messages/types/field_validators.ts";
import { Commons } from "./shared_primitives.ts";
import { RandomFaults } from "./faults.ts";
import { configOf, makeProfile, type Profile } from "./profile.ts";
import { Program } from "./program.ts";
import { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import { SCHEDULER_ADDRESS, SchedulerMember } from "./scheduler_member.ts";
import { epochOf, Parts, type Setting } from "./setting.ts";
import { VirtualNetwork } from "../../../testing/world/virtual_network.ts";
import { WorkerMember } from "./worker_member.ts";
import { Catalogue } from "./workload.ts";
import { check, World } from "../../../testing/world/world.ts";

/** Nothing goes wrong. */
const CALM: Partial<Profile> = {
  failureShare: 0,
  gatherFailures: 0,
  slowConnections: 0,
  lostEnds: 0,
  allowedFailures: 1000,
  unreachable: 0,
  pythonShare: 0,
  silence: 30,
};

/** Virtual seconds within which what is waited for has to happen. */
const PATIENCE = 300;

/** A cluster of workers with one thread each, and a program that uses it. */
export class AdaptiveCluster implements AsyncDisposable {
  /** Number of workers that were started. */
  started = 0;
  /** Number of workers that were closed. */
  closed = 0;
  /** Highest number of workers at a time. */
  most = 0;
  /** Seconds from a worker's registration to the end of its start. */
  lag = 0;
  readonly #setting: Setting;
  readonly #scheduler: SchedulerMember;
  readonly #role: SimulatedProcess;
  readonly #running: Set<WorkerMember> = new Set();
  readonly #dead: Set<Address> = new Set();
  readonly #quiet: Disposable = silenceLogs("critical");
  #program: Program | undefined;
  #cluster: ClusterLifecycle | undefined;

  private constructor(seed: number) {
    const world = new World(seed);
    const parts = new Parts();
    const profile = makeProfile(world.random, CALM);
    const faults = new RandomFaults(world, profile, parts);
    const network = new VirtualNetwork(faults);
    let roles = 0;
    this.#setting = {
      world,
      network,
      catalogue: new Catalogue(world.random, profile),
      profile,
      config: configOf(profile),
      pythonConfig: configOf(profile),
      commons: new Commons(world),
      parts,
      onRecord: undefined,
      makeRole: (kind, host) => {
        const number = ++roles;
        const epoch = epochOf(world, kind);
        return new SimulatedProcess(world, network, { kind, number, name: `${kind}-${number}`, host, epoch });
      },
      forced: new Map(),
      scattered: new Map(),
      unmade: new Set(),
      deaths: 0,
      isPeaceful: true,
    };
    this.#scheduler = new SchedulerMember(this.#setting, (address) => {
      if (!this.#dead.has(address)) world.fail(new Error(`The scheduler takes ${address} for dead`));
    });
    this.#role = this.#setting.makeRole("client", "10.3.0.1");
  }

  /** Starts a cluster without workers, which adapts itself. */
  static async start(seed: number, options: AdaptOptions): Promise<AdaptiveCluster> {
    const made = new AdaptiveCluster(seed);
    await made.#start(options);
    return made;
  }

  async #start(options: AdaptOptions): Promise<void> {
    await this.#scheduler.start();
    this.#program = new Program(this.#setting, this.#scheduler, "10.2.0.1", "deno");
    const scheduler: ClusterRole = {
      address: SCHEDULER_ADDRESS,
      finished: new Promise(() => {}),
      close: () => this.#scheduler.close(),
    };
    this.#cluster = await this.#during(
      ClusterLifecycle.start(
        {
          name: "AdaptiveCluster",
          scheduler: () => Promise.resolve(scheduler),
          worker: this.#startWorker,
          workers: {},
          nWorkers: 0,
          maximum: Infinity,
          security: undefined,
          config: this.#setting.config,
          platform: this.#role.platform,
        },
        {},
      ),
    );
    this.#cluster.adapt(options);
    await this.until(() => this.#program?.isOpen === true);
  }

  readonly #startWorker: StartWorker = async (_scheduler, { name, signal }) => {
    const gone = Promise.withResolvers<void>();
    const port = 2000 + ++this.started;
    const { clock } = this.#role.platform;
    await clock.sleep(1000 * this.#setting.world.random.next()); // a process needs its time
    const member = new WorkerMember(this.#setting, {
      host: "10.0.0.1",
      port,
      runtime: "deno",
      name,
      nthreads: 1,
      slowness: 1,
      onGone: () => {
        this.#running.delete(member);
        gone.resolve();
      },
    });
    while (!member.isRunning) await clock.sleep(10);
    this.#running.add(member);
    this.most = Math.max(this.most, this.size + 1);
    if (this.lag > 0) await clock.sleep(1000 * this.lag, signal).catch(() => {}); // it is closed below
    const close = async () => {
      this.closed++;
      member.leave(false);
      await gone.promise;
    };
    if (signal.aborted) await close();
    signal.throwIfAborted();
    return { address: member.address, finished: gone.promise, close };
  };

  /** Number of workers. */
  get size(): number {
    return this.#cluster?.workers.size ?? 0;
  }

  /** Has a worker die. */
  crash(): void {
    const [member] = this.#running;
    if (member === undefined) return;
    this.#dead.add(member.address);
    member.crash(false);
  }

  /** Submits tasks that take about that many seconds each. */
  submit(count: number, seconds: number): void {
    const tasks = Array.from({ length: count }, () => this.#setting.catalogue.makeEndless(seconds));
    this.#program?.submit(tasks, {}, 1);
  }

  /** Whether all tasks have ended. */
  get isDone(): boolean {
    return this.#program?.handles.every(({ state }) => state.ended) ?? false;
  }

  /** Fetches the results of all tasks, and checks them. */
  async fetchAll(): Promise<void> {
    const program = this.#program;
    for (const handle of program?.handles ?? []) {
      check(handle.state.status === "finished", () => `"${handle.state.key}" is ${handle.state.status}`);
      program?.fetch(handle);
    }
    await this.until(() => program?.pending === 0);
  }

  /** Wants no result any more. */
  release(): void {
    this.#program?.release(this.#program.handles);
  }

  /** Lets virtual time pass. */
  async pass(seconds: number): Promise<void> {
    const until = this.#setting.world.now + seconds;
    await this.until(() => this.#setting.world.now >= until);
  }

  /** Lets virtual time pass until something holds. */
  async until(holds: () => boolean): Promise<void> {
    const { world } = this.#setting;
    const end = world.now + PATIENCE;
    while (!holds()) {
      check(world.now < end && await world.step(), () => {
        return `It does not come to an end, with ${this.size} workers:\n${world.lines.slice(-20).join("\n")}`;
      });
    }
  }

  async #during<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = () => void (isSettled = true);
    promise.then(settled, settled);
    const { world } = this.#setting;
    await this.until(() => {
      if (!isSettled) world.schedule(0.001, () => {}); // it may wait for no event
      return isSettled;
    });
    return await promise;
  }

  /** Closes everything, and checks that nothing is left of the cluster. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#program?.close();
    await this.until(() => this.#program?.isGone !== false);
    if (this.#cluster !== undefined) await this.#during(this.#cluster.close());
    this.#role.checkEnded();
    this.#quiet[Symbol.dispose]();
  }
}
