import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { sourceOf } from "../collections/formats/options.ts";
import { readRows } from "../tests/support/files/files.ts";
import { FileChangedError, type FileInfo, Storage, StorageError } from "./storage.ts";

function serve(handler: (request: Request) => Response): { url: string } & AsyncDisposable {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, handler);
  return { url: `http://127.0.0.1:${server.addr.port}`, [Symbol.asyncDispose]: () => server.shutdown() };
}

Deno.test("The option headers reaches the file's origin, and no other", async () => {
  const seen: string[] = [];
  const note = (request: Request) => {
    const { pathname } = new URL(request.url);
    seen.push(`${pathname} ${request.headers.get("x-api-key")}`);
    return pathname;
  };
  const redirect = (location: string) => new Response(null, { status: 302, headers: { location } });
  await using other = serve((request) => (note(request), redirect(`${own.url}/back`)));
  await using own: ReturnType<typeof serve> = serve((request) => {
    const to = { "/a": "/b", "/b": `${other.url}/c`, "/loop": "/loop", "/file": "file:///a" }[note(request)];
    return to === undefined ? new Response("row\n") : redirect(to);
  });
  assertEquals(await readRows("text", `${own.url}/a`, { headers: { "X-Api-Key": "secret" } }), ["row"]);
  assertEquals([...new Set(seen)], ["/a secret", "/b secret", "/c null", "/back null"]);
  await assertRejects(() => readRows("text", `${own.url}/loop`), StorageError, "more than 20 redirects");
  await assertRejects(() => readRows("text", `${own.url}/file`), StorageError, "valid web address");
});

Deno.test("The error for invalid headers does not show them", () => {
  for (const headers of [{ a: "secret\nx" }, { "secret x": "a" }, "Bearer secret", { a: ["secret"] }]) {
    const { message } = assertThrows(() => sourceOf("text", "a", { headers } as never), TypeError, "headers");
    assert(!message.includes("secret"), message);
  }
});

Deno.test("A broken download resumes only with a strong validator", async () => {
  /** Reads "abcdef" from a server whose first reply breaks after "abc". */
  const read = async (first: HeadersInit, second = first) => {
    const received = Promise.withResolvers<void>();
    let requests = 0;
    await using server = serve(() => {
      if (requests++ > 0) return new Response("abcdef", { headers: second });
      const body = ReadableStream.from(async function* () {
        yield new TextEncoder().encode("abc");
        await received.promise;
        throw new Error("the connection breaks");
      }());
      return new Response(body, { headers: first });
    });
    const headers = new Headers(first);
    const version = headers.get("etag") ?? headers.get("last-modified") ?? "unknown:1";
    const file: FileInfo = { url: server.url, size: Infinity, version };
    let text = "";
    for await (const chunk of new Storage().read(file)) {
      text += new TextDecoder().decode(chunk);
      received.resolve();
    }
    return text;
  };
  const modified = "Mon, 01 Jan 2024 10:00:00 GMT";
  assertEquals(await read({ etag: '"1"' }), "abcdef");
  assertEquals(await read({ "last-modified": modified }), "abcdef");
  await assertRejects(() => read({ etag: '"1"' }, { etag: '"2"' }), FileChangedError);
  for (const weak of [{}, { etag: 'W/"1"' }, { "last-modified": modified, "date": modified }]) {
    await assertRejects(() => read(weak as HeadersInit), StorageError, "can't be resumed");
  }
});

Deno.test("A request waits as long as the server asks, up to a limit", async () => {
  const times: number[] = [];
  await using server = serve(({ url }) => {
    const isLong = url.endsWith("long");
    if (!isLong && times.push(performance.now()) > 1) return new Response("a");
    return new Response(null, { status: 429, headers: { "retry-after": isLong ? "301" : "1" } });
  });
  await new Storage().stat(server.url);
  const [first = 0, second = 0] = times;
  assert(second - first >= 1000, `${times}`);
  await assertRejects(() => new Storage().stat(`${server.url}/long`), StorageError, "The limit is 300 s");
});
