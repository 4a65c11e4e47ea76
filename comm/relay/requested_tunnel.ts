/**
 * The tunnel of a worker that has an open port. The scheduler asks for it when a relayed worker can't reach
 * that port. The worker dials it itself, so no peer on its port can ever speak for other callers.
 */

import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { Tunnel, type TunnelParts } from "./tunnel.ts";

/** Keeps a tunnel open once the scheduler has asked for it. Dispose of it after the server has closed. */
export class RequestedTunnel implements AsyncDisposable {
  readonly #address: Address;
  readonly #parts: Omit<TunnelParts, "own">;
  /** Disposes of replaced tunnels. */
  readonly #tasks = new AsyncTaskGroup();
  #current: { readonly secret: string; readonly tunnel: Tunnel } | undefined;
  #isClosed = false;

  /** @param address The worker's registered address. */
  constructor(address: Address, parts: Omit<TunnelParts, "own">) {
    this.#address = address;
    this.#parts = parts;
  }

  /** Opens the tunnel, unless it is already kept open with this secret. A restarted scheduler has another. */
  open(secret: string): void {
    const before = this.#current;
    if (this.#isClosed || (before?.secret === secret && before.tunnel.isAccepting)) return;
    if (before !== undefined) this.#tasks.add(() => before.tunnel[Symbol.asyncDispose]());
    const own = { address: this.#address, secret };
    this.#current = { secret, tunnel: new Tunnel({ ...this.#parts, own, endsIfRefused: true }) };
  }

  /** Stops accepting callers. Their open comms still use the tunnel. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#current?.tunnel.close();
  }

  /** Drops the tunnel, with all its comms. Idempotent. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.close(), this.#current?.tunnel[Symbol.asyncDispose](), this.#tasks.close()]);
  }
}
