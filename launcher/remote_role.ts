/**
 * A scheduler or worker on another machine, which ends with this program at the latest.
 *
 * @module
 */

import { stripVTControlCharacters } from "node:util";
import { orAborted } from "../internal/async/deadline.ts";
import { DistributedError } from "../internal/errors.ts";
import { Child, type ChildOptions, passOn } from "../runtime/processes/child.ts";
import { type RemoteAnswer, remoteTask, type RemoteTaskOptions } from "./remote_task.ts";
import type { ClusterRole } from "./spec.ts";
import { checkMayRun } from "./ssh.ts";

/** Milliseconds for a role to close before the link to its machine is cut. */
const GRACE_MS = 10_000;
/** Last lines of output in the error of a role that did not start. */
const LINES_SHOWN = 5;
/** Module that runs the role. */
const ENTRY = "launcher/remote_entry.ts";

/** Which role is started, and where. */
export interface RemoteRoleOptions extends RemoteTaskOptions {
  /** Name for messages, such as `Worker "3" on "node-1"`. */
  readonly what: string;
  /** Where that machine has the package from: a URL that ends with a slash. */
  readonly folder: string;
  /** Flags of Deno there. */
  readonly flags: readonly string[];
  /** Returns the command that runs Deno there with these arguments. */
  readonly through: NonNullable<ChildOptions["through"]>;
  /** Gives up the start. */
  readonly signal: AbortSignal;
}

/** A role on another machine. */
export class RemoteRole implements ClusterRole {
  /** Address at which it is reached. That of a worker changes when its nanny replaces it. */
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
    this.finished.catch(() => {}); // callers that wait for it see it
  }

  /**
   * Starts a role, and waits until it runs. Its certificate and key go by stdin.
   *
   * @throws {DistributedError} If this program may not start the command, or the role can't be started.
   */
  static async start(options: RemoteRoleOptions): Promise<RemoteRole> {
    const { what, signal, folder, flags, through } = options;
    checkMayRun(through([])[0]);
    const task = await remoteTask(options);
    signal.throwIfAborted();
    const started = Promise.withResolvers<string>();
    let running: RemoteRole | undefined;
    const lines: string[] = [];
    const child = Child.start({
      module: new URL(ENTRY, folder).href,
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
      started.reject(
        new DistributedError("PROCESS", `${what} did not start (exit code ${code}):\n${lines.join("\n")}`),
      );
    });
    try {
      return running = new RemoteRole(child, what, await orAborted(started.promise, signal));
    } catch (error) {
      started.promise.catch(() => {}); // it may reject later, when nobody waits for it
      await child[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Has the role close, and waits for its end. */
  async close(): Promise<void> {
    this.#child.send({ op: "close" });
    const timer = setTimeout(() => this.#child.kill(), GRACE_MS);
    await this.#child.ended;
    clearTimeout(timer);
  }
}
