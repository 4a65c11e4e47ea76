/**
 * Compares a local cluster with piscina on the thumbnails and the sweep of `examples/`. Both run the
 * examples' task modules on a thread per core, and must return equal results. Installs Node, piscina and
 * sharp into the user's cache.
 *
 * `deno task bench jobs [--rounds N] [--write]`
 */

import { assertEquals } from "@std/assert";
import { createHash } from "node:crypto";
import { wholeNumber } from "../../cli/flags/flags.ts";
import type { Point } from "../../examples/sweep/option.ts";
import { runToEnd } from "../../tests/support/processes.ts";
import { toolFlags } from "../../tools/common/flags.ts";
import { cacheFolder } from "../../tools/setup/cache_folder.ts";
import { root } from "../../tools/common/package.ts";
import { printLine } from "../../tools/common/run.ts";
import { quantile, WRITE_FLAG, writeSection } from "../report.ts";

const NODE_PACKAGES = ["node@26.15.1", "piscina@5.4.0"];
const NODE_FOLDER = `${cacheFolder()}/dask-distributed/jobs`;
const NODE = `${NODE_FOLDER}/node_modules/node/bin/node`;
const THREADS = navigator.hardwareConcurrency;

type Command = readonly [string, ...string[]];

/** The programs that run a job. piscina also runs on Deno, to show the effect of the runtime. */
const SYSTEMS: Readonly<Record<string, Command>> = {
  "this package": [Deno.execPath(), "run", "-A", "--no-lock", "bench/jobs/ours.ts"],
  "piscina on Node": [NODE, `${NODE_FOLDER}/piscina.mjs`],
  "piscina on Deno": [Deno.execPath(), "run", "-A", "--no-lock", `${NODE_FOLDER}/piscina.mjs`],
};

/** A function of an example, with its inputs. */
interface Job {
  readonly title: string;
  readonly name: "thumbnail" | "price";
  readonly inputs: readonly unknown[];
  /** The files that the job writes. */
  readonly outputs: readonly string[];
}

/** One run of a job. */
interface Measured {
  /** Seconds from the first submission to the last result. */
  readonly job: number;
  /** Seconds from the start of the process to its exit. */
  readonly "whole program": number;
  /** The results, and the hashes of the written files. */
  readonly outcome: unknown;
}

async function stdoutOf(command: Command): Promise<string> {
  const { code, stdout, stderr } = await runToEnd({ command, cwd: root });
  if (code !== 0) throw new Error(`"${command.join(" ")}" failed:\n${stderr}`);
  return stdout;
}

/** Installs the Node programs and the task modules, with the version of sharp that the example imports. */
async function installForNode(): Promise<void> {
  const read = (path: string) => Deno.readTextFile(new URL(path, root));
  const thumbnail = await read("examples/thumbnails/thumbnail.ts");
  const [specifier, sharp] = /npm:(sharp@[\d.]+)/.exec(thumbnail) ?? [];
  if (specifier === undefined || sharp === undefined) throw new Error("The example does not import sharp");
  const files = {
    "thumbnail.mts": thumbnail.replace(specifier, "sharp"),
    "price.mts": await read("examples/sweep/option.ts"),
    "piscina.mjs": await read("bench/jobs/piscina.mjs"),
    "photos.mjs": await read("bench/jobs/photos.mjs"),
  };
  await Deno.mkdir(NODE_FOLDER, { recursive: true });
  for (const [name, text] of Object.entries(files)) await Deno.writeTextFile(`${NODE_FOLDER}/${name}`, text);
  await stdoutOf(["npm", "install", "--no-audit", "--prefix", NODE_FOLDER, ...NODE_PACKAGES, sharp]);
}

async function thumbnails(folder: string): Promise<Job> {
  const photos = Array.from({ length: 8 }, (_, i) => `${folder}/photo${i}.jpg`);
  await stdoutOf([NODE, `${NODE_FOLDER}/photos.mjs`, ...photos]);
  const inputs = Array.from({ length: 200 }, (_, i) => ({
    from: photos[i % photos.length],
    to: `${folder}/thumbnail${i}.webp`,
  }));
  const title = "200 thumbnails of 6-megapixel JPEGs";
  return { title, name: "thumbnail", inputs, outputs: inputs.map(({ to }) => to) };
}

function sweep(): Job {
  const inputs = Array.from(
    { length: 100 },
    (_, i): Point => ({ strike: 50 + i, volatility: 0.2, paths: 1_000_000, seed: i + 1 }),
  );
  return { title: "sweep of 100 points, a million paths each", name: "price", inputs, outputs: [] };
}

/** Rounds numbers, because the last bits of functions such as `Math.exp` differ between Node and Deno. */
function toTenDigits(_key: string, value: unknown): unknown {
  return typeof value === "number" ? Number(value.toPrecision(10)) : value;
}

async function measure(command: Command, { outputs }: Job): Promise<Measured> {
  const began = performance.now();
  const { seconds, results } = JSON.parse(await stdoutOf(command), toTenDigits);
  const whole = (performance.now() - began) / 1000;
  const hashes = [];
  for (const path of outputs) {
    hashes.push(createHash("sha256").update(await Deno.readFile(path)).digest("hex"));
    await Deno.remove(path);
  }
  return { job: seconds, "whole program": whole, outcome: { results, hashes } };
}

/** Runs a job on all systems, which take turns to go first. Returns its rows of the table. */
async function compare(job: Job, folder: string, rounds: number): Promise<string[]> {
  const file = `${folder}/inputs.json`;
  await Deno.writeTextFile(file, JSON.stringify(job.inputs));
  const systems = Object.entries(SYSTEMS).map(([name, command]) => ({
    name,
    command,
    runs: [] as Measured[],
  }));
  let expected: unknown;
  for (let round = 0; round < rounds; round++) {
    const first = round % systems.length;
    for (const { name, command, runs } of [...systems.slice(first), ...systems.slice(0, first)]) {
      const run = await measure([...command, job.name, file, `${THREADS}`], job);
      assertEquals(run.outcome, expected ??= run.outcome, `${job.title}: the results of ${name} differ`);
      printLine(`${job.title}, ${name}: ${run.job.toFixed(2)} s`);
      runs.push(run);
    }
  }
  return (["job", "whole program"] as const).map((timed) => {
    const [ours = NaN, ...others] = systems.map(({ runs }) => quantile(runs.map((run) => run[timed])));
    const cells = others.map((other) => `${other.toFixed(2)} s | ${(ours / other).toFixed(2)}`);
    return `| ${job.title} | ${timed} | ${ours.toFixed(2)} s | ${cells.join(" | ")} |`;
  });
}

async function main(): Promise<void> {
  const { text, on } = toolFlags(Deno.args, {
    rounds: { type: "string", value: "N", help: "How often each system runs each job [3]" },
    write: WRITE_FLAG,
  });
  const rounds = wholeNumber("rounds", text["rounds"] ?? "3", 1, 100);
  await installForNode();
  await stdoutOf([Deno.execPath(), "cache", "--no-lock", "bench/jobs/ours.ts"]);

  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "dask-bench-jobs-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const table = [
    "| workload | timed | this package | piscina on Node | ratio | piscina on Deno | ratio |",
    "|---|---|--:|--:|--:|--:|--:|",
    ...await compare(await thumbnails(folder), folder, rounds),
    ...await compare(sweep(), folder, rounds),
  ].join("\n");
  printLine(`\n${table}`);
  const facts = `${NODE_PACKAGES.join(", ")}. Rounds: ${rounds}.`;
  if (on["write"] === true) await writeSection("jobs", `${facts}\n\n${table}`);
}

if (import.meta.main) await main();
