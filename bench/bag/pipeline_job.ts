/**
 * Runs one job of `pipelines.ts` after a warm-up, and prints its seconds and a hash of its result as JSON. It
 * needs `--no-lock`, because its packages are not among this package's.
 *
 * `pipeline_job.ts JOB [URL]`
 */

import { createHash } from "node:crypto";
import { from } from "../../bag.ts";
import { Client, remoteModule } from "../../mod.ts";
import { printLine } from "../../tools/common/run.ts";

const P_LIMIT = "npm:p-limit@7.3.3";
const [CALLS, CONCURRENCY] = [10_000, 100];
const [SENTENCES, BATCH_SIZE] = [2000, 16];
const WORDS = "the a worker scheduler task result fails waits sends large small network disk after before"
  .split(" ");

const [name = "", url] = Deno.args;
const call = async (x: number) => Number(await (await fetch(`${url}/${x}`)).text());
const numbers = (share: number) => Array.from({ length: share * CALLS }, (_, i) => i);
const sentences = (share: number) =>
  Array.from(
    { length: share * SENTENCES },
    (_, i) =>
      Array.from({ length: 6 + i % 13 }, (_, j) => WORDS[(i * j + (i >> j % 8)) % WORDS.length]).join(" "),
  );

/** Returns the function of the example, which only the workers load. */
function model(): (texts: string[]) => Promise<number[][]> {
  type Model = { embed(texts: string[]): Promise<number[][]> };
  return remoteModule<Model>(import.meta.resolve("../../examples/embeddings/model.ts")).embed;
}

await using client = name === "p-limit"
  ? undefined
  : await Client.connect(undefined, { threadsPerWorker: 2 });

/** Each job runs on a share of its input. */
const JOBS: Readonly<Record<string, (share: number) => Promise<unknown>>> = {
  "calls": (share) =>
    from(client as Client, numbers(share)).map(call, { concurrency: CONCURRENCY }).toArray(),
  "p-limit": async (share) => {
    const limit = (await import(P_LIMIT)).default(CONCURRENCY);
    return await Promise.all(numbers(share).map((x) => limit(() => call(x))));
  },
  "batches": (share) =>
    from(client as Client, sentences(share)).mapBatches(model(), { size: BATCH_SIZE }).toArray(),
  "tasks": async (share) => {
    const batches = Map.groupBy(sentences(share), (_, i) => Math.floor(i / BATCH_SIZE)).values();
    return (await client?.gather(client.map(model(), batches)))?.flat();
  },
};

await JOBS[name]?.(0.1);
const start = performance.now();
const result = await JOBS[name]?.(1);
const seconds = (performance.now() - start) / 1000;
printLine(
  JSON.stringify({ seconds, hash: createHash("sha256").update(JSON.stringify(result)).digest("hex") }),
);
