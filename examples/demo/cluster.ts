/**
 * A scheduler and workers as processes, under the permissions that roles need and no more.
 *
 * @module
 */

import { type Address, type Client, Security } from "../../mod.ts";
import type { Link } from "./rows.ts";
import { startRole, type TestProcess } from "../../tests/support/processes.ts";

/** The scheduler's process. It has a journal, so that a new process can continue its work. */
class SchedulerProcess implements AsyncDisposable {
  /** The newest process. */
  process: TestProcess;
  #folder: string;
  #tlsFlags: readonly string[];

  /** Starts the scheduler on a free port, with its journal in `folder`. */
  constructor(folder: string, tlsFlags: readonly string[]) {
    this.#folder = folder;
    this.#tlsFlags = tlsFlags;
    this.process = this.#start("0");
  }

  #start(port: string): TestProcess {
    const flags = ["--host", "127.0.0.1", "--port", port, "--journal", `${this.#folder}/journal.db`];
    return startRole("scheduler.ts", [...flags, ...this.#tlsFlags], [`--allow-write=${this.#folder}`]);
  }

  /** Waits until the scheduler listens, and returns its address. */
  async address(signal: AbortSignal): Promise<string> {
    const [, address = ""] = await this.process.line(/Scheduler at:\s+(tls:\S+)/, { signal });
    return address;
  }

  /** Kills the process, and starts another with the same port and journal. */
  async replace(signal: AbortSignal): Promise<void> {
    const { port } = new URL(await this.address(signal));
    this.process.kill("SIGKILL");
    await this.process.ended;
    signal.throwIfAborted();
    this.process = this.#start(port);
  }

  /** Ends the process. */
  async [Symbol.asyncDispose](): Promise<void> {
    await stop(this.process);
  }
}

/** Processes of one cluster and the certificates that they trust. */
export class DemoCluster implements AsyncDisposable {
  /** Where the scheduler listens. */
  readonly address: string;
  /** Certificates of all roles. */
  readonly security: Security;
  /** First lines of each role, to be shown. */
  readonly lines: readonly string[];
  #scheduler: SchedulerProcess;
  #resources: AsyncDisposableStack;

  constructor(
    address: string,
    security: Security,
    lines: readonly string[],
    scheduler: SchedulerProcess,
    resources: AsyncDisposableStack,
  ) {
    this.address = address;
    this.security = security;
    this.lines = lines;
    this.#scheduler = scheduler;
    this.#resources = resources;
  }

  /** Names of the workers by address. */
  async workerNames(client: Client): Promise<Map<string, string>> {
    const { workers } = await client.schedulerInfo();
    return new Map(Object.entries(workers).map(([address, { name }]) => [address, name]));
  }

  /** Links between the roles, the client's too. */
  async links(client: Client): Promise<Link[]> {
    const names = await this.workerNames(client);
    names.set(this.address, "scheduler");
    const found: Link[] = [];
    for (const [address, name] of [["", "client"], ...names] as [Address, string][]) {
      for (const { peer, dialled, tls } of await client.links(address === "" ? undefined : address)) {
        if (!dialled || tls === undefined) continue;
        found.push({ from: name, to: names.get(peer) ?? peer, tls });
      }
    }
    return found;
  }

  /** Kills the scheduler and starts it again. Returns its log line about what it found in the journal. */
  async killAndRestartScheduler(signal: AbortSignal): Promise<string> {
    await this.#scheduler.replace(signal);
    const [, line = ""] = await this.#scheduler.process.line(/(Restored \d+ tasks.*)\n/, { signal });
    return line;
  }

  /** The scheduler's log line about a peer that it refused. */
  async refusalSeen(signal: AbortSignal): Promise<string> {
    const [line] = await this.#scheduler.process.line(/^.*Refused a connection.*$/m, { signal });
    return line;
  }

  /** Ends all processes and removes the certificates and the journal. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#resources.disposeAsync();
  }
}

/** Starts a scheduler and `nWorkers` workers on loopback, with certificates made for them. */
export async function startCluster(nWorkers: number, signal: AbortSignal): Promise<DemoCluster> {
  await using resources = new AsyncDisposableStack();
  const security = await Security.temporary();
  const folder = await Deno.makeTempDir({ prefix: "distributed-demo-" });
  resources.defer(() => Deno.remove(folder, { recursive: true }));
  const flags = async (role: "scheduler" | "worker") => [
    "--tls-ca-file",
    await pem(`${folder}/ca.pem`, security.tlsCaFile),
    "--tls-cert",
    await pem(
      `${folder}/${role}.pem`,
      role === "worker" ? security.tlsWorkerCert : security.tlsSchedulerCert,
    ),
    "--tls-key",
    await pem(`${folder}/${role}.key`, role === "worker" ? security.tlsWorkerKey : security.tlsSchedulerKey),
  ];

  await Deno.mkdir(`${folder}/journal`);
  const scheduler = resources.use(new SchedulerProcess(`${folder}/journal`, await flags("scheduler")));
  const address = await scheduler.address(signal);
  const workerFlags = [address, "--nthreads", "1", ...await flags("worker")];
  const workers = Array.from(
    { length: nWorkers },
    (_, i) => resources.adopt(startRole("worker.ts", [...workerFlags, "--name", `worker-${i + 1}`]), stop),
  );
  const lines = [`scheduler at ${address}`];
  for (const [i, worker] of workers.entries()) {
    const [, at] = await worker.line(/Start worker at:\s+(tls:\S+)[^]*Registered to/, { signal });
    lines.push(`worker-${i + 1} at ${at}`);
  }
  return new DemoCluster(address, security, lines, scheduler, resources.move());
}

async function stop(role: TestProcess): Promise<void> {
  role.kill("SIGTERM");
  await role.ended;
}

async function pem(path: string, text: string | undefined): Promise<string> {
  await Deno.writeTextFile(path, text ?? "", { mode: 0o600 });
  return path;
}
