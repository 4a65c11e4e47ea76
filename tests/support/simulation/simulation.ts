/** One simulation run, `runSimulation(seed)`: a phase with faults, a phase without, and shutdown. */

import { setLogLevel } from "../../../runtime/config/logging.ts";
import {
  type ClientStreamMessage,
  FIRE_AND_FORGET,
} from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import { type Address, isRecord, type Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import {
  checkAgreement,
  checkHeartbeats,
  checkNothingIsLeft,
  type Cluster,
  describePending,
} from "./checks.ts";
import { Commons } from "./shared_primitives.ts";
import { type Observer, RandomFaults } from "./faults.ts";
import { Gifts } from "./scattered_values.ts";
import {
  absenceOf,
  configOf,
  makeProfile,
  type Profile,
  profileFor,
  pythonConfigOf,
  relayByLot,
} from "./profile.ts";
import { type Handle, Program } from "./program.ts";
import { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import { SchedulerMember } from "./scheduler_member.ts";
import { epochOf, Parts, type Setting } from "./setting.ts";
import type { VirtualComm } from "../../../testing/world/virtual_comm.ts";
import { VirtualNetwork } from "../../../testing/world/virtual_network.ts";
import { Waits } from "./waits.ts";
import { WorkerMember } from "./worker_member.ts";
import { Catalogue, makeAnnotations } from "./workload.ts";
import { check, SimulationFailure, World } from "../../../testing/world/world.ts";
import { JobAudit } from "./job_checks.ts";
import { JournalPromises } from "./journal_checks.ts";
import { type OutageCounts, Outages } from "./outages.ts";
import { VirtualDisk } from "./virtual_disk.ts";

/** Machines for workers; in peace each has one of each runtime, so that every restriction can be met. */
const HOSTS = 4;
/** Ports of each. */
const PORTS = 3;
/** Workers at a time, unless more are asked for. */
const WORKERS = 5;
/** Virtual seconds within which some small tasks end, if they need not wait for others. */
const LONGER_THAN_ALL = 60;
/** Lines of the record in a report. */
const LINES_SHOWN = 40;
/** Share of commits after which a new state machine is restored from the journal. */
const RESTORED_SHARE = 0.15;
/**
 * The facts that outlive all clients: events and jobs stay, and so may the lease of a dead client, with its
 * semaphore.
 */
const LASTING_FACTS = ["scheduler", "event", "semaphore", "lease", "job", "job-failures"] as const;

/** What to run. */
export interface SimulationOptions {
  /** Decides everything. */
  readonly seed: number;
  /** Things that happen before peace. Default 40. */
  readonly steps?: number | undefined;
  /** Machines, and what they run on. Default: the real ones. */
  readonly parts?: Parts;
  /** Takes the lines of a recording of all that happens to the scheduler, for `deno task replay`. */
  readonly onRecord?: ((line: string) => void) | undefined;
  /** Workers at a time. Default: a few, and not always as many. */
  readonly workers?: number | undefined;
  /** Changes to the profile that the seed makes. */
  readonly profile?: Partial<Profile>;
}

/** What a run was. */
export interface SimulationReport extends Readonly<OutageCounts> {
  /** Hash of all that happened. */
  readonly digest: string;
  /** Events that happened. */
  readonly events: number;
  /** Transitions of the scheduler, since its last start. */
  readonly transitions: number;
  /** Workers that took a relayed address. */
  readonly relayedWorkers: number;
  /** Tunnels and connections to the relay that were broken on purpose. */
  readonly relayFaults: number;
}

/** Returns the command line that repeats a run. */
export function repeatCommand({ seed, steps, workers, profile: chosen }: SimulationOptions): string {
  const profile = Object.entries(chosen ?? {}).map((pair) => pair.join("=")).join() || undefined;
  const given = { seed, runs: 1, steps, workers, profile };
  const flags = Object.entries(given).filter(([, value]) => value !== undefined);
  return `deno task simulate ${flags.map(([name, value]) => `--${name} ${value}`).join(" ")}`;
}

/**
 * Runs a seed.
 *
 * @throws {SimulationFailure} If something was wrong, with the command that shows it again and the last of
 * the record.
 */
export async function runSimulation(options: SimulationOptions): Promise<SimulationReport> {
  const simulation = new Simulation(options);
  try {
    return await simulation.run();
  } catch (cause) {
    const { seed } = options;
    const again = repeatCommand(options);
    const lines = simulation.lines.slice(-LINES_SHOWN).join("\n");
    const what = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    throw new SimulationFailure(`Seed ${seed} fails: ${what}\nAgain: ${again}\nLast events:\n${lines}`, {
      cause,
    });
  }
}

/** Keeps roles from logging, which in a run that goes as it should is about faults that were made. */
function quiet(): Disposable {
  setLogLevel("distributed", "critical");
  setLogLevel("distributed.client", "critical");
  return {
    [Symbol.dispose]: () => {
      setLogLevel("distributed", "info");
      setLogLevel("distributed.client", "warning");
    },
  };
}

/** A cluster, and what happens to it. */
export class Simulation {
  readonly #setting: Setting;
  readonly #faults: RandomFaults;
  readonly #scheduler: SchedulerMember;
  readonly #steps: number;
  readonly #size: number | undefined;
  /** Virtual seconds after which ends of links have been noticed. */
  readonly #noticed: number;
  readonly #workers: Map<Address, WorkerMember> = new Map();
  #programs: Program[] = [];
  /** Programs that close. */
  #leaving: Program[] = [];
  readonly #members: Map<SimulatedProcess, WorkerMember | Program> = new Map();
  /** Values that workers were given. */
  readonly #gifts: Gifts = new Gifts();
  readonly #jobs: JobAudit = new JobAudit();
  readonly #roles: SimulatedProcess[] = [];
  readonly #waits: Waits;
  /** Undefined without a journal. */
  readonly #outages: Outages | undefined;
  #workerCount = 0;
  #relayedWorkers = 0;
  #relayFaults = 0;

  /** A cluster that has not started. */
  constructor({ seed, steps = 40, parts = new Parts(), profile, onRecord, workers }: SimulationOptions) {
    const world = new World(seed);
    const changes = { ...relayByLot(seed), ...workers !== undefined && profileFor(workers), ...profile };
    const mixed = makeProfile(world.random, changes);
    this.#steps = steps;
    this.#size = workers;
    this.#noticed = 1.25 * mixed.silence;
    this.#faults = new RandomFaults(world, mixed, parts);
    this.#faults.observer = this.#observer();
    const network = new VirtualNetwork(this.#faults);
    const journal = mixed.journal > 0
      ? new JournalPromises(world, new VirtualDisk(world, mixed.commitSeconds))
      : undefined;
    this.#setting = {
      journal,
      world,
      network,
      catalogue: new Catalogue(world.random, mixed),
      profile: mixed,
      config: configOf(mixed),
      pythonConfig: pythonConfigOf(mixed),
      commons: new Commons(world),
      parts,
      onRecord,
      makeRole: (kind, host, emulation) => {
        const number = this.#roles.length + 1;
        const name = kind === "scheduler"
          ? "S"
          : `${emulation === undefined ? "" : "py-"}${kind[0]}${number}`;
        const role = new SimulatedProcess(world, network, {
          kind,
          number,
          name,
          host,
          epoch: epochOf(world, kind),
          emulation,
        });
        this.#roles.push(role);
        return role;
      },
      forced: new Map(),
      scattered: new Map(),
      unmade: new Set(),
      deaths: 0,
      isPeaceful: false,
    };
    this.#waits = new Waits(world, () => this.#describePending());
    this.#scheduler = new SchedulerMember(this.#setting, (address) => {
      this.#onBlamed(address);
    });
    if (journal === undefined) return;
    const [setting, scheduler, waits] = [this.#setting, this.#scheduler, this.#waits];
    const onOutage = () => this.#onOutage(journal);
    this.#outages = new Outages({ setting, disk: journal.disk, scheduler, waits, onOutage });
    journal.disk.onCommit = () => {
      if (world.random.chance(RESTORED_SHARE)) journal.checkRestores(scheduler.now);
    };
  }

  /** The record so far. */
  get lines(): readonly string[] {
    return this.#setting.world.lines;
  }

  /** Runs all of it. */
  async run(): Promise<SimulationReport> {
    const { world } = this.#setting;
    const onUnhandled = (event: PromiseRejectionEvent) => {
      event.preventDefault();
      world.fail(event.reason);
    };
    const onError = (event: ErrorEvent) => {
      event.preventDefault();
      world.fail(event.error);
    };
    globalThis.addEventListener("unhandledrejection", onUnhandled);
    globalThis.addEventListener("error", onError);
    try {
      using _quiet = quiet();
      using _bugs = this.#setting.parts.plant();
      await this.#live();
      await this.#end();
    } finally {
      globalThis.removeEventListener("unhandledrejection", onUnhandled);
      globalThis.removeEventListener("error", onError);
    }
    return {
      digest: world.digest,
      events: world.events,
      relayedWorkers: this.#relayedWorkers,
      relayFaults: this.#relayFaults,
      transitions: this.#scheduler.state.view.tasks.transitionCount,
      ...this.#outages?.counts ?? { crashes: 0, crashesInRecovery: 0, closes: 0 },
    };
  }

  async #live(): Promise<void> {
    const { world, journal } = this.#setting;
    world.note(JSON.stringify(this.#setting.profile));
    if (journal === undefined) await this.#scheduler.start();
    else await this.#waits.during(this.#scheduler.start());
    const count = this.#size ?? 2 + world.random.below(2);
    for (let i = 0; i < count; i++) this.#addWorker(i % HOSTS, Math.floor(i / HOSTS));
    // The failing dial to a relayed worker takes longer than all steps of a run.
    if (this.#faults.firewalls.size > 0) await this.#awaitStarts();
    await this.#submitFirstMap(this.#addProgram());
    if (this.#setting.profile.sharing > 0 && journal !== undefined) this.#addProgram();
    for (let step = 0; step < this.#steps; step++) {
      await this.#waits.pass(world.random.chance(0.3) ? 0 : world.delay(0.01));
      this.#act();
      this.#breakRelay();
      if (this.#outages !== undefined) await this.#outages.step();
    }
    await this.#outages?.finish();
    await this.#makePeace();
    await this.#waits.until(() => this.#isSettled());
    if (journal !== undefined) await this.#checkPromises(journal);
    for (const program of this.#programs) {
      for (const handle of program.handles) program.fetch(handle);
      program.endImpureTasks();
    }
    await this.#waits.until(() => this.#isSettled());
    const roles = [...this.#workers.values()].flatMap((one) => one.runtime === "deno" ? [one.role] : []);
    if (world.random.chance(0.3) && this.#faults.canShare(roles)) await this.#workBesideEndless();
    this.#programs[0]?.endSharing();
    await this.#waits.until(() => this.#isSettled());
    await this.#passMail();
    await this.#waits.until(() =>
      this.#workers.values().every((one) => !one.isRunning || !one.executor.isHung)
    );
    await this.#waits.untilCalm(() => {
      check(this.#isSettled(), () => `Not all stays ended: ${this.#describePending()}`);
      checkAgreement(this.#cluster());
      this.#jobs.check(this.#cluster());
    });
    checkHeartbeats(this.#cluster());
    for (const program of this.#programs) program.checkCancelled();
    for (const program of this.#programs) program.release(program.handles);
    const [outages, { pythonShare, limits }] = [this.#outages, this.#setting.profile];
    if (pythonShare === 0 && outages !== undefined && journal !== undefined) {
      if (world.random.chance(0.15)) {
        outages.plan(10); // a crash must not leave behind what was just released
        await outages.finish();
      }
      if (world.random.chance(limits)) {
        await this.#programs[0]?.runLimitedTasks({ journal, outages, waits: this.#waits });
      }
    }
    await this.#passMail();
    // What is being fetched is forgotten when the fetch ends, and a holder may not answer for a while.
    await this.#waits.until(() =>
      this.#workers.values().every((worker) => !worker.isRunning || worker.state.transferIncomingCount === 0)
    );
    await this.#waits.untilCalm(() => {
      checkNothingIsLeft(this.#cluster());
      journal?.checkOnly([...LASTING_FACTS, "client", "reply", "worker"]);
    });
  }

  /** Checks that all acknowledged work and writes have survived the outages. */
  async #checkPromises(journal: JournalPromises): Promise<void> {
    const auditor = this.#programs.find(({ isOfPython }) => !isOfPython) ?? this.#addProgram("deno");
    await this.#waits.until(() => this.#isSettled());
    auditor.auditShared();
    for (const program of this.#programs) program.endSideTasks();
    await this.#waits.until(() => this.#isSettled() && journal.unrun.length === 0);
    await this.#waits.until(() => !this.#scheduler.machine.clients.get(FIRE_AND_FORGET)?.wantsWhat.size);
  }

  /** The scheduler ends now, and will restart. */
  #onOutage(journal: JournalPromises): void {
    journal.noteOutage();
    for (const program of this.#programs) program.noteOutage();
    for (const program of [...this.#programs, ...this.#leaving.filter(({ isOpen }) => isOpen)]) {
      // Python's clients don't survive a restart, nor does a session that began while the disk was full.
      const isUnlisted = program.isOpen && journal.wasBehind && !journal.lists(program.id);
      if (!program.isOfPython && !isUnlisted) continue;
      this.#programs = this.#programs.filter((one) => one !== program);
      program.crash(false);
    }
  }

  /** Waits until the workers and programs that were just added have started. */
  async #awaitStarts(): Promise<void> {
    await this.#waits.pass(0); // lets the roles schedule their first events
    await this.#waits.until(() => this.#isSettled());
  }

  /** Gives the workers the profile's `firstMap`, if it has one. */
  async #submitFirstMap(program: Program): Promise<void> {
    const { catalogue, profile } = this.#setting;
    if (profile.firstMap === 0) return;
    await this.#awaitStarts();
    program.submit(catalogue.makeMap(profile.firstMap), {}, 1);
  }

  /** While tasks that do not end, and that nobody gives up, leave a single thread free, all others do end. */
  async #workBesideEndless(): Promise<void> {
    const { world, catalogue } = this.#setting;
    const [program] = this.#programs;
    check(program !== undefined, () => "There is no program");
    const inputs = catalogue.makeGraph([]).filter((one) => !catalogue.isDoomed(one));
    program.submit(inputs, {}, 1);
    await this.#waits.until(() => this.#isSettled());
    const occupied = this.#scheduler.machine.pool("deno").nthreads - 1;
    for (let i = 0; i < occupied; i++) program.occupy(catalogue.makeEndless(Infinity), LONGER_THAN_ALL);
    await this.#waits.pass(world.random.chance(0.5) ? 0 : 0.1);
    for (let i = 0; i < 3; i++) program.submit(catalogue.makeGraph(inputs), {}, 1);
    const until = world.now + LONGER_THAN_ALL - 1; // before the others are given up
    await this.#waits.until(() => this.#isSettled() || world.now > until);
    // A result of the free thread is of no use if nobody can fetch it.
    // And it may be lost meanwhile, to a task that was cancelled before and can't be stopped.
    const idle = this.#workers.values().filter(({ runtime, executor }) =>
      runtime === "deno" && executor.count < executor.threads
    );
    const isUseful = this.#faults.canShare(idle.map(({ role }) => role));
    check(this.#isSettled() || !isUseful, () => "Tasks waited for one that does not end");
    await this.#waits.until(() => this.#isSettled());
    program.endOccupations();
  }

  /** Everybody goes: in order, or because the scheduler dies. */
  async #end(): Promise<void> {
    const { random } = this.#setting.world;
    this.#setting.isPeaceful = false; // nobody comes back
    const { journal } = this.#setting;
    if (journal !== undefined) return await this.#endWithJournal(journal);
    if (random.chance(0.3)) return await this.#endByCrash(random.chance(0.3));
    await this.#closePrograms();
    await this.#waits.until(() => this.#scheduler.machine.clients.size === 0);
    let isClosed = false;
    this.#scheduler.close().then(() => isClosed = true, (error) => this.#setting.world.fail(error));
    await this.#waits.until(() => isClosed && this.#workers.size === 0);
    this.#scheduler.role.checkEnded();
  }

  /** Everybody leaves, and the journal forgets them; or they wait in vain for a scheduler that is dead. */
  async #endWithJournal(journal: JournalPromises): Promise<void> {
    const { random } = this.#setting.world;
    journal.isOver = random.chance(0.05);
    if (journal.isOver) return await this.#endByCrash(random.chance(0.3));
    await this.#closePrograms();
    await this.#waits.until(() => {
      for (const worker of this.#workers.values()) worker.leave(false); // one may still be starting
      return this.#workers.size === 0;
    });
    const { clients, workers } = this.#scheduler.machine;
    await this.#waits.until(() =>
      clients.values().every(({ isInternal }) => isInternal) && workers.size === 0
    );
    await this.#waits.during(this.#scheduler.close());
    this.#scheduler.role.checkEnded();
    journal.checkOnly(LASTING_FACTS);
  }

  /** Without a scheduler, workers end by themselves; programs are told, and close. */
  async #endByCrash(isMachineGone: boolean): Promise<void> {
    this.#scheduler.crash(isMachineGone);
    await this.#waits.until(() => this.#workers.size === 0 && this.#programs.every(({ isLost }) => isLost));
    await this.#closePrograms();
  }

  async #closePrograms(): Promise<void> {
    for (const program of this.#programs) this.#closeProgram(program);
    await this.#waits.until(() => this.#leaving.every((program) => program.isGone));
  }

  #cluster(): Cluster {
    return {
      scheduler: this.#scheduler,
      workers: this.#workers,
      programs: this.#programs,
      silence: this.#setting.profile.silence,
      orphans: (worker, key) => this.#isOrphan(worker, key),
    };
  }

  /**
   * Waits until the scheduler has heard all that clients of Python's said: it may still wait for a worker
   * that has to make a graph. Their heartbeats wait as well, and the second one from now on was sent later.
   */
  async #passMail(): Promise<void> {
    const waiting = this.#programs.filter(({ isOfPython }) => isOfPython)
      .map((program) => ({ program, most: program.answers + 2 }));
    await this.#waits.until(() => waiting.every(({ program, most }) => program.answers >= most));
  }

  #describePending(): string {
    const starting = [...this.#workers.values()].filter((worker) => !this.#isMember(worker));
    const others = [
      ...this.#programs.filter((program) => !program.isOpen).map(({ role }) =>
        `${role.name} is not connected`
      ),
      ...this.#leaving.filter((program) => !program.isGone).map(({ role }) => `${role.name} closes`),
      ...this.#setting.journal?.unrun.map((key) => `the acknowledged task ${key} has not run`) ?? [],
      ...starting.map(({ role }) => `${role.name} starts or leaves`),
    ];
    return [describePending(this.#scheduler, this.#programs), ...others].filter(Boolean).join("; ");
  }

  /**
   * Whether a worker is neither starting nor leaving. A retired worker runs until its next heartbeat, which
   * takes several seconds in a large cluster.
   */
  #isMember({ isRunning, address }: WorkerMember): boolean {
    return isRunning && this.#scheduler.machine.workers.has(address);
  }

  #isSettled(): boolean {
    for (const program of this.#programs) {
      program.checkConnected();
      if (!program.isOpen || program.pending > 0) return false;
      for (const { state } of program.handles) {
        if (!state.ended && !program.isDoubtful(state.key)) return false;
      }
    }
    for (const worker of this.#workers.values()) if (!this.#isMember(worker)) return false;
    return this.#leaving.every((program) => program.isGone);
  }

  #act(): void {
    const { world, profile } = this.#setting;
    const { churn, pauses, clientLosses, connectionFaults } = profile;
    const dice = world.random.next() * (1 + churn + pauses + clientLosses + connectionFaults);
    if (dice < 1) this.#actOfProgram();
    else if (dice < 1 + churn) this.#churn();
    else if (dice < 1 + churn + pauses) this.#pauseOrRetire();
    else if (dice < 1 + churn + pauses + clientLosses) this.#changePrograms();
    else this.#breakConnection();
  }

  #actOfProgram(): void {
    const { random } = this.#setting.world;
    const program = this.#programs.length === 0 ? this.#addProgram() : random.pick(this.#programs);
    if (!program.isOpen) return;
    if (random.chance(this.#setting.profile.sharing)) return program.share();
    const { impure, once } = this.#setting.profile;
    if (once > 0 && random.chance(once)) return program.actOnce();
    if (impure > 0 && random.chance(impure)) return program.actImpurely();
    if (this.#outages !== undefined && random.chance(0.3)) return this.#actWithJournal(program);
    const some = program.handles.filter(() => random.chance(0.25));
    const dice = random.next() * (1 + this.#setting.profile.cancels * 0.3);
    if (dice < 0.4 || program.handles.length === 0) this.#submit(program);
    else if (dice < 0.55) this.#submitKnown(program);
    else if (dice < 0.6) program.scatter(random.chance(0.3));
    else if (dice < 0.8) this.#release(program, some);
    else if (dice < 0.9) { for (const handle of some) program.fetch(handle); }
    else if (dice < 1) program.retry(program.handles);
    else program.cancel(some.slice(0, 2), random.chance(this.#setting.profile.forced));
  }

  /** Does something that a restart puts at a particular risk. */
  #actWithJournal(program: Program): void {
    const { random } = this.#setting.world;
    // The risk lasts for one commit, which crashes at random times would rarely meet.
    if (random.chance(2 * this.#setting.profile.crashes)) this.#outages?.plan(12);
    const dice = random.next();
    if (dice < 0.55) return program.reuseKey();
    if (dice < 0.85) return program.scatterAndUse();
    program.fireAndForget();
    if (!random.chance(0.3)) return;
    this.#closeProgram(program);
    this.#addProgram();
  }

  #submit(program: Program): void {
    const { world, catalogue, profile } = this.#setting;
    if (world.random.chance(profile.endless)) {
      const seconds = world.random.chance(0.5) ? Infinity : 5 + 10 * world.random.next();
      return program.occupy(catalogue.makeEndless(seconds), world.delay(0.5));
    }
    const inputs = program.handles.map((handle) => handle.definition);
    const graph = catalogue.makeGraph(inputs);
    const isWhole = world.random.chance(0.6);
    const asked = graph
      .filter((one, i) => isWhole || i === graph.length - 1 || one.dependencies.length > 1)
      .filter((one) => program.canSubmit(one));
    world.note(`${program.role.name} submits ${asked.map((one) => `${one.key}:${one.kind}`).join(" ")}`);
    program.submit(asked, makeAnnotations(world.random, HOSTS), 0.2);
  }

  /** Lets futures go; now and then it asks for the same tasks at once. */
  #release(program: Program, handles: readonly Handle[]): void {
    const { random } = this.#setting.world;
    program.release(handles);
    if (!random.chance(0.3)) return;
    const again = new Set(handles.map((handle) => handle.definition));
    program.submit([...again].filter((one) => program.canSubmit(one)), makeAnnotations(random, HOSTS), 0.2);
  }

  #submitKnown(program: Program): void {
    const { world, catalogue } = this.#setting;
    const definition = catalogue.pick();
    if (definition === undefined) return;
    if (definition.kind === "data" && !this.#scheduler.machine.tasks.has(definition.key)) return;
    if (!program.canAsk(definition)) return;
    if (!program.canSubmit(definition) || world.random.chance(0.2)) {
      world.note(`${program.role.name} desires ${definition.key}`);
      return program.desire(definition);
    }
    world.note(`${program.role.name} submits again ${definition.key}`);
    program.submit([definition], makeAnnotations(world.random, HOSTS), 0.2);
  }

  #churn(): void {
    const { world } = this.#setting;
    const workers = [...this.#workers.values()];
    const dice = world.random.next();
    if (workers.length === 0 || dice < 0.5) {
      if (workers.length < Math.max(WORKERS, this.#size ?? 0)) this.#addWorker(world.random.below(HOSTS));
      return;
    }
    const worker = world.random.pick(workers);
    if (dice < 0.7) this.#trouble(worker, () => worker.crash(world.random.chance(0.2)));
    // A worker that closes while it rejoins can't say goodbye.
    else if (this.#outages !== undefined && !worker.hasStream) {
      this.#trouble(worker, () => worker.leave(false));
    } else worker.leave(world.random.chance(0.4));
  }

  #breakConnection(): void {
    const { random } = this.#setting.world;
    if (this.#workers.size === 0) return;
    const worker = random.pick([...this.#workers.values()]);
    this.#trouble(worker, () => worker.breakConnection(random.chance(0.3)));
  }

  /** Breaks a tunnel, or a caller's connection to the relay. That is no reason to lose a worker. */
  #breakRelay(): void {
    const { world: { random }, profile } = this.#setting;
    if (profile.relayed === 0 || !random.chance(profile.relayFaults)) return;
    const carriers = [...this.#scheduler.role.comms].filter(({ isCarrier }) => isCarrier);
    if (carriers.length === 0) return;
    this.#relayFaults++;
    if (random.chance(0.3)) random.pick(carriers).goMute();
    else random.pick(carriers).cut();
  }

  /** Whatever is done to a worker may end it in a way that the scheduler does not expect. */
  #trouble(worker: WorkerMember, what: () => void): void {
    worker.isTroubled = true;
    this.#setting.deaths++;
    what();
  }

  #pauseOrRetire(): void {
    const { random } = this.#setting.world;
    if (this.#workers.size === 0) return;
    const worker = random.pick([...this.#workers.values()]);
    const [program] = this.#programs;
    if (!random.chance(0.3)) worker.order(worker.isPaused ? "running" : "paused");
    else if (program?.isOpen === true) program.retireWorker(worker.address, random.chance(0.7));
  }

  #changePrograms(): void {
    const { random } = this.#setting.world;
    if (this.#programs.length === 0 || (this.#programs.length < 3 && random.chance(0.7))) {
      this.#addProgram();
      return;
    }
    const program = random.pick(this.#programs);
    if (!program.isOpen) return;
    const dice = random.next();
    if (dice < 0.2) program.crash(random.chance(0.3));
    else if (dice < 0.5) {
      program.breakConnections(random.chance(0.3));
      if (!program.isOfPython && random.chance(0.8)) return; // it comes back
    }
    this.#closeProgram(program, dice < 0.5 ? this.#noticed : 0);
  }

  #closeProgram(program: Program, seconds = 0): void {
    this.#programs = this.#programs.filter((one) => one !== program);
    this.#leaving.push(program);
    this.#setting.world.schedule(seconds, () => program.close());
  }

  #addProgram(runtime = this.#anyRuntime()): Program {
    const host = `10.2.0.${this.#roles.length}`;
    const program = new Program(this.#setting, this.#scheduler, host, runtime);
    this.#members.set(program.role, program);
    this.#programs.push(program);
    return program;
  }

  #anyRuntime(): Runtime {
    const { world, profile } = this.#setting;
    return world.random.chance(profile.pythonShare) ? "python" : "deno";
  }

  #addWorker(
    host: number,
    place = this.#setting.world.random.below(PORTS),
    runtime = this.#anyRuntime(),
  ): void {
    const { world, profile: { relayed }, isPeaceful } = this.#setting;
    const port = isPeaceful ? 2000 + this.#workerCount : 1000 + place;
    const address = `tcp://10.0.0.${host}:${port}` as Address;
    // News of a value that a worker was given may arrive when another one has its address: not made up here.
    if (this.#workers.has(address) || this.#gifts.hasWorker(address)) return;
    this.#workerCount++;
    // Those that join in peace must meet the restrictions to their hosts, which a relayed address does not.
    const isRelayed = relayed > 0 && runtime === "deno" && !isPeaceful && world.random.chance(relayed);
    const member = new WorkerMember(this.#setting, {
      host: `10.0.0.${host}`,
      port,
      runtime,
      name: !isRelayed && world.random.chance(0.5) ? address : `worker-${this.#workerCount}`,
      nthreads: 1 + world.random.below(3),
      slowness: world.random.chance(0.2) ? 20 : 1,
      isRelayed,
      onRelayed: (moved, before) => {
        this.#relayedWorkers++;
        if (this.#workers.get(before) !== moved) return;
        this.#workers.delete(before);
        this.#workers.set(moved.address, moved);
      },
      onGone: (gone) => {
        if (this.#workers.get(gone.address) === gone) this.#workers.delete(gone.address);
        if (!this.#setting.isPeaceful) return;
        // Somebody takes its place, unless the run ends meanwhile.
        world.schedule(1, () => {
          if (this.#setting.isPeaceful) this.#addWorker(host, 0, runtime);
        });
      },
    });
    if (isRelayed) {
      this.#faults.firewalls.set(member.role, world.random.pick(["is refused", "is not answered"]));
    }
    this.#workers.set(address, member);
    this.#members.set(member.role, member);
  }

  #onBlamed(address: Address): void {
    this.#setting.world.note(`S takes ${address} for dead`);
    const there = [...this.#members.values()].filter((one) =>
      one instanceof WorkerMember && one.wasMember && one.address === address
    ) as WorkerMember[];
    const last = there.at(-1);
    // One that died while it registered can become a member after the next one at its address has left.
    const blamed = last?.isTroubled === true ? last : there.find((one) => one.diedEarly && !one.isBlamed);
    if (blamed !== undefined) blamed.isBlamed = true;
    const isRight = last === undefined || blamed !== undefined;
    const what = () => `S takes ${address} for dead, and nothing happened to it`;
    this.#setting.world.whenQuiet(() => check(isRight, what));
  }

  /**
   * Whether a worker may keep a value that the scheduler was never told of: who gave it did not know that it
   * did.
   */
  #isOrphan(worker: Address, key: Key): boolean {
    const owner = this.#setting.scattered.get(key);
    if (owner === undefined) return false;
    if (!this.#programs.some(({ id }) => id === owner)) return true;
    return this.#gifts.isUnknown(worker, key);
  }

  #observer(): Observer {
    return {
      sent: (from, _to, batch) => {
        const member = this.#members.get(from);
        if (!(member instanceof Program)) return;
        member.onSent(batch as readonly ClientStreamMessage[]);
        this.#jobs.noteSent(member, batch as readonly ClientStreamMessage[]);
      },
      arrived: (from, to, batch) => {
        const member = this.#members.get(to);
        if (member instanceof Program) return member.onReports(batch as readonly ClientReport[]);
        const sender = this.#members.get(from);
        if (sender instanceof WorkerMember) {
          this.#scheduler.checkRuns(sender.address, batch as readonly WorkerStreamMessage[]);
          this.#jobs.noteReports(batch as readonly WorkerStreamMessage[]);
          this.#scheduler.checkTheft(sender.address, batch as readonly WorkerStreamMessage[]);
        }
      },
      asked: (at, message) => this.#onAsked(at, message),
    };
  }

  #onAsked(at: VirtualComm, message: unknown): void {
    const request = isRecord(message) ? message : {};
    const { op, data } = request as { op?: unknown; data?: unknown };
    if (op !== "update_data" && op !== "scatter") return this.#gifts.answered(at);
    const keys = Object.keys(isRecord(data) ? data : {}) as Key[];
    const asker = this.#members.get(at.peerRole);
    if (asker instanceof Program) {
      for (const key of keys) this.#setting.scattered.set(key, asker.id);
      asker.onScatter(keys);
    }
    const member = this.#members.get(at.role);
    if (!(member instanceof WorkerMember)) return;
    this.#gifts.add(member, keys, at);
    for (const key of keys) member.everHeld.add(key); // a closing worker's state machine does not see them
  }

  /** What made workers pause is over. */
  #endPauses(): void {
    if (!this.#setting.isPeaceful) return;
    for (const worker of this.#workers.values()) {
      const { status } = this.#scheduler.machine.workers.get(worker.address) ?? {};
      if (worker.isRunning && status === "paused") worker.order("running");
    }
    this.#setting.world.schedule(0.5, () => this.#endPauses());
  }

  /** Whether links that were cut have ended, so that addresses are free, and nobody who left is expected. */
  #hasNoticed(): boolean {
    if (this.#scheduler.machine.features.disconnectedClients.size > 0) return false;
    if (!this.#leaving.every((program) => program.isGone)) return false;
    return this.#roles.every((role) => role.isDead || role.comms.values().every((comm) => !comm.isBroken));
  }

  /** No more faults, and somebody on every machine. */
  async #makePeace(): Promise<void> {
    const until = this.#setting.world.now + 2 * this.#noticed + absenceOf(this.#setting.profile);
    while (!this.#hasNoticed() && this.#setting.world.now < until) await this.#waits.pass(0.1);
    this.#setting.isPeaceful = this.#faults.isPeaceful = true;
    this.#setting.world.note("peace");
    for (const program of this.#programs) program.endOccupations();
    this.#endPauses();
    const runtimes = this.#setting.profile.pythonShare > 0 ? ["deno", "python"] as const : ["deno"] as const;
    for (let host = 0; host < HOSTS; host++) {
      for (const runtime of runtimes) {
        const isThere = () => [...this.#workers.values()].some((one) => one.isAt(`10.0.0.${host}`, runtime));
        for (let tries = 0; tries < 10 && !isThere(); tries++) this.#addWorker(host, 0, runtime);
      }
    }
    // A program fails to start if the scheduler ends during its registration.
    this.#programs = this.#programs.filter(({ isGone }) => !isGone);
    if (this.#programs.length === 0) this.#addProgram();
    await this.#waits.until(() => this.#programs.some(({ isOpen }) => isOpen));
    this.#programs.find(({ isOpen }) => isOpen)?.endWaits();
  }
}
