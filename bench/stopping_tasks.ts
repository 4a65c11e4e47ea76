/**
 * Measures what happens when a running task is stopped: how soon its core is idle, and how much the worker's
 * other tasks slow down meanwhile. Also measures the rate of actor calls. Everything runs over TLS.
 *
 * `deno task bench stops [--seconds N]`. Needs Linux, to read the CPU time of processes.
 */

import { wholeNumber } from "../cli/flags.ts";
import type { Client, Future } from "../mod.ts";
import { ProcessCluster, startWorkerProcess } from "../tests/support/clusters/process_cluster.ts";
import { startRole } from "../tests/support/processes.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import { machine, quantile, today } from "./report.ts";

/** Interval in milliseconds at which the CPU time is sampled. */
const SAMPLE_MS = 100;
/** A worker counts as idle below this fraction of a core. Heartbeats keep it above zero. */
const IDLE = 0.15;
/** Milliseconds for which a task runs before it is stopped. */
const BEGIN_MS = 200;

/** A kind of endless task, and the way in which it is stopped. */
interface Endless {
  readonly name: string;
  readonly executor: "threads" | "processes";
  /** Whether the task keeps the CPU busy. */
  readonly isBusy: boolean;
  /** Submits the task, and returns its Future and a function that stops it. */
  readonly begin: (client: Client, x: number) => readonly [Future<unknown>, () => Promise<unknown>];
}

const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds));

function cancelled(client: Client, task: (x: number) => unknown, x: number): ReturnType<Endless["begin"]> {
  const future = client.submit(task, x);
  return [future, () => future.cancel()];
}

/** An endless loop in evaluated code, which like imported modules gets no cancellation checks. */
const evaluated = (x: number) => new Function("x", "for (;;) x++;")(x);
const loop = (x: number) => {
  for (;;) x++;
};
const pending = async (x: number) => await new Promise((resolve) => setTimeout(resolve, 1e9 + x));

const CASES: readonly Endless[] = [
  {
    name: "a loop, cancelled",
    executor: "threads",
    isBusy: true,
    begin: (client, x) => cancelled(client, loop, x),
  },
  {
    name: "library code, timed out",
    executor: "threads",
    isBusy: true,
    begin: (client, x) => [client.with({ timeout: BEGIN_MS }).submit(evaluated, x), () => Promise.resolve()],
  },
  {
    name: "an await, cancelled",
    executor: "threads",
    isBusy: false,
    begin: (client, x) => cancelled(client, pending, x),
  },
  {
    name: "a loop, cancelled",
    executor: "processes",
    isBusy: true,
    begin: (client, x) => cancelled(client, loop, x),
  },
  {
    name: "library code, cancelled",
    executor: "processes",
    isBusy: true,
    begin: (client, x) => cancelled(client, evaluated, x),
  },
  {
    name: "an await, cancelled",
    executor: "processes",
    isBusy: false,
    begin: (client, x) => cancelled(client, pending, x),
  },
];

/** Seconds of processor time of a process and all processes that it has started. */
function cpuOf(root: number): number {
  const parents = new Map<number, number>();
  const seconds = new Map<number, number>();
  for (const { name } of Deno.readDirSync("/proc")) {
    if (!/^\d+$/.test(name)) continue;
    try {
      const fields = Deno.readTextFileSync(`/proc/${name}/stat`).split(") ").at(-1)?.split(" ") ?? [];
      parents.set(Number(name), Number(fields[1]));
      seconds.set(Number(name), (Number(fields[11]) + Number(fields[12])) / 100);
    } catch {
      // The process has exited.
    }
  }
  const isOurs = (pid: number | undefined): boolean => pid === root || (!!pid && isOurs(parents.get(pid)));
  return Array.from(seconds).reduce((sum, [pid, used]) => isOurs(pid) ? sum + used : sum, 0);
}

/** Returns the seconds until the worker is idle. */
async function untilIdle(pid: number): Promise<number> {
  const start = performance.now();
  for (let before = cpuOf(pid), at = start;;) {
    await sleep(SAMPLE_MS);
    const [now, used] = [performance.now(), cpuOf(pid)];
    if ((used - before) * 1000 < IDLE * (now - at)) return (at - start) / 1000;
    [before, at] = [used, now];
  }
}

let used = 0;

/** Runs short tasks one after the other, and returns the milliseconds that each took in its thread. */
async function neighbours(client: Client, isOver: () => boolean): Promise<number[]> {
  const times: number[] = [];
  while (!isOver()) {
    using future = client.submit((x: number) => {
      const start = performance.now();
      let sum = x;
      for (let i = 0; i < 5e6; i++) sum = (sum * 31 + i) % 1_000_003;
      return [performance.now() - start, sum];
    }, used++);
    times.push((await future.result())[0] ?? NaN);
  }
  return times;
}

async function stop(client: Client, { begin }: Endless): Promise<void> {
  const [future, end] = begin(client, used++);
  await sleep(BEGIN_MS);
  await end();
  await future.exception().catch(() => {}); // rejects for a cancelled Future
  future.release();
}

/** The control: runs a task that uses as much time and CPU as a stopped one, but finishes normally. */
async function harmless(client: Client, isBusy: boolean): Promise<void> {
  using future = client.submit(
    async (milliseconds: number, isBusy: boolean, x: number) => {
      const end = performance.now() + milliseconds;
      if (!isBusy) await new Promise((resolve) => setTimeout(resolve, milliseconds));
      while (performance.now() < end) x++;
      return x;
    },
    BEGIN_MS,
    isBusy,
    used++,
  );
  await future.result();
}

/** Returns a row of the table. */
async function measure(cluster: ProcessCluster, one: Endless, seconds: number): Promise<string> {
  const flags = ["--nthreads", "2", "--executor", one.executor, "--no-nanny", "--name", `w${used}`];
  const args = [cluster.address, ...cluster.certificates.flags("worker"), ...flags];
  await using worker = startRole("worker.ts", args, [`--allow-run=${Deno.execPath()}`]);
  await worker.line(/Registered to:/);
  const { client } = cluster;
  await client.waitForWorkers(1);
  const until = (milliseconds: number) => {
    const end = performance.now() + milliseconds;
    return () => performance.now() > end;
  };
  await neighbours(client, until(1000)); // warm-up
  const beside = async (other: () => Promise<unknown>) => {
    let isOver = false;
    const times = neighbours(client, () => isOver);
    for (const isLate = until(seconds * 1000); !isLate();) await other();
    isOver = true;
    return quantile(await times);
  };
  const before = await beside(() => harmless(client, one.isBusy));
  const ratio = await beside(() => stop(client, one)) / before;
  const idle: number[] = [];
  for (let i = 0; i < 3; i++) {
    await stop(client, one);
    idle.push(await untilIdle(worker.pid));
  }
  return `| ${one.executor} | ${one.name} | ${Math.max(...idle).toFixed(1)} s | ${ratio.toFixed(2)} × |`;
}

/** Returns the actor calls per second: sequential, and with 100 in flight. */
async function actorCalls(cluster: ProcessCluster, seconds: number): Promise<readonly [number, number]> {
  const flags = ["--no-nanny", "--name", "actors"];
  await using _worker = await startWorkerProcess(cluster.address, cluster.certificates, ...flags);
  class Counter {
    #count = 0;
    add(by: number): number {
      return this.#count += by;
    }
  }
  using counter = await cluster.client.actor(Counter);
  const rates: number[] = [];
  for (const atOnce of [1, 100]) {
    let calls = 0;
    const start = performance.now();
    while (performance.now() - start < seconds * 1000) {
      await Promise.all(Array.from({ length: atOnce }, () => counter.add(1)));
      calls += atOnce;
    }
    rates.push(calls / ((performance.now() - start) / 1000));
  }
  return [rates[0] ?? NaN, rates[1] ?? NaN];
}

const { text } = toolFlags(Deno.args, {
  seconds: { type: "string", value: "N", help: "Seconds of each measurement [3]" },
});
const seconds = wholeNumber("seconds", text["seconds"] ?? "3", 1, 600);
const [loadBefore = 0] = Deno.loadavg();
await using cluster = await ProcessCluster.start(0);
const [single, many] = await actorCalls(cluster, seconds);
const rows = [
  "| tasks run in | what is stopped | its core is idle after | other tasks of the worker take |",
  "|---|---|--:|--:|",
];
for (const one of CASES) {
  rows.push(await measure(cluster, one, seconds));
  printLine(rows.at(-1) ?? "");
}
const facts = `${await machine()}; ${today()}. ${seconds} s each; load before: ${loadBefore.toFixed(2)}.`;
const rate = (calls: number) => Math.round(calls).toLocaleString("en");
const calls = `An actor answers ${rate(single)} calls/s over \`tls\` if each waits for the one before,\n` +
  `and ${rate(many)} calls/s with a hundred concurrent calls.`;
const result = `${facts}\n\n${rows.join("\n")}\n\n${calls}`;
printLine(`\n${result}`);
