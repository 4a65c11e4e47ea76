/**
 * The one thread that gives signs of life for all clients of a program. It ends with the last of them.
 *
 * @module
 */

import { PACKAGE } from "../../internal/modules/package_files.ts";
import { runtime, type Thread } from "../../internal/runtime.ts";
import type { PulseCommand, PulseFailure, PulseTask } from "./thread.ts";

/** A client's use of the thread. */
export interface ThreadUse {
  /** Begins the signs of life, or gives them other certificates. */
  send(task: PulseTask): void;
  /** Ends them. Idempotent. */
  end(): void;
}

/** Told why a client has no signs of life. */
type OnFailure = (reason: string) => void;

/** A thread, and the clients that use it. */
export class SharedThread {
  static #current: SharedThread | undefined;
  readonly #thread: Thread;
  readonly #users = new Map<number, OnFailure>();
  #lastId = 0;

  private constructor() {
    // The package for Node and Bun is JavaScript.
    const entry = new URL(`client/pulse/thread.${import.meta.url.endsWith(".js") ? "js" : "ts"}`, PACKAGE);
    this.#thread = runtime.startThread(
      entry.href,
      (reason) => this.#users.keys().forEach((id) => this.#fail({ id, reason })),
      (failure) => this.#fail(failure as PulseFailure),
    );
  }

  /** Adds a client to the thread, which is started if none runs. */
  static join(onFailure: OnFailure): ThreadUse {
    const shared = SharedThread.#current ??= new SharedThread();
    const id = ++shared.#lastId;
    shared.#users.set(id, onFailure);
    return { send: (task) => shared.#send({ id, task }), end: () => shared.#leave(id) };
  }

  #send(command: PulseCommand): void {
    if (this.#users.has(command.id)) this.#thread.send(command);
  }

  #fail({ id, reason }: PulseFailure): void {
    this.#users.get(id)?.(reason);
    this.#leave(id);
  }

  #leave(id: number): void {
    this.#send({ id, task: null });
    if (!this.#users.delete(id) || this.#users.size > 0) return;
    SharedThread.#current = undefined;
    this.#thread.end();
  }
}
