/**
 * Soak test: runs a cluster of real processes for minutes while injecting faults. Workers are killed and
 * replaced or suspended for a while, and their connections to the scheduler are cut, stalled or delayed.
 * Every result is compared with a local evaluation, and the scheduler's memory must not grow.
 *
 * `deno task soak [workers] [--minutes N] [--seed N]`. With `--tasks N` it runs one graph of N tasks instead,
 * and the only fault is that a worker is killed every ten seconds. Exits with 1 if a result is wrong, a round
 * hangs, or memory grows.
 */

import { wholeNumber } from "../../cli/flags/flags.ts";
import { asCompleted, type Client, type Future } from "../../mod.ts";
import { startWorkerProcess } from "../../tests/support/clusters/role_processes.ts";
import { ProcessCluster } from "../../tests/support/clusters/process_cluster.ts";
import type { TestProcess } from "../../tests/support/processes.ts";
import { Random } from "../../internal/random.ts";
import { TcpProxy } from "../../tests/support/network/tcp_proxy.ts";
import { toolFlags } from "../common/flags.ts";
import { printLine } from "../common/run.ts";
import { closingLine, none } from "../common/summary.ts";

const WORKERS = 4;
/** The graph of one round: tasks per layer, and number of layers. */
const [WIDTH, LAYERS] = [1000, 5];
/** Raises the failure limit, because a task can lose several workers in a row. */
const SETTINGS = "{scheduler: {allowed-failures: 1000}}";
/** A round that takes longer than this counts as hung. */
const ROUND_MS_MAX = 600_000;
/**
 * Maximum growth of the scheduler's memory. Some growth is normal: caches fill, and garbage is collected
 * late.
 */
const GROWTH_BYTES_MAX = 60e6;

/** A worker process, and the proxy through which it connects to the scheduler. */
interface Member {
  readonly name: string;
  readonly process: TestProcess;
  readonly proxy: TcpProxy;
}

/** Injects faults into the workers of a cluster. */
class Chaos implements AsyncDisposable {
  readonly #cluster: ProcessCluster;
  readonly #random: Random;
  readonly #members: Member[] = [];
  readonly #over = new AbortController();
  #count = 0;
  /** Number of injected faults, by kind. */
  readonly done: Record<string, number> = {};

  constructor(cluster: ProcessCluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /** Starts a worker that connects to the scheduler through its own proxy. */
  async addWorker(): Promise<void> {
    const name = `soak-${this.#count++}`;
    const proxy = new TcpProxy(this.#cluster.address);
    const flags = ["--name", name, "--death-timeout", "120s"];
    const process = await startWorkerProcess(proxy.address, this.#cluster.certificates, ...flags);
    this.#members.push({ name, process, proxy });
  }

  /**
   * Injects a fault every `pauseMs` until `until` settles. Unless `onlyKills` is set, the pauses get longer,
   * because a slow machine may lose results faster than it computes them. Throws if a replacement worker
   * cannot be started.
   */
  async harm(until: Promise<unknown>, pauseMs: number, onlyKills: boolean): Promise<void> {
    const isOver = until.then(() => true, () => true);
    const start = performance.now();
    for (;;) {
      const pause = Promise.withResolvers<false>();
      const ms = onlyKills ? pauseMs : Math.max(pauseMs, (performance.now() - start) / 3);
      const timer = setTimeout(() => pause.resolve(false), ms);
      const ended = await Promise.race([isOver, pause.promise]);
      clearTimeout(timer);
      if (ended) return;
      const harms = ["kill", "stop", "cut", "silence", "slow"] as const;
      const harm = onlyKills ? "kill" : this.#random.pick(harms);
      this.done[harm] = (this.done[harm] ?? 0) + 1;
      await this.#do(harm);
    }
  }

  async #do(harm: "kill" | "stop" | "cut" | "silence" | "slow"): Promise<void> {
    const member = this.#random.pick(this.#members);
    const { process, proxy } = member;
    const later = (ms: number, act: () => void) => {
      const timer = setTimeout(act, ms);
      this.#over.signal.addEventListener("abort", () => clearTimeout(timer), { once: true });
    };
    switch (harm) {
      case "kill":
        this.#members.splice(this.#members.indexOf(member), 1);
        await this.addWorker(); // the replacement joins before the kill
        process.kill("SIGKILL");
        await proxy[Symbol.asyncDispose]();
        return;
      case "stop":
        process.kill("SIGSTOP");
        return later(3000, () => process.kill("SIGCONT"));
      case "cut":
        return proxy.cut();
      case "silence":
        proxy.dropTraffic();
        return later(5000, () => proxy.cut());
      case "slow":
        proxy.delayMs = 50;
        return later(5000, () => proxy.delayMs = 0);
    }
  }

  /** Stops all workers. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#over.abort();
    for (const { process, proxy } of this.#members) {
      process.kill("SIGCONT");
      await process[Symbol.asyncDispose]();
      await proxy[Symbol.asyncDispose]();
    }
  }
}

/** A graph of layers, in which each task depends on two tasks of the previous layer. */
interface Layers {
  /** Makes the results of one round differ from those of others. */
  readonly salt: number;
  /** Number of tasks per layer. */
  readonly width: number;
  /** Number of layers. */
  readonly layers: number;
  /**
   * Width of the groups of neighbouring tasks that depend only on each other. When a worker is lost, the
   * affected groups are recomputed from the first layer.
   */
  readonly block: number;
}

/** Returns the index, in the previous layer, of the second input of task `j`. */
function otherInput(j: number, layer: number, block: number): number {
  return j - j % block + (j * 7 + layer) % block;
}

/** Submits the graph, with tasks of `ms` milliseconds each. Returns the Futures of the last layer. */
function submitLayers(client: Client, { salt, width, layers, block }: Layers, ms: number): Future<number>[] {
  const begin = async (i: number, salt: number, ms: number) => {
    await new Promise((resolve) => setTimeout(resolve, ms));
    return i + salt;
  };
  const add = async (left: number, right: number, ms: number) => {
    await new Promise((resolve) => setTimeout(resolve, ms));
    return (left + 3 * right) % 1_000_003;
  };
  const all = (value: number) => new Array<number>(width).fill(value);
  let layer: Future<number>[] = client.map(begin, Array(width).keys(), all(salt), all(ms));
  for (let i = 1; i < layers; i++) {
    layer = client.map(
      add,
      layer,
      layer.map((_, j) => layer[otherInput(j, i, block)] as Future<number>),
      all(ms),
    );
  }
  return layer;
}

/** Computes the expected results of {@linkcode submitLayers} locally. */
function expectedLayers({ salt, width, layers, block }: Layers): number[] {
  let layer = Array.from({ length: width }, (_, i) => i + salt);
  for (let i = 1; i < layers; i++) {
    layer = layer.map((left, j) => (left + 3 * (layer[otherInput(j, i, block)] ?? NaN)) % 1_000_003);
  }
  return layer;
}

/** Returns the resident memory of a process in bytes. Linux only. */
function memoryOf({ pid }: TestProcess): number {
  const [, pages = "0"] = Deno.readTextFileSync(`/proc/${pid}/statm`).split(" ");
  return Number(pages) * 4096;
}

/** Returns the results. Each is fetched as soon as it is ready, so that it is not lost with its worker. */
async function takeAll(futures: readonly Future<number>[]): Promise<number[]> {
  const places = new Map(futures.map(({ key }, i) => [key, i]));
  const values: number[] = [];
  for await (const future of asCompleted(futures)) {
    values[places.get(future.key) ?? -1] = await future.result();
    future.release();
  }
  return values;
}

/** Runs a graph while faults are injected. Returns the number of wrong results. */
async function round(
  cluster: ProcessCluster,
  chaos: Chaos,
  { ms, pauseMs, limitMs, onlyKills, ...tasks }: Layers & {
    readonly ms: number;
    readonly pauseMs: number;
    readonly limitMs: number;
    readonly onlyKills: boolean;
  },
): Promise<number> {
  const { client } = cluster;
  const last = submitLayers(client, tasks, ms);
  const results = onlyKills ? takeAll(last) : client.gather(last, { timeout: limitMs });
  await chaos.harm(results, pauseMs, onlyKills);
  const expected = expectedLayers(tasks);
  return (await results).filter((result, i) => result !== expected[i]).length;
}

const { text } = toolFlags(Deno.args, {
  minutes: { type: "string", value: "N", help: "Duration in minutes [10]" },
  seconds: { type: "string", value: "N", help: "Duration in seconds" },
  seed: { type: "string", value: "N", help: "Seed of the fault schedule [1]" },
  tasks: { type: "string", value: "N", help: "One graph of this many tasks, while workers are killed" },
});
const seconds = text["seconds"] === undefined
  ? 60 * wholeNumber("minutes", text["minutes"] ?? "10", 1, 10_000)
  : wholeNumber("seconds", text["seconds"], 1, 1e6);
const random = new Random(wholeNumber("seed", text["seed"] ?? "1", 0, 2 ** 31));
const tasks = wholeNumber("tasks", text["tasks"] ?? "0", 0, 1e7);

await using cluster = await ProcessCluster.start(0, { settings: SETTINGS });
await using chaos = new Chaos(cluster, random);
const interrupted = Promise.withResolvers<never>();
interrupted.promise.catch(() => {}); // a signal may arrive before the first round
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, () => interrupted.reject(new Error(`Ended by ${signal}`)));
}
for (let i = 0; i < WORKERS; i++) await chaos.addWorker();
const start = performance.now();
const memory: number[] = [];
let [rounds, wrong] = [0, 0];
if (tasks > 0) {
  const layers = 20;
  const width = Math.ceil(tasks / layers);
  // Choose the task duration so that the whole graph keeps the workers busy for over three minutes.
  const ms = Math.max(1, Math.ceil(200_000 * WORKERS / tasks));
  const plan = { salt: 1, width, layers, block: 10, ms, pauseMs: 10_000 };
  const running = round(cluster, chaos, { ...plan, limitMs: 3_600_000, onlyKills: true });
  wrong = await Promise.race([running, interrupted.promise]);
  rounds = 1;
} else {
  while (performance.now() - start < seconds * 1000) {
    const plan = { salt: rounds, width: WIDTH, layers: LAYERS, block: WIDTH, ms: 1 };
    const more = { pauseMs: 2000, limitMs: ROUND_MS_MAX, onlyKills: false };
    wrong += await Promise.race([round(cluster, chaos, { ...plan, ...more }), interrupted.promise]);
    rounds++;
    memory.push(memoryOf(cluster.scheduler));
  }
}
const took = Math.round((performance.now() - start) / 1000);
const harms = Object.entries(chaos.done).map(([harm, count]) => `${count} × ${harm}`).join(", ");
printLine(
  `${rounds} rounds of ${
    tasks > 0 ? tasks : WIDTH * LAYERS
  } tasks in ${took} s; ${harms}: ${wrong} results are wrong`,
);
// Skip the first rounds: a new scheduler still grows by about 40 MB in the second one. A busy machine
// completes only a few rounds.
const first = Math.max(Math.floor(memory.length / 4), 1);
const settled = memory.slice(first);
const growth = (settled.at(-1) ?? 0) - (settled[0] ?? 0);
printLine(
  settled.length > 1
    ? `The scheduler's memory grew by ${(growth / 1e6).toFixed(1)} MB since round ${first + 1}`
    : "These are too few rounds to judge the scheduler's memory",
);
const isRight = wrong === 0 && growth <= GROWTH_BYTES_MAX;
printLine(closingLine({ ...none, [isRight ? "passed" : "failed"]: 1 }));
if (!isRight) Deno.exitCode = 1;
