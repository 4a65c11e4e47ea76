/** Kills, closes and restarts a simulated scheduler that has a journal, and fills its disk. */

import { messageOf } from "../../../internal/errors.ts";
import type { SchedulerMember } from "./scheduler_member.ts";
import type { Setting } from "./setting.ts";
import { DISK_FULL, type VirtualDisk } from "./virtual_disk.ts";
import type { Waits } from "./waits.ts";

/** Chance that the scheduler ends again soon after its start. */
const RELAPSES = 0.3;
/** Longest virtual seconds for which programs pause while the cluster recovers. */
const RECOVERY_PAUSE = 5;

/** How often the scheduler of a run has ended. */
export interface OutageCounts {
  /** Deaths of the process or of its machine. */
  crashes: number;
  /** The crashes before the scheduler listened, or before all its clients and workers were back. */
  crashesInRecovery: number;
  /** Graceful closes that a restart followed. */
  closes: number;
}

/** What {@linkcode Outages} acts on. */
export interface OutageParts {
  /** The run. */
  readonly setting: Setting;
  /** The scheduler's journal. */
  readonly disk: VirtualDisk;
  /** The scheduler. */
  readonly scheduler: SchedulerMember;
  /** Advances time. */
  readonly waits: Waits;
  /** Called just before the scheduler ends. */
  readonly onOutage: () => void;
}

/** The outages of one run. */
export class Outages {
  /** Totals so far. */
  readonly counts: OutageCounts = { crashes: 0, crashesInRecovery: 0, closes: 0 };
  readonly #parts: OutageParts;
  #status: "starting" | "running" | "closing" | "down" = "running";
  #isPlanned = false;

  /** The scheduler must be running. */
  constructor(parts: OutageParts) {
    this.#parts = parts;
  }

  /** Whether the scheduler runs, and waits for no client or worker. */
  get isRecovered(): boolean {
    if (this.#status !== "running") return false;
    const { features: { disconnectedClients }, workers } = this.#parts.scheduler.machine;
    return disconnectedClients.size === 0 && workers.values().every(({ backlog }) => backlog === null);
  }

  /** Causes faults, and lets time pass, between two actions of the programs. */
  async step(): Promise<void> {
    const { setting: { world, profile }, disk, waits } = this.#parts;
    const { random } = world;
    if (random.chance(profile.diskFaults)) disk.fill(world.delay(0.1));
    if (random.chance(profile.crashes)) this.plan();
    // Actions are milliseconds apart. Without pauses, all of them would precede one commit or one recovery.
    if (random.chance(0.08)) await waits.pass(random.pick([0.25, 0.25, 1.2]));
    if (this.isRecovered || !random.chance(0.3)) return;
    const until = world.now + RECOVERY_PAUSE * random.next();
    await waits.until(() => this.isRecovered || world.now > until);
  }

  /** Ends the scheduler after a random number of events, at most `events`, and restarts it. */
  plan(events = 40): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    const { world } = this.#parts.setting;
    let left = world.random.below(events);
    const count = () => {
      if (this.#status === "down" || left-- > 0) {
        const cancel = world.schedule(1, () => {}); // an empty cluster has no events of its own
        world.whenQuiet(() => {
          cancel();
          count();
        });
      } else world.schedule(0, () => this.#status === "down" ? count() : this.#strike());
    };
    count();
  }

  /** Waits until the scheduler has crashed at least once, the last outage is over, and the disk has room. */
  async finish(): Promise<void> {
    const { disk, waits } = this.#parts;
    do {
      if (this.counts.crashes === 0) this.plan();
      await waits.until(() => !this.#isPlanned && this.isRecovered && !disk.isFull);
    } while (this.counts.crashes === 0);
    await waits.until(() => this.#parts.scheduler.machine.journal?.refusal === undefined);
  }

  #strike(): void {
    const { setting: { world }, scheduler, onOutage } = this.#parts;
    this.#isPlanned = false;
    onOutage();
    if (this.#status === "running" && world.random.chance(0.15)) return this.#close();
    this.counts.crashes++;
    if (!this.isRecovered && this.#status !== "closing") this.counts.crashesInRecovery++;
    scheduler.crash(world.random.chance(0.15));
    this.#restartLater();
  }

  #close(): void {
    const { setting: { world }, scheduler } = this.#parts;
    const { role } = scheduler;
    this.#status = "closing";
    world.note("S closes");
    if (world.random.chance(0.2)) this.plan(6);
    scheduler.close().then(() => {
      if (role.isDead) return;
      this.counts.closes++;
      world.whenQuiet(() => role.checkEnded());
      this.#restartLater();
    }, (error) => world.fail(error));
  }

  #restartLater(): void {
    const { world } = this.#parts.setting;
    this.#status = "down";
    world.schedule(world.delay(world.random.pick([0.005, 0.1])), () => this.#restart());
  }

  #restart(): void {
    const { setting: { world }, scheduler } = this.#parts;
    this.#status = "starting";
    const started = scheduler.restart();
    const { role } = scheduler;
    if (world.random.chance(RELAPSES)) this.plan(world.random.pick([8, 60]));
    started.then(() => {
      if (role.isDead) return;
      world.note("S listens");
      this.#status = "running";
    }, (error) => {
      if (!messageOf(error).includes(DISK_FULL)) world.fail(error);
      else if (!role.isDead) this.#restartLater();
    });
  }
}
