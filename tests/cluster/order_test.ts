/** The order in which tasks begin, as the threads of a worker see it. */

import { assertEquals } from "@std/assert";
import type { Client, Future } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";

/** Tasks note here in which order they began; each thread has its own list. */
type Notes = { begun?: unknown[] };

const note = (name: unknown, _input?: unknown) => {
  ((globalThis as Notes).begun ??= []).push(name);
  return name;
};

/** Returns when the file is there, and keeps its thread until then. */
const block = (gate: string) => {
  const nothing = new Int32Array(new SharedArrayBuffer(4));
  for (;;) {
    try {
      return Deno.statSync(gate).isFile;
    } catch {
      Atomics.wait(nothing, 0, 0, 1);
    }
  }
};

/**
 * Submits while the only thread of a cluster is busy. Returns the names of the tasks in the order they began.
 *
 * @param short Number of short tasks before: then the thread is fed ahead.
 */
async function begunAfter(
  submit: (client: Client) => Promise<Future<unknown>[]>,
  short = 0,
): Promise<unknown[]> {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  await client.gather(client.map((x: number) => x, Array(short).keys()));
  const gate = await Deno.makeTempFile({ prefix: "distributed-test-" });
  await Deno.remove(gate);
  const blocker = client.submit(block, gate);
  while (Object.values(await client.processing()).flat().length === 0);
  const futures = await submit(client);
  await untilHeard(client);
  await Deno.writeTextFile(gate, "");
  await client.gather([blocker, ...futures]);
  await Deno.remove(gate);
  return await client.submit(() => (globalThis as Notes).begun ?? []).result();
}

/** Waits until the only worker has heard of all tasks that it was given, which its heartbeats tell. */
async function untilHeard(client: Client): Promise<void> {
  for (;;) {
    const given = Object.values(await client.processing()).flat().length;
    const [worker] = Object.values((await client.schedulerInfo()).workers);
    const { ready = 0, executing = 0 } = worker?.metrics.taskCounts ?? {};
    if (ready + executing >= given) return;
  }
}

/** Ends the turn, so that what was submitted is a message of its own. */
const endTurn = (client: Client) => client.schedulerInfo();

const TWELVE = Array.from({ length: 12 }, (_, i) => i);

Deno.test("Tasks start in submission order if each has its own options", async () => {
  const begun = await begunAfter((client) =>
    Promise.resolve(TWELVE.map((i) => client.with({ retries: i % 3 }).submit(note, i)))
  );
  assertEquals(begun, TWELVE);
});

Deno.test("Tasks start in submission order if each is submitted in a separate event-loop turn", async () => {
  const begun = await begunAfter(async (client) => {
    const futures: Future<unknown>[] = [];
    for (const i of TWELVE) {
      futures.push(client.submit(note, i));
      await endTurn(client);
    }
    return futures;
  });
  assertEquals(begun, TWELVE);
});

Deno.test("Tasks of several maps start in the order of the maps, regardless of their dependents", async () => {
  const begun = await begunAfter(async (client) => {
    const first = client.map(note, TWELVE.slice(0, 4));
    const second = client.with({ pure: false }).map(note, TWELVE.slice(4, 8));
    const sum = client.submit((...parts: unknown[]) => parts.length, first[3], second[1]);
    await endTurn(client);
    const third = client.with({ retries: 1 }).map(note, TWELVE.slice(8));
    return [...first, ...second, ...third, sum];
  });
  assertEquals(begun, TWELVE);
});

Deno.test("Tasks that become ready together start in submission order", async () => {
  const begun = await begunAfter((client) => {
    const input = client.submit(() => "input");
    return Promise.resolve(TWELVE.map((i) => client.submit(note, i, input)));
  });
  assertEquals(begun, TWELVE);
});

Deno.test("Tasks start in submission order if the thread prefetches tasks", async () => {
  const names = Array.from({ length: 1000 }, (_, i) => i);
  const begun = await begunAfter((client) => Promise.resolve(client.map(note, names)));
  assertEquals(begun, names);
});

Deno.test("A high-priority task overtakes tasks already assigned to its worker, also if it is one of many", async () => {
  const begun = await begunAfter(async (client) => {
    const many = client.map(note, TWELVE); // the first of them waits at the worker
    await endTurn(client);
    const urgent = client.with({ priority: 5 }).map(note, ["a", "b", "c", "d"]);
    return [...many, ...urgent];
  });
  assertEquals(begun[0], "a");
  assertEquals(begun.filter((name) => typeof name === "string"), ["a", "b", "c", "d"]);
});

Deno.test("A chain of higher priority overtakes tasks already sent to a thread", async () => {
  const begun = await begunAfter(async (client) => {
    const many = client.map(note, TWELVE);
    await endTurn(client);
    const urgent = client.with({ priority: 5 });
    const first = urgent.submit(note, "a");
    return [...many, first, urgent.submit(note, "b", first)];
  }, 300);
  assertEquals(begun[0], "a");
  assertEquals(begun.filter((name) => typeof name === "number"), TWELVE);
});
