/** A fake worker that registers normally, and then sends, answers and holds whatever a test scripts. */

import type { Comm, Listener } from "../../../comm/core/comm.ts";
import { connect } from "../../../comm/core/connect.ts";
import type { CommOptions } from "../../../comm/core/connection_options.ts";
import { listen } from "../../../comm/core/listen.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import {
  type Address,
  isRecord,
  type RawMessage,
} from "../../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { CONFIRMATION } from "../../../protocol/messages/types/operation_table.ts";
import { call } from "../../../comm/rpc/send_recv.ts";
import type { Security } from "../../../security/security.ts";
import { registration } from "./registration.ts";

/** Returns the answer to a request; undefined for none at all. */
export type Answerer = (request: RawMessage) => unknown;

/** How a {@linkcode FakeWorker} registers. */
export interface FakeWorkerOptions {
  readonly name: string;
  /** Address that it registers. Default: the one at which it listens. */
  readonly contactAddress?: string;
  /** Fields of the registration that it adds or replaces. */
  readonly registration?: RawMessage;
  /** Whether it registers as a worker of Python's Dask. Default: false. */
  readonly isPython?: boolean;
  /** Answers to `get_data`. Default: none. */
  readonly onGetData?: Answerer;
}

/** Milliseconds between keep-alive messages. */
const KEEP_ALIVE_MS = 200;

/** A worker without threads, whose messages a test scripts. */
export class FakeWorker implements AsyncDisposable {
  /** The address that it registered. */
  readonly address: Address;
  /** Answers requests for results. */
  onGetData: Answerer;
  readonly #name: string;
  readonly #comm: Comm;
  readonly #listener: Listener;
  readonly #accepted: Set<Comm>;
  readonly #commands: RawMessage[] = [];
  #keepAlive: ReturnType<typeof setInterval> | undefined;
  #wake: PromiseWithResolvers<void> = Promise.withResolvers();
  #dataRequests = 0;

  private constructor(
    comm: Comm,
    listener: Listener,
    accepted: Set<Comm>,
    { name, onGetData = () => undefined, contactAddress = listener.contactAddress }: FakeWorkerOptions,
  ) {
    this.address = contactAddress as Address;
    this.onGetData = onGetData;
    this.#name = name;
    this.#comm = comm;
    this.#listener = listener;
    this.#accepted = accepted;
  }

  /** Registers one with the scheduler at `address`, with the status `running`. */
  static async start(address: string, security: Security, options: FakeWorkerOptions): Promise<FakeWorker> {
    const commOptions: CommOptions = await loadCommOptions(security, "worker");
    const self: { worker?: FakeWorker } = {};
    const accepted = new Set<Comm>();
    const listener = await listen("tls://127.0.0.1:0", {
      ...commOptions,
      onComm: (comm) => {
        accepted.add(comm);
        if (self.worker !== undefined) void self.worker.#serve(comm);
      },
    });
    const comm = await connect(address, {
      ...commOptions,
      ...options.isPython && { handshake: { python: [3, 12, 1], javascript: undefined } as never },
    });
    const worker = self.worker = new FakeWorker(comm, listener, accepted, options);
    try {
      await worker.#register(options.registration);
    } catch (error) {
      await worker[Symbol.asyncDispose]();
      throw error;
    }
    void worker.#read();
    await worker.send({ op: "worker-status-change", status: "running", stimulus_id: "start" });
    return worker;
  }

  /** Number of `get_data` requests so far. */
  get dataRequests(): number {
    return this.#dataRequests;
  }

  /** Sends messages on its stream to the scheduler. */
  async send(...messages: readonly object[]): Promise<void> {
    await this.#comm.write(messages);
  }

  /** Waits for the `nth` message from the scheduler with this operation. */
  async command(op: string, nth = 1): Promise<RawMessage> {
    for (;;) {
      const found = this.#commands.filter((command) => command["op"] === op)[nth - 1];
      if (found !== undefined) return found;
      await this.#wake.promise;
    }
  }

  async #register(fields: RawMessage = {}): Promise<void> {
    const reply = await call(this.#comm, SCHEDULER_OPERATIONS["register-worker"], {
      ...registration(this.address, this.#name),
      ...fields,
    });
    if (reply.status !== "OK") throw new Error(reply.message);
    this.#keepAlive = setInterval(
      () => void this.send({ op: "keep-alive" }).catch(() => {}),
      KEEP_ALIVE_MS,
    );
  }

  async #read(): Promise<void> {
    try {
      for (;;) {
        const batch = await this.#comm.read();
        this.#commands.push(...(Array.isArray(batch) ? batch : [batch]).filter(isRecord));
        this.#wake.resolve();
        this.#wake = Promise.withResolvers();
      }
    } catch {
      // The connection ended.
    }
  }

  async #serve(comm: Comm): Promise<void> {
    try {
      for (;;) {
        const request = await comm.read();
        if (request === CONFIRMATION || !isRecord(request)) continue;
        const answer = this.#answer(request);
        if (answer !== undefined) await comm.write(answer);
      }
    } catch {
      this.#accepted.delete(comm);
    }
  }

  #answer(request: RawMessage): unknown {
    if (request["op"] === "identity") return { type: "Worker", id: this.#name };
    if (request["op"] !== "get_data") return undefined;
    this.#dataRequests++;
    return this.onGetData(request);
  }

  /** Aborts all its connections, as if it had died. */
  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#keepAlive);
    this.#comm.abort();
    for (const comm of this.#accepted) comm.abort();
    await this.#listener.close();
  }
}
