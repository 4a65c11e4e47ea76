/**
 * HTTP/1.1 on links of this package, so that those who look at a role are judged by the same code as those
 * who work with it. Only what browsers and scrapers need: requests with small bodies, one after the other.
 *
 * @module
 */

import type { ByteStream } from "../transport/byte_stream.ts";

/** Maximum bytes of a request line with its headers. */
const HEAD_BYTES = 16_384;
/** Maximum number of headers: `Headers` compares each new one with all others. */
const HEADERS_MAX = 100;
/** Maximum bytes of a body: some names of workers. */
const BODY_BYTES = 65_536;
/** Milliseconds for a request, once it has begun. */
const REQUEST_MS = 10_000;

/** Milliseconds after which a link ends. */
export interface HttpLimits {
  /** Without a request. */
  readonly idleMs: number;
  /** While its peer takes nothing. */
  readonly stallMs: number;
}

/** A request that can be answered. */
export interface HttpRequest {
  /** `"GET"`, `"HEAD"` or `"POST"`. */
  readonly method: string;
  /** Path and query, without the host. */
  readonly target: string;
  /** Headers. */
  readonly headers: Headers;
  /** Body; empty if there is none. */
  readonly body: Uint8Array;
}

/** A request that is refused by its form; the link ends after the answer. */
class BadRequest extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

const NO_HTTP = "This is no request of HTTP/1 for a path";

/** End of the headers. */
const [CR, LF] = [13, 10];

/** Whether a byte is in no head. */
function isControl(byte: number): boolean {
  return byte < 32 && byte !== CR && byte !== LF && byte !== 9;
}

/** Reads bytes up to a mark, or a number of them. */
class Reader {
  readonly #stream: ByteStream;
  /** What came and is not read yet. */
  #rest: Uint8Array = new Uint8Array();
  /** What comes next, if somebody listens for the end already. */
  #ahead: Promise<Uint8Array | null> | undefined;

  constructor(stream: ByteStream) {
    this.#stream = stream;
  }

  /**
   * Calls `onEnd` if the peer leaves before the next request is read. What it sends until then is kept, as it
   * may be that request; who sends more than fits into a head is not waited for either.
   */
  watch(onEnd: () => void): void {
    const next = this.#ahead ??= this.#stream.read();
    next.then((chunk) => {
      if (this.#ahead !== next) return; // somebody reads
      if (chunk === null || this.#rest.length + chunk.length > HEAD_BYTES) return onEnd();
      this.#keep(chunk);
      this.#ahead = undefined;
      this.watch(onEnd);
    }, onEnd);
  }

  /** Adds a copy: the chunk belongs to the stream. */
  #keep(chunk: Uint8Array): void {
    const joined = new Uint8Array(this.#rest.length + chunk.length);
    joined.set(this.#rest);
    joined.set(chunk, this.#rest.length);
    this.#rest = joined;
  }

  #read(): Promise<Uint8Array | null> {
    const next = this.#ahead ?? this.#stream.read();
    this.#ahead = undefined;
    return next;
  }

  /** Returns the head of the next request as text; undefined if the peer has ended. */
  async head(onBegin: () => void): Promise<string | undefined> {
    if (this.#rest.length > 0) onBegin();
    for (let looked = 0;;) {
      const end = endOfHead(this.#rest, looked);
      if (end >= 0) {
        const head = latin1(this.#rest.subarray(0, end));
        this.#rest = this.#rest.subarray(end + 4); // many requests can come at once: nothing is copied
        return head;
      }
      // A peer that speaks another protocol waits for an answer, and never sends the end of a head.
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
        this.#rest = chunk.slice();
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
 * Answers requests on a link until it ends, and closes it. `answer` may throw only after its signal was
 * aborted, which happens as soon as the peer ends the link, or its own side of it.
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
        isOpen = request.headers.get("connection")?.toLowerCase() !== "close";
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
    // The link broke, which concerns nobody else.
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
  if (!["GET", "HEAD", "POST"].includes(method)) throw new BadRequest(501, `${method} is not served`);
  const headers = readHeaders(lines);
  if (version === "0") headers.set("connection", "close");
  if (headers.has("transfer-encoding")) throw new BadRequest(411, "The body needs a Content-Length");
  const length = headers.get("content-length") ?? "0";
  if (!/^\d{1,9}$/.test(length)) throw new BadRequest(400, "Content-Length is no number");
  if (Number(length) > BODY_BYTES) throw new BadRequest(413, "The body is too large");
  const body = await reader.body(Number(length));
  return body && { method, target, headers, body };
}

function readHeaders(lines: readonly string[]): Headers {
  if (lines.length > HEADERS_MAX) throw new BadRequest(431, "There are too many headers");
  const headers = new Headers();
  for (const line of lines) {
    // No blank before the colon, and no continued lines: proxies have been fooled by them.
    const [, name = "", value = ""] = /^([\w!#$%&'*+.^`|~-]+):([^\0\r\n]*)$/.exec(line) ?? [];
    if (name === "") throw new BadRequest(400, "A header can't be read");
    // Patterns that look for blanks at the end try each of them, and so does `append` if it has to trim.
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
  for (const [name, value] of headers) lines.push(`${name}: ${value}`);
  const isChunked = isStream && isOpen; // else the end of the link is that of the stream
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
  503: "Service Unavailable",
};

/** Index of the blank line in the first bytes; -1 if it is not there. `from`: where to begin. */
function endOfHead(bytes: Uint8Array, from: number): number {
  const last = Math.min(bytes.length - 4, HEAD_BYTES);
  for (let at = from; at <= last; at++) {
    if (bytes[at] !== CR || bytes[at + 1] !== LF) continue;
    if (bytes[at + 2] === CR && bytes[at + 3] === LF) return at;
  }
  return -1;
}

function latin1(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return text;
}

function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(text, (char) => char.charCodeAt(0));
}
