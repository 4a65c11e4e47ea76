/**
 * A cluster of real processes over mutual TLS, whose scheduler has a journal and can be killed and restarted.
 */

import { Client } from "../../../mod.ts";
import { startRole, type TestProcess } from "../processes.ts";
import { Certificates } from "./process_cluster.ts";

/** The log line of a scheduler that accepts connections. */
const LISTENING = /Scheduler at:\s+(tls:\S+)/;

/** Options of {@linkcode RestartableCluster.start}. */
export interface RestartableOptions {
  /** Number of workers, which are named `w0`, `w1`, … and have one thread each. Default: 2. */
  readonly workers?: number;
  /** More flags for every start of the scheduler. */
  readonly schedulerFlags?: readonly string[];
  /** More flags for the workers. */
  readonly workerFlags?: readonly string[];
}

/** The processes and files of one cluster. Disposing of it closes the clients, and removes everything. */
export class RestartableCluster implements AsyncDisposable {
  /** The certificates of all roles. */
  readonly certificates: Certificates;
  /** Path of the journal. The scheduler may write only to its folder. */
  readonly journal: string;
  /** The only folder to which tasks may write. */
  readonly taskFolder: string;
  /** Every scheduler process so far, oldest first. */
  readonly schedulers: TestProcess[] = [];
  /** Every worker process so far, oldest first. */
  readonly workers: TestProcess[] = [];
  readonly #options: RestartableOptions;
  readonly #stack = new AsyncDisposableStack();
  readonly #clients = new AsyncDisposableStack();
  #address = "";

  private constructor(certificates: Certificates, options: RestartableOptions) {
    this.certificates = this.#stack.use(certificates);
    this.journal = `${certificates.folder}/journal/scheduler.db`;
    this.taskFolder = `${certificates.folder}/tasks`;
    this.#options = options;
  }

  /** Starts a scheduler and the workers, and waits until they are registered. */
  static async start(options: RestartableOptions = {}): Promise<RestartableCluster> {
    await using stack = new AsyncDisposableStack();
    const cluster = stack.use(new RestartableCluster(await Certificates.make(), options));
    await Deno.mkdir(cluster.#journalFolder);
    await Deno.mkdir(cluster.taskFolder);
    cluster.launchScheduler();
    await cluster.listening();
    await Promise.all(Array.from({ length: options.workers ?? 2 }, () => cluster.addWorker()));
    stack.move();
    return cluster;
  }

  /** The scheduler's address, which stays the same across restarts. */
  get address(): string {
    return this.#address;
  }

  /** The newest scheduler process. */
  get scheduler(): TestProcess {
    return this.schedulers.at(-1) as TestProcess;
  }

  /** The logs of all processes, for the message of a failure. */
  get logs(): string {
    return [
      ...this.schedulers.map(({ stderr }, i) => `--- scheduler ${i + 1}\n${stderr}`),
      ...this.workers.map(({ stderr }, i) => `--- worker w${i}\n${stderr}`),
    ].join("");
  }

  /** Connects a client, which is closed with the cluster. */
  async connect(options: Parameters<typeof Client.connect>[1] = {}): Promise<Client> {
    const { security } = this.certificates;
    return this.#clients.use(await Client.connect(this.address, { security, ...options }));
  }

  /** Starts another worker, and waits until it is registered. */
  async addWorker(): Promise<TestProcess> {
    const worker = this.#stack.use(startRole("worker.ts", [
      ...[this.address, "--nthreads", "1", "--name", `w${this.workers.length}`],
      ...this.certificates.flags("worker"),
      ...this.#options.workerFlags ?? [],
    ], [`--allow-write=${this.taskFolder}`]));
    this.workers.push(worker);
    await worker.line(/Registered to:/);
    return worker;
  }

  /** Sends `signal` to the scheduler at once, and waits until the process has ended. */
  async killScheduler(signal: Deno.Signal = "SIGKILL"): Promise<Deno.CommandStatus> {
    this.scheduler.kill(signal);
    return await this.scheduler.ended;
  }

  /** Starts a scheduler process with the cluster's address and journal, without waiting for it. */
  launchScheduler(): void {
    const port = this.address === "" ? "0" : new URL(this.address).port;
    this.schedulers.push(this.#stack.use(startRole("scheduler.ts", [
      ...["--host", "127.0.0.1", "--port", port, "--journal", this.journal],
      ...this.certificates.flags("scheduler"),
      ...this.#options.schedulerFlags ?? [],
    ], [`--allow-write=${this.#journalFolder}`])));
  }

  /** Waits until the newest scheduler accepts connections. Throws with its output if it ends instead. */
  async listening(): Promise<void> {
    [, this.#address = ""] = await this.scheduler.line(LISTENING);
  }

  /** Ends the scheduler with `signal`, starts a new one, and waits until that accepts connections. */
  async restartScheduler(signal: Deno.Signal = "SIGKILL"): Promise<void> {
    await this.killScheduler(signal);
    this.launchScheduler();
    await this.listening();
  }

  get #journalFolder(): string {
    return `${this.certificates.folder}/journal`;
  }

  /** Closes the clients, kills the processes, and removes the files. */
  async [Symbol.asyncDispose](): Promise<void> {
    await using _processes = this.#stack;
    await this.#clients.disposeAsync();
  }
}
