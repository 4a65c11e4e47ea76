/**
 * Starts and controls a scheduler or worker on another machine, or in a Deno process of a program on Node or
 * Bun. It exits at the latest when this process does.
 */

import { stripVTControlCharacters } from "node:util";
import { orAborted } from "../internal/async/deadline.ts";
import { DistributedError } from "../internal/errors.ts";
import { runtime } from "../internal/js_runtime_compat.ts";
import { packageModule } from "../runtime/modules/package_files.ts";
import { Child, type ChildOptions, passOn } from "../runtime/processes/child.ts";
import type {} from "./remote_entry.ts"; // for `deno install`: see `runtime/modules/package_files.ts`
import { type RemoteAnswer, remoteTask, type RemoteTaskOptions } from "./remote_messages.ts";
import type { ClusterRole } from "./spec.ts";
import { checkMayRun } from "./ssh.ts";

/** Milliseconds that a remote scheduler or worker gets to close before its SSH connection is killed. */
const GRACE_MS = 10_000;
/** Number of trailing output lines shown in the error when the remote process fails to start. */
const LINES_SHOWN = 5;
/** Exit code of a shell that did not find its command. */
const NOT_FOUND = 127;
/** Entry module of the remote scheduler or worker process. */
const ENTRY = "launcher/remote_entry.ts";

/** Options for starting a scheduler or worker on another machine. */
export interface RemoteRoleOptions extends RemoteTaskOptions {
  /** Name for messages, such as `Worker "3" on "node-1"`. */
  readonly what: string;
  /** URL of this package on the remote machine, ending with a slash. */
  readonly folder: string;
  /** Deno flags on the remote machine. */
  readonly flags: readonly string[];
  /** Returns the command that runs Deno on the remote machine with the given arguments. */
  readonly through: NonNullable<ChildOptions["through"]>;
  /** Aborts start-up. */
  readonly signal: AbortSignal;
}

/** A scheduler or worker that runs on another machine. */
export class RemoteProcess implements ClusterRole {
  /** The role's contact address. A worker's address changes when its nanny restarts it. */
  address: string;
  /** Resolves when the role has ended; rejects if it failed. */
  readonly finished: Promise<void>;
  readonly #child: Child;

  private constructor(child: Child, what: string, address: string) {
    this.#child = child;
    this.address = address;
    this.finished = child.ended.then(({ code }) => {
      if (code !== 0) throw new DistributedError("PROCESS", `${what} ended with exit code ${code}`);
    });
    this.finished.catch(() => {}); // avoid an unhandled rejection; callers that await it get the error
  }

  /**
   * Starts a scheduler or worker, and waits until it runs. Its certificate and key are sent over stdin.
   *
   * @throws {DistributedError} If this program lacks permission to run the command, or if the scheduler or
   * worker fails to start.
   */
  static async start(options: RemoteRoleOptions): Promise<RemoteProcess> {
    const { what, signal, folder, flags, through } = options;
    if (runtime.name === "Deno") checkMayRun(through([])[0]);
    const task = await remoteTask(options);
    signal.throwIfAborted();
    const started = Promise.withResolvers<string>();
    let running: RemoteProcess | undefined;
    const lines: string[] = [];
    const child = Child.start({
      module: packageModule(ENTRY, folder),
      flags,
      through,
      task,
      onMessage: (message) => {
        const answer = message as RemoteAnswer;
        if (answer.op === "started" && running !== undefined) running.address = answer.address;
        else if (answer.op === "started") started.resolve(answer.address);
        else started.reject(new DistributedError(answer.code, `${what} did not start: ${answer.message}`));
      },
      onLine: (line) => {
        lines.push(stripVTControlCharacters(line.text));
        if (lines.length > LINES_SHOWN) lines.shift();
        passOn(line);
      },
    });
    void child.ended.then(({ code }) => {
      if (code === NOT_FOUND) {
        lines.push('If Deno is not in the PATH there, set remoteDeno: "~/.deno/bin/deno"');
      }
      started.reject(
        new DistributedError("PROCESS", `${what} did not start (exit code ${code}):\n${lines.join("\n")}`),
      );
    });
    try {
      return running = new RemoteProcess(child, what, await orAborted(started.promise, signal));
    } catch (error) {
      started.promise.catch(() => {}); // it may reject later, when nobody waits for it
      await child[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Asks the remote scheduler or worker to close, and waits for it to exit. */
  async close(): Promise<void> {
    this.#child.send({ op: "close" });
    const timer = setTimeout(() => this.#child.kill(), GRACE_MS);
    await this.#child.ended;
    clearTimeout(timer);
  }
}
