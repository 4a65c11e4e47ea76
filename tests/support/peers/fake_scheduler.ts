/** A peer whose messages a test scripts, such as a scheduler that gives wrong information. */

import type { Comm, Listener } from "../../../comm/core/comm.ts";
import { connect } from "../../../comm/core/connect.ts";
import { listen } from "../../../comm/core/listen.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import type { Security } from "../../../security/security.ts";
import type { TlsRole } from "../../../security/roles.ts";

export type { Comm } from "../../../comm/core/comm.ts";

/** A link to `address` as `role`. */
export async function connectAs(address: string, security: Security, role: TlsRole): Promise<Comm> {
  return await connect(address, await loadCommOptions(security, role));
}

/** Listens as a scheduler, and hands out who comes by the first thing that it asks. */
export class FakeScheduler implements AsyncDisposable {
  readonly #listener: Listener;
  readonly #comms: Comm[];
  readonly #first = new Map<string, PromiseWithResolvers<Comm>>();

  private constructor(listener: Listener, comms: Comm[]) {
    this.#listener = listener;
    this.#comms = comms;
  }

  /** Starts one on loopback. */
  static async start(security: Security): Promise<FakeScheduler> {
    const comms: Comm[] = [];
    const self: { peer?: FakeScheduler } = {};
    const listener = await listen("tls://127.0.0.1:0", {
      ...await loadCommOptions(security, "scheduler"),
      onComm: (comm) => {
        comms.push(comm);
        const { peer } = self;
        if (peer !== undefined) void peer.#greet(comm).catch(() => comm.abort());
      },
    });
    return self.peer = new FakeScheduler(listener, comms);
  }

  /** Where it listens. */
  get address(): string {
    return this.#listener.contactAddress;
  }

  async #greet(comm: Comm): Promise<void> {
    const request = await comm.read() as { readonly op: string };
    if (request.op !== "outer_hosts") return this.#slot(request.op).resolve(comm);
    await comm.write([]); // a worker asks before it registers
    await this.#greet(comm);
  }

  #slot(op: string): PromiseWithResolvers<Comm> {
    const slot = this.#first.get(op) ?? Promise.withResolvers<Comm>();
    this.#first.set(op, slot);
    return slot;
  }

  /** The link whose first request is `op`, behind that request. */
  accept(op: string): Promise<Comm> {
    return this.#slot(op).promise;
  }

  /** Ends all links. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const comm of this.#comms) comm.abort();
    await this.#listener.close();
  }
}
