/**
 * The buffers that encoders write to. A large one leaves with its value, so the next value would get new
 * pages, again at each doubling. Whoever has copied such a value can give its buffer back.
 *
 * @module
 */

/** `malloc` reuses smaller buffers by itself. */
const BYTES_MIN = 128 * 1024;
/** Half of what V8 lets a thread have in dropped buffers. */
const BYTES_MAX = 32 * 2 ** 20;

/** A full collection of garbage frees it. */
let unused: WeakRef<{ buffer: ArrayBuffer | undefined }> | undefined;

/** Returns memory of at least `nbytes`. It may have bytes of an earlier value. */
export function encoderMemory(nbytes: number): Uint8Array<ArrayBuffer> {
  const holder = nbytes < BYTES_MIN ? undefined : unused?.deref();
  if (holder?.buffer === undefined || holder.buffer.byteLength < nbytes) return new Uint8Array(nbytes);
  const memory = new Uint8Array(holder.buffer);
  holder.buffer = undefined;
  return memory;
}

/** Takes back the buffer of what an encoder has returned. Nobody may read that any more. */
export function takeBackEncoded({ buffer }: Uint8Array): void {
  if (!(buffer instanceof ArrayBuffer) || buffer.byteLength > BYTES_MAX) return;
  const holder = unused?.deref() ?? { buffer }; // each holder stays until the end of the turn
  holder.buffer = buffer;
  unused = new WeakRef(holder);
}
