/** The form in which frames in files pass between an executor and its thread or process: as their places. */

import { isSize } from "../../../protocol/messages/types/field_validators.ts";
import { type Extent, FileFrame, type FrameFile } from "../../../runtime/memory/file_frames.ts";

/** A frame of an input, and the path of its file. */
export type PackedInputFrame = readonly [path: string, extent: Extent];

/**
 * A frame of a result. Its file is a number, which is the file's name in the folder of the task's runner. So
 * a task has no way to name any other file.
 */
type PackedResultFrame = readonly [file: number, offset: number, byteLength: number, crc: number];

/** A file in the folder of a runner. */
export interface RunnerFile extends FrameFile {
  readonly number: number;
}

export function packInputFrame({ file, offset, byteLength, crc, sizes }: FileFrame): PackedInputFrame {
  return [file.path, { offset, byteLength, crc, sizes }];
}

export function unpackInputFrame([path, extent]: PackedInputFrame): FileFrame {
  return new FileFrame({ path }, extent);
}

/** Returns the JSON of the frames of a result. They must not be compressed. */
export function packResultFrames(frames: readonly FileFrame<RunnerFile>[]): string {
  return JSON.stringify(
    frames.map((
      { file, offset, byteLength, crc },
    ): PackedResultFrame => [file.number, offset, byteLength, crc]),
  );
}

/**
 * Returns the frames of a result, which are in the runner's `folder`.
 *
 * @throws If the text is malformed. Tasks run in the same process as the runner, and can forge it.
 */
export function unpackResultFrames(text: string, folder: string): FileFrame[] {
  const files = new Map<number, FrameFile>();
  return (JSON.parse(text) as readonly unknown[]).map((row) => {
    if (!Array.isArray(row) || row.length !== 4 || !row.every((n) => isSize(n) && n >= 0)) {
      throw new TypeError("Malformed batch: the place of a result's file is invalid");
    }
    const [name, offset, byteLength, crc] = row as unknown as PackedResultFrame;
    const file = files.getOrInsertComputed(name, () => ({ path: `${folder}/${name}` }));
    return new FileFrame(file, { offset, byteLength, crc });
  });
}
