/**
 * How late the event loop of a worker is that holds many results, most of them on disk. A timer of its own
 * looks at the clock each millisecond: while the worker makes the results as fast as it can, and then while
 * it makes new ones from old ones, by tasks of a millisecond.
 *
 * `deno task bench:loop [--keys N] [--mib N]`
 *
 * @module
 */

import { Client, type Future, wait } from "../mod.ts";
import { wholeNumber } from "../cli/flags.ts";
import { TestProcess } from "../tests/support/processes.ts";
import { toolFlags } from "../tools/flags.ts";
import { say } from "../tools/run.ts";
import { type Certificates, makeCertificates, securityOf, tlsFlags } from "./clusters.ts";
import type { Delays, Quantiles } from "./loop_clock.ts";

/** Bytes of each result. */
const NBYTES = 4096;
const BATCH = 5000;

/** The delays of one part of a run. */
export interface Phase extends Delays {
  /** How long it took. */
  readonly seconds: number;
}

/** What the timer of a worker saw. */
interface LoopRun {
  /** While it made the results, and read some. */
  readonly filling: Phase;
  /** While it ran tasks of a millisecond on them. */
  readonly working: Phase;
  /** MiB of results on disk at the end. */
  readonly spilled: number;
}

/** Returns a new result after a millisecond of work. */
function changed(bytes: Uint8Array): Uint8Array {
  for (const until = performance.now() + 1; performance.now() < until;);
  return bytes.slice().reverse();
}

/** Has a new worker with a memory limit in MiB make so many results, and read some, over `tls`. */
async function loopDelays(count: number, limit: number, certificates: Certificates): Promise<LoopRun> {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const start = (role: string, permissions: readonly string[], args: readonly string[]) => {
    const command = [
      ...[Deno.execPath(), "run", "--no-prompt", ...permissions],
      new URL(`../${role}.ts`, import.meta.url).href,
      ...[...tlsFlags(certificates, role, "tls"), ...args],
    ] as unknown as readonly [string, ...string[]];
    return stack.use(new TestProcess({ command, name: role }));
  };
  const scheduler = start("scheduler", ["--allow-net", "--allow-read"], [
    "--host",
    "127.0.0.1",
    "--port",
    "0",
  ]);
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(t\S+)/);
  const clock = new URL("loop_clock.ts", import.meta.url).href;
  const worker = start("worker", ["--allow-all"], [
    ...[address, "--nthreads", "1", "--no-nanny", "--memory-limit", `${limit}MiB`],
    ...["--local-directory", folder, "--preload", clock],
  ]);
  await worker.line(/Registered to:\s+t\S+/);

  await using client = await Client.connect(address, { security: securityOf(certificates, "tls") });
  let phases = 0;
  const phase = async (work: () => Promise<void>): Promise<Phase> => {
    const begun = performance.now();
    await work();
    const seconds = (performance.now() - begun) / 1000;
    worker.kill("SIGUSR2");
    const [, delays = ""] = await worker.line(new RegExp(`delays ${++phases}: (.*)\\n`));
    return { ...JSON.parse(delays) as Delays, seconds };
  };
  const held: Future<Uint8Array>[] = [];
  const filling = await phase(() => fill(client, held, count));
  const working = await phase(async () => {
    const results = client.with({ pure: true }).map(changed, held.filter((_, i) => i % 12 === 1));
    await wait(results);
    if (results.some(({ status }) => status !== "finished")) throw new Error("A task failed");
  });
  const [info] = Object.values((await client.schedulerInfo()).workers);
  return { filling, working, spilled: (info?.metrics.spilledBytes?.disk ?? 0) / 2 ** 20 };
}

/** Adds `count` results to `held`, and reads some of them. */
async function fill(client: Client, held: Future<Uint8Array>[], count: number): Promise<void> {
  for (let from = 0; from < count; from += BATCH) {
    const batch = client.map(
      (i: number, nbytes: number) => new Uint8Array(nbytes).fill(i),
      Array.from({ length: BATCH }, (_, i) => from + i),
      Array.from({ length: BATCH }, () => NBYTES),
    );
    await wait(batch);
    held.push(...batch);
  }
  const some = held.filter((_, i) => i % 20 === 0);
  const lengths = await client.gather(client.map((bytes: Uint8Array) => bytes.length, some));
  if (lengths.some((length) => length !== NBYTES)) throw new Error("A result has another length now");
}

async function main(): Promise<void> {
  const { text } = toolFlags(Deno.args, {
    keys: { type: "string", value: "N", help: "Results that the worker holds [100000]" },
    mib: { type: "string", value: "N", help: "Its memory limit in MiB [500]" },
  });
  const count = wholeNumber("keys", text["keys"] ?? "100000", 1000, 10_000_000);
  const limit = wholeNumber("mib", text["mib"] ?? "500", 64, 1_000_000);

  await using certificates = await makeCertificates();
  const { spilled, ...phases } = await loopDelays(count, limit, certificates);
  const shown = (all: Quantiles) =>
    Object.entries(all).map(([name, ms]) => `${name} ${ms.toFixed(1)} ms`).join(", ");
  say(`${count} results of ${NBYTES} bytes, memory limit ${limit} MiB`);
  say(`on disk: ${spilled.toFixed(0)} MiB`);
  for (const [name, { late, busy, seconds }] of Object.entries(phases)) {
    say(`${name}, ${seconds.toFixed(1)} s`);
    say(`  event loop late: ${shown(late)}`);
    say(`  processor time between looks: ${shown(busy)}`);
  }
}

if (import.meta.main) await main();
