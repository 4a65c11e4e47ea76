// What is left of a detached job's failed tasks once its program, its worker and its scheduler have ended.
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { JobCluster } from "../support/clusters/job_cluster.ts";
import { roleCommand, runToEnd } from "../support/processes.ts";

const PARSE = `import { RATE } from "lib/rate.ts";
export function parse(line: string): number {
  return RATE * JSON.parse(line).cents;
}`;

const NIGHTLY = `import { Client } from "@dask/distributed";
import { parse } from "./parse.ts";
await using client = await Client.connect();
const lines = client.map((cents: number) => '{"cents":' + (cents === 2 ? " ".repeat(300) + "oops" : cents + "}"), [1, 2]);
await Promise.allSettled(client.map(parse, lines).map((future) => future.result()));
const report = (path: string, size: number): void => {
  if (Deno.permissions.querySync({ name: "write" }).state === "granted") return Deno.writeTextFileSync(path, "x");
  throw new RangeError("no room for " + size);
};
await client.with({ key: "report" }).submit(report, Deno.args[0], 7).exception();
await client.with({ key: "pay", rerun: false }).submit(() => Promise.reject(new Error("declined"))).exception();
await client.with({ key: "scale" }).submit(async (n: number) => {
  throw new RangeError(n * (await import("lib/rate.ts")).RATE + parse('{"cents":1}') + " is too much");
}, 20).exception();
await client.with({ key: "download" }).submit((name: string) => {
  if (Deno.permissions.querySync({ name: "net" }).state === "granted") throw new Error("not on a worker");
  return import(name);
}, "npm:ms@0.7.0").exception();`;

Deno.test("dask job inputs and dask job replay", async (t) => {
  await using cluster = await JobCluster.start();
  const worker = await cluster.startWorker([`--allow-run=${Deno.execPath()}`, "--allow-env", "--allow-sys"]);
  cluster.write("lib/rate.ts", "export const RATE = 2;");
  cluster.write("parse.ts", PARSE);
  cluster.write("nightly.ts", NIGHTLY);
  const written = cluster.path("written");
  const job = (user: string, command: string, name: string, ...flags: string[]) => {
    const args = ["job", command, name, cluster.address, "--config", cluster.path(`${user}.yaml`), ...flags];
    return runToEnd({ command: roleCommand("dask.ts", args, ["--allow-run"]), cwd: cluster.project });
  };
  for (const flags of [["--name", "kept"], ["--name", "private", "--no-keep"]]) {
    const { code, stderr } = await cluster.submit(["nightly.ts", "--wait", ...flags, "--", written]);
    assertEquals(code, 0, stderr);
  }
  const { ended, keptTasks, keptUntil, failures } = await cluster.record("kept");
  const key = failures[0]?.key ?? "";
  assertEquals([keptTasks, keptUntil], [5, (ended ?? 0) + 24 * 3600]);
  await cluster.ask("admin", SCHEDULER_OPERATIONS.cancel_job, { job: "kept" }); // waits for a commit
  worker.kill("SIGKILL");
  cluster.scheduler.kill("SIGKILL");
  await cluster.scheduler.ended;
  await cluster.startScheduler();

  await t.step("the record says what is kept, and how to get it", async () => {
    const { stdout } = await job("bob", "show", "kept");
    assertMatch(stdout, /^Kept +5 of the failed tasks, with their inputs, until 2/m);
    assertMatch(stdout, /"dask job inputs \w+" prints/);
  });

  await t.step("inputs prints the arguments, with the result of another task", async () => {
    const { stdout } = await job("ann", "inputs", "kept");
    assertMatch(stdout, /^Task parse-\w+ \(parse, index 1 of its map\), which failed with SyntaxError: /);
    assertMatch(
      stdout,
      /'\{"cents": +'\.\.\. \d+ more[^]*\nTask report \(report\)[^]*written', 7 \][^]*\nTask pay/,
    );
    assertMatch((await job("admin", "inputs", "kept", "--key", key)).stdout, /"cents": {300}oops'\n +\]\n$/);
  });

  await t.step("replay runs the submitted modules, and throws the same error at their line", async () => {
    cluster.write("parse.ts", "export const parse = () => 0;");
    Deno.removeSync(`${cluster.project}/lib`, { recursive: true });
    const { code, stderr } = await job("ann", "replay", "kept");
    assertMatch(stderr, /^SyntaxError: [^]*at parse \(file:.*\/parse\.ts:3:\d+\)/m);
    assertEquals(code, 1);
  });

  await t.step("replay finds the modules that an inline function imports", async () => {
    const { stderr } = await job("ann", "replay", "kept", "--key", "scale");
    assertMatch(stderr, /^RangeError: 42 is too much$/m);
  });

  await t.step("replay downloads no package, and names the flag that allows it", async () => {
    const { stderr } = await job("ann", "replay", "kept", "--key", "download");
    assertMatch(stderr, /\bms\b[^]*--task-permissions import\n$/);
  });

  await t.step("replay has only the permissions that it is given", async () => {
    const { stderr } = await job("ann", "replay", "kept", "--key", "report");
    assertMatch(stderr, /^RangeError: no room for 7\n +at .*\/nightly\.ts:8:\d+\)\n$/m);
    assertNotMatch(stderr, /replay\.ts/);
    const granted = await job("ann", "replay", "kept", "--key", "report", "--task-permissions", "write");
    assertEquals([granted.code, granted.stdout, Deno.readTextFileSync(written)], [0, "undefined\n", "x"]);
  });

  await t.step("each refusal says why", async () => {
    for (
      const [[user, command, name, ...flags], reason] of [
        [["bob", "inputs", "kept"], /belongs to the certificate/],
        [["admin", "replay", "kept"], /only the certificate that submitted job/],
        [["ann", "replay", "kept", "--key", "pay"], /"rerun: false"/],
        [["ann", "inputs", "private"], /keeps no failed task: it was submitted with --no-keep/],
      ] as const
    ) {
      const { code, stdout, stderr } = await job(user, command, name, ...flags);
      assertMatch(stderr, reason);
      assertNotMatch(stderr, /cents/);
      assertEquals([code, stdout], [1, ""]);
    }
    assertMatch((await cluster.submit(["nightly.ts", "--keep-for", "1e9d"])).stderr, /at most 365d/);
  });
});
