/**
 * All that differs between Deno, Node and Bun for a client: files, permissions, environment, output,
 * threads, TCP. What is the same everywhere, such as `node:tls` and `node:crypto`, is used directly.
 * Schedulers and workers need Deno, and use it directly ([decision
 * 0066](../docs/decisions/0066-clients-on-node-and-bun.md)).
 *
 * @module
 */

import * as modules from "node:module"; // Bun has a part of it
import { networkInterfaces } from "node:os";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";
import { parentPort, Worker as NodeThread } from "node:worker_threads";
import { codeOf, DistributedError, messageOf } from "./errors.ts";
import { connectNode, type SocketPlace, type TcpConn } from "./node_conn.ts";

/** What a program can be allowed to do. */
export type Permission =
  | { readonly name: "read" | "write"; readonly path: string | URL }
  | { readonly name: "env"; readonly variable?: string }
  | { readonly name: "sys"; readonly kind: "homedir" }
  | { readonly name: "net"; readonly host: string };

/**
 * Why the system or the runtime refused something. `"denied"` is the system's word, `"unpermitted"` ours.
 * `"no file"`: a path such as `/dev/null/x`, or a folder. `"passing"`: any other fault of the system, such as
 * an I/O error or too many open files; a later try may succeed.
 */
export type Fault = "absent" | "denied" | "unpermitted" | "in use" | "no file" | "passing";

/** What is known of a file. */
export interface FileFacts {
  /** Whether it is a file. */
  readonly isFile: boolean;
  /** Whether it is a folder. */
  readonly isDirectory: boolean;
  /** Number of bytes. */
  readonly size: number;
  /** Changes when the file is written or replaced. */
  readonly stamp: string;
}

/** An address of this machine. */
export interface MachineAddress {
  /** Of the network interface, such as `eth0`. */
  readonly name: string;
  /** IP address. */
  readonly address: string;
  /** `IPv4` or `IPv6`. */
  readonly family: string;
}

/** A thread beside the program. */
export interface Thread {
  /** Sends it a value. */
  send(value: unknown): void;
  /** Stops it. */
  end(): void;
}

/** Where a program runs. */
export interface Runtime {
  /** Its name. */
  readonly name: "Deno" | "Node" | "Bun";
  /** The flag that allows reading a path. */
  readonly readFlag: string;
  /** Arguments of the program. */
  readonly args: readonly string[];
  /** URL of the module with which the program began; empty if there is none. */
  readonly mainModule: string;
  /** Ends the program. */
  exit(code: number): never;
  /** Writes all bytes before it returns. */
  print(to: "stdout" | "stderr", bytes: Uint8Array): void;
  /** Calls `listener` at each such signal, until the returned function is called. */
  onSignal(signal: ProgramSignal, listener: () => void): () => void;
  /** Calls `callback` when the main module was run to its end; never where that can't be known. */
  onceLoaded(callback: () => void): void;
  /** Whether something is allowed. Never asks the user. */
  may(permission: Permission): boolean;
  /** Makes the error for something that is not allowed. */
  notAllowed(message: string): Error;
  /** What a failed call means; undefined for all else. */
  faultOf(error: unknown): Fault | undefined;
  /** All variables of the environment. */
  environment(): Record<string, string>;
  /** A variable of the environment. */
  variable(name: string): string | undefined;
  /** IP addresses of this machine; undefined if they may not be known. */
  addresses(): readonly MachineAddress[] | undefined;
  /** Reads a file. */
  readFile(path: string): Promise<Uint8Array>;
  /** Reads a text; `signal` gives up. */
  readText(path: string, signal?: AbortSignal): Promise<string>;
  /** Reads a file at once. */
  readFileSync(path: string | URL): Uint8Array;
  /** Reads a text at once. */
  readTextSync(path: string | URL): string;
  /** Writes a text into a file, which only its owner may read if it is new. */
  writeText(path: string, text: string): Promise<void>;
  /** Names in a folder. */
  namesIn(folder: string): string[];
  /** Looks at a file. */
  look(path: string): Promise<FileFacts>;
  /** Whether there is a folder at `path`. */
  isFolder(path: string): boolean;
  /**
   * Compiles TypeScript as programs are; the source map is at its end. Absent where that is no public
   * matter.
   */
  readonly compile?: (text: string) => string;
  /** Connects; `signal` gives up. */
  connect(to: SocketPlace, signal?: AbortSignal): Promise<TcpConn>;
  /** Whether threads are allowed. */
  mayStartThreads(): boolean;
  /** Starts a thread that runs a module; `onError` is told why it ended by itself. */
  startThread(
    module: string,
    onError: (message: string) => void,
    onAnswer?: (value: unknown) => void,
  ): Thread;
  /** In such a thread: calls `callback` with each value that is sent. */
  onValue(callback: (value: unknown) => void): void;
  /** In such a thread: passes a value to `onAnswer`. */
  answer(value: unknown): void;
}

/** Signals that programs of this package listen to. */
export type ProgramSignal = "SIGINT" | "SIGTERM" | "SIGBREAK" | "SIGHUP";

/** Codes of errors at paths that lead to no file. */
const NO_FILE: readonly string[] = ["ENOTDIR", "EISDIR", "ELOOP", "ENAMETOOLONG"];

const DENO: Runtime = {
  name: "Deno",
  readFlag: "--allow-read",
  get args() {
    return Deno.args;
  },
  get mainModule() {
    return Deno.mainModule ?? ""; // threads have none
  },
  exit: (code) => Deno.exit(code),
  print(to, bytes) {
    for (let written = 0; written < bytes.length;) written += Deno[to].writeSync(bytes.subarray(written));
  },
  onSignal(signal, listener) {
    Deno.addSignalListener(signal, listener);
    return () => Deno.removeSignalListener(signal, listener);
  },
  onceLoaded: (callback) => globalThis.addEventListener("load", callback, { once: true }),
  may: (permission) => Deno.permissions.querySync(permission).state === "granted",
  notAllowed: (message) => new Deno.errors.NotCapable(message),
  faultOf(error) {
    if (error instanceof Deno.errors.NotFound) return "absent";
    if (error instanceof Deno.errors.NotCapable) return "unpermitted";
    if (error instanceof Deno.errors.PermissionDenied) return "denied";
    if (error instanceof Deno.errors.AddrInUse) return "in use";
    if (NO_FILE.includes(codeOf(error))) return "no file";
    // By the text, as Deno has no code for some, such as ESTALE and ENFILE.
    return /\(os error \d+\)/.test(messageOf(error)) ? "passing" : undefined;
  },
  environment: () => Deno.env.toObject(),
  variable: (name) => Deno.env.get(name),
  addresses() {
    const { state } = Deno.permissions.querySync({ name: "sys", kind: "networkInterfaces" });
    return state === "granted" ? Deno.networkInterfaces() : undefined;
  },
  readFile: (path) => Deno.readFile(path),
  readText: (path, signal) => Deno.readTextFile(path, signal === undefined ? {} : { signal }),
  readFileSync: (path) => Deno.readFileSync(path),
  readTextSync: (path) => Deno.readTextFileSync(path),
  writeText: (path, text) => Deno.writeTextFile(path, text, { mode: 0o600 }),
  namesIn: (folder) => Array.from(Deno.readDirSync(folder), ({ name }) => name),
  async look(path) {
    const { isFile, isDirectory, size, mtime, ino, dev } = await Deno.stat(path);
    return { isFile, isDirectory, size, stamp: `${mtime?.getTime()} ${size} ${ino} ${dev}` };
  },
  isFolder: (path) => Deno.statSync(path).isDirectory,
  compile: (text) => modules.stripTypeScriptTypes(text, { mode: "transform", sourceMap: true }),
  connect: ({ hostname, port }, signal) =>
    Deno.connect({ hostname, port, ...signal !== undefined && { signal } }),
  mayStartThreads: () => true,
  startThread(module, onError, onAnswer) {
    const thread = new Worker(module, { type: "module" });
    thread.addEventListener("message", ({ data }) => onAnswer?.(data));
    thread.addEventListener("error", (event) => {
      event.preventDefault(); // else the program would end
      onError(event.message);
    });
    return { send: (value) => thread.postMessage(value), end: () => thread.terminate() };
  },
  onValue: (callback) =>
    globalThis.addEventListener("message", (event) => {
      if (event instanceof MessageEvent) callback(event.data);
    }),
  answer: (value) => (globalThis as unknown as MessagePort).postMessage(value),
};

/** Codes of Node's errors. */
const FAULTS: Readonly<Record<string, Fault>> = {
  ENOENT: "absent",
  EACCES: "denied",
  EPERM: "denied",
  ERR_ACCESS_DENIED: "unpermitted",
  EADDRINUSE: "in use",
};

/** `node:fs`. It is not imported: Deno would take 9 ms of each start to load it, and has no use for it. */
const fs = () => process.getBuiltinModule("node:fs");

/** Node's permissions (`node --permission`); absent where there is no such thing. */
function nodePermissions(): { has(scope: string, path?: string): boolean } | undefined {
  return process.permission;
}

function nodeMay(permission: Permission): boolean {
  if (!("path" in permission)) return true;
  const path = permission.path instanceof URL ? fileURLToPath(permission.path) : permission.path;
  return nodePermissions()?.has(`fs.${permission.name}`, path) ?? true;
}

const NODE: Runtime = {
  name: "Bun" in globalThis ? "Bun" : "Node",
  readFlag: "--allow-fs-read",
  get args() {
    return process.argv.slice(2);
  },
  get mainModule() {
    const [, path] = process.argv;
    return path === undefined ? "" : pathToFileURL(path).href;
  },
  exit: (code) => process.exit(code),
  print(to, bytes) {
    const file = to === "stdout" ? 1 : 2;
    let written = 0;
    try {
      while (written < bytes.length) written += fs().writeSync(file, bytes, written);
    } catch (error) {
      if (codeOf(error) !== "EAGAIN") throw error;
      process[to].write(bytes.subarray(written)); // a pipe that is full
    }
  },
  onSignal(signal, listener) {
    process.on(signal, listener);
    return () => process.off(signal, listener);
  },
  onceLoaded: () => {},
  may: nodeMay,
  notAllowed: (message) => Object.assign(new Error(message), { code: "ERR_ACCESS_DENIED" }),
  faultOf(error) {
    if (NO_FILE.includes(codeOf(error))) return "no file";
    return FAULTS[codeOf(error)] ?? (error instanceof Error && "syscall" in error ? "passing" : undefined);
  },
  environment() {
    const all = Object.entries(process.env);
    return Object.fromEntries(all.flatMap(([name, value]) => value === undefined ? [] : [[name, value]]));
  },
  variable: (name) => process.env[name],
  addresses: () =>
    Object.entries(networkInterfaces()).flatMap(([name, own = []]) => own.map((one) => ({ name, ...one }))),
  readFile: async (path) => new Uint8Array(await fs().promises.readFile(path)), // no `Buffer`, whose methods differ
  readText: (path, signal) => fs().promises.readFile(path, { encoding: "utf8", signal }),
  readFileSync: (path) => fs().readFileSync(path),
  readTextSync: (path) => fs().readFileSync(path, "utf8"),
  writeText: (path, text) => fs().promises.writeFile(path, text, { mode: 0o600 }),
  namesIn: (folder) => fs().readdirSync(folder),
  async look(path) {
    const facts = await fs().promises.stat(path);
    const { size, mtimeMs, ino, dev } = facts;
    return {
      isFile: facts.isFile(),
      isDirectory: facts.isDirectory(),
      size,
      stamp: `${mtimeMs} ${size} ${ino} ${dev}`,
    };
  },
  isFolder: (path) => fs().statSync(path).isDirectory(),
  connect: connectNode,
  mayStartThreads: () => nodePermissions()?.has("worker") ?? true,
  startThread(module, onError, onAnswer) {
    const thread = new NodeThread(new URL(module));
    thread.on("message", (value) => onAnswer?.(value));
    thread.on("error", (error) => onError(String(error)));
    return { send: (value) => thread.postMessage(value), end: () => void thread.terminate() };
  },
  onValue: (callback) => parentPort?.on("message", callback),
  answer: (value) => parentPort?.postMessage(value),
};

/** The runtime of this program. */
export const runtime: Runtime = "Deno" in globalThis ? DENO : NODE;

/** Variable that names the folder of the user. */
export const HOME: string = process.platform === "win32" ? "USERPROFILE" : "HOME";

/** Whether the cause of an error of this package is a fault of the system that may pass. */
export function mayPass(error: unknown): boolean {
  return error instanceof Error && runtime.faultOf(error.cause) === "passing";
}

/** The first release of Deno that this package runs on. The TLS of 2.8 ends the process. */
const OLDEST_DENO = "2.9.6";

/**
 * Refuses a Deno that is too old.
 *
 * @throws {DistributedError} With code `"NEEDS_DENO"`.
 */
export function refuseOldDeno(): void {
  if (runtime.name !== "Deno") return;
  const order = (version: string) => version.replace(/\d+/g, (number) => number.padStart(9, "0"));
  if (order(Deno.version.deno) >= order(OLDEST_DENO)) return;
  throw new DistributedError(
    "NEEDS_DENO",
    `@dask/distributed needs Deno ${OLDEST_DENO} or later, and this is ${Deno.version.deno}: run "deno upgrade"`,
  );
}

/**
 * Refuses a context of `node:vm`. Bytes and errors that Node makes are no instances of its classes there, so
 * a certificate would seem to be missing, and what a socket reads would be dropped.
 *
 * @throws {DistributedError} With code `"OTHER_REALM"`.
 */
export function refuseOtherRealm(): void {
  if (runtime.name === "Deno" || process.getBuiltinModule("node:buffer").Buffer instanceof Object) return;
  throw new DistributedError(
    "OTHER_REALM",
    `@dask/distributed was loaded into a context of node:vm, whose classes are not those of ${runtime.name}. ` +
      "Run Jest with --runner=jest-light-runner, and Vitest with --pool=forks",
  );
}

/**
 * Refuses what only Deno can do.
 *
 * @param what What was called, such as `"Scheduler.start"`.
 * @throws {DistributedError} On Node, Bun and a Deno that is too old; its code is `"NEEDS_DENO"`.
 */
export function needsDeno(what: string): void {
  if (runtime.name === "Deno") return refuseOldDeno();
  throw new DistributedError(
    "NEEDS_DENO",
    `${what} needs Deno, and this is ${runtime.name}: here this package has the client alone. Run schedulers and ` +
      `workers with Deno (npx -y deno run --allow-net --allow-read jsr:@dask/distributed/scheduler), and connect ` +
      `by Client.connect(address)`,
  );
}
