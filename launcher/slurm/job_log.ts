/** Locates and reads the logs of Slurm jobs. */

import { stripVTControlCharacters } from "node:util";
import { messageOf } from "../../internal/errors.ts";

/** How much of a log's end an error shows. */
const TAIL = { lines: 10, bytes: 4096 };

/** Returns the path of a job's log. */
export function logPath(directory: string, id: string): string {
  return `${directory}/dask-worker-${id}.log`;
}

/** Returns a sentence with the last lines of a log, or with the reason why it can't be read. */
export async function describeLog(path: string): Promise<string> {
  try {
    const file = await Deno.open(path);
    await file.seek(Math.max((await file.stat()).size - TAIL.bytes, 0), Deno.SeekMode.Start);
    const text = stripVTControlCharacters(await new Response(file.readable).text()).trimEnd();
    if (text === "") return `Its log ${path} is empty`;
    return `Its log ${path} ends with:\n${text.split("\n").slice(-TAIL.lines).join("\n")}`;
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) return `Its log can't be read: ${messageOf(error)}`;
    return `It has no log ${path}. If it ran, set "logDirectory" to a folder that the nodes share`;
  }
}
