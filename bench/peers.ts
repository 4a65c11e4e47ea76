/**
 * Compares the latency of single tasks and the throughput of small tasks with other systems: Python's Dask,
 * Ray, HyperQueue, BullMQ with Redis, and an in-process thread pool (piscina) as the upper bound for one
 * machine. Each has two single-threaded workers. Missing systems are installed: Redis with `apt-get`, the
 * others into the user's cache. BullMQ is left out if Redis is unavailable.
 *
 * `deno task bench peers [--rounds N] [--only TEXT] [--write]`
 */

import { dirname } from "node:path";
import { wholeNumber } from "../cli/flags/flags.ts";
import { freePort } from "../tests/support/network/free_port.ts";
import { TestProcess } from "../tests/support/processes.ts";
import { installPackage } from "../tools/setup/debian.ts";
import { pythonWithDask } from "../tools/setup/python.ts";
import { cacheFolder } from "../tools/setup/cache_folder.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine, run } from "../tools/common/run.ts";
import { type ClusterOptions, makeCertificates, startCluster } from "./clusters.ts";
import { quantile, WRITE_FLAG, writeSection } from "./report.ts";

type Command = readonly [string, ...string[]];

/** The latency and throughput of one system. */
interface Measured {
  /** Seconds of each single task, in order. */
  readonly single: readonly number[];
  /** Tasks a second of each round. */
  readonly many: readonly number[];
}

const NODE_PACKAGES = ["bullmq@6.9.14", "ioredis@6.2.0", "piscina@5.4.0"];

/** A system whose round takes longer than this runs only once. */
const SLOW_SECONDS = 30;

const programs = new URL("peers/", import.meta.url);

/** Measures a new cluster. */
async function onCluster(options: ClusterOptions): Promise<Measured> {
  await using cluster = await startCluster(options);
  const program = options.kind === "python" ? "peers/dask_peer.py" : "peers/ours.ts";
  return await measured(cluster.clientCommand(program));
}

/** Measures BullMQ with a new Redis. */
async function bullmq(
  redis: string,
  nodeFolder: string,
): Promise<Measured> {
  await using processes = new AsyncDisposableStack();
  const port = String(freePort());
  const start = (command: Command) => processes.use(new TestProcess({ command }));
  await start([redis, "--port", port, "--bind", "127.0.0.1", "--save", ""]).line(/Ready to accept/, {
    stream: "stdout",
  });
  for (let i = 0; i < 2; i++) {
    await start(["node", `${nodeFolder}/bullmq_worker.mjs`, port]).line(/Ready/, { stream: "stdout" });
  }
  return await measured(["node", `${nodeFolder}/bullmq.mjs`, port]);
}

/** Seconds after which a program counts as stuck. */
const DEADLINE = 600;

async function measured(command: Command): Promise<Measured> {
  const PYTHONPATH = ["graphs/", "peers/"].map((path) => new URL(path, import.meta.url).pathname).join(":");
  await using program = new TestProcess({ command, env: { PYTHONPATH } });
  const [line] = await program.line(/^\{"single".*\}\n/m, { stream: "stdout", deadline: DEADLINE });
  await program.ended; // some programs still shut down their workers
  return JSON.parse(line) as Measured;
}

function pathOf(program: string): string {
  return new URL(program, programs).pathname;
}

/** Returns the path of `redis-server`, which it installs if necessary; undefined if that fails. */
async function findRedis(): Promise<string | undefined> {
  const runs = (program: string) =>
    run([program, "--version"], { quiet: true }).then(({ code }) => code === 0, () => false);
  if (await runs("redis-server")) return "redis-server";
  // Installing Debian's `redis-server` would start a service. Its binary is only a symlink to one in
  // `redis-tools`, so create that symlink instead.
  const link = `${cacheFolder()}/dask-distributed/redis-server`;
  if (await runs(link)) return link;
  await installPackage("redis-tools");
  await Deno.mkdir(dirname(link), { recursive: true });
  await Deno.symlink("/usr/bin/redis-check-rdb", link).catch(() => {}); // an earlier run may have made it
  return await runs(link) ? link : undefined;
}

/** Installs the Node programs and their dependencies into the user's cache, and returns that folder. */
async function installForNode(): Promise<string> {
  const folder = `${cacheFolder()}/dask-distributed/peers`;
  await Deno.mkdir(folder, { recursive: true });
  for await (const { name } of Deno.readDir(programs)) {
    if (name.endsWith(".mjs")) await Deno.copyFile(new URL(name, programs), `${folder}/${name}`);
  }
  await must(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", folder, ...NODE_PACKAGES]);
  return folder;
}

/** Returns a Python that has the package `name`. */
async function pythonWith(name: string): Promise<string> {
  const home = `${cacheFolder()}/dask-distributed/${name}`;
  const program = `${home}/bin/python`;
  const ready = await run([program, "-c", `import ${name}`], { quiet: true }).catch(() => undefined);
  if (ready?.code === 0) return program;
  await must(["python3", "-m", "venv", "--clear", home]);
  await must([program, "-m", "pip", "install", "--quiet", name]);
  return program;
}

/** Returns the name and the installed version of a Python package. */
async function versionOf(python: string, name: string): Promise<string> {
  const program = `from importlib.metadata import version; print(version("${name}"))`;
  return `${name} ${(await run([python, "-c", program], { quiet: true })).output.trim()}`;
}

async function must(command: Command): Promise<void> {
  const { code, output } = await run(command, { quiet: true });
  if (code !== 0) throw new Error(`"${command.join(" ")}" failed:\n${output}`);
}

async function main(): Promise<void> {
  const { text, on } = toolFlags(Deno.args, {
    rounds: { type: "string", value: "N", help: "How often each system is started [3]" },
    only: { type: "string", value: "TEXT", help: "Only systems with this in their name" },
    write: WRITE_FLAG,
  });
  const only = text["only"];
  const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);

  await using stack = new AsyncDisposableStack();
  const certificates = stack.use(await makeCertificates());
  const python = await pythonWithDask();
  const nodeFolder = await installForNode();
  const redis = await findRedis();
  const rayPython = await pythonWith("ray");
  const hyperQueuePython = await pythonWith("hyperqueue");

  const peers: Readonly<Record<string, () => Promise<Measured>>> = {
    "this package, tls": () => onCluster({ kind: "deno", protocol: "tls", certificates }),
    "this package, tcp": () => onCluster({ kind: "deno", protocol: "tcp", certificates }),
    "Python Dask, tls": () => onCluster({ kind: "python", protocol: "tls", certificates, python }),
    "Ray, tcp": () => measured([rayPython, pathOf("ray_peer.py")]),
    "HyperQueue, a process for each task": () => measured([hyperQueuePython, pathOf("hyperqueue_peer.py")]),
    ...redis !== undefined && { "BullMQ with Redis, tcp": () => bullmq(redis, nodeFolder) },
    "piscina, threads of one process": () => measured(["node", `${nodeFolder}/piscina.mjs`]),
  };
  const slow = new Set<string>();
  const results: Record<string, Measured[]> = {};
  for (let round = 1; round <= rounds; round++) {
    for (const [name, measure] of Object.entries(peers)) {
      if (only !== undefined && !name.includes(only)) continue;
      if (slow.has(name)) continue;
      printLine(`round ${round} of ${rounds}: ${name}`);
      const start = performance.now();
      (results[name] ??= []).push(await measure());
      if (performance.now() - start > 1000 * SLOW_SECONDS) slow.add(name);
    }
  }

  const ms = (seconds: number) => `${(1000 * seconds).toFixed(2)} ms`;
  const lines = [
    "| system | one task, median | p99 | 10,000 small tasks |",
    "|---|--:|--:|--:|",
    ...Object.entries(results).map(([name, all]) => {
      const of = (value: (one: Measured) => number) => quantile(all.map(value));
      const rate = Math.round(of(({ many }) => quantile(many))).toLocaleString("en");
      const [median, worst] = [
        of(({ single }) => quantile(single)),
        of(({ single }) => quantile(single, 0.99)),
      ];
      return `| ${name} | ${ms(median)} | ${ms(worst)} | ${rate} tasks/s |`;
    }),
  ];
  printLine(`\n${lines.join("\n")}`);
  if (on["write"] === true) {
    const versions = [await versionOf(rayPython, "ray"), await versionOf(hyperQueuePython, "hyperqueue")];
    const facts = `${[...versions, ...NODE_PACKAGES].join(", ")}. Rounds: up to ${rounds}.`;
    await writeSection("peers", `${facts}\n\n${lines.join("\n")}`);
  }
}

if (import.meta.main) await main();
