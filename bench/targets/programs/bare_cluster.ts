/**
 * The processes, threads and links of a cluster, without this package and without any work. A task is one
 * byte. It goes from the client by the scheduler to a worker's thread, and comes back greater by 1.
 *
 * `bare_cluster.ts ROLE FOLDER [PORT [TASKS]]`, with the folder of the certificates. Roles: `scheduler`,
 * `nanny`, `worker`, `client`, and `local` for a scheduler with two workers and one task.
 *
 * @module
 */

import type { TLSSocket } from "node:tls";

const [role = "", folder = "", portText = "", tasksText = ""] = Deno.args;

/** First bytes of links. The scheduler repeats that of a worker at once, of a client when it has workers. */
const [WORKER, CLIENT] = [254, 255];

/** Takes a task from the first cell, and puts its result into the second. Cells without one are 0. */
const THREAD = `onmessage = ({ data: cells }) => {
  postMessage("ready");
  for (;;) {
    while (Atomics.wait(cells, 0, 0) !== "not-equal");
    Atomics.store(cells, 1, Atomics.exchange(cells, 0, 0) + 1);
    Atomics.notify(cells, 1);
  }
}`;

/** Imported late: loading `node:tls` takes long, and processes and threads can start meanwhile. */
const links = () => import("./bare_link.ts");

function ask(link: TLSSocket, byte: number): Promise<number | undefined> {
  link.write(Uint8Array.of(byte));
  return new Promise((resolve) => link.once("data", (answer: Uint8Array) => resolve(answer[0])));
}

/** Passes the tasks of a client to one worker, and their results back. Returns its port. */
async function scheduler(nworkers: number): Promise<number> {
  const workers: TLSSocket[] = [];
  const complete = Promise.withResolvers<TLSSocket>();
  return (await links()).listen(folder, (link) =>
    link.once("data", async (greeting: Uint8Array) => {
      if (greeting[0] === WORKER) {
        if (workers.push(link) === nworkers) complete.resolve(link);
      } else {
        const worker = await complete.promise;
        link.on("data", (task: Uint8Array) => worker.write(task));
        worker.on("data", (result: Uint8Array) => link.write(result)).on("close", () => link.destroy());
      }
      link.write(greeting);
    }));
}

/** Starts a process that loads while it waits for the port of its scheduler. */
function startWorker(): (port: number) => Promise<void> {
  const args = ["run", "--allow-net", "--allow-read", import.meta.url, "worker", folder];
  const { stdin } = new Deno.Command(Deno.execPath(), { args, stdin: "piped" }).spawn();
  return (port) => stdin.getWriter().write(new Uint8Array(Uint16Array.of(port).buffer));
}

async function worker(): Promise<void> {
  const cells = new Int32Array(new SharedArrayBuffer(8));
  const thread = new Worker(`data:text/javascript,${encodeURIComponent(THREAD)}`, { type: "module" });
  const ready = new Promise((resolve) => thread.onmessage = resolve);
  thread.postMessage(cells);
  const { dial, print } = await links();
  const port = new Uint16Array(1);
  if (await Deno.stdin.read(new Uint8Array(port.buffer)) === null) Deno.exit(0); // its parent has ended
  const [link] = await Promise.all([dial(folder, port[0] ?? 0), ready]);
  link.write(Uint8Array.of(WORKER));
  link.on("data", async (bytes: Uint8Array) => {
    const task = bytes.at(-1) ?? 0; // the first one can come together with the greeting
    if (task === WORKER) return print("registered");
    Atomics.store(cells, 0, task);
    Atomics.notify(cells, 0);
    while (Atomics.load(cells, 1) === 0) await Atomics.waitAsync(cells, 1, 0).value;
    link.write(Uint8Array.of(Atomics.exchange(cells, 1, 0)));
  });
}

/** Runs tasks one after the other. Returns the seconds of each. */
async function client(port: number, tasks: number): Promise<number[]> {
  const link = await (await links()).dial(folder, port);
  await ask(link, CLIENT);
  const seconds: number[] = [];
  while (seconds.length < tasks) {
    const task = 1 + seconds.length % 200; // not 0, and below the greetings
    const start = performance.now();
    if (await ask(link, task) !== task + 1) throw new Error("Wrong result of a task");
    seconds.push((performance.now() - start) / 1000);
  }
  return seconds;
}

if (role === "scheduler") {
  (await links()).print(`port ${await scheduler(1)}`);
} else if (role === "nanny") {
  await startWorker()(Number(portText)); // it opens no link of its own
} else if (role === "worker") {
  await worker();
} else if (role === "client") {
  (await links()).print(JSON.stringify(await client(Number(portText), Number(tasksText))));
  Deno.exit(0);
} else if (role === "local") {
  const workers = [startWorker(), startWorker()];
  const port = await scheduler(workers.length);
  await Promise.all(workers.map((tell) => tell(port)));
  await client(port, 1);
  (await links()).print("result");
  Deno.exit(0);
} else {
  throw new Error(`There is no role "${role}"`);
}
