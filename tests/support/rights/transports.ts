/** Sends one request with a caller's certificate, as an operation, on a client's stream or over HTTP. */

import { Buffer } from "node:buffer";
import type { Comm } from "../../../comm/core/comm.ts";
import { ClosedBeforeHandshake } from "../../../comm/core/handshake.ts";
import { encodeMessage } from "../../../protocol/framing/message.ts";
import { isRecord, type RawMessage } from "../../../protocol/messages/types/field_validators.ts";
import { isKeepAlive } from "../../../protocol/messages/types/operation_table.ts";
import { CommAuthError, CommClosed } from "../../../mod.ts";
import type { Caller, RightsCluster } from "./cluster.ts";

/** What a server did with a request. */
export interface Response {
  /** Whether it was refused for lack of rights. */
  readonly isRefused: boolean;
  /** Why a request failed that was not refused. */
  readonly error?: string | undefined;
  /** All that the caller received, as Latin-1. */
  readonly text: string;
}

export const REFUSED: Response = { isRefused: true, text: "" };

/** Returns the next message; undefined if the connection has ended. */
export async function next(comm: Comm): Promise<unknown> {
  const message = await comm.read().catch((error) => {
    if (!(error instanceof CommClosed)) throw error;
  });
  return isKeepAlive(message) ? await next(comm) : message;
}

/** Classifies the messages that answer a request. */
export function responseOf(...messages: unknown[]): Response {
  const text = Buffer.concat(encodeMessage(messages.map((message) => message ?? null))).toString("latin1");
  const [first] = messages.flat();
  const { status, exception_text, message, error } = isRecord(first) ? first : {} as RawMessage;
  const failure = status === "error" || status === "uncaught-error" ? exception_text ?? message : error;
  if (typeof failure !== "string" || failure === "") return { isRefused: false, text };
  return /^PermissionError|refuses \\?"[\w-]+\\?"/.test(failure)
    ? { isRefused: true, text }
    : { isRefused: false, error: failure, text };
}

/** Registers a new client. Returns its id, and the start of its stream. */
export async function register(comm: Comm): Promise<[client: string, start: Response]> {
  const client = `Client-${crypto.randomUUID()}`;
  await comm.write({ op: "register-client", client, versions: {}, reply: false });
  return [client, responseOf(await next(comm))];
}

const shutOut = new WeakMap<Caller, Set<string | number>>();

/** One caller's connections to one server. */
export class Link implements Disposable {
  readonly caller: Caller;
  readonly #cluster: RightsCluster;
  readonly #address: string;
  /** Addresses and HTTP ports that refused the handshake, which precedes any request. */
  readonly #shutOut: Set<string | number>;
  #idle: Comm | undefined;

  constructor(cluster: RightsCluster, address: string, caller: Caller) {
    [this.#cluster, this.#address, this.caller] = [cluster, address, caller];
    this.#shutOut = shutOut.getOrInsert(caller, new Set());
  }

  async #dial(): Promise<Comm | undefined> {
    if (this.#shutOut.has(this.#address)) return undefined;
    return await this.#cluster.dial(this.#address, this.caller).catch((error) => {
      if (!(error instanceof CommAuthError || error.cause instanceof ClosedBeforeHandshake)) throw error;
      return void this.#shutOut.add(this.#address);
    });
  }

  /** Sends an operation. `isPlain`: whether the connection is free for another after one response. */
  async call(request: RawMessage, isPlain: boolean): Promise<Response & { readonly reply?: unknown }> {
    const comm = this.#idle ?? await this.#dial();
    if (comm === undefined) return REFUSED;
    this.#idle = comm;
    await comm.write(request);
    // The only stream that begins without a response.
    if (request["op"] === "connection_stream") await comm.write([{ op: "close-stream" }]).catch(() => {});
    const reply = await next(comm);
    const response = responseOf(reply);
    if (!isPlain || reply === undefined || request["reply"] === false) this[Symbol.dispose]();
    if (reply === undefined && request["op"] !== "connection_stream") {
      return { ...response, error: "no reply" };
    }
    return { ...response, reply };
  }

  /** Registers a client, lets `use` write to its stream, and closes it. `use` returns what it has read. */
  async stream(use: (comm: Comm, client: string) => Promise<unknown[] | void>): Promise<Response> {
    await using comm = await this.#dial();
    if (comm === undefined) return REFUSED;
    const [client, start] = await register(comm);
    if (start.isRefused || start.error !== undefined) return start;
    // A message has no reply, but the scheduler counts its refusals.
    const refusals = () => this.#cluster.scheduler.role.identity().security?.refused.operation;
    const before = refusals();
    const received = await use(comm, client) ?? [];
    await comm.write([{ op: "close-client" }, { op: "close-stream" }]).catch(() => {});
    for (let batch = await next(comm); batch !== undefined; batch = await next(comm)) received.push(batch);
    return { isRefused: refusals() !== before, text: responseOf(...received).text };
  }

  /** Sends an HTTP request. Reads an endless response up to its first event. */
  async http(port: number, method: string, target: string, body: string): Promise<Response> {
    if (this.#shutOut.has(port)) return REFUSED;
    const { cert, key } = this.caller;
    const options = { caCerts: this.#cluster.roots, unsafelyDisableHostnameVerification: true, cert, key };
    using conn = await Deno.connectTls({ hostname: "127.0.0.1", port, ...options });
    const head = `${method} ${target} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n` +
      `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n`;
    const buffer = Buffer.alloc(65536);
    let text = "";
    try {
      await conn.write(Buffer.from(head + body));
      for (let size = await conn.read(buffer); size !== null; size = await conn.read(buffer)) {
        text += buffer.toString("latin1", 0, size);
        if (/^content-type: text\/event-stream.*^data: /ms.test(text)) break;
      }
    } catch {
      // The server may end the connection without TLS's closing alert.
    }
    if (text !== "") return pageResponse(Number(text.split(" ")[1]), text);
    this.#shutOut.add(port);
    return REFUSED;
  }

  [Symbol.dispose](): void {
    this.#idle?.abort();
    this.#idle = undefined;
  }
}

/** Classifies an HTTP response. */
export function pageResponse(status: number, text: string): Response {
  const isRefused = status === 403;
  return { isRefused, error: isRefused || status < 400 ? undefined : `${status}: ${text.slice(-200)}`, text };
}
