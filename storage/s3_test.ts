/** Behaviour of real stores that the server of `tests/storage/` does not show, against a mock. */

import { assertRejects } from "@std/assert";
import { createHash } from "node:crypto";
import { S3 } from "./s3.ts";

const refusal = (status: number, code: string) =>
  new Response(`<Error><Code>${code}</Code></Error>`, { status });
const md5 = (bytes: Uint8Array) => createHash("md5").update(bytes).digest();

function open(handle: (request: Request) => Promise<Response>): AsyncDisposable & { s3: S3 } {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, handle);
  const s3 = new S3({ endpoint: `http://127.0.0.1:${server.addr.port}` }, () => undefined);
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
