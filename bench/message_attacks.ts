/**
 * The part of `hostile.ts` that measures attacks with malicious messages or certificates. During each attack
 * it records the round-trip times of a legitimate client and the scheduler's memory.
 */

import { Client, type Security, wait } from "../mod.ts";
import {
  alternativeNames,
  certificatePem,
  commonName,
  generalName,
  leafExtensions,
  OddCa,
} from "../tests/support/pki/odd_certificates.ts";
import { RuledPki, RULES } from "../tests/support/pki/rules.ts";
import { runToEnd, startRole, type TestProcess } from "../tests/support/processes.ts";
import { keyPem, makeKeys } from "../security/x509/issue_certificate.ts";
import type { MessageAttack } from "./message_attackers.ts";
import { quantile } from "./report.ts";

/** Attacks, with their names in `message_attackers.ts`. */
const ATTACKS: readonly (readonly [name: string, title: string])[] = [
  ["references", "four observers: many references to one header"],
  ["most", "four observers: the largest requests that they may send"],
  ["more", "four observers: 9.9 million empty maps beside a request"],
  ["names", "four observers: ids of 15 MB"],
  ["repetition", "four observers: one worker, named 9,000 times"],
  ["collisions", "four observers: 9,000 names with the same hash"],
  ["listings", "one observer: lists of all results on 40 connections"],
  ["sizes", "one observer: sizes of all results on 40 connections"],
  ["sums", "one observer: sums of these sizes on 40 connections"],
  ["waits", "one observer: waits for workers on 40 connections"],
  ["arrivals", "one observer: subscribes to the workers on 40 connections, again and again"],
  ["feeds", "one observer: 200 feeds of the number of tasks"],
  ["registrations", "500 observers that register with much beside their name"],
  ["retirement", "four workers that speak for another one"],
  ["strangers", "refused handshakes with certificates of 57 KB"],
  ["graphs", "graphs of 300,000 tasks"],
  ["unfinished", "1,000 connections that never finish their handshake"],
  ["http", "HTTP peers: requests in pieces, answers that nobody reads, /metrics without a pause"],
  ["probes", "HTTP peers without a certificate: the same, on the port for probes"],
];

const MIB = 2 ** 20;
/** Number of warm-up round trips, until V8 has optimized the code. */
const WARM_UP = 500;
/** Number of results that the legitimate client keeps on the workers. */
const RESULTS = 100_000;
const UNITS = ["schedulers", "workers", "users", "watchers"];
/** Number of alternative names in the untrusted certificate, which make it 57 KB large. */
const NAMES = 19_000;

/** A scheduler with authorization rules and two workers, as processes, and a legitimate client. */
class RuledCluster implements AsyncDisposable {
  readonly folder: string;
  readonly scheduler: TestProcess;
  readonly address: string;
  /** Ports of the dashboard and for probes. */
  readonly ports: readonly number[];
  readonly client: Client;
  readonly #stack: AsyncDisposableStack;

  private constructor(
    parts: Pick<RuledCluster, "folder" | "scheduler" | "address" | "ports" | "client">,
    stack: AsyncDisposableStack,
  ) {
    this.folder = parts.folder;
    this.scheduler = parts.scheduler;
    this.address = parts.address;
    this.ports = parts.ports;
    this.client = parts.client;
    this.#stack = stack;
  }

  static async start(): Promise<RuledCluster> {
    await using stack = new AsyncDisposableStack();
    const folder = await Deno.makeTempDir({ prefix: "distributed-bench-" });
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    const pki = await RuledPki.make();
    const flags = async (unit: string) => [
      ...["--tls-ca-file", `${folder}/ca.pem`, "--config", `${folder}/rules.yaml`],
      ...await writePair(folder, unit, await pki.pair(unit)),
    ];
    await Deno.writeTextFile(`${folder}/ca.pem`, pki.ca.pem);
    const settings = {
      comm: { tls: { authorization: RULES } },
      logging: { "distributed": "error", "distributed.scheduler": "info" },
    };
    await Deno.writeTextFile(`${folder}/rules.yaml`, JSON.stringify({ distributed: settings }));
    for (const unit of UNITS) await flags(unit);
    await writePair(folder, "stranger", await strangersPair());
    const listen = ["--host", "127.0.0.1", "--port", "0"];
    listen.push("--dashboard-address", "127.0.0.1:0", "--probe-address", "127.0.0.1:0");
    const scheduler = stack.use(startRole("scheduler.ts", [...listen, ...await flags("schedulers")]));
    const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tls:\S+)/);
    const [, dashboard] = await scheduler.line(/dashboard at:\s+https:\S+:(\d+)/);
    const [, probes] = await scheduler.line(/health at:\s+https:\S+:(\d+)/);
    const ports = [Number(dashboard), Number(probes)];
    for (const name of ["w0", "w1"]) {
      const own = await writePair(folder, name, await pki.pair("workers", name));
      const rest = (await flags("workers")).slice(0, 4);
      stack.use(startRole("worker.ts", [address, "--nthreads", "1", "--name", name, ...rest, ...own]));
    }
    const security: Security = await pki.security("users");
    const client = stack.use(await Client.connect(address, { security }));
    await client.waitForWorkers(2);
    return new RuledCluster({ folder, scheduler, address, ports, client }, stack.move());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}

async function writePair(
  folder: string,
  name: string,
  { cert, key }: { readonly cert: string; readonly key: string },
): Promise<string[]> {
  await Deno.writeTextFile(`${folder}/${name}.pem`, cert);
  await Deno.writeTextFile(`${folder}/${name}.key`, key);
  return ["--tls-cert", `${folder}/${name}.pem`, "--tls-key", `${folder}/${name}.key`];
}

async function strangersPair(): Promise<{ readonly cert: string; readonly key: string }> {
  const keys = await makeKeys();
  const own = new OddCa(new Uint8Array(), keys, commonName("stranger"));
  const names = Array.from({ length: NAMES }, () => generalName(0x82, "a"));
  const cert = await own.sign({ extensions: [...leafExtensions(), alternativeNames(...names)] }, keys);
  return { cert: certificatePem(cert), key: await keyPem(keys) };
}

/** Makes round trips one after the other until `isOver`, and returns the milliseconds of each. */
async function roundTrips(client: Client, isOver: () => boolean): Promise<number[]> {
  const times: number[] = [];
  do {
    const started = performance.now();
    await client.schedulerInfo();
    times.push(performance.now() - started);
  } while (!isOver());
  return times;
}

/** Returns the peak memory of a process in bytes since the last call; NaN outside Linux. */
function takePeak(pid: number): number {
  if (Deno.build.os !== "linux") return NaN;
  const [, kib] = /VmHWM:\s+(\d+) kB/.exec(Deno.readTextFileSync(`/proc/${pid}/status`)) ?? [];
  Deno.writeTextFileSync(`/proc/${pid}/clear_refs`, "5");
  return Number(kib) * 1024;
}

/** Returns the CPU time of a process in milliseconds; NaN outside Linux. */
function processorMs(pid: number): number {
  if (Deno.build.os !== "linux") return NaN;
  let sum = 0;
  for (const { name: thread } of Deno.readDirSync(`/proc/${pid}/task`)) {
    const [nanoseconds] = Deno.readTextFileSync(`/proc/${pid}/task/${thread}/schedstat`).split(" ");
    sum += Number(nanoseconds) / 1e6;
  }
  return sum;
}

/** Runs each attack for some seconds. Returns a table. */
export async function measureMessageAttacks(seconds: number): Promise<string> {
  await using cluster = await RuledCluster.start();
  const { client, scheduler, address, ports, folder } = cluster;
  const { workers } = await client.schedulerInfo();
  const lines = [
    "| attack | honest round trips/s | median | worst | scheduler's peak memory | attempts/s | its time for each |",
    "|---|--:|--:|--:|--:|--:|--:|",
  ];
  let tripMs: number | undefined; // the scheduler's CPU time per legitimate round trip
  const measure = async (title: string, during: Promise<number>) => {
    let isOver = false;
    during.finally(() => isOver = true).catch(() => {});
    takePeak(scheduler.pid);
    const [started, before] = [performance.now(), processorMs(scheduler.pid)];
    const times = await roundTrips(client, () => isOver);
    const elapsed = (performance.now() - started) / 1000;
    const used = processorMs(scheduler.pid) - before;
    tripMs ??= used / times.length;
    const attempts = await during;
    const cells = [
      title,
      (times.length / elapsed).toFixed(0),
      `${quantile(times).toFixed(1)} ms`,
      `${Math.max(...times).toFixed(0)} ms`,
      `${(takePeak(scheduler.pid) / MIB).toFixed(0)} MiB`,
      (attempts / elapsed).toFixed(0),
      attempts === 0 ? "" : `${((used - tripMs * times.length) / attempts).toFixed(2)} ms`,
    ];
    lines.push(`| ${cells.join(" | ")} |`);
  };
  const pause = () => new Promise<number>((resolve) => setTimeout(() => resolve(0), seconds * 1000));
  for (let i = 0; i < WARM_UP; i++) await client.schedulerInfo();
  const results = client.map((x: number) => x, Array(RESULTS).keys());
  await wait(results);
  await measure("nobody", pause());
  for (const [name, title] of ATTACKS) {
    const attack: MessageAttack = {
      name,
      scheduler: address,
      ports,
      worker: Object.keys(workers)[0] ?? "",
      folder,
      seconds,
    };
    const program = new URL("message_attackers.ts", import.meta.url).href;
    const attackers = runToEnd({ command: [Deno.execPath(), "run", "-A", program, JSON.stringify(attack)] });
    await measure(
      title,
      attackers.then(({ code, stdout, stderr }) => {
        if (code !== 0) throw new Error(`The attackers "${name}" ended with ${code}: ${stderr}`);
        return Number(stdout);
      }),
    );
  }
  return lines.join("\n");
}
