/** Controls a cluster and a client process that runs graphs on request. */

import { CAN_SEE_CPU, untilIdle } from "../../tests/support/cpu.ts";
import { TestProcess } from "../../tests/support/processes.ts";
import { type Cluster, type ClusterOptions, startCluster } from "../clusters.ts";
import type { Graph } from "./graph.ts";

/** Time limit of a graph, in seconds. */
const DEADLINE = 600;

/** The client program's report on a graph that it ran. */
export interface Answer {
  /** Seconds from the first call to the last result. */
  readonly seconds: number;
  /** The graph's result; for a byte array, only its length. */
  readonly result: unknown;
}

/** A cluster with a client that runs graphs. Disposing kills their processes. */
export class GraphRunner implements AsyncDisposable {
  readonly #stack: AsyncDisposableStack;
  readonly #client: TestProcess;
  readonly #cluster: Cluster;
  #asked = 0;

  private constructor(stack: AsyncDisposableStack, client: TestProcess, cluster: Cluster) {
    this.#stack = stack;
    this.#client = client;
    this.#cluster = cluster;
  }

  /** Starts the cluster and the client. */
  static async start(options: ClusterOptions): Promise<GraphRunner> {
    await using cleanup = new AsyncDisposableStack();
    const cluster = cleanup.use(await startCluster(options));
    const command = cluster.clientCommand(
      options.kind === "python" ? "graphs/client.py" : "graphs/client.ts",
    );
    const client = cleanup.use(new TestProcess({ command, name: `${options.kind} client`, stdin: "piped" }));
    return new GraphRunner(cleanup.move(), client, cluster);
  }

  /** Runs the graph in a file. */
  async run(file: string): Promise<Answer> {
    this.#signal("SIGCONT");
    const answer = new RegExp(`^${this.#asked++} (.*)\n`, "m");
    await this.#client.write(`${file}\n`);
    const [, text = ""] = await this.#client.line(answer, { stream: "stdout", deadline: DEADLINE });
    return JSON.parse(text) as Answer;
  }

  /** Resolves when the scheduler has released the last graph and is idle. */
  async settle(): Promise<void> {
    if (CAN_SEE_CPU) await untilIdle(this.#cluster.scheduler.pid);
  }

  /** Suspends all processes until the next graph, because Dask's use CPU time even when idle. */
  pause(): void {
    this.#signal("SIGSTOP");
  }

  #signal(signal: Deno.Signal): void {
    if (!CAN_SEE_CPU) return;
    for (const one of [this.#cluster.scheduler, ...this.#cluster.workers, this.#client]) one.kill(signal);
  }

  /** Kills all processes. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}

/** Writes a graph to a folder, and returns the file. */
export async function writeGraph(folder: string, name: string, graph: Graph): Promise<string> {
  const file = `${folder}/${name}.json`;
  await Deno.writeTextFile(file, JSON.stringify(graph));
  return file;
}
