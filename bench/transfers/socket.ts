/**
 * The bare socket of `main.ts`: mutual TLS with `node:tls` and nothing else. The receiver copies all bytes
 * into one buffer, and keeps nothing. As in a cluster, the dialling side sends only in a scatter.
 *
 * `socket.ts CA CERT KEY` listens and prints its port, and `socket.ts CA CERT KEY PORT` measures.
 */

import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { connect, createServer, type TLSSocket } from "node:tls";
import { answerRequests, timed } from "./requests.ts";

const WRITE_BYTES = 2 ** 20;
const host = "127.0.0.1";
const [ca, cert, key] = Deno.args.slice(0, 3).map((path) => Deno.readTextFileSync(path));
const port = Deno.args[3];
const memory = new Uint8Array(16 * 2 ** 20).fill(1);

async function send(socket: TLSSocket, nbytes: number): Promise<void> {
  for (let left = nbytes; left > 0; left -= WRITE_BYTES) {
    await new Promise((resolve) => socket.write(memory.subarray(0, Math.min(left, WRITE_BYTES)), resolve));
  }
}

function receive(socket: TLSSocket, nbytes: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let received = 0;
  socket.on("data", function take(chunk: Uint8Array): void {
    memory.set(chunk, received % (memory.length / 2));
    if ((received += chunk.length) < nbytes) return;
    socket.off("data", take);
    resolve();
  });
  return promise;
}

/** Serves one transfer. A request is the number of bytes to send, or its negative to receive them. */
async function serve(socket: TLSSocket): Promise<void> {
  const nbytes = Number(String(await once(socket, "data")));
  if (nbytes > 0) return await send(socket, nbytes);
  await Promise.all([receive(socket, -nbytes), send(socket, 1)]);
  await send(socket, 1);
}

if (port === undefined) {
  const server = createServer({ ca, cert, key, requestCert: true }, async (socket) => {
    for (socket.setNoDelay(true);;) await serve(socket);
  });
  await once(server.listen(0, host), "listening");
  await Deno.stdout.write(new TextEncoder().encode(`port ${(server.address() as AddressInfo).port}\n`));
} else {
  const socket = connect({ ca, cert, key, host, port: Number(port), checkServerIdentity: () => undefined });
  await once(socket.setNoDelay(true), "secureConnect");
  await answerRequests(async ({ route, nbytes, count }) => {
    const total = nbytes * count;
    const [seconds] = await timed(async () => {
      const isFetch = route === "workers" || route === "gather";
      socket.write(String(isFetch ? total : -total));
      await receive(socket, isFetch ? total : 1);
      if (!isFetch) await Promise.all([send(socket, total), receive(socket, 1)]);
    });
    return seconds;
  });
}
