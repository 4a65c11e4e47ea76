/** A mock of an S3 bucket with versioning, which rclone lacks. It has what writers need for small objects. */

import { createHash } from "node:crypto";

/** A version of an object. Without bytes, it is a delete marker. */
interface Version {
  readonly id: string;
  readonly bytes?: Uint8Array<ArrayBuffer>;
}

/** One bucket of any name, on loopback. */
export class VersionedS3 implements AsyncDisposable {
  /** The versions of each key, oldest first. */
  readonly versions: Map<string, Version[]> = new Map();
  /** Whether requests have the right `s3:DeleteObjectVersion`. */
  mayDeleteVersions = true;
  /** The number of versions that each upload makes. If its reply is lost, it is repeated. */
  copiesPerUpload = 1;
  readonly #server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    (request) => this.#serve(request),
  );
  readonly endpoint: string = `http://127.0.0.1:${this.#server.addr.port}`;

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }

  async #serve(request: Request): Promise<Response> {
    const { pathname, searchParams: query } = new URL(request.url);
    const key = keyOf(pathname);
    if (query.has("list-type")) return this.#list(query.get("prefix") ?? "", query.has("delimiter"));
    if (request.method === "PUT") {
      const source = request.headers.get("x-amz-copy-source");
      const bytes = source === null ? await request.bytes() : this.#current(keyOf(source))?.bytes;
      if (bytes === undefined) return refusal(404, "NoSuchKey");
      for (let i = 0; i < this.copiesPerUpload; i++) {
        this.versions.getOrInsert(key, []).push({ id: crypto.randomUUID(), bytes });
      }
      return new Response(source && "<CopyObjectResult/>");
    }
    if (request.method === "DELETE") return this.#delete(key, query.get("versionId"));
    const { id = "", bytes } = this.#current(key) ?? {};
    if (bytes === undefined) return refusal(404, "NoSuchKey");
    const headers = { "etag": etagOf(bytes), "x-amz-version-id": id };
    const [, first, last] = /(\d+)-(\d*)/.exec(request.headers.get("range") ?? "") ?? [];
    if (first === undefined) return new Response(bytes, { headers });
    const part = bytes.subarray(Number(first), Number(last || Infinity) + 1);
    const range = `bytes ${first}-${Number(first) + part.length - 1}/${bytes.length}`;
    return new Response(part, { status: 206, headers: { ...headers, "content-range": range } });
  }

  #current(key: string): Version | undefined {
    return this.versions.get(key)?.at(-1);
  }

  #delete(key: string, id: string | null): Response {
    if (id !== null && !this.mayDeleteVersions) return refusal(403, "AccessDenied");
    const known = this.versions.get(key) ?? [];
    const left = id === null ? [...known, { id: crypto.randomUUID() }] : known.filter((one) => one.id !== id);
    if (left.length > 0) this.versions.set(key, left);
    else this.versions.delete(key);
    return new Response(null, { status: 204 });
  }

  #list(prefix: string, isDelimited: boolean): Response {
    const entries = [...this.versions.keys()].sort().flatMap((key) => {
      const bytes = this.#current(key)?.bytes;
      if (bytes === undefined || !key.startsWith(prefix)) return [];
      const slash = isDelimited ? key.indexOf("/", prefix.length) : -1;
      return slash >= 0
        ? `<CommonPrefixes><Prefix>${key.slice(0, slash + 1)}</Prefix></CommonPrefixes>`
        : `<Contents><Key>${key}</Key><ETag>${etagOf(bytes)}</ETag><Size>${bytes.length}</Size></Contents>`;
    });
    return new Response(`<ListBucketResult>${[...new Set(entries)].join("")}</ListBucketResult>`);
  }
}

function refusal(status: number, code: string): Response {
  return new Response(`<Error><Code>${code}</Code></Error>`, { status });
}

function keyOf(path: string): string {
  return decodeURIComponent(path.split("/").slice(2).join("/"));
}

function etagOf(bytes: Uint8Array): string {
  return `"${createHash("md5").update(bytes).digest("hex")}"`;
}
