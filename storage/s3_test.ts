/** Behaviour of real stores that the server of `tests/storage/` does not show, against a mock. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { createHash } from "node:crypto";
import { StorageError } from "./backend.ts";
import { S3 } from "./s3.ts";

const refusal = (status: number, code: string) =>
  new Response(`<Error><Code>${code}</Code></Error>`, { status });
const md5 = (bytes: Uint8Array) => createHash("md5").update(bytes).digest();

function open(
  handle: (request: Request) => Promise<Response>,
  env: Record<string, string> = {},
  partsMax?: number,
): AsyncDisposable & { s3: S3 } {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, handle);
  const s3 = new S3({ endpoint: `http://127.0.0.1:${server.addr.port}` }, (name) => env[name], partsMax);
  return { s3, [Symbol.asyncDispose]: () => server.shutdown() };
}

Deno.test("S3.write sends a checksum, and retries by the error's code", async () => {
  const codes = ["RequestTimeout", "", "InvalidRequest"];
  await using store = open(async (request) => {
    if (request.headers.get("content-md5") !== md5(await request.bytes()).toString("base64")) {
      return refusal(403, "NoSum");
    }
    const code = codes.shift();
    return code ? refusal(400, code) : new Response();
  });
  await store.s3.write("s3://b/k", [Uint8Array.of(1)]);
  await assertRejects(() => store.s3.write("s3://b/k", [Uint8Array.of(1)]), Error, "InvalidRequest");
});

Deno.test("S3.write accepts an upload whose last reply was lost, if the object is the one that it sent", async () => {
  let [digests, isOther]: [Uint8Array[], boolean] = [[], false];
  const bytes = new Uint8Array(9 << 20);
  await using store = open(async (request) => {
    const body = await request.bytes();
    if (request.url.includes("?uploads")) return digests = [], new Response("<UploadId>u</UploadId>");
    if (request.method === "PUT") {
      return digests.push(md5(body)), new Response(null, { headers: { etag: md5(body).toString("hex") } });
    }
    if (request.method !== "HEAD") return refusal(404, "NoSuchUpload");
    const all = digests.reduce((hash, one) => hash.update(one), createHash("md5")).digest("hex");
    return new Response(bytes, { headers: { etag: `"${isOther ? "other" : all}-2"` } });
  });
  await store.s3.write("s3://b/k", [bytes]);
  isOther = true;
  await assertRejects(() => store.s3.write("s3://b/k", [bytes]), Error, "NoSuchUpload");
});

Deno.test("S3.write refuses an object beyond the limit as soon as that is known, and aborts its upload", async () => {
  const requests: string[] = [];
  const handle = (request: Request) => {
    requests.push(request.method);
    return Promise.resolve(new Response("<UploadId>u</UploadId>"));
  };
  await using store = open(handle);
  const known = () => store.s3.write("s3://b/k", [], { size: 79 * 2 ** 30 });
  await assertRejects(known, StorageError, "s3://b/k: an object in S3 can have at most 78 GiB");
  assertEquals(requests, []);

  await using small = open(handle, {}, 1);
  await small.s3.write("s3://b/k", [new Uint8Array(8 << 20)]);
  assertEquals(requests.splice(0), ["POST", "PUT", "POST"]);
  await assertRejects(() => small.s3.write("s3://b/k", [new Uint8Array(9 << 20)]), StorageError, "at most");
  assertEquals(requests, ["POST", "PUT", "DELETE"]);
});

Deno.test("S3 names expired credentials, also where the reply has no body", async () => {
  const env = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret", AWS_SESSION_TOKEN: "token" };
  const cases = [
    [400, "ExpiredToken", /have expired/],
    [400, "TokenRefreshRequired", /have expired/],
    [403, "InvalidAccessKeyId", /may have expired/],
    [403, "AccessDenied", /status 403, AccessDenied\.$/],
  ] as const;
  for (const [status, code, text] of cases) {
    await using store = open(() => Promise.resolve(refusal(status, code)), env);
    const [{ s3 }, url] = [store, "s3://b/k"];
    const read = () => Array.fromAsync(s3.read({ url, size: 1, version: "" }, 0, 1));
    for (const call of [() => s3.stat(url), () => s3.entries(url), () => s3.write(url, []), read]) {
      assertMatch((await assertRejects(call, StorageError)).message, text);
    }
  }
});
