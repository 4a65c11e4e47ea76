/** Fake schedulers, and connections whose messages a test scripts. */

import type { Comm, Listener } from "../../../comm/core/comm.ts";
import { connect } from "../../../comm/core/connect.ts";
import { listen } from "../../../comm/core/listen.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import type { Security } from "../../../security/security.ts";
import type { TlsRole } from "../../../security/roles.ts";

/** Connects to `address` with the certificate of `role`. */
export async function connectAs(address: string, security: Security, role: TlsRole): Promise<Comm> {
  return await connect(address, await loadCommOptions(security, role));
}

/** The answers to what a worker asks before it registers. */
const BEFORE_REGISTERING: Readonly<Record<string, unknown>> = { outer_hosts: [], get_trust: { revoked: [] } };

/** Listens as a scheduler, and hands each connection to the test, by its first operation. */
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
    const answer = BEFORE_REGISTERING[request.op];
    if (answer === undefined) return this.#slot(request.op).resolve(comm);
    await comm.write(answer);
    await this.#greet(comm);
  }

  #slot(op: string): PromiseWithResolvers<Comm> {
    const slot = this.#first.get(op) ?? Promise.withResolvers<Comm>();
    this.#first.set(op, slot);
    return slot;
  }

  /** Waits for a connection whose first request is `op`. That request has been read. */
  accept(op: string): Promise<Comm> {
    return this.#slot(op).promise;
  }

  /** Aborts all connections. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const comm of this.#comms) comm.abort();
    await this.#listener.close();
  }
}

const RESULT = Uint8Array.of(1);

/**
 * Serves one client, and finishes each task at once with the result 1, to measure what a client costs by
 * itself.
 */
export async function finishAtOnce(comm: Comm): Promise<void> {
  await comm.read();
  await comm.write([{ op: "stream-start" }]);
  try {
    for (;;) {
      const batch = await comm.read() as readonly { readonly op: string; readonly groups?: unknown }[];
      for (const message of batch) {
        if (message.op === "update-graph") await comm.write(reports(message.groups));
      }
    }
  } catch {
    comm.abort(); // the client left
  }
}

function reports(groups: unknown): unknown[] {
  const found: unknown[] = [];
  for (const { tasks } of groups as readonly { readonly tasks: readonly [string][] }[]) {
    for (const [key] of tasks) found.push({ op: "key-in-memory", key, workers: [], result: RESULT });
  }
  return found;
}
