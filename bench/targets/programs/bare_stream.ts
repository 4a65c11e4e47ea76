/**
 * Bytes over one link of `node:tls`, without this package. The socket writes them straight into new memory of
 * the usual pages, as a client needs them. `limits_program.ts` copies them, into large pages.
 *
 * `bare_stream.ts FOLDER BYTES` sends them on the port that it prints; with that port as a third argument it
 * takes them, and prints the seconds.
 *
 * @module
 */

import { once } from "node:events";
import type { ConnectionOptions } from "node:tls";
import { dial, listen, print } from "./bare_link.ts";

/** Bytes that are written at once. */
const WRITE_BYTES = 256 * 1024;

const [folder = "", bytesText = "", portText] = Deno.args;
const nbytes = Number(bytesText);

async function send(): Promise<void> {
  const value = new Uint8Array(nbytes).fill(7);
  const port = await listen(folder, (link) =>
    link.once("data", async () => {
      for (let at = 0; at < nbytes; at += WRITE_BYTES) {
        if (!link.write(value.subarray(at, at + WRITE_BYTES))) await once(link, "drain");
      }
    }));
  print(`port ${port}`);
}

async function take(port: number): Promise<void> {
  // As `scatter.ts` frees its array: a virtual machine is slower with memory that it has not used lately.
  new Uint8Array(nbytes).fill(1).buffer.transfer(0);
  const value = new Uint8Array(nbytes + 1); // the socket asks for room after the last byte, too
  const whole = Promise.withResolvers<void>();
  let at = 0;
  const onread = {
    buffer: () => value.subarray(at, at + WRITE_BYTES),
    callback(count: number): boolean {
      at += count;
      if (at === nbytes) whole.resolve();
      return true;
    },
  };
  const link = await dial(folder, port, { onread } as ConnectionOptions);
  const start = performance.now();
  link.write("go");
  await whole.promise;
  const seconds = (performance.now() - start) / 1000;
  if (value[0] !== 7 || value[nbytes - 1] !== 7) throw new Error("Other bytes came");
  print(JSON.stringify(seconds));
  Deno.exit(0);
}

await (portText === undefined ? send() : take(Number(portText)));
