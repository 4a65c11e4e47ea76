/**
 * Abstracts what differs between Deno, Node and Bun for a client: permissions, environment, output, threads
 * and TCP. APIs that all three have, such as `node:tls` and `node:crypto`, are used directly.
 * Schedulers and workers require Deno, and use its API directly.
 */

import * as modules from "node:module"; // Bun has a part of it
import { networkInterfaces } from "node:os";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";
import { parentPort, Worker as NodeThread } from "node:worker_threads";
import { codeOf, DistributedError } from "./errors.ts";
import { connectNode, type SocketAddress, type TcpConn } from "./node_socket_adapter.ts";

/** A runtime permission. */
export type Permission =
  | { readonly name: "read" | "write"; readonly path: string | URL }
  | { readonly name: "env"; readonly variable?: string }
  | { readonly name: "sys"; readonly kind: "homedir" | "inspector" }
  | { readonly name: "net"; readonly host: string };

/** An address of this machine. */
export interface MachineAddress {
  /** Name of the network interface, such as `eth0`. */
  readonly name: string;
  /** IP address. */
  readonly address: string;
  /** `IPv4` or `IPv6`. */
  readonly family: string;
}

/** A handle to a worker thread. */
export interface Thread {
  /** Posts a message to the thread. */
  send(value: unknown): void;
  /** Terminates the thread. */
  end(): void;
}

/** The JavaScript runtime that this process runs on. */
export interface Runtime {
  /** Name of the runtime. */
  readonly name: "Deno" | "Node" | "Bun";
  /** The flag that allows reading a path. */
  readonly readFlag: string;
  /** Command-line arguments. */
  readonly args: readonly string[];
  /** URL of the entry module; empty if there is none. */
  readonly mainModule: string;
  /** Whether this is Deno's REPL or Jupyter kernel, which run their input through V8's inspector. */
  readonly isRepl: boolean;
  /** In Deno's Jupyter kernel: shows a value, given as its forms by media type, below the running cell. */
  readonly display?: ((media: Record<string, string>) => Promise<void>) | undefined;
  /** The exit code that the program has set so far; 0 if it has set none. */
  readonly exitCode: number;
  /** Calls `callback` with the exit code when the process is about to exit, also after an uncaught error. */
  onExit(callback: (code: number) => void): void;
  /** Exits the process. */
  exit(code: number): never;
  /** Writes all bytes synchronously. */
  print(to: "stdout" | "stderr", bytes: Uint8Array): void;
  /** Calls `callback` once the main module has been evaluated. Never calls it on Node and Bun. */
  onceLoaded(callback: () => void): void;
  /** Whether a permission is granted. Never prompts the user. */
  may(permission: Permission): boolean;
  /** Creates the runtime's error for a missing permission. */
  notAllowed(message: string): Error;
  /** Returns all environment variables. */
  environment(): Record<string, string>;
  /** Returns one environment variable. */
  variable(name: string): string | undefined;
  /** Returns the IP addresses of this machine; undefined without the permission to list them. */
  addresses(): readonly MachineAddress[] | undefined;
  /** Opens a file for reading, to hold a file descriptor. Only on Deno. */
  readonly openSync?: (path: string) => Disposable;
  /**
   * Transpiles TypeScript as the runtime does, with an inline source map. Absent on runtimes that have no
   * public API for it.
   */
  readonly compile?: (text: string) => string;
  /** Returns the JavaScript of a TypeScript module, for analysis. Throws if it can't be compiled. */
  stripTypes(text: string): string;
  /** Opens a TCP connection. `signal` aborts the attempt. */
  connect(to: SocketAddress, signal?: AbortSignal): Promise<TcpConn>;
  /** Whether threads are allowed. */
  mayStartThreads(): boolean;
  /** Starts a thread that runs a module. `onError` gets its uncaught error, and `onAnswer` its messages. */
  startThread(
    module: string,
    onError: (message: string) => void,
    onAnswer?: (value: unknown) => void,
  ): Thread;
  /** Inside a thread from `startThread`: calls `callback` with each message from the parent. */
  onValue(callback: (value: unknown) => void): void;
  /** Inside a thread from `startThread`: posts a message to the parent's `onAnswer`. */
  answer(value: unknown): void;
}

function transform(text: string): string {
  // Deno has these options, but `@types/node` 26, which a program's npm packages may bring, lacks them.
  return modules.stripTypeScriptTypes(text, { mode: "transform", sourceMap: true } as object);
}

const DENO: Runtime = {
  name: "Deno",
  readFlag: "--allow-read",
  get args() {
    return Deno.args;
  },
  get mainModule() {
    return Deno.mainModule ?? ""; // threads have none
  },
  get isRepl() {
    return /\/\$deno\$(?:repl|jupyter\w*)\.\w+$/.test(this.mainModule);
  },
  get display() {
    if (!/\/\$deno\$jupyter\w*\.\w+$/.test(this.mainModule)) return undefined;
    return (media: Record<string, string>) => Deno.jupyter.display(media, { raw: true });
  },
  get exitCode() {
    return Deno.exitCode; // also reflects `process.exitCode`
  },
  onExit(callback) {
    globalThis.addEventListener("unload", () => callback(Deno.exitCode));
    process.on("uncaughtExceptionMonitor", () => { // Deno has no `unload` after an uncaught error
      if (process.listenerCount("uncaughtException") === 0) callback(1);
    });
  },
  exit: (code) => Deno.exit(code),
  print(to, bytes) {
    for (let written = 0; written < bytes.length;) written += Deno[to].writeSync(bytes.subarray(written));
  },
  onceLoaded: (callback) => globalThis.addEventListener("load", callback, { once: true }),
  may: (permission) =>
    Deno.permissions.querySync(permission as Deno.PermissionDescriptor).state === "granted",
  notAllowed: (message) => new Deno.errors.NotCapable(message),
  environment: () => Deno.env.toObject(),
  variable: (name) => Deno.env.get(name),
  addresses() {
    const { state } = Deno.permissions.querySync({ name: "sys", kind: "networkInterfaces" });
    return state === "granted" ? Deno.networkInterfaces() : undefined;
  },
  openSync: (path) => Deno.openSync(path),
  compile: transform,
  stripTypes: transform,
  connect: ({ hostname, port }, signal) =>
    Deno.connect({ hostname, port, ...signal !== undefined && { signal } }),
  mayStartThreads: () => true,
  startThread(module, onError, onAnswer) {
    const thread = new Worker(module, { type: "module" });
    thread.addEventListener("message", ({ data }) => onAnswer?.(data));
    thread.addEventListener("error", (event) => {
      event.preventDefault(); // otherwise the error would end the process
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

/** Node's permission API; undefined unless Node runs with `--permission`. */
function nodePermissions(): { has(scope: string, path?: string): boolean } | undefined {
  return process.permission;
}

function nodeMay(permission: Permission): boolean {
  if ("kind" in permission && permission.kind === "inspector") {
    return nodePermissions()?.has("inspector") ?? true;
  }
  if (!("path" in permission)) return true;
  const path = permission.path instanceof URL ? fileURLToPath(permission.path) : permission.path;
  return nodePermissions()?.has(`fs.${permission.name}`, path) ?? true;
}

function stripOnNode(text: string): string {
  const { emitWarning } = process;
  process.emitWarning = () => {}; // Node would tell the user that this function is experimental
  try {
    return modules.stripTypeScriptTypes(text);
  } catch { // enums, and other syntax that a loader such as tsx compiles
    return transform(text);
  } finally {
    process.emitWarning = emitWarning;
  }
}

/** The part of the global `Bun` that compiles TypeScript. */
interface BunCompiler {
  readonly Transpiler: new (options: object) => { transformSync(text: string): string };
}

function stripOnBun(text: string): string {
  const { Transpiler } = Reflect.get(globalThis, "Bun") as BunCompiler;
  const options = { loader: "ts", target: "bun", trimUnusedImports: true };
  const code = new Transpiler(options).transformSync(text);
  if (/^import .* from "bun:wrap";$/m.test(code)) throw new SyntaxError("Decorators are not supported");
  return code;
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
  isRepl: false,
  get exitCode() {
    return Number(process.exitCode ?? 0);
  },
  onExit: (callback) => void process.on("exit", callback),
  exit: (code) => process.exit(code),
  print(to, bytes) {
    const file = to === "stdout" ? 1 : 2;
    const { writeSync } = process.getBuiltinModule("node:fs");
    let written = 0;
    try {
      while (written < bytes.length) written += writeSync(file, bytes, written);
    } catch (error) {
      if (codeOf(error) !== "EAGAIN") throw error;
      process[to].write(bytes.subarray(written)); // the pipe is full, so write asynchronously
    }
  },
  onceLoaded: () => {},
  may: nodeMay,
  notAllowed: (message) => Object.assign(new Error(message), { code: "ERR_ACCESS_DENIED" }),
  environment() {
    const all = Object.entries(process.env);
    return Object.fromEntries(all.flatMap(([name, value]) => value === undefined ? [] : [[name, value]]));
  },
  variable: (name) => process.env[name],
  addresses: () =>
    Object.entries(networkInterfaces()).flatMap(([name, own = []]) => own.map((one) => ({ name, ...one }))),
  stripTypes: "Bun" in globalThis ? stripOnBun : stripOnNode,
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

/** Name of the environment variable that holds the user's home directory. */
export const HOME: string = process.platform === "win32" ? "USERPROFILE" : "HOME";

/**
 * The oldest supported version of each runtime. The TLS client of an older Deno accepts a server that lacks
 * its private key (denoland/deno#36248), and the TLS of Bun 1.3 corrupts busy connections. Bun 1.4 can't find
 * the extra properties of a long typed array quickly.
 */
const OLDEST_VERSIONS = { Deno: "2.9.10", Node: "26", Bun: "1.5" } as const;

/**
 * Refuses a runtime that is too old.
 *
 * @throws {DistributedError} With code `"NEEDS_DENO"` on Deno, and `"OLD_RUNTIME"` on Node and Bun.
 */
export function refuseOldRuntime(): void {
  const { name } = runtime;
  const version = name === "Deno" ? Deno.version.deno : String(process.versions[name.toLowerCase()]);
  const order = (text: string) => text.replace(/\d+/g, (number) => number.padStart(9, "0"));
  if (order(version) >= order(OLDEST_VERSIONS[name])) return;
  const fault = `@dask/distributed needs ${name} ${OLDEST_VERSIONS[name]} or later, and this is ${version}`;
  throw name === "Deno"
    ? new DistributedError("NEEDS_DENO", `${fault}: run "deno upgrade"`)
    : new DistributedError("OLD_RUNTIME", `${fault}: upgrade ${name}`);
}

/**
 * Throws if this package runs in a `node:vm` context. There, byte arrays and errors created by Node fail
 * `instanceof` checks, so certificates would seem to be missing, and data read from sockets would be dropped.
 *
 * @throws {DistributedError} With code `"OTHER_REALM"`.
 */
export function refuseOtherRealm(): void {
  if (runtime.name === "Deno" || process.getBuiltinModule("node:buffer").Buffer instanceof Object) return;
  throw new DistributedError(
    "OTHER_REALM",
    `@dask/distributed was loaded into a node:vm context, whose built-in classes differ from ${runtime.name}'s own. ` +
      "Run Jest with --runner=jest-light-runner, and Vitest with --pool=forks",
  );
}

/**
 * Throws unless this process runs on a supported version of Deno.
 *
 * @param what What was called, such as `"Scheduler.start"`.
 * @throws {DistributedError} On Node, Bun and a Deno that is too old; its code is `"NEEDS_DENO"`.
 */
export function needsDeno(what: string): void {
  if (runtime.name === "Deno") return refuseOldRuntime();
  throw new DistributedError(
    "NEEDS_DENO",
    `${what} needs Deno, and this is ${runtime.name}: only the client is supported here. Call Client.connect() ` +
      `for a local cluster, or start a scheduler and workers with the dask command and connect to its address`,
  );
}
