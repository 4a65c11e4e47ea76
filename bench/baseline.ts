/**
 * Measures a baseline without this package: round trips over a plain socket, and to a thread.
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

/** Size of a request, which the server echoes. */
const REQUEST_BYTES = 200;

function print(line: string): void {
  Deno.stdout.writeSync(new TextEncoder().encode(`${line}\n`));
}

function serve(): void {
  const answer = (socket: Socket) => {
    socket.on("error", () => {});
    socket.on("data", (request: Buffer) => socket.write(request));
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
  const request = Buffer.alloc(REQUEST_BYTES);
  const ask = () => new Promise((resolve) => socket.once("data", resolve).write(request));
  const rpc = await timed(sizes.calls, ask);
  socket.destroy();
  return { rpc, thread: await thread(sizes.calls) };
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

if (role === "serve") serve();
else print(JSON.stringify(await dial(JSON.parse(sizesText) as Sizes)));
