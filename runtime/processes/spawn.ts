/** Starts a program with piped standard streams, on Deno, Node or Bun. */

import { constants } from "node:os";
import process from "node:process";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { spawnCommand } from "./deno_command.ts";

/** How a process ended. */
export interface ChildEnd {
  /** Exit code; 128 plus the signal's number if a signal killed the process. */
  readonly code: number;
  /** The signal that ended it, such as `"SIGKILL"`; null if there was none. */
  readonly signal: string | null;
}

/** The signals that this package and its tests send. */
export type ChildSignal = "SIGINT" | "SIGTERM" | "SIGKILL" | "SIGSTOP" | "SIGCONT";

/** A running program: the part of `Deno.ChildProcess` that this package uses. */
export interface Spawned {
  /** The process id. */
  readonly pid: number;
  /** Its standard input. */
  readonly stdin: WritableStream<Uint8Array<ArrayBuffer>>;
  /** Its standard output. */
  readonly stdout: ReadableStream<Uint8Array<ArrayBuffer>>;
  /** Its standard error. */
  readonly stderr: ReadableStream<Uint8Array<ArrayBuffer>>;
  /** Resolves when the process has exited. */
  readonly status: Promise<ChildEnd>;
  /** Sends a signal. Does nothing if the process has exited. */
  kill(signal: ChildSignal): void;
}

/** Starts `program`, with `env` added to this process's environment. Throws if it can't be started. */
export function spawn(program: string, args: string[], env: Readonly<Record<string, string>>): Spawned {
  return (runtime.name === "Deno" ? spawnOnDeno : spawnOnNode)(program, args, env);
}

const spawnOnDeno: typeof spawn = (program, args, env) => {
  const child = spawnCommand(program, { args, env, stdin: "piped", stdout: "piped", stderr: "piped" });
  const { pid, stdin, stdout, stderr, status } = child;
  const kill = (signal: ChildSignal): void => {
    try {
      child.kill(signal);
    } catch (error) {
      // Ignore the errors that mean that the process has just exited.
      if (!(error instanceof TypeError || error instanceof Deno.errors.NotFound)) throw error;
    }
  };
  return { pid, stdin, stdout, stderr, status, kill };
};

const spawnOnNode: typeof spawn = (program, args, env) => {
  // Loaded on demand, because a static import would slow down each start on Deno.
  const { Readable, Writable } = process.getBuiltinModule("node:stream");
  const child = process.getBuiltinModule("node:child_process")
    .spawn(program, args, { env: { ...process.env, ...env } });
  child.on("error", () => {}); // Node reports a failed start here, and by the missing `pid`
  if (child.pid === undefined) throw new Error(`"${program}" can't be run`);
  return {
    pid: child.pid,
    stdin: Writable.toWeb(child.stdin) as Spawned["stdin"],
    stdout: Readable.toWeb(child.stdout) as Spawned["stdout"],
    stderr: Readable.toWeb(child.stderr) as Spawned["stderr"],
    status: new Promise((resolve) => {
      child.on("exit", (code, signal) => {
        resolve({ code: signal === null ? code ?? 1 : 128 + constants.signals[signal], signal });
      });
    }),
    kill: (signal) => void child.kill(signal as NodeJS.Signals),
  };
};
