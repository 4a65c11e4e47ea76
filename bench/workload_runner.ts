/** Client programs that run workloads on request, and a cluster with one of them. */

import { TestProcess } from "../tests/support/processes.ts";
import { type ClusterOptions, startCluster } from "./clusters.ts";
import type { Sizes } from "./report.ts";

/** Time limit of a workload, in seconds. */
const DEADLINE = 600;

/** A program that answers each line of its stdin with the line's number and JSON. Disposing kills it. */
export class MeasuringProcess extends TestProcess {
  #asked = 0;

  /** Starts the program. */
  constructor(command: readonly [string, ...string[]]) {
    super({ command, name: "client", stdin: "piped" });
  }

  /** Sends a line, and returns the answer. */
  async ask<T>(request: string): Promise<T> {
    const answer = new RegExp(`^${this.#asked++} (.*)\n`, "m");
    await this.write(`${request}\n`);
    const [, json = ""] = await this.line(answer, { stream: "stdout", deadline: DEADLINE });
    return JSON.parse(json) as T;
  }
}

/** A cluster of this package and its client. Disposing kills their processes. */
export class WorkloadRunner implements AsyncDisposable {
  readonly #stack: AsyncDisposableStack;
  readonly #client: MeasuringProcess;

  private constructor(stack: AsyncDisposableStack, client: MeasuringProcess) {
    this.#stack = stack;
    this.#client = client;
  }

  /** Starts the cluster and the client. */
  static async start(
    options: Omit<ClusterOptions, "kind" | "python">,
    sizes: Sizes,
  ): Promise<WorkloadRunner> {
    await using cleanup = new AsyncDisposableStack();
    const cluster = cleanup.use(await startCluster({ ...options, kind: "deno" }));
    const command = cluster.clientCommand("workload_client.ts");
    const client = cleanup.use(new MeasuringProcess([...command, JSON.stringify(sizes)]));
    return new WorkloadRunner(cleanup.move(), client);
  }

  /** Runs a workload of `workloads.ts` by name. Returns its seconds. */
  run(workload: string): Promise<number[]> {
    return this.#client.ask(workload);
  }

  /** Kills all processes. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}
