/**
 * Runs a workload on a cluster of processes, and kills the scheduler three times with `SIGKILL`: during the
 * submission, in the middle of the work, and during the recovery from one of these. A seed chooses the
 * moments.
 */

import { assertEquals } from "@std/assert";
import { orAborted } from "../../../internal/async/deadline.ts";
import { messageOf } from "../../../internal/errors.ts";
import { Random } from "../../../internal/random.ts";
import type { Client } from "../../../mod.ts";
import { ProcessCluster } from "../clusters/process_cluster.ts";
import { tapLog } from "../logs.ts";
import { pollUntil } from "../poll.ts";
import { countFinished, findRepeats, type Outage, readRuns, type Repeats } from "./task_log.ts";
import type { Workload } from "./kill_workloads.ts";

/** A task that finished this many milliseconds before a kill must not run again. */
const SAFE_AFTER_MS = 1000;

/** Options of {@linkcode runWithKills}. */
export interface KillOptions {
  /** Chooses the moments of the kills. */
  readonly seed: number;
  /**
   * Which tasks must not run again: those that finished a second before a kill, as the manual promises, or
   * those that finished before an acknowledged commit. Only the latter holds on an overloaded machine.
   */
  readonly safeAfter: "second" | "commit";
  /** Ends the run with a failure. */
  readonly signal: AbortSignal;
}

/** What happened in a run. */
export interface KillReport extends Repeats {
  /** For each kill, the number of tasks that had not finished. */
  readonly unfinished: readonly number[];
}

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Kills and restarts the scheduler of one run. */
class Killer {
  readonly outages: Outage[] = [];
  readonly unfinished: number[] = [];
  readonly #cluster: ProcessCluster;
  readonly #client: Client;
  readonly #log: string;
  readonly #tasks: number;
  readonly #options: KillOptions;
  readonly #random: Random;
  readonly #interruptsFirstRecovery: boolean;

  constructor(cluster: ProcessCluster, client: Client, log: string, tasks: number, options: KillOptions) {
    this.#cluster = cluster;
    this.#client = client;
    this.#log = log;
    this.#tasks = tasks;
    this.#options = options;
    this.#random = new Random(options.seed);
    this.#interruptsFirstRecovery = this.#random.chance(0.3);
  }

  /** Kills the scheduler within 0.5 s, and waits until the cluster has recovered. */
  async duringSubmission(): Promise<void> {
    await sleep(500 * this.#random.next() ** 2); // a small graph takes only milliseconds to submit
    await this.#outage(
      this.#options.safeAfter === "second" ? Date.now() - SAFE_AFTER_MS : 0,
      this.#interruptsFirstRecovery,
    );
  }

  /** Kills the scheduler when 30 to 85 % of the tasks have finished, and waits for the recovery. */
  async duringWork(): Promise<void> {
    const { safeAfter, signal } = this.#options;
    const wanted = this.#tasks * (0.3 + 0.55 * this.#random.next());
    await pollUntil(() => signal.aborted || this.#finished() >= wanted, 10);
    const from = safeAfter === "second" ? Date.now() - SAFE_AFTER_MS : await this.#commit();
    await this.#outage(from, !this.#interruptsFirstRecovery);
  }

  async #outage(from: number, interruptsRecovery: boolean): Promise<void> {
    await this.#killAndLaunch();
    if (interruptsRecovery) {
      // The kill hits either the process's start, or the clients and workers as they reconnect.
      if (this.#random.chance(0.7)) await this.#cluster.listening();
      await sleep(500 * this.#random.next());
      await this.#killAndLaunch();
    }
    await this.#cluster.listening();
    await this.#reachWorkers();
    this.outages.push({ from, until: Date.now() });
  }

  async #killAndLaunch(): Promise<void> {
    const { scheduler } = this.#cluster;
    scheduler.kill("SIGKILL");
    this.unfinished.push(this.#tasks - this.#finished());
    assertEquals((await scheduler.ended).signal, "SIGKILL", "The scheduler ended before it was killed");
    this.#options.signal.throwIfAborted();
    this.#cluster.launchScheduler();
  }

  /** Runs a task on each worker. Afterwards, all have rejoined, and have reported their earlier tasks. */
  async #reachWorkers(): Promise<void> {
    const tasks = this.#cluster.workers.map((_, i) =>
      this.#client.with({ workers: [`w${i}`], priority: 100, pure: false }).submit(() => 0)
    );
    await this.#client.gather(tasks, { signal: this.#options.signal });
  }

  /** Waits until the journal has every task that has finished by now. Returns that time. */
  async #commit(): Promise<number> {
    const now = Date.now();
    await this.#reachWorkers();
    await this.#client.variable("committed").set(now);
    return now;
  }

  #finished(): number {
    return countFinished(readRuns(this.#log));
  }
}

/**
 * Runs `workload` on a new cluster of two workers, while the scheduler is killed and restarted.
 *
 * @throws {Error} With the logs of all roles, if a result is wrong, a role fails, or the signal is aborted.
 */
export async function runWithKills(workload: Workload, options: KillOptions): Promise<KillReport> {
  const clientLog: string[] = [];
  using _tap = tapLog((line) => clientLog.push(line));
  await using cluster = await ProcessCluster.start(2, { journal: true });
  const { client } = cluster;
  const log = `${cluster.taskFolder}/runs.txt`;
  await Deno.writeTextFile(log, "");

  const over = new AbortController();
  const signal = AbortSignal.any([options.signal, over.signal]);
  const killer = new Killer(cluster, client, log, workload.tasks, { ...options, signal });
  const submitted = killer.duringSubmission();
  const killed = submitted.then(() => killer.duringWork());
  try {
    await orAborted(Promise.all([workload.run({ client, log, submitted }), killed]), signal);
    const runs = readRuns(log);
    assertEquals(countFinished(runs), workload.tasks, "The tasks' log is incomplete");
    return { ...findRepeats(runs, killer.outages), unfinished: killer.unfinished };
  } catch (cause) {
    const progress = `${countFinished(readRuns(log))} of ${workload.tasks} tasks had finished`;
    const logs = `${cluster.logs}--- client\n${clientLog.join("\n")}`;
    throw new Error(`Seed ${options.seed}: ${messageOf(cause)}\n${progress}\n${logs}`, { cause });
  } finally {
    over.abort();
    await killed.catch(() => {}); // its failure is either reported above, or caused by the abort
  }
}
