/**
 * Writes the golden journal of the current format: `deno run -A tests/support/journal/write_golden.ts`. Run
 * it after raising a version in `scheduler/journal/sqlite_format.ts`. It never replaces a file. For a new
 * kind of fact in the same format, add an example below, and give the name of an additional file as the
 * argument.
 */

import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath, pathToFileURL } from "node:url";
import { readProgram } from "../../../cli/commands/job/upload.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../../comm/rpc/pool.ts";
import {
  Client,
  closure,
  delayed,
  environ,
  fireAndForget,
  type Future,
  remoteModule,
  Scheduler,
  Security,
  Worker,
  workerClient,
  workerPlugin,
} from "../../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { canonicalKey } from "../../../protocol/msgpack/canonical_keys.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { JournalWriter } from "../../../scheduler/journal/journal_writer.ts";
import { PAYLOAD_VERSION, SCHEMA_VERSION } from "../../../scheduler/journal/sqlite_format.ts";
import { openJournalFile } from "../../../scheduler/journal/sqlite_store.ts";
import { Folder } from "../files/files.ts";
import { ARGUMENTS, GOLDEN_FOLDER, goldenName, SETTINGS, TAGGED } from "./golden_values.ts";

/** Only the worker of the test has this resource, so the tasks that need it are pending in the journal. */
const LATER = { resources: { later: 1 } };

/** Submits a task of each kind of function body, and a fire-and-forget task that reports their results. */
async function submitJob(client: Client, folder: Folder): Promise<void> {
  const later = client.with(LATER);
  const finished = client.with({ key: "finished" }).submit(() => 20);
  await finished.result();
  using limited = client.with({ rate: "1/h", limitName: "hourly" }).submit(() => 0);
  await limited.result();
  const once = client.with({ key: "payment", rerun: false }).submit(() => "paid");
  await once.result();
  await client.variable("payment").set(once);
  const [factor, half] = [3, (x: number) => x / 2];
  folder.file("step.js", "export const step = 100;");
  const url = pathToFileURL(folder.file(
    "add.js",
    'import { step } from "./step.js";\n' +
      "export const add = (x) => x + step;",
  ));
  const { add } = remoteModule<{ add(x: number): number }>(url, { upload: true });
  const double = delayed((x: number) => 2 * x);
  const inputs = {
    source: later.with({ key: "source" }).submit(({ terms }: { terms: number[] }) => Math.max(...terms) + 1, {
      terms: [1, finished],
    }),
    closure: later.submit(closure({ factor, half }, (x: number) => half(x) * factor), finished),
    module: later.submit(add, 1),
    fused: later.compute(double(double(double(1))), { fuse: true }),
    options: later.with({
      key: "options",
      retries: { times: 2, delay: 10, factor: 3, maxDelay: 50 },
      rate: "10/s",
      concurrency: 2,
      limitName: "api",
      workers: ["golden"],
      allowOtherWorkers: true,
      priority: 5,
      annotations: { team: "blue" },
    }).submit(() => "limited"),
  };
  const report = async (results: Record<string, unknown>) => {
    await (await workerClient()).variable<string>("report").set(JSON.stringify(results));
  };
  fireAndForget(client.with({ key: "report" }).submit(report, inputs));
  fireAndForget(client.python("lambda x: x + 1")(1));
}

/** Runs a job to its end, with a failure and some output. */
async function runEarlierJob(address: string, security: Security): Promise<void> {
  await using client = await Client.connect(address, { security, name: "earlier" });
  // deno-lint-ignore no-console
  await client.with({ key: "greeting" }).submit(() => console.log("hello")).result();
  await client.with({ key: "refusal" }).submit(() => {
    throw Object.assign(new TypeError("no"), { stack: "TypeError: no" });
  }).exception();
}

/** Creates shared values of all kinds. Some of them hold tasks. */
async function shareValues(client: Client): Promise<void> {
  const echo = (value: unknown) => value;
  const echoes = Object.entries(ARGUMENTS).map((
    [name, value],
  ) => [name, client.with(LATER).submit(echo, value)]);
  await client.dataset("echoes").publish(Object.fromEntries(echoes));
  const failed = client.with({ key: "failed", retries: 1 }).submit(() => {
    // deno-lint-ignore no-console -- for the job's output
    console.warn("about to fail");
    throw Object.assign(new RangeError("out of range"), { stack: "RangeError: out of range" });
  });
  await failed.exception();
  await client.variable("failed").set(failed);
  await client.variable("scattered").set(await client.scatter([1, 2, 3]));
  await client.variable("settings").set(SETTINGS);
  const queue = await client.queue<string | Future<number>>("jobs", 5);
  for (const item of ["sent", "first", client.with(LATER).submit(() => 7), "last"]) await queue.put(item);
  await client.metadata("run", "owner").set("ada");
  await client.event("started").set();
  await client.semaphore("database", 2).acquire();
  await client.multiLock(["left", "right"]).acquire();
  await client.registerPlugin(environ({ GOLDEN: "yes" }));
  await client.registerPlugin(workerPlugin("greeter", (topic: string) => ({
    setup: (worker) => worker.logEvent(topic, "hello"),
  }), "greetings"));
}

/** Makes the requests that a client makes only for a moment, or only from Python or a command. */
async function sendRawRequests(client: Client, security: Security): Promise<void> {
  await using pool = new ConnectionPool(await loadCommOptions(security, "client"));
  const { schedulerAddress: address, id } = client;
  const { queue_get, variable_get, event_set } = SCHEDULER_OPERATIONS;
  await pool.call(address, queue_get, {
    name: "jobs" as Key,
    batch: false,
    token: `${id}/item`,
    timeout: null,
  });
  await pool.call(address, variable_get, {
    name: "failed" as Key,
    client: id,
    token: `${id}/read`,
    timeout: null,
  });
  await pool.call(address, event_set, { name: canonicalKey(["tuple", 1]) as Key });
}

/** Starts a program that runs until this one exits. */
async function submitDetachedJob(address: Address, security: Security, folder: Folder): Promise<void> {
  const program = encodeMsgpack(await readProgram(folder.file("nightly.ts", "setInterval(() => {}, 1000);")));
  await using pool = new ConnectionPool(await loadCommOptions(security, "client"));
  const request = { submission: "golden", name: "nightly", program, args: [], env: {}, cwd: "/" };
  await pool.call(address, SCHEDULER_OPERATIONS.submit_job, request);
}

/** Runs a detached job to its end. It keeps a failed task, which has an input, for a thousand years. */
async function failDetachedJob(address: Address, security: Security, folder: Folder): Promise<void> {
  const source = `import { Client } from "@dask/distributed";
    await using client = await Client.connect();
    const reject = () => Promise.reject(Object.assign(new Error("no"), { stack: "Error: no" }));
    await client.with({ key: "kept" }).submit(reject, 1, client.submit(() => "row")).exception();`;
  const imports = { "@dask/distributed": import.meta.resolve("../../../mod.ts") };
  folder.file("deno.json", JSON.stringify({ imports, lock: false }));
  const program = encodeMsgpack(await readProgram(folder.file("failing.ts", source)));
  await using pool = new ConnectionPool(await loadCommOptions(security, "client"));
  const launch = {
    program,
    args: [],
    env: {},
    cwd: "/",
    keep: 1000 * 365 * 86_400,
    main: "file:///failing.ts",
  };
  const { submit_job, get_job } = SCHEDULER_OPERATIONS;
  const job = await pool.call(address, submit_job, { submission: "failing", name: "failing", ...launch });
  while ((await pool.call(address, get_job, { job })).state === "running") await delay(100);
}

async function writeGolden(target: string): Promise<void> {
  using folder = new Folder();
  const journal = `${folder.path}/journal`;
  const security = await Security.temporary();
  const scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, journal });
  await Worker.start(scheduler.address, { name: "golden", nthreads: 1, security });
  const client = await Client.connect(scheduler.address, { security });
  await runEarlierJob(scheduler.address, security);
  await failDetachedJob(scheduler.address, security, folder);
  await submitDetachedJob(scheduler.address, security, folder);
  await submitJob(client, folder);
  await shareValues(client);
  await sendRawRequests(client, security);
  await client.metadata("run", "number").set(1); // the last reply of a slot stays in the journal
  await scheduler.close();

  const writer = new JournalWriter(await openJournalFile(journal));
  const failure = await writer.commit([{ kind: "metadata", id: ["tags" as Key], value: { data: TAGGED } }]);
  await writer.close();
  if (failure !== undefined) throw new Error(failure);
  await Deno.writeFile(target, await Deno.readFile(journal), { createNew: true });
}

if (import.meta.main) {
  const [name = goldenName(SCHEMA_VERSION, PAYLOAD_VERSION)] = Deno.args;
  await writeGolden(fileURLToPath(new URL(name, GOLDEN_FOLDER)));
  Deno.exit(); // the client and the worker wait for the next scheduler
}
