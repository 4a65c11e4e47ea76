/** Runs programs with real clients of a real cluster. */

import { setImmediate } from "node:timers/promises";
import { CancelledError, type Client, type Future, TaskError } from "../../../mod.ts";
import { FUNCTIONS, type Outcome } from "./oracle.ts";
import { describeProgram, type Program, type Step } from "./program.ts";

/** A cluster to run programs on. */
export interface LiveCluster {
  /** Clients; a program uses the first of them. */
  readonly clients: readonly Client[];
  /** Ends a worker without a goodbye, and starts another. */
  loseWorker(): Promise<void>;
}

/** Runs a program. Throws if a Future ends as it must not, with the program as text. */
export async function runOnCluster(program: Program, cluster: LiveCluster): Promise<void> {
  const run = new LiveRun(cluster);
  try {
    for (const step of program.steps) await run.do(step);
    await run.sync();
    for (const [future, outcome] of program.outcomes) await run.wait(future, outcome);
  } catch (cause) {
    const what = cause instanceof Error ? cause.message : String(cause);
    throw new Error(`${what}\n${describeProgram(program)}`, { cause });
  } finally {
    await run.end();
  }
}

class LiveRun {
  readonly #cluster: LiveCluster;
  readonly #futures: Future<number>[] = [];

  constructor(cluster: LiveCluster) {
    this.#cluster = cluster;
  }

  async do(step: Step): Promise<void> {
    switch (step.do) {
      case "submit": {
        const client = this.#client(step.client).with({ pure: true });
        const submitter = step.key === undefined ? client : client.with({ key: step.key });
        const args = step.args.map((arg) => typeof arg === "number" ? arg : this.#future(arg.future));
        this.#futures.push(submitter.submit(FUNCTIONS[step.fn], ...args));
        return;
      }
      case "scatter":
        this.#futures.push(await this.#client(step.client).scatter(step.value));
        return;
      case "release":
        return this.#future(step.future).release();
      case "cancel": {
        const futures = step.futures.map((future) => this.#future(future));
        const cancelling = this.#client(step.client).cancel(futures, { force: step.force });
        if (step.isAwaited) await cancelling;
        return;
      }
      case "retry":
        await this.#outcome(step.future);
        return await this.#future(step.future).retry();
      case "wait":
        return await this.wait(step.future, step.outcome);
      case "turn":
        return await setImmediate();
      case "sync":
        return await this.sync();
      case "lose-worker":
        return await this.#cluster.loseWorker();
    }
  }

  /** Checks how a task ends. */
  async wait(future: number, outcome: Outcome): Promise<void> {
    const actual = await this.#outcome(future);
    if (actual !== outcome) throw new Error(`Future ${future} is ${actual}, and must be ${outcome}`);
  }

  async #outcome(future: number): Promise<Outcome> {
    try {
      return await this.#future(future).result({ timeout: "60s" });
    } catch (error) {
      if (error instanceof CancelledError) return "cancelled";
      if (error instanceof TaskError) return "error";
      throw error;
    }
  }

  /** Each client hears of a task that it submits now: then it has heard of all before. */
  async sync(): Promise<void> {
    await Promise.all(this.#cluster.clients.map(async (client) => {
      using future = client.with({ pure: false }).submit(() => 0);
      await future.result();
    }));
  }

  /** Leaves nothing behind for the next program. */
  async end(): Promise<void> {
    for (const future of this.#futures) future.release();
    await this.sync();
  }

  #client(number: number): Client {
    const client = this.#cluster.clients[number];
    if (client === undefined) throw new RangeError(`There is no client ${number}`);
    return client;
  }

  #future(number: number): Future<number> {
    const future = this.#futures[number];
    if (future === undefined) throw new RangeError(`There is no Future ${number}`);
    return future;
  }
}
