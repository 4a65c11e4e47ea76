/**
 * A join that is larger than the memory of its two workers, one of which is killed in its shuffle. Needs
 * Linux.
 */

import { assertEquals } from "@std/assert";
import type { Client, ProgressReport } from "../../../mod.ts";
import { readParquet } from "../../../table.ts";
import { openReference } from "./reference.ts";

/** About what a row takes without compression. Both sides have its id and its text. */
export const ROW_BYTES = 520;
/** The rows of one file. */
const FILE_ROWS = 100_000;

/** What a run has shown. */
export interface Outcome {
  readonly seconds: number;
  /** The peak resident memory of each worker process, in MiB. */
  readonly peaks: readonly number[];
}

/**
 * Writes the two sides, which together have about `bytes` without compression. Each text is one of a
 * thousand, so the files are much smaller, and so are the pieces of a shuffle, unless `isRandom`.
 */
export async function writeSides(folder: string, bytes: number, isRandom = false): Promise<number> {
  using duckdb = await openReference(2);
  const files = Math.ceil(bytes / 2 / ROW_BYTES / FILE_ROWS);
  const rows = files * FILE_ROWS;
  const text = isRandom
    ? Array.from({ length: 8 }, (_, i) => `sha256(id || '-${i}')`).join(" || ")
    : "repeat(md5((id % 1000)::varchar), 16)";
  // The right side has the same rows in another order, so that no partition can be joined by itself.
  for (const [side, id] of [["left", "i"], ["right", `i * 7919 % ${rows}`]]) {
    await Deno.mkdir(`${folder}/${side}`, { recursive: true });
    for (let file = 0; file < files; file++) {
      const range = `range(${file * FILE_ROWS}, ${(file + 1) * FILE_ROWS}) t(i)`;
      await duckdb.rows(
        `copy (select ${id} as id, ${text} as ${side}_text from ${range}) to '${folder}/${side}/${file}.parquet'`,
      );
    }
  }
  return rows;
}

/** Joins the sides, and checks the result. With `kills`, a worker is killed halfway through the shuffle. */
export async function joinSides(
  client: Client,
  folder: string,
  rows: number,
  kills = true,
): Promise<Outcome> {
  const workerPids = async () => Object.values(await client.run(() => Deno.pid));
  const peakOf = (pid: number) =>
    Math.round(Number(/VmHWM:\s*(\d+)/.exec(Deno.readTextFileSync(`/proc/${pid}/status`))?.[1]) / 1024);
  const peaks: number[] = [];
  let victim = kills ? (await workerPids())[0] : undefined;
  function killHalfway({ byName }: ProgressReport): void {
    const [, shuffle] = Object.entries(byName).find(([name]) => name.includes("shuffle")) ?? [];
    if (victim === undefined || shuffle === undefined || shuffle.done < shuffle.all / 2) return;
    peaks.push(peakOf(victim));
    Deno.kill(victim, "SIGKILL");
    victim = undefined;
  }

  const start = performance.now();
  const result = await readParquet(client, `${folder}/left`).join(
    readParquet(client, `${folder}/right`),
    "id",
  )
    .aggregate([], { pairs: "count(*)", equal: "count_if(left_text = right_text)", ids: "sum(id)" })
    .toArray({ progress: killHalfway });
  const [seconds, count] = [(performance.now() - start) / 1000, BigInt(rows)];
  assertEquals(result, [{ pairs: count, equal: count, ids: count * (count - 1n) / 2n }]);
  assertEquals(victim, undefined, "No worker was killed");
  await client.waitForWorkers(2);
  return { seconds, peaks: [...peaks, ...(await workerPids()).map(peakOf)] };
}

/** Returns the files that workers have in their local directory. */
export function scratchFiles(folder: string): string[] {
  return Deno.readDirSync(folder).flatMap(({ name, isDirectory }) =>
    isDirectory ? scratchFiles(`${folder}/${name}`) : [`${folder}/${name}`]
  ).toArray();
}
