/** A simulated cluster with a journal, whose only faults are those that a test causes. */

import { Session } from "../../../client/session/session.ts";
import { isRecord } from "../../../protocol/messages/types/field_validators.ts";
import { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import { World } from "../../../testing/world/world.ts";
import { VirtualNetwork } from "../../../testing/world/virtual_network.ts";
import { silenceLogs } from "../../../runtime/config/logging.ts";
import { RandomFaults } from "./faults.ts";
import { JournalPromises } from "./journal_checks.ts";
import { configOf, makeProfile } from "./profile.ts";
import { SCHEDULER_ADDRESS, SchedulerMember } from "./scheduler_member.ts";
import { epochOf, Parts, type Setting } from "./setting.ts";
import { Commons } from "./shared_primitives.ts";
import { VirtualDisk } from "./virtual_disk.ts";
import { Waits } from "./waits.ts";
import { WorkerMember } from "./worker_member.ts";
import { Catalogue } from "./workload.ts";

const CALM = {
  journal: 1,
  latency: 0.001,
  gatherFailures: 0,
  slowConnections: 0,
  lostEnds: 0,
  unreachable: 0,
};

/** One cluster. Time passes only while a test awaits one of its methods. */
export class ScriptedRestarts implements Disposable {
  /** Virtual time. */
  readonly world: World = new World(1);
  /** The scheduler's journal. */
  readonly disk: VirtualDisk = new VirtualDisk(this.world, 0.02);
  /** Advances time. */
  readonly waits: Waits = new Waits(this.world, () => "a step of the test");
  /** The scheduler. */
  readonly scheduler: SchedulerMember;
  readonly #setting: Setting;
  readonly #quiet: Disposable = silenceLogs("critical");
  readonly #triggers = new Map<unknown, () => void>();
  readonly #roles = new Map<Session, SimulatedProcess>();

  private constructor() {
    const { world } = this;
    const parts = new Parts();
    const profile = makeProfile(world.random, CALM);
    const faults = new RandomFaults(world, profile, parts);
    faults.observer = {
      sent: () => {},
      arrived: (_from, _to, batch) => batch.forEach((message) => this.#trigger(message)),
      asked: (_at, message) => this.#trigger(message),
    };
    const network = new VirtualNetwork(faults);
    let roles = 0;
    this.#setting = {
      ...{ world, network, profile, parts, onRecord: undefined, deaths: 0, isPeaceful: true },
      ...{ forced: new Map(), scattered: new Map(), unmade: new Set() },
      catalogue: new Catalogue(world.random, profile),
      config: configOf(profile),
      pythonConfig: configOf(profile),
      commons: new Commons(world),
      journal: new JournalPromises(world, this.disk),
      makeRole: (kind, host) => {
        const number = ++roles;
        const epoch = epochOf(world, kind);
        return new SimulatedProcess(world, network, { kind, number, name: `${kind}-${number}`, host, epoch });
      },
    };
    this.scheduler = new SchedulerMember(this.#setting, () => {});
  }

  /** Starts a scheduler. */
  static async start(): Promise<ScriptedRestarts> {
    const cluster = new ScriptedRestarts();
    await cluster.waits.during(cluster.scheduler.start());
    return cluster;
  }

  /** The tasks that workers can run. */
  get catalogue(): Catalogue {
    return this.#setting.catalogue;
  }

  /** Calls `act` once, when the next message with this operation arrives, and before it is handled. */
  before(op: string, act: () => void): void {
    this.#triggers.set(op, act);
  }

  /** Begins to connect a client. */
  async open(): Promise<Session> {
    const role = this.#setting.makeRole("client", "10.2.0.1");
    const options = { config: this.#setting.config, hasHeartbeatThread: false };
    const session = await Session.open(SCHEDULER_ADDRESS, options, role.platform);
    this.#roles.set(session, role);
    return session;
  }

  /** Kills the process of a client. */
  kill(session: Session): void {
    this.#roles.get(session)?.kill(false);
  }

  /** Starts a worker, and waits until it is in the journal. */
  async addWorker(host = "10.0.0.1"): Promise<WorkerMember> {
    const place = { host, port: 1000, name: host, runtime: "deno" } as const;
    const worker = new WorkerMember(this.#setting, { ...place, nthreads: 1, slowness: 1, onGone: () => {} });
    await this.waits.pass(0); // lets the worker schedule its first event
    await this.waits.pass(2);
    return worker;
  }

  /** Restores the log level. */
  [Symbol.dispose](): void {
    this.#quiet[Symbol.dispose]();
  }

  #trigger(message: unknown): void {
    const op = isRecord(message) ? message["op"] : undefined;
    const act = this.#triggers.get(op);
    this.#triggers.delete(op);
    act?.();
  }
}
