/**
 * Fetches the certificates of a server whose handshake fails, so that `client check` can describe them. Deno
 * exposes no certificates if the server's signature is wrong, but TLS 1.2 sends them unencrypted at the start
 * of the handshake.
 *
 * This module sends a ClientHello, reads the response, and disconnects. The result is only for messages to
 * users: nothing proves that the certificates belong to the peer.
 */

import type { ByteStream } from "../byte_stream.ts";
import { dialTcp } from "../tcp.ts";
import { concatenate } from "../../../internal/bytes.ts";

/** TLS record type of handshake messages. */
const HANDSHAKE = 22;
/** Handshake message type of the certificate list. */
const CERTIFICATE = 11;
/** Maximum number of bytes read from the server. */
const MOST_BYTES = 128 * 1024;

/** Returns the DER certificates that a server presents, leaf first; none if it does not support TLS 1.2. */
export async function fetchPlainCertificates(
  hostname: string,
  port: number,
  signal: AbortSignal,
): Promise<Uint8Array[]> {
  let stream: ByteStream | undefined;
  const onAbort = (): void => stream?.abort();
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    stream = await dialTcp({ hostname, port, signal });
    await stream.write([clientHello()]);
    let received = new Uint8Array();
    while (received.length < MOST_BYTES) {
      const chunk = await stream.read();
      if (chunk === null) return [];
      received = concatenate([received, chunk]);
      const found = certificatesIn(messagesIn(received));
      if (found !== undefined) return found;
    }
    return [];
  } catch {
    return []; // disconnected or timed out
  } finally {
    signal.removeEventListener("abort", onAbort);
    stream?.abort();
  }
}

/** Returns a TLS 1.2 client hello with the suites, curves and signatures of Deno. */
function clientHello(): Uint8Array<ArrayBuffer> {
  const suites = [0xc02c, 0xc02b, 0xcca9, 0xc030, 0xc02f, 0xcca8];
  const signatures = [0x0403, 0x0503, 0x0603, 0x0807, 0x0804, 0x0805, 0x0806, 0x0401, 0x0501, 0x0601];
  const extension = (type: number, content: Uint8Array): Uint8Array =>
    concatenate([uint16(type), sized(2, content)]);
  const extensions = concatenate([
    extension(10, sized(2, uint16(0x001d, 0x0017, 0x0018, 0x0019))),
    extension(11, Uint8Array.of(1, 0)),
    extension(13, sized(2, uint16(...signatures))),
    extension(23, new Uint8Array()),
  ]);
  const hello = concatenate([
    uint16(0x0303),
    crypto.getRandomValues(new Uint8Array(32)),
    Uint8Array.of(0), // no session
    sized(2, uint16(...suites)),
    Uint8Array.of(1, 0), // no compression
    sized(2, extensions),
  ]);
  return concatenate([
    Uint8Array.of(HANDSHAKE, 3, 1),
    sized(2, concatenate([Uint8Array.of(1), sized(3, hello)])),
  ]);
}

/** Returns the bytes of all handshake messages so far. */
function messagesIn(records: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [];
  for (let at = 0; at + 5 <= records.length && records[at] === HANDSHAKE;) {
    const length = integer(records.subarray(at + 3, at + 5));
    parts.push(records.subarray(at + 5, at + 5 + length));
    at += 5 + length;
  }
  return concatenate([...parts]);
}

/** Extracts the certificates from handshake messages; undefined until the certificate message is complete. */
function certificatesIn(messages: Uint8Array): Uint8Array[] | undefined {
  for (let at = 0; at + 4 <= messages.length;) {
    const end = at + 4 + integer(messages.subarray(at + 1, at + 4));
    if (end > messages.length) return undefined;
    if (messages[at] === CERTIFICATE) return listed(messages.subarray(at + 7, end));
    at = end;
  }
  return undefined;
}

function listed(list: Uint8Array): Uint8Array[] {
  const found: Uint8Array[] = [];
  for (let at = 0; at + 3 <= list.length;) {
    const end = at + 3 + integer(list.subarray(at, at + 3));
    found.push(list.slice(at + 3, end));
    at = end;
  }
  return found;
}

function integer(bytes: Uint8Array): number {
  return bytes.reduce((number, byte) => number * 256 + byte, 0);
}

function uint16(...numbers: readonly number[]): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(numbers.flatMap((number) => [number >> 8, number & 0xff]));
}

/** Prefixes `content` with its length, as a big-endian integer of `bytes` bytes. */
function sized(bytes: number, content: Uint8Array): Uint8Array<ArrayBuffer> {
  const length = Array.from({ length: bytes }, (_, at) => content.length >> 8 * (bytes - 1 - at) & 0xff);
  return concatenate([Uint8Array.from(length), content]);
}
