/**
 * Looks for memory leaks by submitting, finishing and releasing a million tasks. It compares the heaps of
 * scheduler, workers and client after a garbage collection at the half-way point and at the end, and counts
 * the live objects for tasks and results. The processes are started as users start them, plus V8's inspector.
 *
 * `deno task bench leak [--tasks N] [--protocol tls|tcp]`; exits with 1 if it finds a leak.
 */

import { TestProcess } from "../tests/support/processes.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";
import { makeCertificates, startCluster } from "./clusters.ts";
import { Inspector } from "./inspector.ts";

/** Maximum growth of a heap in the second half, in bytes. */
const GROWTH_MAX = 10e6;
/** Number of tasks per turn of the event loop. */
const BATCH = 10_000;
/** Number of tasks that are held on purpose, to check that a leak would be detected. */
const HELD = 100;
/**
 * Maximum seconds to wait until everything is released; function bodies are released only with heartbeats.
 */
const SETTLE_SECONDS = 30;

/** Number of errors of tasks that a scheduler keeps (`erred-tasks.max-history`). */
const ERRORS_KEPT = 100;

/** A class, and the number of live instances that is not yet a leak. Default: 0. */
type Counted = readonly [module: string, className: string, most?: number];

/** An inspected process, and the classes whose instances are counted in it. */
interface Subject {
  readonly name: string;
  readonly inspector: Inspector;
  readonly classes: readonly Counted[];
  readonly before: number;
}

async function subject(
  name: string,
  inspector: Inspector,
  classes: readonly Counted[],
): Promise<Subject> {
  return { name, inspector, classes, before: await inspector.heapBytes() };
}

/** Counts the live instances of each class, and says whether they exceed its limit. */
async function leftovers(
  { inspector, classes }: Subject,
): Promise<[className: string, count: number, isLeak: boolean][]> {
  const counts: [string, number, boolean][] = [];
  for (const [module, className, most = 0] of classes) {
    const count = await inspector.countOf(new URL(`../${module}`, import.meta.url), className);
    counts.push([className, count, count > most]);
  }
  return counts;
}

async function settled(subjects: readonly Subject[]): Promise<void> {
  const deadline = performance.now() + SETTLE_SECONDS * 1000;
  while (performance.now() < deadline) {
    const counts = await Promise.all(subjects.map(leftovers));
    if (!counts.flat().some(([, , isLeak]) => isLeak)) return;
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

/** Checks that the method would detect a leak, by holding some tasks on purpose. */
async function checkThatHeldTasksAreSeen(subjects: readonly Subject[], inClient: Inspector): Promise<void> {
  await inClient.evaluate(`bench.hold(${HELD})`);
  const seen = new Map<string, number>();
  for (const one of subjects) {
    for (const [className, count] of await leftovers(one)) {
      const kind = `${one.name.split(" ")[0]} ${className}`;
      seen.set(kind, (seen.get(kind) ?? 0) + count);
    }
  }
  await inClient.evaluate("bench.drop()");
  const unseen = [
    "scheduler TaskState",
    "worker TaskState",
    "worker Serialized",
    "client Future",
    "client KeyRecord",
  ]
    .filter((kind) => (seen.get(kind) ?? 0) < HELD);
  if (unseen.length > 0) {
    throw new Error(`Of ${HELD} tasks that are held, too few are seen as ${unseen.join(", ")}`);
  }
  printLine(`${HELD} held tasks are seen in every process`);
}

/** Prints what is left in a process. Returns true if there is no leak. */
async function report(one: Subject): Promise<boolean> {
  const growth = await one.inspector.heapBytes() - one.before;
  const counts = await leftovers(one);
  const mb = (bytes: number) => (bytes / 1e6).toFixed(1);
  printLine(
    `${one.name.padEnd(10)} ${mb(one.before)} MB before, ${mb(growth)} MB more now; ` +
      counts.map(([className, count]) => `${count} ${className}`).join(", "),
  );
  return growth <= GROWTH_MAX && !counts.some(([, , isLeak]) => isLeak);
}

const { text } = toolFlags(Deno.args, {
  tasks: { type: "string", value: "N", help: "Tasks [1000000]" },
  protocol: { type: "string", value: "tls|tcp", help: "Transport of all connections [tls]" },
});
const tasks = Number(text["tasks"] ?? "1000000");
const protocol = text["protocol"] === "tcp" ? "tcp" : "tls";

await using stack = new AsyncDisposableStack();
const certificates = stack.use(await makeCertificates());
const cluster = stack.use(await startCluster({ kind: "deno", protocol, certificates, inspect: true }));
const client = stack.use(
  new TestProcess({ command: cluster.clientCommand("inspected_client.ts"), name: "client" }),
);
await client.line(/Ready/, { stream: "stdout" });
const inspect = async (process: TestProcess) => stack.use(await Inspector.attach(process));
const inClient = await inspect(client);
/** Runs half of the tasks. */
const runHalf = async (from: number): Promise<void> => {
  for (let done = 0; done < tasks / 2; done += BATCH) {
    await inClient.evaluate(`bench.mixed(${BATCH})`);
    if ((done / BATCH) % 10 === 9) printLine(`${from + done + BATCH} tasks`);
  }
};
const start = performance.now();
await runHalf(0); // fills the caches to their limits
const subjects = [
  await subject("scheduler", await inspect(cluster.scheduler), [
    ["scheduler/state/model/records/task_state.ts", "TaskState"],
    ["protocol/msgpack/serialized.ts", "Serialized", ERRORS_KEPT],
  ]),
  ...await Promise.all(
    cluster.workers.map(async (worker, i) =>
      await subject(`worker ${i}`, await inspect(worker), [
        ["worker/state/task_state.ts", "TaskState"],
        ["protocol/msgpack/serialized.ts", "Serialized"],
      ])
    ),
  ),
  await subject("client", inClient, [
    ["client/futures/future.ts", "Future"],
    ["client/state/key_state.ts", "KeyRecord"],
    ["protocol/msgpack/serialized.ts", "Serialized"],
  ]),
];
await checkThatHeldTasksAreSeen(subjects, inClient);
await runHalf(tasks / 2);
const seconds = (performance.now() - start) / 1000;
printLine(`${tasks} tasks over ${protocol}, one of ${BATCH} failing, in ${seconds.toFixed(0)} s`);
await settled(subjects);
let isClean = true;
for (const one of subjects) isClean = await report(one) && isClean;
printLine(
  isClean
    ? "nothing is left"
    : `too much is left (at most ${
      GROWTH_MAX / 1e6
    } MB, and no object but the errors that a scheduler keeps)`,
);
await stack.disposeAsync();
Deno.exit(isClean ? 0 : 1);
