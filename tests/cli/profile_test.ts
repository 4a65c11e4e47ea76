/** `dask profile` on a cluster. */

import { assert, assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { PROFILE } from "../../cli/commands/profile.ts";
import type { CpuProfile } from "../../protocol/messages/monitoring/sampled_calls.ts";
import { startCluster, type TestCluster } from "../support/clusters/cluster.ts";
import { Folder } from "../support/files/files.ts";
import { spinInModule } from "../support/fixtures/spinning_module.ts";
import { waitForFile } from "../support/worker/executor_harness.ts";

const MODULE = import.meta.resolve("../support/fixtures/spinning_module.ts");

interface Steps {
  readonly count: number;
}

function spin(started: string, end: string): number {
  const steps: Steps = { count: 1e5 };

  function inner(): number {
    let total = 0;
    for (let i = 0; i < steps.count; i++) total += Math.sin(i); // hot line
    return total;
  }
  Deno.writeTextFileSync(started, "yes");
  let sum = 0;
  while (Deno.readTextFileSync(end) === "") sum += inner();
  return sum;
}

/** Returns the number of the first line of a file that has this text. */
function lineOf(url: string, text: string): number {
  return Deno.readTextFileSync(new URL(url)).split("\n").findIndex((line) => line.includes(text)) + 1;
}

async function profile({ scheduler }: TestCluster, folder: Folder, ...args: string[]): Promise<CpuProfile> {
  const output = `${folder.path}/out.cpuprofile`;
  await PROFILE.run([
    ...args.includes("--seconds") ? [] : ["--seconds", "0.5"],
    "--output",
    output,
    ...args,
    scheduler.address,
  ]);
  return JSON.parse(await Deno.readTextFile(output));
}

/** Returns the file and line with the most samples, and the functions with their files and lines. */
function summary({ nodes, samples, timeDeltas }: CpuProfile) {
  assertEquals(samples.length, timeDeltas.length);
  for (const { id, hitCount } of nodes) assertEquals(samples.filter((one) => one === id).length, hitCount);
  const ticks = nodes.flatMap(({ callFrame: { url }, positionTicks = [] }) =>
    url.startsWith("file:") ? positionTicks.map((one) => ({ url, ...one })) : []
  );
  const [hottest] = ticks.sort((a, b) => b.ticks - a.ticks);
  return {
    hottest: `${hottest?.url}:${hottest?.line}`,
    functions: nodes.map(({ callFrame: { functionName, url, lineNumber } }) =>
      `${functionName} ${url}:${lineNumber + 1}`
    ),
  };
}

/** Submits a task, and waits until it runs. Disposing of the result ends the task. */
async function begin({ client }: TestCluster, folder: Folder, fn: typeof spin, key: string) {
  const [started, end] = [`${folder.path}/${key}.started`, folder.file(`${key}.end`, "")];
  const future = client.with({ key }).submit(fn, started, end);
  await waitForFile(started);
  return {
    async [Symbol.asyncDispose]() {
      Deno.writeTextFileSync(end, "end");
      assertEquals(typeof await future.result(), "number");
    },
  };
}

for (const options of [{}, { tasksPerThread: 2 }, { executor: "processes" }] as const) {
  Deno.test(`dask profile samples a task that is in a loop already, with ${JSON.stringify(options)}`, async () => {
    using folder = new Folder();
    await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
    await cluster.addWorker(options);
    await using _task = await begin(cluster, folder, spin, "stuck");
    const { url } = import.meta;
    for (const args of [[], ["stuck", "--worker", "w0"]]) {
      const { hottest, functions } = summary(await profile(cluster, folder, ...args));
      assertEquals(hottest, `${url}:${lineOf(url, "// hot line")}`);
      for (const name of ["spin", "inner"]) {
        assert(
          functions.includes(`${name} ${url}:${lineOf(url, `function ${name}(`)}`),
          functions.join("\n"),
        );
      }
    }
  });
}

Deno.test("dask profile KEY samples only that task, with the lines of its module, and it can still be stopped", async () => {
  using folder = new Folder();
  await using cluster = await startCluster({ nWorkers: 1, nthreads: 2, protocol: "tcp" });
  await using _task = await begin(cluster, folder, spinInModule, "imported");
  const [started, end] = [`${folder.path}/started`, folder.file("end", "")];
  const other = cluster.client.submit(spin, started, end);
  await waitForFile(started);
  const { hottest, functions } = summary(await profile(cluster, folder, "import"));
  assertEquals(hottest, `${MODULE}:${lineOf(MODULE, "// hot line")}`);
  assert(
    functions.includes(`spinInModule ${MODULE}:${lineOf(MODULE, "function spin")}`),
    functions.join("\n"),
  );
  assertEquals(functions.filter((one) => one.startsWith("spin ")), []);

  await profile(cluster, folder, other.key);
  await other.cancel();
  assertEquals(await cluster.client.submit(() => "free").result(), "free");
});

Deno.test("dask profile says why it has no samples", async () => {
  using folder = new Folder();
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  const refusal = async (...args: string[]) =>
    (await assertRejects(() => profile(cluster, folder, ...args), Error)).message;
  assertStringIncludes(await refusal(), "There are no workers");
  await cluster.addWorker({ executor: "processes" });
  assertStringIncludes(await refusal("--seconds", "301"), "--seconds must be above 0 and at most 300");
  assertStringIncludes(await refusal("--worker", "w7"), 'There is no worker "w7"');
  assertStringIncludes(await refusal(), "No task computed");
  const done = cluster.client.submit(() => 1);
  await done.result();
  assertStringIncludes(await refusal(done.key), "is not running");
  {
    await using _task = await begin(cluster, folder, spinInModule, "imported");
    assertMatch(await refusal(), /Could not sample task "imported".* can't interrupt.*\(worker w0\)/);
  }
  await cluster.addWorker({ executor: "processes", taskPermissions: "read" });
  assertMatch(await refusal("--worker", "w1"), /--allow-sys.*--task-permissions/);
});
