/**
 * Creates the built-in features of the state machine. To add one, give it a folder here, and pass it to
 * `#add` below. If the core must call it, also declare its hooks in `model/feature_hooks.ts`.
 */

import { assert } from "../../../internal/assert.ts";
import { RequestError } from "../model/extension_requests.ts";
import type { Check, Feature, FeatureHooks } from "../model/feature_hooks.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { settle } from "../transitions/transitions.ts";
import { ChangedResults } from "./changed_results/changed_results.ts";
import { DisconnectedClients } from "./disconnected_clients/disconnected_clients.ts";
import { FairShare } from "./fair_share/fair_share.ts";
import { HoldBack } from "./hold_back/hold_back.ts";
import { Jobs } from "./jobs/jobs.ts";
import { JournalHandler } from "./journal/journal_handler.ts";
import { Limiters } from "./limits/limiters.ts";
import { PythonRefusal } from "./python_refusal/python_refusal.ts";
import { DirectCopies } from "./reachability/direct_copies.ts";
import { Reachability } from "./reachability/reachability.ts";
import { Retirements } from "./retirement/retirements.ts";
import { Retries } from "./retries/retries.ts";
import { StallWarnings } from "./stalls/stall_warnings.ts";
import { WorkStealing } from "./stealing/work_stealing.ts";
import { TaskMemory } from "./task_memory/task_memory.ts";
import { IdleTimeout } from "./timeouts/idle_timeout.ts";
import { WorkerTtl } from "./timeouts/worker_ttl.ts";
import { WorkerWaits } from "./timeouts/worker_waits.ts";

/** Options of the features; the names follow Dask's configuration. */
export interface FeatureOptions {
  /** Seconds without a message after which a worker is removed (`worker-ttl`). Default: never. */
  readonly workerTtl?: number;
  /**
   * Seconds without a waiting or running task after which the scheduler shuts down (`idle-timeout`). Default:
   * never.
   */
  readonly idleTimeout?: number;
  /**
   * Seconds that a client has to reconnect after a restart, unless its session lasts longer. Default: 0.
   */
  readonly restoredClientTtl?: number;
  /** Maximum number of disconnected clients per host that may wait to reconnect. Default: 4096. */
  readonly disconnectedPerHost?: number;
  /** Bytes of the scheduler's memory that tasks may take (`task-memory`). Default: no limit. */
  readonly taskMemory?: number;
}

/** All features of one state machine. */
export class Features implements FeatureHooks {
  readonly fairShare: FairShare;
  readonly taskMemory: TaskMemory;
  readonly jobs: Jobs;
  readonly reachability: Reachability;
  readonly directCopies: DirectCopies;
  readonly changedResults: ChangedResults;
  readonly retirements: Retirements;
  readonly disconnectedClients: DisconnectedClients;
  readonly journal: JournalHandler;
  readonly retries: Retries;
  readonly limiters: Limiters;
  readonly holdBack: HoldBack;
  readonly workerWaits: WorkerWaits;
  readonly pythonRefusal: PythonRefusal;
  readonly stealing: WorkStealing;
  readonly stallWarnings: StallWarnings;
  readonly idleTimeout: IdleTimeout;
  readonly #all: Feature[] = [];
  /** Bound methods, which saves looking them up in a dozen different classes for each batch. */
  readonly #deadlines: (() => number)[] = [];
  readonly #ticks: ((now: number) => void)[] = [];

  constructor(m: SchedulerMachine<Features>, options: FeatureOptions) {
    const {
      workerTtl = Infinity,
      idleTimeout = Infinity,
      taskMemory = Infinity,
      disconnectedPerHost = 4096,
    } = options;
    this.fairShare = new FairShare(m);
    this.changedResults = new ChangedResults(m);
    this.taskMemory = this.#add(new TaskMemory(m, taskMemory));
    this.reachability = this.#add(new Reachability(m));

    // Features tick in this order. First, those that remove workers and clients.
    this.#add(new WorkerTtl(m, workerTtl));
    this.retirements = this.#add(new Retirements(m));
    this.disconnectedClients = this.#add(
      new DisconnectedClients(m, this.changedResults, disconnectedPerHost),
    );
    this.journal = this.#add(new JournalHandler(m, options.restoredClientTtl));

    // Then those that start tasks, or answer requests.
    this.retries = this.#add(new Retries(m));
    this.limiters = this.#add(new Limiters(m, this.disconnectedClients.suspended));
    this.directCopies = this.#add(new DirectCopies(m));
    this.holdBack = this.#add(
      new HoldBack(m, this.retries, this.disconnectedClients.suspended, this.limiters, this.directCopies),
    );
    this.#add(new OverdueSuspects(m));
    this.workerWaits = this.#add(new WorkerWaits(m));
    this.#add(new ExtensionAdapter(m));
    this.pythonRefusal = this.#add(new PythonRefusal(m));

    // Last, those that look at the outcome.
    this.jobs = this.#add(new Jobs(m));
    this.stealing = this.#add(new WorkStealing(m));
    this.stallWarnings = this.#add(new StallWarnings(m));
    this.idleTimeout = this.#add(new IdleTimeout(m, idleTimeout));
  }

  #add<Added extends Feature>(feature: Added): Added {
    this.#all.push(feature);
    if (feature.deadline !== undefined) this.#deadlines.push(feature.deadline.bind(feature));
    if (feature.tick !== undefined) this.#ticks.push(feature.tick.bind(feature));
    return feature;
  }

  /** Returns the earliest deadline of all features. */
  deadline(): number { // hot: per batch
    let next = Infinity;
    for (const deadline of this.#deadlines) next = Math.min(next, deadline());
    assert(!Number.isNaN(next), "The next deadline is NaN");
    return next;
  }

  tick(now: number): void { // hot: per batch
    for (const tick of this.#ticks) tick(now);
  }

  setBack(seconds: number): void {
    for (const feature of this.#all) feature.setBack?.(seconds);
  }

  validate(check: Check): void {
    for (const feature of this.#all) feature.validate?.(check);
  }
}

/** Places the tasks that have waited too long for a worker of their own (`placement/suspects.ts`). */
class OverdueSuspects implements Feature {
  readonly #m: SchedulerMachine;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  deadline(): number { // hot: per batch
    let next = Infinity;
    for (const { isolation } of this.#m.pools) next = Math.min(next, isolation.deadline);
    return next;
  }

  tick(now: number): void { // hot: per batch
    if (now < this.deadline()) return;
    this.#m.begin(`isolation-${now}`, now);
    settle(this.#m);
  }

  setBack(seconds: number): void {
    for (const { isolation } of this.#m.pools) isolation.setBack(seconds);
  }
}

/** Makes all extensions, with the requests that wait for them, act as one feature. */
class ExtensionAdapter implements Feature {
  readonly #m: SchedulerMachine;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  deadline(): number { // hot: per batch
    return Math.min(this.#m.requests.deadline, this.#m.extensions.deadline);
  }

  /** Answers expired requests, and ticks the extensions whose deadline has passed. */
  tick(now: number): void { // hot: per batch
    if (now < this.deadline()) return;
    const m = this.#m;
    m.begin(`tick-${now}`, now);
    for (const [ask, giveUp] of m.requests.takeDue(now)) {
      try {
        m.reply(ask, giveUp());
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        m.refuse(ask, error);
      }
    }
    m.extensions.tick(m);
    settle(m);
  }

  setBack(seconds: number): void {
    this.#m.requests.setBack(seconds);
    this.#m.extensions.setBack(seconds);
  }

  validate(check: Check): void {
    this.#m.extensions.validate(this.#m, check);
  }
}
