/** Downloads files whose checksum is known. */

/** Time limit of a download, in milliseconds. */
const TIMEOUT_MS = 120_000;

/**
 * Returns the bytes at `url`. `sha256` is their expected digest, in hexadecimal.
 *
 * @throws {Error} If the request fails, takes more than two minutes, or returns other bytes.
 */
export async function download(url: string, sha256: string): Promise<Uint8Array> {
  let bytes: Uint8Array<ArrayBuffer>;
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    bytes = await response.bytes();
    if (!response.ok) throw new Error(`the server answered with status ${response.status}`);
  } catch (cause) {
    throw new Error(`Cannot download ${url}: ${cause instanceof Error ? cause.message : cause}`, { cause });
  }
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)).toHex();
  if (digest !== sha256) throw new Error(`Wrong checksum of ${url}: its SHA-256 is ${digest}, not ${sha256}`);
  return bytes;
}
