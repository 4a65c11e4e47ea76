#!/usr/bin/env -S deno run -A
/**
 * A cluster over mutual TLS on this machine: one scheduler and two workers as processes of their own, with
 * certificates that live as long as they do. Counts the words of a folder and draws a fractal. In the middle
 * of that job, it kills the scheduler, and starts a new one from the journal. Then it shows where each task
 * ran and what each link looks like, and lets an intruder try.
 *
 * ```sh
 * deno task demo [--out PICTURE.png] [FOLDER…]
 * ```
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import { parseFlags, UsageError } from "../cli/flags/flags.ts";
import { table } from "../cli/program/table.ts";
import { asCompleted, Client, type Future } from "../mod.ts";
import { type DemoCluster, startCluster } from "./demo/cluster.ts";
import { textFiles } from "./demo/files.ts";
import { fractal, joinRows, SEAHORSES } from "./demo/fractal.ts";
import { intrude } from "./demo/intruder.ts";
import { encodePng } from "./demo/png.ts";
import { Progress } from "./demo/progress.ts";
import { type Link, linkRows, placeRows, wordRows } from "./demo/rows.ts";
import { countWords, mergeStatistics, type WordStatistics } from "./demo/words.ts";

/** Children of a node of the reduction. */
const FAN_IN = 8;
/** Rows of the picture per task. */
const BAND = 16;

function print(text: string): void {
  Deno.stdout.writeSync(new TextEncoder().encode(`${text}\n`));
}

/** A tree of sums; returns its levels, the last holds the root alone. */
function reduce(client: Client, leaves: Future<WordStatistics>[]): Future<WordStatistics>[][] {
  const levels: Future<WordStatistics>[][] = [];
  let level = leaves;
  while (level.length > 1 || levels.length === 0) {
    const groups: Future<WordStatistics>[][] = [];
    for (let i = 0; i < level.length; i += FAN_IN) groups.push(level.slice(i, i + FAN_IN));
    level = client.map(mergeStatistics, groups);
    levels.push(level);
  }
  return levels;
}

/** What the demo computes. */
interface Job {
  readonly files: readonly string[];
  readonly leaves: Future<WordStatistics>[];
  readonly levels: Future<WordStatistics>[][];
  readonly bands: Future<Uint8Array>[];
  readonly picture: Future<Uint8Array>;
}

function submit(client: Client, files: readonly string[]): Job {
  const leaves = client.map(countWords, files);
  const tops = Array.from({ length: SEAHORSES.height / BAND }, (_, i) => i * BAND);
  const bands = client.map(fractal, tops.map(() => SEAHORSES), tops, tops.map(() => BAND));
  const picture = client.submit(joinRows, bands);
  return { files, leaves, levels: reduce(client, leaves), bands, picture };
}

/** All tasks of a job. */
function futuresOf({ leaves, levels, bands, picture }: Job): Future<unknown>[] {
  return [...leaves, ...levels.flat(), ...bands, picture];
}

/** Waits until half of the tasks have ended. */
async function halfway(futures: readonly Future<unknown>[], signal: AbortSignal): Promise<void> {
  let ended = 0;
  for await (const _ of asCompleted(futures, { signal })) if (++ended >= futures.length / 2) return;
}

/** Kills the scheduler, starts it again, and waits until the client has reconnected by itself. */
async function killScheduler(
  cluster: DemoCluster,
  client: Client,
  job: Job,
  signal: AbortSignal,
): Promise<void> {
  const futures = futuresOf(job);
  const done = futures.filter(({ status }) => status === "finished").length;
  print(
    `\nKilling the scheduler with SIGKILL after ${done} of ${futures.length} tasks, and restarting it:\n`,
  );
  print(`  new scheduler: ${await cluster.killAndRestartScheduler(signal)}`);
  await client.waitForWorkers(2, { signal });
  print("\nThe job continues:\n");
}

/** Waits for all tasks, and kills the scheduler meanwhile. Returns the seconds that they took. */
async function finish(cluster: DemoCluster, client: Client, job: Job, signal: AbortSignal): Promise<number> {
  const started = performance.now();
  using progress = new Progress(futuresOf(job), signal);
  await Promise.race([halfway(futuresOf(job), signal), progress.finished]); // the latter if a task fails
  await progress.pauseFor(() => killScheduler(cluster, client, job, signal));
  await progress.finished;
  await client.gather([job.levels.at(-1), job.picture], { signal });
  return (performance.now() - started) / 1000;
}

/** Prints what came out. It comes last, so that it stays on the screen. */
async function showResults(
  client: Client,
  job: Job,
  seconds: number,
  out: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const [root] = job.levels.at(-1) ?? [];
  if (root === undefined) throw new Error("The reduction has no root");
  const [total, pixels] = await client.gather([root, job.picture] as const, { signal });
  print(`\n${futuresOf(job).length} tasks in ${seconds.toFixed(2)} s over ${total.files} files:\n`);
  print(table(["word", "times"], wordRows(total, 12)));
  print(`\n${total.words.toLocaleString("en")} words, ${total.lines.toLocaleString("en")} lines\n`);
  const { width, height } = SEAHORSES;
  const path = out ?? await Deno.makeTempFile({ prefix: "distributed-fractal-", suffix: ".png" });
  await Deno.writeFile(path, encodePng(pixels, width, height));
  print(`${width} x ${height} pixels of the Mandelbrot set: ${path}\n`);
}

async function run(
  folders: readonly string[],
  out: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const files = (await Promise.all(folders.map(textFiles))).flat();
  if (files.length === 0) throw new Error(`No text files in ${folders.join(", ")}`);
  print("Starting a scheduler and two workers, with certificates made for this run …");
  await using cluster = await startCluster(2, signal);
  for (const line of cluster.lines) print(`  ${line}`);
  await using client = await Client.connect(cluster.address, { security: cluster.security, signal });
  await client.waitForWorkers(2, { signal });
  const job = submit(client, files);
  const seconds = await finish(cluster, client, job, signal);
  print("\nNumber of tasks on each worker:\n");
  const names = await cluster.workerNames(client);
  const whoHas = await client.whoHas(futuresOf(job), { signal });
  print(table(["task", ...names.values()], placeRows(job, whoHas, names)));

  print("\nLinks:\n");
  const links: Link[] = await cluster.links(client);
  print(table(["from", "to", "TLS", "cipher", "peer's certificate"], linkRows(links)));

  print("\nAn intruder without a certificate dials the scheduler:\n");
  const refusal = await intrude(cluster.address, signal);
  print(`  intruder:  ${refusal}`);
  print(`  scheduler: ${await cluster.refusalSeen(signal)}`);

  await showResults(client, job, seconds, out, signal);
}

async function main(signal: AbortSignal): Promise<void> {
  const { text, positional } = parseFlags(Deno.args, {
    out: { type: "string", value: "FILE", help: "Where the picture goes [a temporary file]" },
  });
  const folders = positional.length > 0 ? positional : [fileURLToPath(new URL("..", import.meta.url))];
  await run(folders, text["out"], signal);
}

const controller = new AbortController();
const onSignal = () => controller.abort(new DOMException("Interrupted", "AbortError"));
const signals: Deno.Signal[] = Deno.build.os === "windows"
  ? ["SIGINT", "SIGBREAK"]
  : ["SIGINT", "SIGTERM", "SIGHUP"];
for (const name of signals) Deno.addSignalListener(name, onSignal);
try {
  await main(controller.signal);
} catch (error) {
  if (!controller.signal.aborted) {
    print(`demo: ${error instanceof Error ? error.message : String(error)}`);
    Deno.exitCode = error instanceof UsageError ? 2 : 1;
  } else print("\nInterrupted; everything that was started is gone");
} finally {
  for (const name of signals) Deno.removeSignalListener(name, onSignal);
}
