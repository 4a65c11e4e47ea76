/** HTTP requests with retries and a time limit, and ranged reads that resume, for web servers and S3. */

import { systemClock } from "../internal/async/clock.ts";
import { messageOf } from "../internal/errors.ts";
import { requestedWaitMs } from "../internal/retry_after.ts";
import { systemFaultOf } from "../internal/system_errors.ts";
import { retry } from "../internal/async/retry.ts";
import { displayUrl, FileChangedError, type FileInfo, NoRangesError, StorageError } from "./backend.ts";

/** Pauses before the retries of a request, in milliseconds. Each is shortened at random by up to half. */
const PAUSES_MS = [50, 200, 800, 3200, 6400];
/** How long a server may stay silent, in milliseconds. It also limits the upload of one part. */
const SILENCE_MS = 120_000;
/** The longest wait that a server may ask for, in milliseconds. Hugging Face's limits last five minutes. */
const WAIT_MAX_MS = 300_000;
const TRANSIENT_STATUSES = new Set([408, 429, 500, 502, 503, 504]);

/** A failure that may pass, so that the request is worth repeating. */
export class TransientError extends Error {
  /** @param waitMs How long the server asks to wait. */
  constructor(message: string | undefined, readonly waitMs: number = 0) {
    super(message);
  }
}

/** Returns the milliseconds before the next attempt. Throws if the attempts are used up. */
function delayAfter(error: TransientError, failures: number, url: string): number {
  const pause = PAUSES_MS[failures - 1];
  if (pause === undefined) {
    throw new StorageError(`Cannot reach ${displayUrl(url)} in ${failures} attempts: ${error.message}`);
  }
  if (error.waitMs > WAIT_MAX_MS) {
    throw new StorageError(
      `Cannot reach ${displayUrl(url)}: ${error.message}, and asks to wait ${
        Math.ceil(error.waitMs / 1000)
      } s. The limit is ${WAIT_MAX_MS / 1000} s. Run the job again later.`,
    );
  }
  return error.waitMs + pause * (1 - Math.random() / 2);
}

/** Runs `attempt` until it ends without a {@linkcode TransientError}, at most six times. */
export function retrying<T>(url: string, attempt: () => Promise<T>): Promise<T> {
  return retry(attempt, {
    clock: systemClock,
    shouldRetry: (error) => error instanceof TransientError,
    delayMs: (failures, error) => delayAfter(error as TransientError, failures, url),
  });
}

/** A response. Its body must be read or discarded. */
export interface Reply {
  readonly status: number;
  readonly headers: Headers;
  chunks(): AsyncGenerator<Uint8Array>;
  text(): Promise<string>;
  discard(): Promise<void>;
}

/**
 * Sends one request.
 *
 * @throws {TransientError} If the network fails, the server is silent, or its status asks for a retry.
 */
export async function send(url: string, init: RequestInit): Promise<Reply> {
  const abort = new AbortController();
  async function step<T>(operation: Promise<T>): Promise<T> {
    const cancel = systemClock.timer(SILENCE_MS, () => abort.abort(new Error("the server does not answer")));
    try {
      return await operation;
    } catch (error) {
      if (systemFaultOf(error) === "unpermitted") throw error;
      // The runtime's error quotes the URL, whose query may be a credential. So it is not kept as the cause.
      const cause = error instanceof Error && error.cause !== undefined ? `: ${messageOf(error.cause)}` : "";
      throw new TransientError((messageOf(error) + cause).replace(/https?:\/\/\S+/gi, displayUrl));
    } finally {
      cancel();
    }
  }
  const response = await step(fetch(url, { ...init, signal: abort.signal }));
  const reader = response.body?.getReader();
  const reply: Reply = {
    status: response.status,
    headers: response.headers,
    async *chunks() {
      try {
        while (reader !== undefined) {
          const { done, value } = await step(reader.read());
          if (done) return;
          yield value;
        }
      } finally {
        await reply.discard();
      }
    },
    text: async () => await new Blob(await Array.fromAsync(reply.chunks()) as BlobPart[]).text(),
    discard: async () => await reader?.cancel().catch(() => {}), // rejects only if the body already failed
  };
  if (!TRANSIENT_STATUSES.has(reply.status)) return reply;
  await reply.discard();
  throw new TransientError(
    `the server answered with status ${reply.status}`,
    requestedWaitMs(reply.headers) || 0,
  );
}

/** How a backend requests a file, and interprets the replies. */
export interface RangeServer {
  get(url: string, headers: Record<string, string>): Promise<Reply>;
  /** Whether the reply holds the version `file.version`. */
  isSameVersion(reply: Reply, file: FileInfo): boolean;
  /** Consumes a reply with an unexpected status, and returns the error to throw. */
  refusal(reply: Reply, url: string): Promise<Error>;
}

/**
 * Reads a range of a file. If the connection breaks, it continues at the first missing byte, provided that a
 * strong validator shows that both replies hold the same bytes (RFC 9110, 15.3.7.3).
 *
 * @throws {NoRangesError} If the server ignores the range, and sends other bytes than `file.size` describes.
 */
export async function* readRange(
  server: RangeServer,
  file: FileInfo,
  start: number,
  end: number,
): AsyncGenerator<Uint8Array> {
  const hasRanges = file.size < Infinity;
  /** Set once bytes have been passed on: the strong validator of their reply. */
  let begun: { validator: string | undefined } | undefined;
  for (let failures = 0; start < end;) {
    try {
      const reply = await server.get(file.url, hasRanges ? { range: `bytes=${start}-${end - 1}` } : {});
      const { status, headers } = reply;
      if (![200, 206, 404, 416].includes(status)) throw await server.refusal(reply, file.url);
      const [, first = 0, size = file.size] = /(\d+)-\d+\/(\d+)/.exec(headers.get("content-range") ?? "") ??
        [];
      let position = Number(first);
      const validator = strongValidator(headers);
      const isSame = server.isSameVersion(reply, file) && (!begun || begun.validator === validator);
      if (status > 206 || !isSame || +size !== file.size || position > start) {
        await reply.discard();
        throw new FileChangedError(file.url);
      }
      const length = headers.get("content-length");
      const isWhole = hasRanges && !headers.has("content-range"); // some servers give ranges the status 200
      if (isWhole && (length === null ? !validator : +length !== file.size)) {
        await reply.discard();
        throw new NoRangesError(file.url);
      }
      for await (const chunk of reply.chunks()) {
        const wanted = chunk.subarray(start - position, end - position);
        position += chunk.length;
        if (wanted.length === 0) continue;
        start += wanted.length;
        begun ??= { validator };
        if (hasRanges) failures = 0;
        yield wanted;
        if (position > end) return;
      }
      if (!hasRanges) return;
      if (start < end) throw new TransientError("the response ended early");
    } catch (error) {
      if (!(error instanceof TransientError)) throw error;
      if (start < end && begun && begun.validator === undefined) {
        throw new StorageError(
          `The download of ${displayUrl(file.url)} broke (${error.message}). It can't be resumed, because ` +
            "the server sends no strong ETag or Last-Modified. Give the Bag retries, or copy the file first.",
        );
      }
      await systemClock.sleep(delayAfter(error, ++failures, file.url));
    }
  }
}

/** Returns a value that changes whenever the bytes do, if a reply has one (RFC 9110, 8.8.1 and 8.8.2.2). */
function strongValidator(headers: Headers): string | undefined {
  const [etag, modified] = [headers.get("etag"), headers.get("last-modified") ?? ""];
  if (etag) return etag.startsWith("W/") ? undefined : etag;
  return Date.parse(headers.get("date") ?? "") - Date.parse(modified) >= 1000 ? modified : undefined;
}
