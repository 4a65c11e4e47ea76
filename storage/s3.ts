/**
 * Objects in S3 and compatible stores. Credentials come only from this process's environment; without them,
 * requests are anonymous. No metadata service is asked.
 */

import { createHash } from "node:crypto";
import { AwsV4Signer } from "aws4fetch";
import { wrongArgument } from "../internal/errors.ts";
import { runtime } from "../internal/js_runtime_compat.ts";
import { concatenate } from "../internal/bytes.ts";
import {
  type Backend,
  type Chunks,
  type Entries,
  type FileInfo,
  type S3Options,
  StorageError,
  type WriteOptions,
} from "./backend.ts";
import type { Pattern } from "./pattern.ts";
import { type RangeServer, readRange, type Reply, retrying, send, TransientError } from "./requests.ts";

/** Size of the parts of an upload. */
const PART_BYTES = 8 * 1024 * 1024;
/** The number of parts that S3 allows, so an object can have 78 GiB. */
const PARTS_MAX = 10_000;
const ENDPOINT_VARIABLES = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"];
/** Codes that ask for a retry, although their status is 400 or 409. */
const TRANSIENT_CODES = /^(RequestTimeout|Throttl|SlowDown|OperationAborted|BadDigest|IncompleteBody)/;
/** Codes for expired temporary credentials. Some stores forget those, and answer as for wrong ones. */
const EXPIRED_CODES = /^(ExpiredToken|TokenRefreshRequired)/;
const UNKNOWN_CREDENTIAL_CODES = /^(InvalidToken|InvalidAccessKeyId)/;
const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

interface S3Request {
  readonly query?: Record<string, string>;
  readonly headers?: Record<string, string>;
  readonly body?: Uint8Array<ArrayBuffer> | string;
}

/** Returns an environment variable, if it is set and this process may read it. */
function permittedVariable(name: string): string | undefined {
  return runtime.may({ name: "env", variable: name }) && runtime.variable(name) || undefined;
}

/** The backend of `s3://bucket/key` URLs. Keys are written as they are, without percent-encoding. */
export class S3 implements Backend, RangeServer {
  readonly #endpoint: string | undefined;
  readonly #region: string;
  readonly #credentials: { accessKeyId: string; secretAccessKey: string; sessionToken?: string } | undefined;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  readonly #bytesMax: number;

  /**
   * @param variable Reads the environment.
   * @param partsMax The number of parts that an upload may have.
   * @throws {StorageError} Without `options`, if this process may not find out which store is meant.
   */
  constructor(
    options?: S3Options,
    variable: (name: string) => string | undefined = permittedVariable,
    partsMax: number = PARTS_MAX,
  ) {
    this.#bytesMax = partsMax * PART_BYTES;
    this.#endpoint = options?.endpoint ?? ENDPOINT_VARIABLES.map((name) => variable(name)).find(Boolean);
    const isKnown = options !== undefined || this.#endpoint !== undefined ||
      ENDPOINT_VARIABLES.every((name) => runtime.may({ name: "env", variable: name }));
    if (!isKnown) {
      throw new StorageError(
        "Cannot tell which store s3: URLs are in, because this process may not read AWS_ENDPOINT_URL. " +
          "Start workers with --allow-env=AWS_*, or give the reader or writer the option s3: " +
          "{ endpoint } for your own store, { region } for anonymous requests to AWS.",
      );
    }
    this.#region = options?.region ?? variable("AWS_REGION") ?? variable("AWS_DEFAULT_REGION") ?? "us-east-1";
    const accessKeyId = variable("AWS_ACCESS_KEY_ID")?.trim();
    const secretAccessKey = variable("AWS_SECRET_ACCESS_KEY")?.trim();
    const sessionToken = variable("AWS_SESSION_TOKEN")?.trim();
    this.#credentials = accessKeyId && secretAccessKey
      ? { accessKeyId, secretAccessKey, ...sessionToken && { sessionToken } }
      : undefined;
  }

  async stat(url: string): Promise<FileInfo | undefined> {
    const { key } = parse(url);
    if (key === "" || key.endsWith("/")) return undefined;
    const reply = await this.#head(url);
    if (reply === undefined) return undefined;
    // Google Cloud Storage sends no length for an object that it decompresses.
    return { url, size: Number(reply.headers.get("content-length") ?? Infinity), version: etagOf(reply) };
  }

  list(folder: string, depth: number): AsyncGenerator<FileInfo> {
    return this.#list(folder, "", depth > 1, (path) => path.split("/").length <= depth);
  }

  search(folder: string, pattern: Pattern, start: string): AsyncGenerator<FileInfo> {
    return this.#list(folder, start, pattern.isDeep, (path) => pattern.matches(path));
  }

  async isFolder(url: string): Promise<boolean> {
    for await (const _ of this.list(url, Infinity)) return true;
    return false;
  }

  /** Lists the objects whose paths below `folder` begin with `start`, and are wanted. */
  async *#list(
    folder: string,
    start: string,
    isDeep: boolean,
    isWanted: (path: string) => boolean,
  ): AsyncGenerator<FileInfo> {
    const { bucket, key } = parse(folder);
    const prefix = key.replace(/([^/])$/, "$1/");
    for await (
      const text of this.#pages(folder, { prefix: prefix + start, ...!isDeep && { delimiter: "/" } })
    ) {
      for (const [entry] of text.matchAll(/<Contents>.*?<\/Contents>/gs)) {
        const name = element(entry, "Key") ?? "";
        // Consoles create empty objects whose names end in a slash, to show folders.
        if (name.endsWith("/") || !isWanted(name.slice(prefix.length))) continue;
        const version = bareTag(element(entry, "ETag"));
        yield { url: `s3://${bucket}/${name}`, size: Number(element(entry, "Size") || Infinity), version };
      }
    }
  }

  async entries(folder: string): Promise<Entries> {
    const prefix = parse(folder).key.replace(/([^/])$/, "$1/");
    const [files, folders] = [new Set<string>(), new Set<string>()];
    for await (const text of this.#pages(folder, { prefix, delimiter: "/" })) {
      for (const [entry] of text.matchAll(/<(Contents|CommonPrefixes)>.*?<\/\1>/gs)) {
        const key = element(entry, "Key") ?? element(entry, "Prefix") ?? "";
        const [name, below] = key.slice(prefix.length).split("/");
        if (name) (below === undefined ? files : folders).add(name);
      }
    }
    return { files: [...files], folders: [...folders] };
  }

  read(file: FileInfo, start: number, end: number): AsyncGenerator<Uint8Array> {
    return readRange(this, file, start, end);
  }

  async write(url: string, chunks: Chunks, options: WriteOptions = {}): Promise<void> {
    this.#checkSize(url, options.size ?? 0);
    let uploadId: string | undefined;
    const etags: string[] = [];
    let size = 0;
    try {
      for await (const body of inParts(chunks)) {
        if (uploadId === undefined && body.length < PART_BYTES) {
          await this.#put(url, body);
          return;
        }
        if (body.length === 0) break;
        this.#checkSize(url, size += body.length);
        uploadId ??= element((await this.#call("POST", url, { query: { uploads: "" } })).text, "UploadId") ??
          "";
        etags.push(await this.#put(url, body, { partNumber: String(etags.length + 1), uploadId }));
      }
      await this.#complete(url, uploadId ?? "", etags, size);
    } catch (error) {
      // The first error matters more than a failure to clean up.
      if (uploadId) await this.#call("DELETE", url, { query: { uploadId } }).catch(() => {});
      throw error;
    }
  }

  async remove(url: string): Promise<void> {
    await this.#call("DELETE", url, {});
  }

  /** Deletes the current version until there is none. Listing the versions would need another right. */
  async erase(url: string): Promise<void> {
    let deleted: string | undefined;
    try {
      while (true) {
        const reply = await this.#head(url);
        if (reply === undefined) return;
        const versionId = reply.headers.get("x-amz-version-id");
        // The store has no versions, or has ignored the request to delete one.
        if (versionId === null || versionId === deleted) break;
        await this.#call("DELETE", url, { query: { versionId } });
        deleted = versionId;
      }
    } catch (error) {
      // The credentials or Object Lock may forbid it. A delete marker then hides the versions.
      if (!isRefusal(error)) throw error;
    }
    await this.remove(url);
  }

  async move(from: string, to: string): Promise<boolean> {
    const { bucket, key } = parse(from);
    const headers = { "x-amz-copy-source": `/${bucket}/${key.split("/").map(encode).join("/")}` };
    try {
      if (!(await this.#call("PUT", to, { headers })).text.includes("<CopyObjectResult")) return false;
    } catch (error) {
      // S3 copies at most 5 GiB in one request, and some stores don't copy at all.
      if (isRefusal(error)) return false;
      throw error;
    }
    await this.erase(from);
    return true;
  }

  get(url: string, headers: Record<string, string>): Promise<Reply> {
    return this.#send("GET", url, { headers });
  }

  isSameVersion(reply: Reply, file: FileInfo): boolean {
    return etagOf(reply) === file.version;
  }

  async refusal(reply: Reply, url: string): Promise<Error> {
    // Only the code is quoted: the rest of an error can contain the access key and the session token.
    const code = element(await reply.text(), "Code");
    if (TRANSIENT_CODES.test(code ?? "")) return new TransientError(`the server answered ${code}`);
    const region = reply.headers.get("x-amz-bucket-region") ?? this.#region;
    let advice = "";
    if (region !== this.#region) advice = ` Pass { s3: { region: "${region}" } }.`;
    else if (this.#credentials === undefined && reply.status !== 404) {
      advice =
        " The request was anonymous: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY on the workers, " +
        "and let them read these variables (--allow-env).";
    } else if (
      EXPIRED_CODES.test(code ?? "") || this.#isTemporary && UNKNOWN_CREDENTIAL_CODES.test(code ?? "")
    ) {
      advice =
        ` The temporary credentials ${EXPIRED_CODES.test(code ?? "") ? "have" : "may have"} expired. ` +
        "Export new ones with AWS_SESSION_TOKEN and restart the workers, which can't renew them.";
    }
    return new StorageError(
      `S3 refused a request for ${url}: status ${reply.status}${code ? `, ${code}` : ""}.${advice}`,
      reply.status,
    );
  }

  get #isTemporary(): boolean {
    return this.#credentials?.sessionToken !== undefined;
  }

  #checkSize(url: string, bytes: number): void {
    if (bytes <= this.#bytesMax) return;
    throw new StorageError(
      `Cannot write ${url}: an object in S3 can have at most ${Math.floor(this.#bytesMax / 2 ** 30)} GiB ` +
        "with this writer. Write a folder instead of a single file, or use more partitions.",
    );
  }

  /** Returns the headers of an object, or `undefined` if there is no such object. */
  async #head(url: string): Promise<Reply | undefined> {
    const reply = await retrying(url, async () => {
      const reply = await this.#send("HEAD", url, {});
      if (reply.status === 200 || reply.status === 404) return reply;
      const refusal = await this.refusal(reply, url);
      // The reply to HEAD has no body, so only another request can tell whether the credentials have expired.
      if (this.#isTemporary) await this.#call("GET", url, { headers: { range: "bytes=0-0" } });
      throw refusal;
    });
    await reply.discard();
    return reply.status === 404 ? undefined : reply;
  }

  /** Yields each page of a listing. */
  async *#pages(folder: string, filter: Record<string, string>): AsyncGenerator<string> {
    let token: string | undefined;
    do {
      const query = {
        "list-type": "2",
        ...filter,
        ...token !== undefined && { "continuation-token": token },
      };
      const { text } = await this.#call("GET", `s3://${parse(folder).bucket}`, { query });
      if (!text.includes("</ListBucketResult>")) {
        throw new StorageError(
          `Cannot list ${folder}: the server's answer is not an S3 listing. Check the endpoint.`,
        );
      }
      yield text;
      const isTruncated = element(text, "IsTruncated") === "true";
      token = isTruncated ? element(text, "NextContinuationToken") : undefined;
      if (isTruncated && !token) {
        throw new StorageError(`Cannot list ${folder}: the server lacks ListObjectsV2.`);
      }
    } while (token !== undefined);
  }

  /** Uploads an object or a part, and returns its ETag. Buckets with Object Lock require the checksum. */
  async #put(
    url: string,
    body: Uint8Array<ArrayBuffer>,
    query: Record<string, string> = {},
  ): Promise<string> {
    const headers = { "content-md5": createHash("md5").update(body).digest("base64") };
    return etagOf((await this.#call("PUT", url, { query, headers, body })).reply);
  }

  async #complete(url: string, uploadId: string, etags: readonly string[], size: number): Promise<void> {
    const parts = etags.map((etag, i) =>
      `<Part><PartNumber>${i + 1}</PartNumber><ETag>"${etag}"</ETag></Part>`
    );
    const body = `<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`;
    try {
      await this.#call("POST", url, { query: { uploadId }, body });
    } catch (error) {
      // If a reply is lost, the retry finds no upload, although the object is whole.
      if (!(error instanceof StorageError && error.status === 404)) throw error;
      const etag = `${createHash("md5").update(etags.join(""), "hex").digest("hex")}-${etags.length}`;
      const object = await this.stat(url);
      if (object?.size !== size || object.version !== etag) throw error;
    }
  }

  /** Sends a request with retries, and reads its reply. */
  #call(method: string, url: string, request: S3Request): Promise<{ reply: Reply; text: string }> {
    return retrying(url, async () => {
      const reply = await this.#send(method, url, request);
      const isGone = method === "DELETE" && reply.status === 404;
      if (reply.status >= 300 && !isGone) throw await this.refusal(reply, url);
      const text = await reply.text();
      // Completing an upload can fail after the status 200 was sent.
      if (!isGone && text.includes("<Error>")) throw new TransientError(element(text, "Code"));
      return { reply, text };
    });
  }

  async #send(method: string, url: string, { query = {}, headers = {}, body }: S3Request): Promise<Reply> {
    const { bucket, key } = parse(url);
    // A dot in a bucket's name would not match the certificate of its own host name.
    const base = this.#endpoint !== undefined
      ? `${this.#endpoint.replace(/\/+$/, "")}/${bucket}`
      : bucket.includes(".")
      ? `https://s3.${this.#region}.amazonaws.com/${bucket}`
      : `https://${bucket}.s3.${this.#region}.amazonaws.com`;
    const search = Object.entries(query).map(([name, value]) => `${name}=${encode(value)}`).join("&");
    const target = `${base}/${key.split("/").map(encode).join("/")}${search && `?${search}`}`;
    const signed = this.#credentials && await new AwsV4Signer({
      ...this.#credentials,
      method,
      url: target,
      headers,
      service: "s3",
      region: this.#region,
      cache: this.#signingKeys,
    }).sign();
    const all = new Headers(signed?.headers ?? headers);
    all.set("accept-encoding", "identity");
    return await send(target, { method, headers: all, body: body ?? null, redirect: "manual" });
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof StorageError && error.status !== undefined;
}

function parse(url: string): { bucket: string; key: string } {
  const [, bucket, key = ""] = /^s3:\/\/([\w.-]+)(?:\/(.*))?$/is.exec(url) ?? [];
  // The URL is not quoted, because people put credentials before the bucket.
  if (bucket === undefined) throw wrongArgument("An S3 URL must have the form s3://bucket/key.");
  if (/(^|\/)\.\.?(\/|$)/.test(key)) throw wrongArgument(`${url} can't be requested: it has a . or .. part.`);
  return { bucket, key };
}

function encode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

function etagOf(reply: Reply): string {
  return bareTag(reply.headers.get("etag"));
}

/** Removes an ETag's quotes, and the mark of a weak one, which listings don't show. */
function bareTag(etag: string | null | undefined): string {
  return (etag ?? "").replace(/^W\//, "").replaceAll('"', "");
}

/** Returns the text of the first XML element with this name. */
function element(xml: string, name: string): string | undefined {
  return new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml)?.[1]?.replace(
    /&(#?)(\w+);/g,
    (all, isNumber: string, entity: string) =>
      isNumber ? String.fromCodePoint(Number(`0${entity}`)) : ENTITIES[entity] ?? all,
  );
}

/** Regroups bytes into parts of exactly {@linkcode PART_BYTES}, and a last one that is shorter or empty. */
async function* inParts(chunks: Chunks): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  let held: Uint8Array[] = [];
  let room = PART_BYTES;
  for await (let chunk of chunks) {
    while (chunk.length >= room) {
      yield concatenate([...held, chunk.subarray(0, room)]);
      chunk = chunk.subarray(room);
      held = [];
      room = PART_BYTES;
    }
    held.push(chunk);
    room -= chunk.length;
  }
  yield concatenate(held);
}
