/**
 * Targets for the first tasks of a cluster.
 *
 * @module
 */

import { TestProcess } from "../../testing/processes.ts";
import type { Kind, Protocol } from "../clusters.ts";
import { bullmq, findRedis, installForNode, type Measured, onCluster } from "../peers.ts";
import { quantile } from "../report.ts";
import { overBoth, type Rows, type Setting } from "./family.ts";
import { type Line, overLinks, partOfDask, smaller } from "./judge.ts";
import { bareFirstResult, unlessFailed } from "./bare.ts";

async function besideBullmq({ rounds, certificates }: Setting): Promise<Line[]> {
  const target = "below BullMQ's with Redis, which encrypts nothing";
  const redis = await findRedis();
  if (redis === undefined) {
    return [{ what: "submit → result", target, readings: "`redis-server` could not be installed" }];
  }
  const nodeFolder = await installForNode();
  const theirs: Measured[] = [];
  const ours = await overBoth(rounds, async (protocol) => {
    if (protocol === "tls") theirs.push(await bullmq(redis, nodeFolder, "--single"));
    return await onCluster({ kind: "deno", protocol, certificates }, "--single");
  });
  const spans = [["the first hundred tasks", 0, 100], ["the next 400", 100, 500]] as const;
  return spans.map(([which, from, to]) => {
    const ms = (all: readonly Measured[]) =>
      1000 * quantile(all.map(({ single }) => quantile(single.slice(from, to))));
    const readings = overLinks((link) => smaller(ms(ours[link]), ms(theirs), "ms", 1));
    return { what: `submit → result, median of ${which}`, target, readings };
  });
}

/** Returns the seconds from the start of a program with a `LocalCluster` to its first result. */
async function firstResult(kind: Kind, protocol: Protocol, python: string): Promise<number> {
  const program = new URL("programs/local_cluster", import.meta.url).pathname;
  const command = kind === "python"
    ? [python, `${program}.py`, protocol] as const
    : [Deno.execPath(), "run", "-A", `${program}.ts`, protocol] as const;
  const start = performance.now();
  await using process = new TestProcess({ command });
  await process.line(/^result 2$/m, { stream: "stdout", deadline: 60 });
  const seconds = (performance.now() - start) / 1000;
  await process.ended; // it ends its workers
  return seconds;
}

async function localCluster({ rounds, python, certificates }: Setting): Promise<Line[]> {
  const bare: number[] = [];
  const all = await overBoth(rounds, async (protocol) => {
    if (protocol === "tls") bare.push(...await unlessFailed(bareFirstResult(certificates)));
    return {
      deno: await firstResult("deno", protocol, python),
      python: await firstResult("python", protocol, python),
    };
  });
  return partOfDask({
    what: "from the start of a program to the first result, two workers in processes",
    times: 5,
    unit: "s",
    timeOf: (kind, link) => quantile(all[link].map((one) => one[kind])),
    bare: ["the same processes, threads and links", quantile(bare)],
  });
}

/** The first result of a `LocalCluster` beside Dask's, and the first tasks beside BullMQ's. */
export function firstTasks(setting: Setting): Rows {
  return {
    "local-cluster": () => localCluster(setting),
    "bullmq": () => besideBullmq(setting),
  };
}
