/** A cluster of real processes over mutual TLS, for tests that kill, stop or restart them. */

import { Client } from "../../../mod.ts";
import type { TestProcess } from "../processes.ts";
import { Certificates } from "./certificates.ts";
import { launchScheduler, launchWorker, schedulerAddress } from "./role_processes.ts";

/** Options of {@linkcode ProcessCluster.start}. */
export interface ProcessClusterOptions {
  /** The scheduler's settings: YAML for the key `distributed`. */
  readonly settings?: string;
  /** Whether the scheduler has a journal, and tasks may write to {@linkcode ProcessCluster.taskFolder}. */
  readonly journal?: boolean;
}

/** A scheduler and workers as processes, and a client. Disposing closes the client, and kills the rest. */
export class ProcessCluster implements AsyncDisposable {
  readonly certificates: Certificates;
  /** The only folder to which tasks may write; it exists only with a journal. */
  readonly taskFolder: string;
  /** Workers `w0`, `w1`, … with one thread each. */
  readonly workers: TestProcess[] = [];
  /** The scheduler's address, which stays the same across restarts. */
  address = "";
  readonly #schedulers: TestProcess[] = [];
  readonly #schedulerOptions = { flags: [] as string[], denoFlags: [] as string[] };
  readonly #stack = new AsyncDisposableStack();
  #client: Client | undefined;

  private constructor(certificates: Certificates) {
    this.certificates = this.#stack.use(certificates);
    this.taskFolder = `${certificates.folder}/tasks`;
  }

  /** Starts a cluster, and waits until its workers are registered. */
  static async start(nWorkers: number, options: ProcessClusterOptions = {}): Promise<ProcessCluster> {
    await using stack = new AsyncDisposableStack();
    const cluster = stack.use(new ProcessCluster(await Certificates.make()));
    await cluster.#start(nWorkers, options);
    stack.move();
    return cluster;
  }

  async #start(nWorkers: number, { settings, journal = false }: ProcessClusterOptions): Promise<void> {
    const { folder, security } = this.certificates;
    const { flags, denoFlags } = this.#schedulerOptions;
    if (settings !== undefined) {
      await Deno.writeTextFile(`${folder}/settings.yaml`, `distributed: ${settings}\n`);
      flags.push("--config", `${folder}/settings.yaml`);
    }
    if (journal) {
      for (const path of [`${folder}/journal`, this.taskFolder]) await Deno.mkdir(path);
      flags.push("--journal", `${folder}/journal/scheduler.db`);
      denoFlags.push(`--allow-write=${folder}/journal`);
    }
    this.launchScheduler();
    await this.listening();
    const permissions = journal ? [`--allow-write=${this.taskFolder}`] : [];
    for (let i = 0; i < nWorkers; i++) {
      const worker = launchWorker(this.address, this.certificates, ["--name", `w${i}`], permissions);
      this.workers.push(this.#stack.use(worker));
    }
    for (const worker of this.workers) await worker.line(/Registered to:/);
    // Without a journal, a killed scheduler does not come back.
    this.#client = await Client.connect(this.address, { security, ...!journal && { reconnect: "1s" } });
    await this.#client.waitForWorkers(nWorkers);
  }

  get client(): Client {
    return this.#client as Client;
  }

  /** The newest scheduler process. */
  get scheduler(): TestProcess {
    return this.#schedulers.at(-1) as TestProcess;
  }

  /** The logs of all processes, for the message of a failure. */
  get logs(): string {
    return [
      ...this.#schedulers.map(({ stderr }, i) => `--- scheduler ${i + 1}\n${stderr}`),
      ...this.workers.map(({ stderr }, i) => `--- worker w${i}\n${stderr}`),
    ].join("");
  }

  /** Starts a scheduler at the cluster's address, without waiting for it. The last one must have ended. */
  launchScheduler(): void {
    const port = this.address === "" ? 0 : Number(new URL(this.address).port);
    const scheduler = launchScheduler(this.certificates, { port, ...this.#schedulerOptions });
    this.#schedulers.push(this.#stack.use(scheduler));
  }

  /** Waits until the newest scheduler accepts connections. */
  async listening(): Promise<void> {
    this.address = await schedulerAddress(this.scheduler);
  }

  /** Returns the address of worker `w<index>`. */
  async workerAddress(index: number): Promise<string> {
    const { workers } = await this.client.schedulerInfo();
    const found = Object.entries(workers).find(([, { name }]) => name === `w${index}`);
    if (found === undefined) throw new Error(`Worker w${index} is not registered`);
    return found[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _processes = this.#stack;
    await this.#client?.[Symbol.asyncDispose]();
  }
}
