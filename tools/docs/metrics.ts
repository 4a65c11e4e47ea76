/**
 * Writes `docs/operations/metrics.md`, which lists each Prometheus metric of Dask with its equivalent here.
 * It starts a cluster of each kind, runs the same work on both, and reads `/metrics` of their schedulers and
 * workers.
 *
 * Run with `deno task docs metrics`; `--check` compares the page instead of writing it. Fails if a metric of
 * Dask is missing here or has another type or other labels, unless `NOTES` explains why, or if `promtool` is
 * installed and rejects our metrics.
 */

import { fileURLToPath } from "node:url";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { pythonWithDask } from "../setup/python.ts";
import { root } from "../common/package.ts";
import { printLine, run } from "../common/run.ts";

const PAGE = new URL("docs/operations/metrics.md", root);

/** The metadata of a metric, without its samples. */
interface Shape {
  readonly type: string;
  readonly help: string;
  /** Label names; undefined if the metric has no samples at the moment. */
  readonly labels: readonly string[] | undefined;
}

/** Metrics by name. */
type Shapes = ReadonlyMap<string, Shape>;

const PYTHONS = "specific to Python";
const NO_PROC = "needs access to `/proc`; use a host monitor";
const NO_GC = "V8 does not report garbage collection time";
const COUNT = "`promtool` rejects gauges that end in `_count`";

/** Reasons why a metric of Dask is missing or different here, by name. */
const NOTES: Readonly<Record<string, string>> = {
  python_gc_objects_collected_total: PYTHONS,
  python_gc_objects_uncollectable_total: PYTHONS,
  python_gc_collections_total: PYTHONS,
  python_info: PYTHONS,
  process_virtual_memory_bytes: NO_PROC,
  process_open_fds: NO_PROC,
  process_max_fds: NO_PROC,
  dask_scheduler_gc_collection_seconds_total: NO_GC,
  dask_worker_gc_collection_seconds_total: NO_GC,
  dask_scheduler_last_time_total: "internal to Dask's system monitor",
  dask_scheduler_prefix_state_totals_total:
    "too costly per transition; use `dask_scheduler_tasks_finished_total` and `…_erred_total`",
  dask_semaphore_average_pending_lease_time_s:
    "`dask_semaphore_average_pending_lease_time_seconds`, as `promtool` requires",
  dask_worker_transfer_incoming_count: `\`dask_worker_transfers_incoming\`: ${COUNT}`,
  dask_worker_transfer_outgoing_count: `\`dask_worker_transfers_outgoing\`: ${COUNT}`,
};

/** Parses the metadata of all metrics in Prometheus' text format. */
export function shapesIn(text: string): Shapes {
  const shapes = new Map<string, Shape>();
  for (const [, name = "", type = ""] of text.matchAll(/^# TYPE (\S+) (\S+)$/gm)) {
    const help = new RegExp(`^# HELP ${name} (.*)$`, "m").exec(text)?.[1] ?? "";
    const sample = new RegExp(`^${name}(?:\\{(.*)\\})? \\S+$`, "m").exec(text);
    const labels = sample && Array.from((sample[1] ?? "").matchAll(/(\w+)="/g), ([, label = ""]) => label);
    shapes.set(name, { type, help, labels: labels ?? undefined });
  }
  return shapes;
}

/** Runs the work of `metrics.py` on a cluster of this package, and returns the cluster's metrics. */
async function ours(): Promise<string> {
  const plain = { host: "127.0.0.1", port: 0, protocol: "tcp", dashboardAddress: ":0" } as const;
  await using scheduler = await Scheduler.start(plain);
  await using worker = await Worker.start(scheduler.address, { nthreads: 1, dashboard: true });
  await using client = await Client.connect(scheduler.address);
  await client.submit((values: number[]) => values.length, client.map((x: number) => x, [0, 1, 2])).result();
  await using _lease = await client.semaphore("one", 1).acquire();
  const { services } = scheduler.identity().workers[worker.address] ?? {};
  const texts = [scheduler.identity().services["dashboard"], services?.["dashboard"]].map(async (port) => {
    return await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  });
  return (await Promise.all(texts)).join("\n");
}

/** Returns the content of the page, and the differences that `NOTES` does not explain. */
export function metricsPage(version: string, dask: Shapes, here: Shapes): [page: string, problems: string[]] {
  const problems: string[] = [];
  const same: string[] = [];
  const differing: string[] = [];
  for (const [name, { type, labels }] of dask) {
    const own = here.get(name);
    const note = NOTES[name];
    const isSame = own?.type === type && String(own.labels ?? labels) === String(labels ?? own.labels);
    if (!isSame && note === undefined) {
      problems.push(
        `${name}: ${type} by "${labels}" in Dask, ${own ? `${own.type} by "${own.labels}"` : "not"} here`,
      );
    }
    if (isSame && note !== undefined) problems.push(`${name} is the same here: drop its note`);
    if (isSame) same.push(`- \`${name}\``);
    else differing.push(name);
  }
  const rows = Array.from(Map.groupBy(differing, (name) => NOTES[name] ?? ""), ([note, names]) => {
    return `| ${names.map((name) => `\`${name}\``).join(", ")} | ${note} |`;
  });
  const others = Array.from(here).filter(([name]) => !dask.has(name)).map(([name, { help, labels }]) => {
    return `| \`${name}\` | ${(labels ?? []).map((label) => `\`${label}\``).join(", ")} | ${help} |`;
  });
  const page = `# Metrics, compared with Dask's

The Prometheus metrics of schedulers and workers, here and in Python's \`distributed\` ${version}.
\`deno task docs metrics\` starts both and writes this page.
See [Monitoring](monitoring.md#metrics) for how to use them.

## The same as in Dask

${same.join("\n")}

## Absent or different here

| Dask's metrics | Reason |
|---|---|
${rows.join("\n")}

## Only here

| Metric | Labels | Meaning |
|---|---|---|
${others.join("\n")}

With TLS, both roles also have \`…_certificate_expiry_timestamp_seconds\`, \`…_certificate_reloads_total\` and
\`…_refused_peers_total\`. A scheduler with a journal has \`dask_scheduler_journal_writable\`.
`;
  return [page, problems];
}

/** Returns the output lines of a failed `promtool check metrics`; none if it passes or is not installed. */
async function promtool(text: string): Promise<string[]> {
  const file = await Deno.makeTempFile();
  try {
    await Deno.writeTextFile(file, text);
    const { code, output } = await run(["sh", "-c", `promtool check metrics < ${file}`], { quiet: true });
    if (code === 127) printLine("promtool is not installed, so its check is skipped");
    return code === 0 || code === 127 ? [] : output.trim().split("\n");
  } finally {
    await Deno.remove(file);
  }
}

/**
 * Starts both clusters, and returns the page and the problems found. `python` must have `distributed`
 * installed.
 */
export async function compareMetrics(python: string): Promise<[page: string, problems: string[]]> {
  const script = fileURLToPath(new URL("metrics.py", import.meta.url));
  const { code, output } = await run([python, script], { quiet: true });
  if (code !== 0) throw new Error(`Dask's metrics could not be read: ${output}`);
  const dask = JSON.parse(/^\{.*\}$/m.exec(output)?.[0] ?? "");
  const text = await ours();
  const theirs = shapesIn(`${dask.scheduler}\n${dask.worker}`);
  const [page, problems] = metricsPage(dask.version, theirs, shapesIn(text));
  // scheduler and worker both export these
  const once = text.replace(/^(?:# (?:HELP|TYPE) )?process_.*\n/gm, "");
  return [page, [...problems, ...await promtool(once)]];
}

if (import.meta.main) {
  const [page, problems] = await compareMetrics(Deno.env.get("DASK_PYTHON") ?? await pythonWithDask());
  if (!Deno.args.includes("--check")) await Deno.writeTextFile(PAGE, page);
  else if (await Deno.readTextFile(PAGE) !== page) {
    problems.push("docs/operations/metrics.md is out of date: run deno task docs metrics");
  }
  for (const problem of problems) printLine(problem);
  printLine(`${problems.length} findings`);
  Deno.exitCode = problems.length === 0 ? 0 : 1;
}
