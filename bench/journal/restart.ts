/** Measures a restart: kills a scheduler that has many pending tasks, and starts another on its journal. */

import { join } from "node:path";
import { Client, type Future } from "../../mod.ts";
import { printLine } from "../../tools/common/run.ts";
import type { Certificates } from "../../tests/support/clusters/certificates.ts";
import { startCluster } from "../clusters.ts";

/** Milliseconds that a task takes. So nearly all tasks are still pending when the scheduler is killed. */
const TASK_MS = 20;

/** Restarts a scheduler once for each number of tasks, with journals in `folder`, and returns a table. */
export async function restartTable(
  certificates: Certificates,
  folder: string,
  counts: readonly number[],
): Promise<string> {
  const lines = [
    "| pending tasks | journal | listens after | first new result after | peak memory before the kill | after it |",
    "|--:|--:|--:|--:|--:|--:|",
  ];
  for (const [i, tasks] of counts.entries()) {
    lines.push(`| ${(await restart(certificates, join(folder, `restart-${i}`), tasks)).join(" | ")} |`);
  }
  return lines.join("\n");
}

/** Returns the cells of one row. Throws if a Future or a worker does not survive the restart. */
async function restart(certificates: Certificates, journal: string, tasks: number): Promise<string[]> {
  await using cluster = await startCluster({ kind: "deno", protocol: "tls", certificates, journal });
  await using client = await Client.connect(cluster.address, { security: certificates.security });
  const futures = client.with({ pure: true }).map(
    async (_: number, ms: number) => {
      const startedAt = Date.now();
      await new Promise((resolve) => setTimeout(resolve, ms));
      return startedAt;
    },
    Array.from({ length: tasks }, (_, i) => i),
    Array.from({ length: tasks }, () => TASK_MS),
  );
  await runUrgentTask(client, "before"); // the scheduler has received the map
  await client.variable<boolean>("committed").set(true);
  const workers = await workerIds(client);
  const [{ size }, memoryBefore] = [await Deno.stat(journal), await peakMemory(cluster.scheduler.pid)];
  await cluster.scheduler[Symbol.asyncDispose]();

  const start = Date.now();
  const scheduler = await cluster.startSchedulerAgain();
  const listening = Date.now();
  await firstResultSince(futures, listening);
  const resumed = Date.now();

  await runUrgentTask(client, "after");
  if (await workerIds(client) !== workers) throw new Error("A worker did not rejoin after the restart");
  if (futures.some(({ status }) => status !== "pending" && status !== "finished")) {
    throw new Error("A Future did not survive the restart");
  }
  await client.close({ cancel: true }); // most of the map has not run
  // For example, a peer that gave up while the scheduler was busy, and then reconnected.
  for (const warning of scheduler.stderr.match(/^.* - WARNING - .*$/gm) ?? []) printLine(warning);
  const seconds = (time: number) => `${((time - start) / 1000).toFixed(1)} s`;
  return [
    tasks.toLocaleString("en"),
    `${(size / 1e6).toFixed(1)} MB`,
    seconds(listening),
    seconds(resumed),
    memoryBefore,
    await peakMemory(scheduler.pid),
  ];
}

async function runUrgentTask(client: Client, argument: string): Promise<void> {
  using future = client.with({ priority: 1 }).submit((text: string) => text, argument);
  await future.result();
}

/** Waits for the result of a task that started after `time`, in milliseconds since the epoch. */
async function firstResultSince(futures: readonly Future<number>[], time: number): Promise<void> {
  for (const future of futures) if (await future.result() > time) return;
  throw new Error("All tasks ran before the restart. Use more tasks");
}

async function workerIds(client: Client): Promise<string> {
  return Object.keys((await client.schedulerInfo()).workers).sort().join();
}

/** Returns the largest resident memory that a process has had; an empty string except on Linux. */
async function peakMemory(pid: number): Promise<string> {
  if (Deno.build.os !== "linux") return "";
  const [, kib] = (await Deno.readTextFile(`/proc/${pid}/status`)).match(/^VmHWM:\s*(\d+)/m) ?? [];
  return `${Math.round(Number(kib) / 1024).toLocaleString("en")} MiB`;
}
