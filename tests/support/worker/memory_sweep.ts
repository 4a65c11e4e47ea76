/**
 * Runs data of one size in many shapes through a worker with a nanny, and measures the worker's peak memory.
 * Needs Linux. `deno run -A tests/support/worker/memory_sweep.ts [PATTERN]` runs the whole sweep with a limit
 * of 1 GiB (500 MiB for Bags), or the cases whose names match. `tests/failures/memory_test.ts` runs a sample.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { Client, type Future, Nanny, Scheduler, Security, wait } from "../../../mod.ts";
import { codeOf, messageOf } from "../../../internal/errors.ts";
import { printLine } from "../../../tools/common/run.ts";
import { family } from "../cpu.ts";
import { Folder } from "../files/files.ts";
import { statusBytes } from "../processes.ts";
import { BAG_FILES, BAG_JOBS } from "./memory_sweep_bags.ts";

const MIB = 2 ** 20;
/** Most pieces with a task each, and in one value. Beyond that, tasks and objects outweigh the bytes. */
const [TASKS_MAX, OBJECTS_MAX] = [50_000, 400_000];

/** One case of the sweep. */
export interface SweepCase {
  readonly executor: "threads" | "processes";
  /** How the data gets to the worker. */
  readonly role: "result" | "inputs" | "arguments" | "scatter";
  /** Bytes of one array. */
  readonly piece: number;
  /** Bytes of all arrays, as a multiple of the memory limit. */
  readonly load: 0.25 | 2;
}

/** All cases. At twice the limit, pieces of 100 bytes would be tens of millions of objects. */
export const SWEEP: readonly SweepCase[] = ([0.25, 2] as const).flatMap((load) =>
  (["threads", "processes"] as const).flatMap((executor) =>
    (["result", "inputs", "arguments", "scatter"] as const).flatMap((role) =>
      (load < 1 ? [100, 1e4, 1e6, 1e8] : [5e4, 1e8]).map((piece) => ({ executor, role, piece, load }))
    )
  )
);

/** Returns the name of a case. */
export function nameOf({ executor, role, piece, load }: SweepCase): string {
  return `${load} of the limit, ${executor}, ${role}, pieces of ${piece} B`;
}

/** A case of the sweep that runs a Bag on one file whose rows don't fit in the worker at once. */
export interface BagCase {
  readonly file: keyof typeof BAG_FILES;
  readonly job: keyof typeof BAG_JOBS;
}

/** All cases of Bags. */
export const BAG_SWEEP = Object.keys(BAG_FILES)
  .flatMap((file) => Object.keys(BAG_JOBS).map((job) => ({ file, job }))) as readonly BagCase[];

/** What a case measured. Memory is the peak above the idle size, in the process that grew most. */
export interface Measured {
  readonly dataBytes: number;
  readonly peakBytes: number;
  /** Whether the task that takes all of the data was refused. */
  readonly wasRefused: boolean;
}

const make = (first: number, count: number, piece: number) =>
  Array.from({ length: count }, (_, i) => new Uint8Array(piece).fill((first + i) % 251 + 1));
const makeOne = (i: number, piece: number) => new Uint8Array(piece).fill(i % 251 + 1);
/** Changes its input, so it needs a copy. */
const check = (all: Uint8Array[], _beside?: unknown) =>
  all.reduce((total, one) => total + one.length * (one.reverse()[0] as number), 0);

function checksum(count: number, piece: number): number {
  let total = 0;
  for (let i = 0; i < count; i++) total += piece * (i % 251 + 1);
  return total;
}

function printFailure(name: string, error: unknown): void {
  Deno.exitCode = 1;
  printLine(`${name}: FAILED: ${messageOf(error).replaceAll("\n", " ").slice(0, 300)}`);
}

/**
 * Runs a case on a new worker.
 *
 * @throws {AssertionError} If a result is wrong, a process is restarted, or another client loses its data.
 */
export async function runCase({ executor, role, piece, load }: SweepCase, limit: number): Promise<Measured> {
  const security = await Security.temporary();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, allowedFailures: 0 });
  const options = { nthreads: 1, memoryLimit: limit, executor, security };
  await using nanny = await Nanny.start(scheduler.address, options);
  await using client = await Client.connect(scheduler.address, { security });
  await using other = await Client.connect(scheduler.address, { security });
  using kept = await other.scatter(new Uint8Array(1e6).fill(7));
  await client.submit(() => 0).result();
  const pids = family(nanny.pid as number);
  const idle = pids.map((pid) => statusBytes(pid, "VmRSS"));
  const peak = () => Math.max(...pids.map((pid, i) => statusBytes(pid, "VmHWM") - (idle[i] as number)));

  const most = role === "inputs" || role === "scatter" ? TASKS_MAX : OBJECTS_MAX;
  const count = Math.min(Math.round(load * limit / piece), most);
  const bytes = Math.floor(Math.min(piece, load * limit / count));
  // Above the limit, no single task can make or be sent all of the data, so it is split among many.
  const step = load < 1 ? count : Math.max(1, Math.floor(limit / 64 / bytes));
  const groups = Array.from({ length: Math.ceil(count / step) }, (_, i) => i * step)
    .map((first) => [first, Math.min(step, count - first), bytes] as const);
  let peakBytes: number | undefined;
  let sums: Future<number>[];
  if (role === "result") {
    const made = groups.map((group) => client.submit(make, ...group));
    await wait(made);
    peakBytes = peak(); // before the check, which needs a copy
    sums = made.map((one) => client.submit(check, one));
  } else if (role === "arguments") {
    const beside = client.map((first: number) => first, groups.map(([first]) => first));
    await wait(beside);
    sums = groups.map((group, i) => client.submit(check, make(...group), beside[i]));
  } else {
    const indexes = Array.from({ length: count }, (_, i) => i);
    const pieces = role === "inputs"
      ? client.map(makeOne, indexes, indexes.map(() => bytes))
      : await Promise.all(make(0, count, bytes).map((one) => client.scatter(one, { hash: false })));
    sums = [client.submit(check, pieces)];
  }
  let wasRefused = false;
  try {
    assertEquals((await client.gather(sums)).reduce((a, b) => a + b), checksum(count, bytes));
  } catch (error) {
    if (load < 1 || sums.length > 1 || codeOf(error) !== "INPUTS_TOO_LARGE") throw error;
    assertMatch(messageOf(error), /--memory-limit/);
    wasRefused = true;
  }
  assertEquals(family(nanny.pid as number), pids, "a process was restarted");
  assert((await kept.result()).every((byte) => byte === 7));
  for (const pid of pids) assert(statusBytes(pid, "VmHWM") < 0.95 * limit, "a nanny could have killed it");
  return { dataBytes: count * bytes, peakBytes: peakBytes ?? peak(), wasRefused };
}

/**
 * Runs a case of Bags on a new worker of 500 MiB. Returns the worker's peak memory.
 *
 * @throws {Error} If rows are missing, or the worker is killed.
 */
export async function runBagCase({ file, job }: BagCase): Promise<number> {
  using folder = new Folder();
  const { rows, read } = BAG_FILES[file](folder);
  const security = await Security.temporary();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, allowedFailures: 0 });
  await using nanny = await Nanny.start(scheduler.address, { nthreads: 1, memoryLimit: 500 * MIB, security });
  await using client = await Client.connect(scheduler.address, { security });
  const pid = nanny.pid as number;
  assertEquals(await BAG_JOBS[job](read(client), `${folder.path}/out`), rows);
  assertEquals(nanny.pid, pid, "the worker was restarted");
  return statusBytes(pid, "VmHWM");
}

if (import.meta.main) {
  const pattern = new RegExp(Deno.args[0] ?? "");
  for (const one of BAG_SWEEP) {
    const name = `Bag, ${one.file}, ${one.job}`;
    if (!pattern.test(name)) continue;
    await runBagCase(one).then(
      (peak) => printLine(`${name}: peak ${Math.round(peak / MIB)} MiB`),
      (error) => printFailure(name, error),
    );
  }
  for (const one of SWEEP.filter((one) => pattern.test(nameOf(one)))) {
    const start = performance.now();
    try {
      const { dataBytes, peakBytes, wasRefused } = await runCase(one, 1024 * MIB);
      const sizes = `data ${Math.round(dataBytes / MIB)} MiB, peak +${Math.round(peakBytes / MIB)} MiB`;
      const verdict = wasRefused ? "refused" : `${(peakBytes / dataBytes).toFixed(2)}x`;
      printLine(`${nameOf(one)}: ${sizes}, ${verdict}, ${Math.round((performance.now() - start) / 1000)} s`);
    } catch (error) {
      printFailure(nameOf(one), error);
    }
  }
}
