/**
 * Writes all partitions into one file. Each stages its rows in the form of a piece, and one task streams
 * those through the format's encoder.
 */

import { Storage } from "../../../storage/storage.ts";
import type { Destination, Part, StagedFile } from "../../formats/common/format.ts";
import { splitUrl } from "../../formats/manifest.ts";
import { lostPart, stagedUrl, stageFile, writeSingleFile } from "../../formats/write.ts";
import type { Batches } from "./pass.ts";
import { PassContext } from "./pass_context.ts";
import { chunksOfRows, pieceOf, piecesIn } from "../../common/tasks/pieces.ts";

/** Stages the rows of the partition at `index`. */
export async function stageRows(destination: Destination, index: number, batches: Batches): Promise<Part> {
  const chunks = async function* () {
    for await (const rows of batches) yield pieceOf(chunksOfRows(rows));
  };
  const file = await stageFile(destination, `rows/${index}`, chunks(), { like: destination.sink.path });
  return { files: [file], rows: 0, unseen: [], folderTypes: [] };
}

/** Writes the staged rows of `parts` as the staged form of the one file. */
export function mergeRows(destination: Destination, parts: readonly StagedFile[]): Promise<Part> {
  const storage = new Storage(destination.sink.options);
  const context = new PassContext();
  const batches = async function* () {
    for (const url of parts.map((part) => stagedUrl(destination, part))) {
      const file = await storage.stat(url);
      if (file === undefined) throw lostPart(url);
      for await (const piece of piecesIn(storage.read(file))) {
        for (const { rows } of context.read([piece])) yield rows;
      }
    }
  };
  return writeSingleFile(destination, splitUrl(destination.sink.path)[1], batches());
}
