/**
 * Reads the files that configure a role: settings, certificates, keys and tokens. Such a file may be a pipe,
 * as in `--tls-key <(vault read …)`, and its text may be UTF-16.
 *
 * Roles read these files again to notice changes. A pipe delivers its content only once, so the content is
 * kept for the life of the process, and is handed to the threads and processes that would read the same path.
 */

import { files } from "./files.ts";

/** The contents of pipes in base64, by path. They may be private keys. */
export type PipeContents = Readonly<Record<string, string>>;

const pipes = new Map<string, Uint8Array>();
/** Reads of pipes that are in progress. Two concurrent readers would each get a part. */
const reading = new Map<string, Promise<Uint8Array>>();

/**
 * Returns the content of a file or pipe. Throws the file system's errors.
 *
 * @param most Maximum size of a file in bytes. Default: no limit.
 */
export async function readUserFile(path: string, most = Infinity): Promise<Uint8Array> {
  const known = pipes.get(path);
  if (known !== undefined) return known;
  const stats = await files.stat(path);
  if (stats.isDirectory()) throw new TypeError("it is a directory; name a file in it");
  if (!stats.isFile()) return pipes.get(path) ?? await readPipe(path);
  if (stats.size > most) throw new RangeError(`it is larger than ${most} bytes`);
  return await files.read(path);
}

function readPipe(path: string): Promise<Uint8Array> {
  const read = reading.get(path) ??
    files.read(path).then((bytes) => keep(path, bytes)).finally(() => reading.delete(path));
  reading.set(path, read);
  return read;
}

/** Returns the content of a file or pipe synchronously. Throws the file system's errors. */
export function readUserFileSync(path: string): Uint8Array {
  const known = pipes.get(path);
  if (known !== undefined) return known;
  const isFile = files.statSync(path).isFile();
  const bytes = files.readSync(path);
  return isFile ? bytes : keep(path, bytes);
}

function keep(path: string, bytes: Uint8Array): Uint8Array {
  pipes.set(path, bytes);
  return bytes;
}

/** Whether `path` is a pipe whose content is known. The path itself may not exist in this process. */
export function isKnownPipe(path: string): boolean {
  return pipes.has(path);
}

/** Returns the contents of those `paths` that are pipes and were read, for {@linkcode adoptPipes}. */
export function pipeContents(paths: readonly string[]): PipeContents {
  const wanted = pipes.entries().filter(([path]) => paths.includes(path));
  return Object.fromEntries(wanted.map(([path, bytes]) => [path, bytes.toBase64()]));
}

/** Takes over the pipes that another thread or process has read. */
export function adoptPipes(contents: PipeContents): void {
  for (const [path, content] of Object.entries(contents)) keep(path, Uint8Array.fromBase64(content));
}

/**
 * Returns the text of a file: UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes for
 * `>`. Invalid bytes become U+FFFD.
 *
 * @throws {TypeError} If the text begins with a NUL, as other files in UTF-16 or UTF-32 do.
 */
export function decodeTextFile(bytes: Uint8Array): string {
  const mark = bytes.subarray(0, 2).toHex();
  const text = new TextDecoder({ fffe: "utf-16le", feff: "utf-16be" }[mark]).decode(bytes);
  if (!text.slice(0, 2).includes("\0")) return text;
  throw new TypeError("it is binary, UTF-32, or UTF-16 without a byte order mark; save it as UTF-8");
}
