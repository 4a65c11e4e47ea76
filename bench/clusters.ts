/**
 * Starts clusters of real processes for benchmarks, of this package or of Python's Dask. Each has
 * one scheduler and two single-threaded workers, started with the same flags.
 */

import { dirname } from "node:path";
import { Security, type TlsRole } from "../mod.ts";
import { rolePermissions, runToEnd, type StartOptions, TestProcess } from "../tests/support/processes.ts";
import { inspectFlag } from "./inspector.ts";
import { schedulerAddress } from "../tests/support/clusters/role_processes.ts";
import { Certificates } from "../tests/support/clusters/certificates.ts";

/** Which implementation a cluster runs: Python's Dask or this package. */
export type Kind = "python" | "deno";

/** The transport of all connections in a cluster. */
export type Protocol = "tcp" | "tls";

/** Both transports, the more important one first. */
export const PROTOCOLS: readonly Protocol[] = ["tls", "tcp"];

/** A host on which a process runs. */
export interface Machine {
  /** IP address of the host. */
  readonly host: string;
  /** Command prefix that runs a program on the host. */
  readonly prefix: readonly string[];
}

const LOOPBACK: Machine = { host: "127.0.0.1", prefix: [] };

/** Returns the command that runs `command` on a machine. */
function on({ prefix }: Machine, command: readonly string[]): readonly [string, ...string[]] {
  return [...prefix, ...command] as [string, ...string[]];
}

/** Options of a cluster. */
export interface ClusterOptions {
  /** Implementation of all roles. */
  readonly kind: Kind;
  /** The transport of all connections. */
  readonly protocol: Protocol;
  /** Certificates of the roles. */
  readonly certificates: Certificates;
  /** Python interpreter with `distributed`. */
  readonly python?: string;
  /** Whether the workers run under nannies. Default: false. */
  readonly nannies?: boolean;
  /** Memory limit and spill folder of each worker. Default: the workers' own defaults. */
  readonly memory?: { readonly limit: string; readonly folder: string };
  /** Whether the workers may run Tables. They need `memory` too. Default: false. */
  readonly tables?: boolean;
  /** Path of the scheduler's journal; only for this package. Default: no journal. */
  readonly journal?: string;
  /** Path at which the scheduler records its events; only for this package. Default: no recording. */
  readonly record?: string;
  /** Whether to start the processes with V8's inspector; only for this package. */
  readonly inspect?: boolean;
  /** Folder of the package to run, with a slash at the end. Default: this checkout. */
  readonly root?: URL;
  /** Machines of the scheduler, then of each worker. Default: this one. */
  readonly machines?: readonly Machine[];
}

/** A running cluster. Disposing kills its processes. */
export interface Cluster extends AsyncDisposable {
  /** Address of its scheduler. */
  readonly address: string;
  /** The process of its first scheduler. */
  readonly scheduler: TestProcess;
  /** The workers' processes. */
  readonly workers: readonly TestProcess[];
  /** Starts a scheduler at the same address, after the last one has ended. Waits until it listens. */
  startSchedulerAgain(): Promise<TestProcess>;
  /**
   * Returns the command line of a client program of `bench/`, with the address and the client's certificate.
   */
  clientCommand(program: string, machine?: Machine): readonly [string, ...string[]];
}

/** Module search path with which Python's workers find `peers/dask_task.py`. */
const PYTHONPATH = new URL("peers/", import.meta.url).pathname;

/** Makes certificates for all roles. */
export async function makeCertificates(): Promise<Certificates> {
  return await Certificates.make(await Security.temporary());
}

/**
 * Returns the paths of the CA file, and of a role's certificate and key. They are empty strings for `tcp`.
 */
export function filesOf(certificates: Certificates, role: TlsRole, protocol: Protocol): readonly string[] {
  return protocol === "tls" ? certificates.files(role) : ["", "", ""];
}

/** Runs a program until it exits, and returns the last line of its output, parsed as JSON. */
export async function printedBy<T>(options: StartOptions): Promise<T> {
  const { code, stdout, stderr } = await runToEnd(options);
  if (code !== 0) throw new Error(`"${options.command.join(" ")}" failed:\n${stderr}`);
  return JSON.parse(stdout.trim().split("\n").at(-1) ?? "") as T;
}

/** Starts a cluster, and waits until its workers are registered. */
export async function startCluster(options: ClusterOptions): Promise<Cluster> {
  const { kind, protocol, certificates, python = "python3", inspect = false, machines = [] } = options;
  const root = options.root ?? new URL("../", import.meta.url);
  await using cleanup = new AsyncDisposableStack();
  const stack = cleanup.use(new AsyncDisposableStack());
  const deno = [
    Deno.execPath(),
    "run",
    ...inspect ? [inspectFlag] : [],
    ...rolePermissions,
  ] as const;
  const { memory, journal, record } = options;
  const schedulerFlags = [journal, record].filter((path) => path !== undefined).map((path) =>
    `--allow-write=${dirname(path)}`
  );
  const workerFlags = [
    ...options.nannies === true ? ["--allow-run", "--allow-env"] : [],
    ...memory === undefined ? [] : [`--allow-write=${memory.folder}`],
    ...options.tables === true ? ["--allow-ffi", "--no-lock"] : [],
  ];
  const start = (role: "scheduler" | "worker", machine: Machine, args: readonly string[]) => {
    const tls = protocol === "tls" ? certificates.flags(role) : [];
    const command = kind === "python"
      ? [python, "-m", `distributed.cli.dask_${role}`, "--no-dashboard", ...args, ...tls] as const
      : [
        ...deno,
        ...role === "worker" ? workerFlags : schedulerFlags,
        new URL(`${role}.ts`, root).href,
        ...args,
        ...tls,
      ] as const;
    const name = `${kind} ${role}`;
    return stack.use(new TestProcess({ command: on(machine, command), name, env: { PYTHONPATH } }));
  };
  const [first = LOOPBACK] = machines;
  const startScheduler = async (port: string) => {
    const scheduler = start("scheduler", first, [
      ...["--host", first.host, "--port", port, "--protocol", protocol],
      ...journal === undefined ? [] : ["--journal", journal],
      ...record === undefined ? [] : ["--record", record],
    ]);
    const address = await schedulerAddress(scheduler);
    return { scheduler, address };
  };
  const { scheduler, address } = await startScheduler("0");
  const workers: TestProcess[] = [];
  for (let i = 0; i < 2; i++) {
    const worker = start("worker", machines[1 + i] ?? LOOPBACK, [
      address,
      "--nthreads",
      "1",
      "--nworkers",
      "1",
      ...options.nannies === true ? [] : ["--no-nanny"],
      ...memory === undefined ? [] : ["--memory-limit", memory.limit, "--local-directory", memory.folder],
    ]);
    await worker.line(/Registered to:\s+t\S+/);
    workers.push(worker);
  }
  cleanup.move();
  const connection = [address, ...filesOf(certificates, "client", protocol)];
  return {
    address,
    scheduler,
    workers,
    startSchedulerAgain: async () => (await startScheduler(new URL(address).port)).scheduler,
    clientCommand: (program, machine = LOOPBACK) => {
      const path = new URL(`bench/${program}`, root).pathname;
      return on(machine, [...kind === "python" ? [python] : deno, path, ...connection]);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
