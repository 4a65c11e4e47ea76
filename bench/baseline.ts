/**
 * Measures a baseline without this package: a plain socket, a message to a thread, and a memory copy.
 *
 * `baseline.ts serve CA CERT KEY` listens on a free port, which it prints. `baseline.ts dial CA
 * CERT KEY PORT SIZES` measures, and prints seconds by name as JSON. With empty paths, both use plain TCP.
 */

import { Buffer } from "node:buffer";
import { connect, createServer, type Socket } from "node:net";
import * as tls from "node:tls";
import type { Measured, Sizes } from "./report.ts";

const [role, caFile = "", certFile = "", keyFile = "", port = "0", sizesText = "{}"] = Deno.args;
const isTls = caFile !== "";
const read = (path: string) => isTls ? Deno.readTextFileSync(path) : "";
const options = { ca: [read(caFile)], cert: read(certFile), key: read(keyFile) };

/** Size of a request. Its first 8 bytes give the size of the reply; 0 asks for an echo. */
const REQUEST_BYTES = 200;
/** Number of bytes per write. */
const WRITE_BYTES = 256 * 1024;

function print(line: string): void {
  Deno.stdout.writeSync(new TextEncoder().encode(`${line}\n`));
}

function serve(): void {
  const answer = (socket: Socket) => {
    let whole: Buffer = Buffer.alloc(0); // reused for large replies
    socket.on("error", () => {});
    socket.on("data", async (request: Buffer) => {
      const wanted = request.readDoubleLE(0);
      if (wanted === 0) return void socket.write(request);
      if (whole.length !== wanted) whole = Buffer.alloc(wanted, 7);
      for (let at = 0; at < wanted; at += WRITE_BYTES) {
        if (socket.write(whole.subarray(at, at + WRITE_BYTES))) continue;
        await new Promise((resolve) => socket.once("drain", resolve));
      }
    });
  };
  const server = isTls
    ? tls.createServer({ ...options, requestCert: true, rejectUnauthorized: true }, answer)
    : createServer(answer);
  server.listen(0, "127.0.0.1", () => {
    const address = server.address();
    print(`port ${typeof address === "object" ? address?.port : ""}`);
  });
}

/** Seconds that each of `count` runs took. */
async function timed(count: number, once: () => unknown): Promise<number[]> {
  const seconds: number[] = [];
  for (let i = 0; i < count; i++) {
    const start = performance.now();
    await once();
    seconds.push((performance.now() - start) / 1000);
  }
  return seconds;
}

async function dial(sizes: Sizes): Promise<Measured> {
  const to = { host: "127.0.0.1", port: Number(port) };
  const socket = isTls
    ? tls.connect({ ...to, ...options, checkServerIdentity: () => undefined })
    : connect(to);
  socket.setNoDelay(true);
  await new Promise((resolve) => socket.once(isTls ? "secureConnect" : "connect", resolve));
  /** Requests `wanted` bytes, and copies them into a new buffer. */
  const ask = (wanted: number) => {
    const kept = new Uint8Array(wanted === 0 ? REQUEST_BYTES : wanted);
    const request = Buffer.alloc(REQUEST_BYTES);
    request.writeDoubleLE(wanted, 0);
    const { promise, resolve } = Promise.withResolvers<void>();
    let length = 0;
    const take = (chunk: Buffer) => {
      kept.set(chunk, length);
      length += chunk.length;
      if (length < kept.length) return;
      socket.off("data", take);
      resolve();
    };
    socket.on("data", take);
    socket.write(request);
    return promise;
  };
  const rpc = await timed(sizes.calls, () => ask(0));
  await ask(sizes.nbytes); // lets the server allocate its buffer
  const bulk = await timed(sizes.transfers, () => ask(sizes.nbytes));
  socket.destroy();
  return { rpc, bulk, thread: await thread(sizes.calls), copy: await copies(sizes) };
}

/** Times round trips of a message to a thread. */
async function thread(calls: number): Promise<number[]> {
  const code = "onmessage = (event) => postMessage(event.data)";
  const worker = new Worker(`data:text/javascript,${encodeURIComponent(code)}`, { type: "module" });
  const send = () =>
    new Promise((resolve) => {
      worker.onmessage = resolve;
      worker.postMessage(1);
    });
  await send();
  const seconds = await timed(calls, send);
  worker.terminate();
  return seconds;
}

/** Times copies of a large array into new memory. */
async function copies({ nbytes, transfers }: Sizes): Promise<number[]> {
  const value = new Uint8Array(nbytes).fill(7);
  return await timed(transfers, () => value.slice());
}

if (role === "serve") serve();
else print(JSON.stringify(await dial(JSON.parse(sizesText) as Sizes)));
