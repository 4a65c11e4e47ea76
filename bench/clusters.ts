/**
 * Clusters of real processes for benchmarks, of this package and of Python's Dask: one scheduler and two
 * workers of one thread each, started with the same flags.
 *
 * @module
 */

import { Security } from "../mod.ts";
import { rolePermissions, runToEnd, type StartOptions, TestProcess } from "../tests/support/processes.ts";
import { inspectFlag } from "./inspector.ts";

/** Package of a cluster. */
export type Kind = "python" | "deno";

/** Scheme of all links. */
export type Protocol = "tcp" | "tls";

/** Both schemes; the one that counts is the first. */
export const PROTOCOLS: readonly Protocol[] = ["tls", "tcp"];

/** Files of a CA and the roles' certificates. Disposing removes them. */
export interface Certificates extends AsyncDisposable {
  /** Folder of `ca.pem`, `<role>.pem` and `<role>.key`. */
  readonly folder: string;
}

/** Where a process runs. */
export interface Machine {
  /** Its address. */
  readonly host: string;
  /** What stands before a command that is to run there. */
  readonly prefix: readonly string[];
}

const LOOPBACK: Machine = { host: "127.0.0.1", prefix: [] };

/** Returns the command that runs `command` on a machine. */
function on({ prefix }: Machine, command: readonly string[]): readonly [string, ...string[]] {
  return [...prefix, ...command] as [string, ...string[]];
}

/** Options of a cluster. */
export interface ClusterOptions {
  /** Package. */
  readonly kind: Kind;
  /** Package of the workers. Default: the same. */
  readonly workers?: Kind;
  /** Scheme of all links. */
  readonly protocol: Protocol;
  /** Certificates of the roles. */
  readonly certificates: Certificates;
  /** Python interpreter with `distributed`. */
  readonly python?: string;
  /** Number of workers. Default: 2. */
  readonly nworkers?: number;
  /** Whether nannies start the workers, as they do by default where they may. Default: no. */
  readonly nannies?: boolean;
  /** Memory limit of each worker, and the folder for what it has no room for. Default: the workers' own. */
  readonly memory?: { readonly limit: string; readonly folder: string };
  /** Whether the processes can be inspected; only for this package. */
  readonly inspect?: boolean;
  /** Module that each process loads first; only for this package. */
  readonly preload?: URL;
  /** Folder of the package to run, with a slash at the end. Default: this checkout. */
  readonly root?: URL;
  /** Machines of the scheduler, then of each worker. Default: this one. */
  readonly machines?: readonly Machine[];
}

/** A running cluster. Disposing kills its processes. */
export interface Cluster extends AsyncDisposable {
  /** Address of its scheduler. */
  readonly address: string;
  /** Its scheduler. */
  readonly scheduler: TestProcess;
  /** Its workers. */
  readonly workers: readonly TestProcess[];
  /** Seconds from the start of a process until the scheduler listened, and a worker was registered. */
  readonly startSeconds: Readonly<Record<"scheduler" | "worker", readonly number[]>>;
  /**
   * Returns the command line of a client program of `bench/`, with the address and the client's certificate.
   */
  clientCommand(program: string, machine?: Machine): readonly [string, ...string[]];
}

/** Where Python's workers find the functions of `graphs/`. */
const PYTHONPATH = new URL("graphs/", import.meta.url).pathname;

/** Makes certificates for all roles. */
export async function makeCertificates(): Promise<Certificates> {
  const folder = await Deno.makeTempDir();
  const security = await Security.temporary();
  const write = (name: string, text: string | undefined) =>
    Deno.writeTextFile(`${folder}/${name}`, text ?? "");
  await write("ca.pem", security.tlsCaFile);
  await write("scheduler.pem", security.tlsSchedulerCert);
  await write("scheduler.key", security.tlsSchedulerKey);
  await write("worker.pem", security.tlsWorkerCert);
  await write("worker.key", security.tlsWorkerKey);
  await write("client.pem", security.tlsClientCert);
  await write("client.key", security.tlsClientKey);
  return { folder, [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
}

/** Returns the files of the CA, and of a role's certificate and key. Their names are empty for `tcp`. */
export function filesOf(
  { folder }: Certificates,
  role: string,
  protocol: Protocol,
): readonly [ca: string, cert: string, key: string] {
  return protocol === "tls"
    ? [`${folder}/ca.pem`, `${folder}/${role}.pem`, `${folder}/${role}.key`]
    : ["", "", ""];
}

/** Returns the flags that give a role its certificate. */
export function tlsFlags(certificates: Certificates, role: string, protocol: Protocol): string[] {
  const [ca, cert, key] = filesOf(certificates, role, protocol);
  return protocol === "tls" ? ["--tls-ca-file", ca, "--tls-cert", cert, "--tls-key", key] : [];
}

/** Returns the certificates for clients and workers in this process. */
export function securityOf(certificates: Certificates, protocol: Protocol): Security {
  if (protocol === "tcp") return {};
  const [tlsCaFile, tlsClientCert, tlsClientKey] = filesOf(certificates, "client", protocol);
  const [, tlsWorkerCert, tlsWorkerKey] = filesOf(certificates, "worker", protocol);
  return { tlsCaFile, tlsClientCert, tlsClientKey, tlsWorkerCert, tlsWorkerKey };
}

/** Runs a program to its end, and returns the JSON in the last line that it printed. */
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
    ...options.preload === undefined ? [] : ["--preload", options.preload.href],
    ...rolePermissions,
  ] as const;
  const { memory } = options;
  const workerFlags = [
    ...options.nannies === true ? ["--allow-run", "--allow-env"] : [],
    ...memory === undefined ? [] : [`--allow-write=${memory.folder}`],
  ];
  const start = (role: "scheduler" | "worker", machine: Machine, args: readonly string[]) => {
    const tls = tlsFlags(certificates, role, protocol);
    const made = role === "worker" ? options.workers ?? kind : kind;
    const command = made === "python"
      ? [python, "-m", `distributed.cli.dask_${role}`, "--no-dashboard", ...args, ...tls] as const
      : [
        ...deno,
        ...role === "worker" ? workerFlags : [],
        new URL(`${role}.ts`, root).href,
        ...args,
        ...tls,
      ] as const;
    const name = `${kind} ${role}`;
    return stack.use(new TestProcess({ command: on(machine, command), name, env: { PYTHONPATH } }));
  };
  let begin = performance.now();
  const [first = LOOPBACK] = machines;
  const scheduler = start("scheduler", first, ["--host", first.host, "--port", "0", "--protocol", protocol]);
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(t\S+)/);
  const startSeconds = { scheduler: [(performance.now() - begin) / 1000], worker: [] as number[] };
  const workers: TestProcess[] = [];
  for (let i = 0; i < (options.nworkers ?? 2); i++) {
    begin = performance.now();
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
    startSeconds.worker.push((performance.now() - begin) / 1000);
    workers.push(worker);
  }
  cleanup.move();
  const connection = [address, ...filesOf(certificates, "client", protocol)];
  return {
    address,
    scheduler,
    workers,
    startSeconds,
    clientCommand: (program, machine = LOOPBACK) => {
      const path = new URL(`bench/${program}`, root).pathname;
      return on(machine, [...kind === "python" ? [python] : deno, path, ...connection]);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
