/** A cluster whose scheduler has a journal, and can be stopped and started again at the same address. */

import { existsSync } from "node:fs";
import { Client, type ClientOptions, Scheduler, Worker, type WorkerOptions } from "../../../mod.ts";
import { pollUntil } from "../poll.ts";
import { TestProcess } from "../processes.ts";
import { Certificates } from "./certificates.ts";
import { launchScheduler, schedulerAddress } from "./role_processes.ts";

/** Where the scheduler runs. A process is stopped with SIGKILL, and one in this process with `close()`. */
export type SchedulerPlace = "process" | "in-process";

/** A scheduler with a journal, over mutual TLS. Disposing of it closes everything that it started. */
export class JournaledCluster implements AsyncDisposable {
  /** The certificates of all roles. */
  readonly certificates: Certificates;
  /** A folder for the journal and for files that tasks read and write. */
  readonly folder: string;
  /** Path of the journal. */
  readonly journal: string;
  /** The scheduler's address. */
  address = "";
  /** The latest scheduler, which may have stopped. */
  scheduler: Scheduler | TestProcess | undefined;
  readonly #place: SchedulerPlace;
  readonly #peers = new AsyncDisposableStack();

  private constructor(place: SchedulerPlace, certificates: Certificates) {
    this.#place = place;
    this.certificates = certificates;
    this.folder = certificates.folder;
    this.journal = `${this.folder}/journal`;
  }

  /** Creates the folder and the certificates, but starts no scheduler. */
  static async prepare(place: SchedulerPlace): Promise<JournaledCluster> {
    return new JournaledCluster(place, await Certificates.make());
  }

  /** Starts a scheduler without workers. */
  static async start(place: SchedulerPlace): Promise<JournaledCluster> {
    await using stack = new AsyncDisposableStack();
    const cluster = stack.use(await JournaledCluster.prepare(place));
    await cluster.startScheduler();
    stack.move();
    return cluster;
  }

  /**
   * Starts the next scheduler.
   *
   * @param journal Null for none.
   * @param prefix A command that runs the scheduler's process.
   */
  async startScheduler(journal: string | null = this.journal, prefix: readonly string[] = []): Promise<void> {
    const port = this.address === "" ? 0 : Number(new URL(this.address).port);
    if (this.#place === "in-process") {
      const { security } = this.certificates;
      const options = { host: "127.0.0.1", port, security, validate: true };
      this.scheduler = await Scheduler.start({ ...options, ...journal !== null && { journal } });
      this.address = this.scheduler.address;
      return;
    }
    const flags = ["--no-dashboard", ...journal === null ? [] : [`--journal=${journal}`]];
    const denoFlags = [`--allow-write=${this.folder}`];
    this.scheduler = launchScheduler(this.certificates, { port, flags, denoFlags, prefix });
    this.address = await schedulerAddress(this.scheduler);
  }

  /** Stops the scheduler, and waits until it is gone. `signal` applies only to a process. */
  async stopScheduler(signal: Deno.Signal = "SIGKILL"): Promise<void> {
    if (!(this.scheduler instanceof TestProcess)) return await this.scheduler?.close();
    this.scheduler.kill(signal);
    await this.scheduler.ended;
  }

  /** Connects a client. */
  async connect(options: ClientOptions = {}): Promise<Client> {
    const { security } = this.certificates;
    return this.#peers.use(await Client.connect(this.address, { security, ...options }));
  }

  /** Starts a worker with one thread, in this process. */
  async addWorker(name: string, options: WorkerOptions = {}): Promise<Worker> {
    const { security } = this.certificates;
    const all = { name, nthreads: 1, validate: true, security, ...options };
    return this.#peers.use(await Worker.start(this.address, all));
  }

  /** Creates the file `name`, for which a task may be waiting. */
  touch(name: string): void {
    Deno.writeTextFileSync(`${this.folder}/${name}`, "");
  }

  /** Resolves when the file `name` exists. */
  async untilExists(name: string): Promise<void> {
    await pollUntil(() => existsSync(`${this.folder}/${name}`));
  }

  /** Closes the clients and workers, then the scheduler, and removes the files. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#peers.disposeAsync();
    await this.stopScheduler();
    await this.certificates[Symbol.asyncDispose]();
  }
}

/**
 * A task that adds a character to the file `PATH.runs`, waits until the file `PATH.go` exists, and returns
 * how often it has started.
 */
export async function countedTask(path: string): Promise<number> {
  await Deno.writeTextFile(`${path}.runs`, "x", { append: true });
  while (!await Deno.stat(`${path}.go`).then(() => true, () => false)) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return (await Deno.readTextFile(`${path}.runs`)).length;
}

/** Resolves when the scheduler has committed everything that `client` has seen or sent so far. */
export async function committed(client: Client): Promise<void> {
  using _marker = await client.scatter(crypto.randomUUID());
}
