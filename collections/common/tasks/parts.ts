/**
 * How a task makes the parts of its result, and reads those that it takes. It returns `new Parts([...])`, and
 * calls `partsIn` with each input that is such a result, or a range of one.
 */

import { appendFileSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { rangeNamed } from "../../../protocol/messages/types/part_ranges.ts";
import { type Part, type PartRange, Parts, type PartSize } from "../../../protocol/values/parts.ts";
import { forEachSlice, joinSlices } from "../../../protocol/msgpack/sliced_payload.ts";
import { FileFrame } from "../../../runtime/memory/file_frames.ts";
import { taskFiles } from "../../../runtime/memory/task_files.ts";
import { type DescribeNeed, taskMemory } from "../../../runtime/memory/task_memory.ts";

export { type Part, Parts, type PartSize } from "../../../protocol/values/parts.ts";

/**
 * A range of a result in parts, as it stands in the arguments of a task: `partAt` in `../shuffle.ts` makes
 * it. In the client, `P` is the task or Future that will give the result.
 */
export type RangeOf<P> = Readonly<Record<string, P>>;

/** Returns the parts that an input stands for. */
export function partsIn<Note>(input: Parts<Note> | RangeOf<Parts<Note>>): Parts<Note> {
  if (input instanceof Parts) return input;
  const [name, parts] = Object.entries(input)[0] as [string, Parts<Note>];
  return parts.range(rangeNamed(name) as PartRange);
}

/** Makes a part of some bytes, which must not change afterwards. */
export function partOfBytes(frame: Uint8Array, rows: number, bytes: number = frame.length): Part {
  return { frame, rows, bytes };
}

/**
 * Makes a part of a file in the task's work folder, and takes the file over: it is no longer at `path`. The
 * worker adopts the file with the result. If it can't, the part is read into memory.
 *
 * @param describe For the error if the part does not fit; it gets the bytes of the file.
 * @throws {RangeError} With the code `"INPUTS_TOO_LARGE"`, if the part does not fit in memory.
 */
export function partOfFile(path: string, { rows, bytes }: PartSize, describe: DescribeNeed): Part {
  const frame = taskFiles.keep(path);
  if (frame !== undefined) return { frame, rows, bytes };
  const { size } = statSync(path);
  taskMemory.reserve(size, () => describe(size));
  const { buffer, byteOffset, length } = readFileSync(path);
  rmSync(path);
  return { frame: new Uint8Array(buffer, byteOffset, length), rows, bytes };
}

/** Returns the bytes of a part. They must not be changed. Throws if its file is lost or corrupt. */
export function bytesOfPart({ frame }: Part): Uint8Array {
  if (frame instanceof Uint8Array) return frame;
  const allocate = (bytes: number) => new Uint8Array(bytes);
  return frame instanceof FileFrame
    ? frame.readInto(allocate(frame.byteLength))
    : joinSlices(frame, allocate);
}

/**
 * Returns the path of a file that has exactly the bytes of a part, until the task ends. It must not be
 * changed.
 *
 * @param sparePath An unused path in the task's work folder, for a part that has no such file yet.
 * @throws {Error} If the file of the part is lost or corrupt.
 */
export function pathOfPart({ frame }: Part, sparePath: string): string {
  if (frame instanceof FileFrame && frame.isWholeFile()) {
    frame.forEachSlice(() => {}); // its reader would not check it
    return frame.file.path;
  }
  writeFileSync(sparePath, "");
  forEachSlice(frame, (slice) => appendFileSync(sparePath, slice));
  return sparePath;
}
