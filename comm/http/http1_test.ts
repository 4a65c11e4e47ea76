import { assertEquals } from "@std/assert";
import type { ByteStream } from "../transport/byte_stream.ts";
import { serveHttp } from "./http1.ts";

Deno.test("serveHttp drops a peer that does not read its response", async () => {
  const place = { hostname: "127.0.0.1", port: 1 };
  const broken = Promise.withResolvers<never>();
  const request = new TextEncoder().encode("GET / HTTP/1.1\r\n\r\n");
  const stream: ByteStream = {
    localAddr: place,
    remoteAddr: place,
    sentBytes: 0,
    read: () => Promise.resolve(request),
    write: () => broken.promise,
    close: () => Promise.resolve(),
    abort: () => broken.reject(new Error("aborted")),
  };
  const signals: AbortSignal[] = [];
  await serveHttp(stream, (_, signal) => {
    signals.push(signal);
    return Promise.resolve(new Response("text"));
  }, { stallMs: 10, idleMs: 1000 });
  assertEquals(signals.map(({ aborted }) => aborted), [true]);
});

Deno.test("serveHttp answers pipelined and fragmented requests in order", async () => {
  const place = { hostname: "127.0.0.1", port: 1 };
  const text = Array.from({ length: 300 }, (_, i) => `POST /${i} HTTP/1.1\r\ncontent-length: 2\r\n\r\nhi`)
    .join("");
  const bytes = new TextEncoder().encode(text);
  const cuts = [0, 1, 20, 21, 22, 23, 24, 50, 9000, bytes.length];
  const pieces = cuts.slice(1).map((end, i) => bytes.slice(cuts[i], end));
  const stream: ByteStream = {
    localAddr: place,
    remoteAddr: place,
    sentBytes: 0,
    read: () => Promise.resolve(pieces.shift() ?? null),
    write: () => Promise.resolve(),
    close: () => Promise.resolve(),
    abort: () => {},
  };
  const seen: string[] = [];
  await serveHttp(stream, ({ target, body }) => {
    seen.push(`${target} ${new TextDecoder().decode(body)}`);
    return Promise.resolve(new Response("text"));
  }, { stallMs: 1000, idleMs: 1000 });
  assertEquals(seen, Array.from({ length: 300 }, (_, i) => `/${i} hi`));
});

/** A client that sends one request, optionally more bytes, and disconnects on demand. */
function visitor(
  request: string,
  ...more: string[]
): { readonly stream: ByteStream; leave(): void; readonly ended: string[] } {
  const place = { hostname: "127.0.0.1", port: 1 };
  const left = Promise.withResolvers<null>();
  const chunks = [request, ...more].map((text) => new TextEncoder().encode(text));
  const ended: string[] = [];
  const stream: ByteStream = {
    localAddr: place,
    remoteAddr: place,
    sentBytes: 0,
    read: () => Promise.resolve(chunks.shift() ?? left.promise),
    write: () => Promise.resolve(),
    close: () => Promise.resolve(void ended.push("closed")),
    abort: () => void ended.push("aborted"),
  };
  return { stream, leave: () => left.resolve(null), ended };
}

const PATIENT = { stallMs: 60_000, idleMs: 60_000 };

Deno.test("serveHttp cancels the handler and closes the connection if the client disconnects early", async () => {
  for (const more of [[], ["x"], ["GET / HTTP/1.1\r\n", "\r\n"]]) {
    const { stream, leave, ended } = visitor("GET / HTTP/1.1\r\n\r\n", ...more);
    await serveHttp(stream, (_, signal) => {
      const { promise, reject } = Promise.withResolvers<Response>();
      signal.addEventListener("abort", () => reject(signal.reason));
      leave();
      return promise;
    }, PATIENT);
    assertEquals(ended, ["aborted"]);
  }
});

Deno.test("serveHttp closes a connection that sends too much data before the response", async () => {
  const { stream, ended } = visitor("GET / HTTP/1.1\r\n\r\n");
  const first = stream.read;
  let reads = 0;
  stream.read = () => reads++ === 0 ? first() : Promise.resolve(new Uint8Array(1000));
  await serveHttp(stream, (_, signal) => {
    const { promise, reject } = Promise.withResolvers<Response>();
    signal.addEventListener("abort", () => reject(signal.reason));
    return promise;
  }, PATIENT);
  assertEquals([reads, ended], [18, ["aborted"]]);
});

Deno.test("serveHttp stops an idle event stream when its client disconnects", async () => {
  const { stream, leave } = visitor("GET / HTTP/1.1\r\n\r\n");
  const stopped = Promise.withResolvers<void>();
  const events = new ReadableStream<Uint8Array>(
    { pull: leave, cancel: () => stopped.resolve() },
    { highWaterMark: 0 },
  );
  const headers = { "content-type": "text/event-stream" };
  await serveHttp(stream, () => Promise.resolve(new Response(events, { headers })), PATIENT);
  await stopped.promise;
});

Deno.test("serveHttp answers HTTP/1.0, which load balancers use, and ends the body by closing the connection", async () => {
  const written: string[] = [];
  const answered = async (response: Response) => {
    const { stream, ended } = visitor("GET /health HTTP/1.0\r\n\r\n");
    stream.write = (chunks) => {
      written.push(...chunks.map((chunk) => new TextDecoder().decode(chunk)));
      return Promise.resolve();
    };
    await serveHttp(stream, () => Promise.resolve(response), PATIENT);
    assertEquals(ended, ["closed", "aborted"]);
    return written.splice(0).join("").split("\r\n");
  };
  const health = await answered(new Response("ok\n", { headers: { "content-type": "text/plain" } }));
  assertEquals(health, [
    "HTTP/1.1 200 OK",
    "content-type: text/plain",
    "content-length: 3",
    "connection: close",
    "",
    "ok\n",
  ]);
  const events = await answered(
    new Response("data: 1\n\n", { headers: { "content-type": "text/event-stream" } }),
  );
  assertEquals(events.slice(1), ["content-type: text/event-stream", "connection: close", "", "data: 1\n\n"]);
});

Deno.test("serveHttp rejects another protocol immediately", async () => {
  const { stream } = visitor("\x10\0\0\0\0\0\0\0");
  const written: string[] = [];
  stream.write = (chunks) => {
    written.push(...chunks.map((chunk) => new TextDecoder().decode(chunk)));
    return Promise.resolve();
  };
  await serveHttp(stream, () => Promise.reject(new Error("never asked")), PATIENT);
  assertEquals(written[0]?.split("\r\n")[0], "HTTP/1.1 400 Bad Request");
});

Deno.test("serveHttp releases the connection of a client that disconnects between requests", async () => {
  const { stream, leave, ended } = visitor("GET / HTTP/1.1\r\n\r\n");
  stream.write = () => Promise.resolve(leave());
  await serveHttp(stream, () => Promise.resolve(new Response("text")), PATIENT);
  assertEquals(ended, ["aborted"]);
});

Deno.test("serveHttp parses headers in linear time, even if they are full of whitespace", async () => {
  const blanks = " ".repeat(16_000);
  const answered = async (line: string) => {
    const { stream } = visitor(`GET / HTTP/1.0\r\n${line}\r\n\r\n`);
    const seen: (string | null | undefined)[] = [];
    stream.write = ([head]) => Promise.resolve(void seen.push(new TextDecoder().decode(head).split(" ")[1]));
    await serveHttp(stream, ({ headers }) => {
      seen.push(headers.get("a"));
      return Promise.resolve(new Response("text"));
    }, PATIENT);
    return seen;
  };
  assertEquals(await answered("a: \t one two\t "), ["one two", "200"]);
  assertEquals(await answered(`a:x${blanks}x`), [`x${blanks}x`, "200"]);
  // A backtracking regular expression would take hours on this whitespace.
  for (const end of ["\n", "\rx", "\0"]) assertEquals(await answered(`a:${blanks}${end}`), ["400"]);
  assertEquals(await answered(Array.from({ length: 101 }, (_, i) => `${i}:`).join("\r\n")), ["431"]);
});
