/**
 * Reads a `Blob` synchronously. A Blob has only asynchronous methods, but `submit` serializes its arguments
 * before it returns. So a helper thread reads the Blob into shared memory, while this thread waits.
 */

import { Worker } from "node:worker_threads";

/** The states of a read, in the first word of the shared memory. */
const [PENDING, DONE, FAILED] = [0, 1, 2];
const STATE_BYTES = Int32Array.BYTES_PER_ELEMENT;
/** Milliseconds after which the helper thread counts as lost. */
const TIMEOUT_MS = 60_000;

const SOURCE = `import { parentPort } from "node:worker_threads";
parentPort.on("message", async ({ blob, memory }) => {
  const state = new Int32Array(memory, 0, 1);
  try {
    new Uint8Array(memory, ${STATE_BYTES}).set(new Uint8Array(await blob.arrayBuffer()));
    Atomics.store(state, 0, ${DONE});
  } catch {
    Atomics.store(state, 0, ${FAILED});
  }
  Atomics.notify(state, 0);
});`;

/** The helper thread. It starts with the first Blob, and does not keep the process alive. */
let reader: Worker | undefined;

/**
 * Returns a copy of the contents of a Blob.
 *
 * @throws {Error} If the Blob can't be read, or threads are not allowed.
 */
export function bytesOfBlob(blob: Blob): Uint8Array<ArrayBuffer> {
  if (reader === undefined) {
    // Copying the environment would make Deno prompt for permission.
    reader = new Worker(new URL(`data:text/javascript,${encodeURIComponent(SOURCE)}`), { env: {} });
    reader.on("error", () => reader = undefined).unref();
  }
  const memory = new SharedArrayBuffer(STATE_BYTES + blob.size);
  const state = new Int32Array(memory, 0, 1);
  reader.postMessage({ blob, memory });
  Atomics.wait(state, 0, PENDING, TIMEOUT_MS);
  if (Atomics.load(state, 0) === DONE) return new Uint8Array(memory, STATE_BYTES).slice();
  throw new Error("the Blob can't be read; send the result of `await blob.bytes()` instead");
}
