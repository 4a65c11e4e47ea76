/**
 * Targets for single calls and large values, and for the start of roles. They share the new clusters of
 * `compare.ts`.
 *
 * @module
 */

import { TestProcess } from "../../testing/processes.ts";
import type { Cluster, Kind, Protocol } from "../clusters.ts";
import { compare, type Comparison, forDask, LARGE_PAGES, quick, writeComparison } from "../compare.ts";
import { quantile } from "../report.ts";
import { full, workloads } from "../workloads.ts";
import { once, type Rows, type Setting } from "./family.ts";
import {
  atMost,
  bareLine,
  either,
  faster,
  figure,
  type Line,
  overLinks,
  partOfDask,
  smaller,
} from "./judge.ts";
import { type BareCluster, bareCluster, bareGather, cipherSpeed, unlessFailed } from "./bare.ts";

/** Workloads that each row needs. */
const NEEDS: Readonly<Record<string, readonly string[]>> = {
  "one-task": ["latency"],
  "rpc": ["rpc"],
  "bulk": ["gatherBulk", "workerToWorker"],
};

/** Tasks of a bare cluster before those that count. Ours has run more, in graphs. */
const BARE_WARM_UP = 3000;

/** What a program that scatters and gathers took. */
interface Scattered {
  /** Seconds of the scatter. */
  readonly scatter: number;
  /** Seconds of the gather. */
  readonly gather: number;
  /** Longest time in seconds that its event loop stood still; only for this package. */
  readonly still?: number;
  /** Bytes of its memory before it had the value. */
  readonly before: number;
  /** The most bytes of its memory; only on Linux. */
  readonly peak: number;
}

/** The size of a client's pages of memory. Numpy asks for large ones by itself. */
type Pages = "usual" | "large";

/** What is measured on a cluster after the workloads. */
interface More {
  readonly kind: Kind;
  readonly protocol: Protocol;
  readonly startSeconds: Cluster["startSeconds"];
  /** It is settled. A failure is for its own row alone. */
  readonly scattered: Promise<Readonly<Record<Pages, Scattered>>> | undefined;
}

/** Has a new client scatter and gather so many bytes. */
async function scatter(cluster: Cluster, kind: Kind, nbytes: number, pages: Pages): Promise<Scattered> {
  const program = cluster.clientCommand(`targets/programs/scatter.${kind === "python" ? "py" : "ts"}`);
  await using client = new TestProcess({
    command: [...program, String(nbytes)],
    name: "client",
    stdin: "piped",
    env: pages === "large" ? LARGE_PAGES : {},
  });
  const [line] = await client.line(/^\{.*\}\n/m, { stream: "stdout", deadline: 120 });
  const status = await Deno.readTextFile(`/proc/${client.pid}/status`);
  return {
    ...JSON.parse(line) as Omit<Scattered, "peak">,
    peak: 1024 * Number(status.match(/VmHWM:\s*(\d+)/)?.[1]),
  };
}

async function scatterBothWays(
  cluster: Cluster,
  kind: Kind,
  nbytes: number,
): Promise<Record<Pages, Scattered>> {
  const usual = await scatter(cluster, kind, nbytes, "usual");
  return { usual, large: kind === "python" ? usual : await scatter(cluster, kind, nbytes, "large") };
}

function comparisonOf({ isQuick, rounds, wanted, fillsTables, python, certificates }: Setting): Comparison {
  const needed = Object.entries(NEEDS).flatMap(([row, names]) => wanted.has(row) ? names : []);
  const names = fillsTables ? Object.keys(workloads) : needed;
  // Single tasks are measured when V8 has compiled the code; the row of BullMQ has the first ones.
  const warmUp = names[0] === "latency" ? ["mapGather", "tree"] : [];
  // One large value on each cluster: the median is over the clusters.
  const sizes = { deno: { ...full, transfers: 1 }, python: { ...forDask, transfers: 1 } };
  return {
    repeats: rounds,
    names: { deno: [...warmUp, ...names], python: names },
    sizes: isQuick ? { deno: quick, python: quick } : sizes,
    python,
    certificates,
  };
}

/** One task, calls, large values and starts, beside Dask's and beside bare links. */
export function calls(setting: Setting): Rows {
  const { certificates, wanted } = setting;
  const comparison = comparisonOf(setting);
  const scatterBytes = setting.isQuick ? 32e6 : 1e9;
  const more: More[] = [];
  const bareClusters: BareCluster[] = [];
  const bareGathers: number[] = [];
  const measureBare = async () => {
    if (wanted.has("one-task") || wanted.has("start")) {
      const { submits } = comparison.sizes.deno;
      bareClusters.push(...await unlessFailed(bareCluster(certificates, submits, BARE_WARM_UP)));
    }
    if (wanted.has("scatter")) {
      bareGathers.push(...await unlessFailed(bareGather(certificates, scatterBytes)));
    }
  };
  const compared = once(async () => {
    const runs = await compare({
      ...comparison,
      more: async (cluster, kind, protocol) => {
        const scattered = wanted.has("scatter") ? scatterBothWays(cluster, kind, scatterBytes) : undefined;
        await Promise.allSettled([scattered]);
        more.push({ kind, protocol, startSeconds: cluster.startSeconds, scattered });
        if (kind === "deno" && protocol === "tls") await measureBare(); // once in each round
      },
    });
    if (setting.writes && setting.fillsTables) await writeComparison(runs, comparison, setting.loadBefore);
    return runs;
  });
  /** Returns a function for the milliseconds of a workload: the median over clusters of a quantile. */
  const milliseconds = async () => {
    const runs = await compared();
    return (kind: Kind | "bare", link: Protocol, workload: string, at = 0.5) =>
      1000 * quantile(runs[kind][link].map((measured) => quantile(measured[workload] ?? [], at)));
  };
  const moreOf = (kind: Kind, link: Protocol) =>
    more.filter((one) => one.kind === kind && one.protocol === link);

  return {
    "one-task": async () => {
      const ms = await milliseconds();
      const { deno, python } = comparison.sizes;
      return ([["median", 0.5, 20], ["p99", 0.99, 10]] as const).flatMap(([name, at, times]) =>
        partOfDask({
          what: `submit → result, ${name} of ${deno.submits} (Dask: ${python.submits})`,
          times,
          unit: "ms",
          timeOf: (kind, link) => ms(kind, link, "latency", at),
          bare: [
            `one byte on the same way, ${name}`,
            1000 * quantile(bareClusters.map(({ tasks }) => quantile(tasks, at))),
          ],
        })
      );
    },

    "rpc": async () => {
      const ms = await milliseconds();
      return [{
        what: "round trip, median",
        target: "tls: ≤ 1/3 of Dask's, or ≤ 1.3× a bare echo; tcp: ≤ 1/4 of Dask's",
        tcpCounts: true,
        readings: overLinks((link) => {
          const beside = (kind: Kind | "bare", most: number) =>
            smaller(ms("deno", link, "rpc"), ms(kind, link, "rpc"), "ms", most);
          if (link === "tcp") return beside("python", 1 / 4);
          return either(beside("python", 1 / 3), beside("bare", 1.3), "a bare echo");
        }),
      }];
    },

    "bulk": async () => {
      const ms = await milliseconds();
      const mib = comparison.sizes.deno.nbytes / 2 ** 20;
      return Object.entries({ workerToWorker: "from worker to worker", gatherBulk: "gathered" }).map((
        [name, how],
      ) => ({
        what: `${mib} MiB ${how}`,
        target: "≥ 1.2× Dask's on both; on tls that, or ≥ 0.9× a bare stream",
        tcpCounts: true,
        readings: overLinks((link) => {
          const beside = (theirs: number, least: number) =>
            faster(1000 * mib / ms("deno", link, name), 1000 * mib / theirs, "MiB/s", least);
          const dask = beside(ms("python", link, name), 1.2);
          return link === "tcp" ? dask : either(dask, beside(ms("bare", link, "bulk"), 0.9), "a bare stream");
        }),
      }));
    },

    "start": async () => {
      await compared();
      const whats = [
        ["scheduler", "until it listens", "a process that listens"],
        ["worker", "with nanny, until it is registered", "two processes, a thread and a link"],
      ] as const;
      return whats.flatMap(([role, until, parts]) =>
        partOfDask({
          what: `a ${role} ${until}`,
          times: 5,
          unit: "s",
          timeOf: (kind, link) => quantile(moreOf(kind, link).flatMap((one) => one.startSeconds[role])),
          bare: [parts, quantile(bareClusters.map((one) => one[role]))],
        })
      );
    },

    "scatter": async () => {
      await compared();
      const all = await Promise.all(more.map(async (one) => ({ ...one, scattered: await one.scattered })));
      return scatterLines(
        scatterBytes,
        { link: scatterBytes / quantile(bareGathers), cipher: quantile(await unlessFailed(cipherSpeed())) },
        (kind, link, value, pages = "usual") =>
          quantile(
            all.flatMap(({ scattered, ...one }) =>
              scattered !== undefined && one.kind === kind && one.protocol === link
                ? [value(scattered[pages])]
                : []
            ),
          ),
      );
    },
  };
}

/** @param bare Bytes a second without this package: of a link into new memory, and of its cipher alone. */
function scatterLines(
  nbytes: number,
  bare: Readonly<Record<"link" | "cipher", number>>,
  median: (kind: Kind, link: Protocol, value: (one: Scattered) => number, pages?: Pages) => number,
): Line[] {
  const rate = (kind: Kind, link: Protocol, step: "scatter" | "gather", pages?: Pages) =>
    nbytes / 1e6 / median(kind, link, (one) => one[step], pages);
  const besideDask = (link: Protocol, step: "scatter" | "gather", pages?: Pages) =>
    faster(rate("deno", link, step, pages), rate("python", link, step), "MB/s", 1);
  const besideGather = (speed: number) => faster(speed / 1e6, rate("python", "tls", "gather"), "MB/s", 1);
  return [
    ...(["scatter", "gather"] as const).map((step) => ({
      what: `${step} of ${figure(nbytes / 1e6)} MB of floats in one array`,
      target: "≥ Dask's with numpy",
      readings: overLinks((link) => besideDask(link, step)),
    })),
    bareLine("as many bytes by `node:tls`, into new memory", besideGather(bare.link)),
    bareLine("their cipher alone on one core, by `openssl speed`", besideGather(bare.cipher)),
    {
      what: "gather of the same array, by a client that is started with large pages",
      target: "none",
      readings: overLinks((link) => {
        const { value, text } = besideDask(link, "gather", "large");
        return { value, text };
      }),
    },
    {
      what: "growth of the client's memory at its peak, with the value",
      target: "≤ 2× the value",
      readings: overLinks((link) => {
        const growth = (kind: Kind) => median(kind, link, ({ peak, before }) => (peak - before) / nbytes);
        return atMost(growth("deno"), `× (Dask: ${figure(growth("python"))}×)`, 2);
      }),
    },
    {
      what: "longest stillness of the client's event loop",
      target: "≤ 100 ms",
      readings: overLinks((link) =>
        atMost(1000 * median("deno", link, ({ still = NaN }) => still), " ms", 100)
      ),
    },
  ];
}
