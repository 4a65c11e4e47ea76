/**
 * A minimal HTTP/1.1 server over this package's byte streams, so that HTTP clients pass the same certificate
 * checks as all other peers. It supports only what browsers and scrapers need: sequential requests with small
 * bodies. `docs/internals/design.md` (Dependencies) says why it is not `node:http`.
 */

import { Buffer } from "node:buffer";
import type { ByteStream } from "../transport/byte_stream.ts";
import { asBuffer, concatenate } from "../../internal/bytes.ts";

/** Maximum bytes of a request line with its headers. */
const HEAD_BYTES = 16_384;
/**
 * Maximum number of headers in a request. Parsing takes quadratic time, because `Headers` compares each new
 * header with all others.
 */
const HEADERS_MAX = 100;
/** Maximum bytes of a request body; the largest bodies are lists of worker names. */
const BODY_BYTES = 65_536;
/** Timeout in milliseconds for receiving a request, from its first byte. */
const REQUEST_MS = 10_000;

/** Timeouts after which a connection is dropped. */
export interface HttpLimits {
  /** Milliseconds without a request. */
  readonly idleMs: number;
  /** Milliseconds for which a write may block because the peer is not reading. */
  readonly stallMs: number;
}

/** A parsed HTTP request. */
export interface HttpRequest {
  /** `"GET"`, `"HEAD"` or `"POST"`. */
  readonly method: string;
  /** Path and query, without the host. */
  readonly target: string;
  /** Request headers. */
  readonly headers: Headers;
  /** Body; empty if there is none. */
  readonly body: Uint8Array;
}

/** A malformed request. The connection is closed after the error response. */
class BadRequest extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

const NO_HTTP = "Not a valid HTTP/1 request";

/** Carriage return and line feed. */
const [CR, LF] = [13, 10];

/** Whether a byte is a control character that may not appear in a request head. */
function isControl(byte: number): boolean {
  return byte < 32 && byte !== CR && byte !== LF && byte !== 9;
}

/** Reads request heads and bodies from a byte stream. */
class Reader {
  readonly #stream: ByteStream;
  /** Bytes received but not yet consumed. */
  #rest: Uint8Array = new Uint8Array();
  /** The pending read that `watch` started, if any. */
  #ahead: Promise<Uint8Array | null> | undefined;

  constructor(stream: ByteStream) {
    this.#stream = stream;
  }

  /**
   * Calls `onEnd` if the peer disconnects before the next request is read. Bytes that arrive meanwhile are
   * buffered, because they may belong to the next request. If more than `HEAD_BYTES` are buffered, `onEnd` is
   * called too.
   */
  watch(onEnd: () => void): void {
    const next = this.#ahead ??= this.#stream.read();
    next.then((chunk) => {
      if (this.#ahead !== next) return; // `#read` has taken over this read
      if (chunk === null || this.#rest.length + chunk.length > HEAD_BYTES) return onEnd();
      this.#keep(chunk);
      this.#ahead = undefined;
      this.watch(onEnd);
    }, onEnd);
  }

  /** Appends a copy of `chunk` to the buffer, because the stream reuses the chunk's memory. */
  #keep(chunk: Uint8Array): void {
    this.#rest = concatenate([this.#rest, chunk]);
  }

  #read(): Promise<Uint8Array | null> {
    const next = this.#ahead ?? this.#stream.read();
    this.#ahead = undefined;
    return next;
  }

  /**
   * Returns the request line and headers of the next request; undefined if the peer closed the connection.
   */
  async head(onBegin: () => void): Promise<string | undefined> {
    if (this.#rest.length > 0) onBegin();
    for (let looked = 0;;) {
      const end = endOfHead(this.#rest, looked);
      if (end >= 0) {
        const head = asBuffer(this.#rest).toString("latin1", 0, end);
        this.#rest = this.#rest.subarray(end + 4); // no copy, because many requests may be pipelined
        return head;
      }
      // Fail early on binary data: a peer with another protocol would never send the blank line that ends a
      // head.
      if (this.#rest.subarray(looked).some(isControl)) throw new BadRequest(400, NO_HTTP);
      looked = Math.max(this.#rest.length - 3, 0);
      if (this.#rest.length > HEAD_BYTES) throw new BadRequest(431, "The headers are too large");
      const chunk = await this.#read();
      if (chunk === null) return undefined;
      onBegin();
      this.#keep(chunk);
    }
  }

  async body(length: number): Promise<Uint8Array | undefined> {
    const body = new Uint8Array(length);
    for (let at = 0; at < length;) {
      if (this.#rest.length === 0) {
        const chunk = await this.#read();
        if (chunk === null) return undefined;
        this.#keep(chunk);
      }
      const part = this.#rest.subarray(0, length - at);
      body.set(part, at);
      at += part.length;
      this.#rest = this.#rest.subarray(part.length);
    }
    return body;
  }
}

/**
 * Serves HTTP requests on a stream until it ends, then closes it. `answer` may throw only after its signal is
 * aborted, which happens as soon as the peer closes or half-closes the connection.
 */
export async function serveHttp(
  stream: ByteStream,
  answer: (request: HttpRequest, signal: AbortSignal) => Promise<Response>,
  { idleMs, stallMs }: HttpLimits,
): Promise<void> {
  const reader = new Reader(stream);
  const ended = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  const limit = (ms: number) => {
    clearTimeout(timer);
    timer = setTimeout(() => stream.abort(), ms);
  };
  const write = async (chunks: readonly Uint8Array[]) => {
    limit(stallMs);
    await stream.write(chunks);
    clearTimeout(timer);
  };
  try {
    for (let isOpen = true; isOpen;) {
      limit(idleMs);
      let isBegun = false;
      const begin = () => {
        if (!isBegun) limit(REQUEST_MS);
        isBegun = true;
      };
      let response: Response;
      let request: HttpRequest | undefined;
      try {
        request = await readRequest(reader, begin);
        if (request === undefined) return;
        clearTimeout(timer);
        reader.watch(() => ended.abort());
        response = await answer(request, ended.signal);
        isOpen = [request, response].every(({ headers }) =>
          headers.get("connection")?.toLowerCase() !== "close"
        );
      } catch (error) {
        if (!(error instanceof BadRequest)) throw error;
        response = new Response(`${error.message}\n`, { status: error.status });
        isOpen = false;
      }
      await writeResponse(write, response, request?.method === "HEAD", isOpen, ended.signal);
    }
    limit(stallMs);
    await stream.close();
  } catch {
    // The connection broke; there is nobody to report that to.
  } finally {
    clearTimeout(timer);
    stream.abort();
    ended.abort();
  }
}

async function readRequest(reader: Reader, onBegin: () => void): Promise<HttpRequest | undefined> {
  const head = await reader.head(onBegin);
  if (head === undefined) return undefined;
  const [first = "", ...lines] = head.split("\r\n");
  const [, method = "", target = "", version] = /^([A-Z]+) (\/[!-~]*) HTTP\/1\.([01])$/.exec(first) ?? [];
  if (method === "") throw new BadRequest(400, NO_HTTP);
  if (!["GET", "HEAD", "POST"].includes(method)) {
    throw new BadRequest(501, `The HTTP method ${method} is not supported`);
  }
  const headers = readHeaders(lines);
  if (version === "0") headers.set("connection", "close");
  if (headers.has("transfer-encoding")) throw new BadRequest(411, "The body needs a Content-Length");
  const length = headers.get("content-length") ?? "0";
  if (!/^\d{1,9}$/.test(length)) throw new BadRequest(400, "Content-Length is not a number");
  if (Number(length) > BODY_BYTES) throw new BadRequest(413, "The body is too large");
  const body = await reader.body(Number(length));
  return body && { method, target, headers, body };
}

function readHeaders(lines: readonly string[]): Headers {
  if (lines.length > HEADERS_MAX) throw new BadRequest(431, "There are too many headers");
  const headers = new Headers();
  for (const line of lines) {
    // Reject whitespace before the colon and folded lines, which enable request smuggling through proxies.
    const [, name = "", value = ""] = /^([\w!#$%&'*+.^`|~-]+):([^\0\r\n]*)$/.exec(line) ?? [];
    if (name === "") throw new BadRequest(400, "A request header is malformed");
    // Trim the value with a pattern that takes linear time. The usual pattern for trailing whitespace takes
    // quadratic time, and so does the trimming inside `Headers.append`.
    headers.append(name, /[^ \t](?:.*[^ \t])?/.exec(value)?.[0] ?? "");
  }
  return headers;
}

async function writeResponse(
  write: ByteStream["write"],
  response: Response,
  isHead: boolean,
  isOpen: boolean,
  signal: AbortSignal,
): Promise<void> {
  const { status, headers, body } = response;
  const isStream = headers.get("content-type")?.startsWith("text/event-stream") === true;
  const content = isStream || body === null ? undefined : new Uint8Array(await response.arrayBuffer());
  const lines = [`HTTP/1.1 ${status} ${REASONS[status] ?? "Answer"}`];
  for (const [name, value] of headers) if (name !== "connection") lines.push(`${name}: ${value}`);
  // Without keep-alive, no chunked encoding is needed: closing the connection marks the end of the body.
  const isChunked = isStream && isOpen;
  if (isChunked) lines.push("transfer-encoding: chunked");
  if (!isStream) lines.push(`content-length: ${content?.length ?? 0}`);
  lines.push(`connection: ${isOpen ? "keep-alive" : "close"}`, "", "");
  const head = bytesOf(lines.join("\r\n"));
  if (isHead || body === null) return await write([head]);
  if (content !== undefined) return await write([head, content]);
  await write([head]);
  const reader = body.getReader();
  const stop = () => void reader.cancel().catch(() => {});
  signal.addEventListener("abort", stop, { once: true });
  try {
    signal.throwIfAborted();
    for (let { done, value } = await reader.read(); !done; { done, value } = await reader.read()) {
      if (value === undefined || value.length === 0) continue;
      await write(
        isChunked ? [bytesOf(`${value.length.toString(16)}\r\n`), value, bytesOf("\r\n")] : [value],
      );
    }
  } finally {
    signal.removeEventListener("abort", stop);
    await reader.cancel().catch(() => {});
  }
  if (isChunked) await write([bytesOf("0\r\n\r\n")]);
}

const REASONS: Readonly<Record<number, string>> = {
  200: "OK",
  204: "No Content",
  302: "Found",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  411: "Length Required",
  413: "Content Too Large",
  421: "Misdirected Request",
  431: "Request Header Fields Too Large",
  500: "Internal Server Error",
  501: "Not Implemented",
  502: "Bad Gateway",
  503: "Service Unavailable",
};

/** Returns the index of the blank line that ends the head, searching from `from`; -1 if there is none. */
function endOfHead(bytes: Uint8Array, from: number): number {
  const last = Math.min(bytes.length - 4, HEAD_BYTES);
  for (let at = from; at <= last; at++) {
    if (bytes[at] !== CR || bytes[at + 1] !== LF) continue;
    if (bytes[at + 2] === CR && bytes[at + 3] === LF) return at;
  }
  return -1;
}

function bytesOf(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}
