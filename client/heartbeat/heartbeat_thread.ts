/** Manages the single heartbeat thread that all clients of a process share. It exits with the last client. */

import { packageModule } from "../../runtime/modules/package_files.ts";
import { runtime, type Thread } from "../../internal/js_runtime_compat.ts";
import type { HeartbeatCommand, HeartbeatFailure, HeartbeatSettings } from "./thread.ts";

/** One client's handle on the heartbeat thread. */
export interface HeartbeatHandle {
  /** Starts the client's heartbeats, or updates their certificates. */
  send(task: HeartbeatSettings): void;
  /** Stops the client's heartbeats. Idempotent. */
  end(): void;
}

/** Receives the reason why a client's heartbeats can't be sent. */
type OnFailure = (reason: string) => void;

/** The heartbeat thread, and the clients that use it. */
export class HeartbeatThread {
  static #current: HeartbeatThread | undefined;
  readonly #thread: Thread;
  readonly #users = new Map<number, OnFailure>();
  #lastId = 0;

  private constructor() {
    this.#thread = runtime.startThread(
      packageModule("client/heartbeat/thread.ts"),
      (reason) => this.#users.keys().forEach((id) => this.#fail({ id, reason })),
      (failure) => this.#fail(failure as HeartbeatFailure),
    );
  }

  /** Adds a client to the thread, which is started if none runs. */
  static join(onFailure: OnFailure): HeartbeatHandle {
    const shared = HeartbeatThread.#current ??= new HeartbeatThread();
    const id = ++shared.#lastId;
    shared.#users.set(id, onFailure);
    return { send: (task) => shared.#send({ id, task }), end: () => shared.#leave(id) };
  }

  #send(command: HeartbeatCommand): void {
    if (this.#users.has(command.id)) this.#thread.send(command);
  }

  #fail({ id, reason }: HeartbeatFailure): void {
    this.#users.get(id)?.(reason);
    this.#leave(id);
  }

  #leave(id: number): void {
    this.#send({ id, task: null });
    if (!this.#users.delete(id) || this.#users.size > 0) return;
    HeartbeatThread.#current = undefined;
    this.#thread.end();
  }
}
