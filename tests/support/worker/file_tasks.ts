/** Tasks that write and read parts in files, as those of Tables do. Workers import this module. */

import {
  bytesOfPart,
  partOfBytes,
  partOfFile,
  Parts,
  partsIn,
  pathOfPart,
  type RangeOf,
} from "../../../collections/common/tasks/parts.ts";
import { taskFiles } from "../../../runtime/memory/task_files.ts";

/** Returns one part for each size: a file whose bytes are all `fill` plus its number. The empty have none. */
export function write(sizes: readonly number[], fill: number): Parts {
  const block = new Uint8Array(1e6);
  return new Parts(sizes.map((size, i) => {
    if (size === 0) return partOfBytes(new Uint8Array(0), 0);
    const path = `${taskFiles.folder()}/part`;
    using file = Deno.openSync(path, { createNew: true, write: true });
    block.fill(fill + i);
    for (let left = size; left > 0;) left -= file.writeSync(block.subarray(0, left));
    return partOfFile(path, { rows: 1, bytes: size }, () => "a part is too large");
  }));
}

/** Returns the size and the last byte of each part, and whether it was read in place. */
export function read(input: Parts | RangeOf<Parts>): [size: number, last: number, isInPlace: boolean][] {
  const spare = `${taskFiles.folder()}/spare`;
  return partsIn(input).parts.map((part) => {
    const path = pathOfPart(part, spare);
    using file = Deno.openSync(path);
    const [{ size }, last] = [file.statSync(), new Uint8Array(1)];
    file.seekSync(Math.max(size - 1, 0), Deno.SeekMode.Start);
    file.readSync(last);
    if (size < 1e7 && (bytesOfPart(part).at(-1) ?? 0) !== last[0]) throw new Error("The bytes differ");
    return [size, last[0] ?? 0, path !== spare];
  });
}

/** Returns the parts of an input as the task's own, in reverse. */
export function reverse(input: Parts): Parts {
  return new Parts(input.parts.toReversed());
}

/** Writes files, and then ends without returning them. */
export async function abandon(how: "throw" | "exit" | "wait" | "block" | "return"): Promise<void> {
  write([1e5, 1e5], 0);
  Deno.writeTextFileSync(`${taskFiles.folder()}/temporary`, "text");
  if (how === "throw") throw new Error("as asked");
  if (how === "exit") Deno.exit(1);
  if (how === "wait") await new Promise(() => setInterval(() => {}, 1000));
  if (how === "block") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4000);
}

/** Returns a part that is a link to `target`. */
export function link(target: string, kind: "symlinkSync" | "linkSync"): Parts {
  const path = `${taskFiles.folder()}/link`;
  Deno[kind](target, path);
  return new Parts([partOfFile(path, { rows: 1, bytes: 1 }, () => "")]);
}

/** Returns the size of each part, on a worker that may have no folder for tasks. */
export function sizes(input: RangeOf<Parts>): number[] {
  return partsIn(input).parts.map((part) => bytesOfPart(part).length);
}
