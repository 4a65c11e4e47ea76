/** Compares the steps of Bags for APIs and models, and `sortBy`, each with what a user would do instead. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { readNdjson } from "../../bag.ts";
import type { Submitter } from "../../mod.ts";
import { printedBy } from "../clusters.ts";
import { quantile } from "../report.ts";
import { type Sale, writeSales } from "./data.ts";
import { JOBS } from "./jobs.ts";

/** Milliseconds that the server takes for a call. */
const CALL_MS = 50;

/** One run. Equal results have equal hashes. */
interface Run {
  readonly seconds: number;
  readonly hash: string;
}

/** What the comparisons run on. */
export interface Setting {
  /** Two single-threaded workers. */
  readonly client: Submitter;
  /** The start of the paths of the sales: a file for the warm-up, and the one with `rows` rows. */
  readonly small: string;
  readonly large: string;
  readonly rows: number;
  readonly rounds: number;
}

/** The comparisons. Each returns a row of the table. */
export const PIPELINES: Readonly<Record<string, (setting: Setting) => Promise<string>>> = {
  async calls({ rounds }) {
    const answer = async ({ url }: Request) => {
      await new Promise((resolve) => setTimeout(resolve, CALL_MS));
      return new Response(url.slice(url.lastIndexOf("/") + 1));
    };
    await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, answer);
    const url = `http://127.0.0.1:${server.addr.port}`;
    const times = await alternated(rounds, () => program("calls", url), () => program("p-limit", url));
    return rowOf(`10,000 calls of ${CALL_MS} ms, 100 at once`, "a script with `p-limit`", times);
  },

  async embeddings({ rounds }) {
    const times = await alternated(rounds, () => program("batches"), () => program("tasks"));
    return rowOf("embeddings of 2,000 sentences, in batches of 16", "a task for each batch", times);
  },

  async sortBy({ client, small, large, rounds }) {
    const group = (stem: string) =>
      timed(async () => (await JOBS.groupBy(client, stem)).reduce((a, [, b]) => a + b, 0));
    await sort(client, small);
    await group(small);
    const times = await alternated(rounds, () => sort(client, large), () => group(large));
    return rowOf("`sortBy`, NDJSON", "`groupBy`", times);
  },

  async "sortBy-large"({ client, small, large, rows }) {
    await writeSales(`${large}-10`, "ndjson", 10 * rows);
    await sort(client, small);
    const [one, ten] = [await sort(client, large), await sort(client, `${large}-10`)];
    return rowOf("`sortBy`, ten times the rows", "`sortBy`", [ten.seconds, one.seconds]);
  },
};

/** Sorts the sales by amount, checks their order, and sums the amounts. */
function sort(client: Submitter, stem: string): Promise<Run> {
  return timed(async () => {
    const parts = await readNdjson<Sale>(client, `${stem}.ndjson`).sortBy((sale) => sale.amount)
      .mapPartitions((sales) => [{
        ends: sales.length === 0 ? [] : [sales[0], sales.at(-1)] as Sale[],
        isSorted: sales.every((sale, i) => i === 0 || comesBefore(sales[i - 1] as Sale, sale)),
        total: sales.reduce((sum, { amount }) => sum + amount, 0),
      }]).toArray();
    const ends = parts.flatMap((part) => part.ends);
    const isSorted = ends.every((sale, i) => i === 0 || !comesBefore(sale, ends[i - 1] as Sale));
    return isSorted && parts.every((part) => part.isSorted)
      ? parts.reduce((sum, { total }) => sum + total, 0)
      : NaN;
  });
}

function comesBefore(a: Sale, b: Sale): boolean {
  return a.amount < b.amount || (a.amount === b.amount && a.id < b.id);
}

async function timed(total: () => Promise<number>): Promise<Run> {
  const start = performance.now();
  const hash = String(await total());
  if (hash === "NaN") throw new Error("The rows are not sorted");
  return { seconds: (performance.now() - start) / 1000, hash };
}

function program(...args: string[]): Promise<Run> {
  const path = fileURLToPath(new URL("pipeline_job.ts", import.meta.url));
  return printedBy<Run>({ command: [Deno.execPath(), "run", "-A", "--no-lock", path, ...args] });
}

/** Runs two jobs in turn, and checks that their results are equal. Returns their median times. */
async function alternated(
  rounds: number,
  ours: () => Promise<Run>,
  other: () => Promise<Run>,
): Promise<number[]> {
  const [here, there]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    const [a, b] = [await ours(), await other()];
    assertEquals(a.hash, b.hash);
    here.push(a.seconds);
    there.push(b.seconds);
  }
  return [quantile(here), quantile(there)];
}

function rowOf(job: string, baseline: string, [here = NaN, there = NaN]: readonly number[]): string {
  return `| ${job} | ${here.toFixed(2)} s | ${baseline} | ${(here / there).toFixed(2)} |`;
}
