import { assertEquals } from "@std/assert";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { PickledGraph } from "../../protocol/messages/types/python_graph.ts";
import { ExtensionFixture } from "../../tests/support/scheduler/extension_fixture.ts";
import { firstReader, otherReader, withOtherReaders } from "./graph_readers.ts";
import { A, ALICE, SchedulerFixture } from "../../tests/support/scheduler/scheduler_fixture.ts";
import { pythonGraph } from "../../tests/support/scheduler/scheduler_simulation.ts";

const worker = (i: number) => `tls://10.0.1.1:${i}` as Address;

Deno.test("withOtherReaders finds the worker that has a graph's module, and gives up after four", async () => {
  const fixture = new ExtensionFixture();
  for (let i = 1; i <= 9; i++) {
    fixture.addWorker(worker(i), { runtime: "python", name: `w${i}`, resources: i === 8 ? { GPU: 1 } : {} });
  }
  const homes: Record<string, Address> = { pinned: worker(9), gpu: worker(8), plain: worker(1) };
  const tries: Record<string, number> = {};
  const materialise = withOtherReaders({
    otherReader: (tried, names) => otherReader(fixture.state.view.workers, tried, names),
    materialise: (graphs, reader) =>
      Promise.resolve(graphs.map(({ keys, keys: [key = ""] }) => {
        tries[key] = (tries[key] ?? 0) + 1;
        if (homes[key] === reader) return { op: "python-graph", keys } as never;
        const failure = { op: "failed-graph", keys, exception: "no", traceback: null } as const;
        return key === "invalid" ? failure : { ...failure, tryWorkers: key === "pinned" ? ["w9"] : [] };
      })),
  });
  const graphs = ["pinned", "nowhere", "gpu", "plain", "invalid"].map((key) => ({ keys: [key] }));
  const results = await materialise(
    graphs as unknown as PickledGraph[],
    worker(1),
    new AbortController().signal,
  );
  assertEquals(
    results.filter(({ op }) => op === "python-graph").flatMap(({ keys }) => keys).join(),
    "pinned,gpu,plain",
  );
  assertEquals(tries, { pinned: 2, nowhere: 4, gpu: 2, plain: 1, invalid: 1 });
});

/** A scheduler with a Deno worker and `count` Python workers, which have joined a second apart. */
class PythonCluster extends SchedulerFixture {
  constructor(count: number) {
    super();
    this.addWorker(A);
    for (let i = 1; i <= count; i++) {
      const info = { address: worker(i), name: `w${i}`, nthreads: 1, memory_limit: null };
      this.state.addWorker({ ...info, status: "running", runtime: "python" }, this.now++);
    }
  }

  /** Gives a task to the worker with this number. */
  assign(key: string, i: number): void {
    const messages = [pythonGraph([[key, [], { workers: [worker(i)] }]], [key])];
    this.state.handle([{ op: "client-messages", client: ALICE, messages }], this.now++);
  }

  /** Returns the reader at the time `now`, after the workers with the numbers `tried`. */
  reader(now: number, ...tried: number[]): Address | undefined {
    return firstReader(this.state.view.workers, new Set(tried.map(worker)), now);
  }
}

Deno.test("firstReader finds the Python worker with the fewest tasks, skipping those that were tried", () => {
  const cluster = new PythonCluster(2);
  assertEquals(
    [cluster.reader(0), cluster.reader(0, 1), cluster.reader(0, 1, 2)],
    [worker(1), worker(2), undefined],
  );
  cluster.assign("x", 1);
  assertEquals(cluster.reader(0), worker(2));
});

Deno.test("firstReader finds a worker that is about to leave only if there is no other", () => {
  const cluster = new PythonCluster(2);
  cluster.assign("x", 2);
  cluster.assign("y", 1);
  cluster.finish("y", 100); // this worker stays until the other has fetched the result
  cluster.state.retire({ workers: [worker(1)] }, cluster.now++);
  assertEquals([cluster.reader(0), cluster.reader(0, 2)], [worker(2), worker(1)]);
});

Deno.test("firstReader finds a worker that is late only if there is no other", () => {
  const cluster = new PythonCluster(2);
  const joined = cluster.state.workers.get(worker(2))?.lastSeen ?? 0;
  cluster.assign("x", 2);
  const found = [cluster.reader(joined), cluster.reader(joined, 2), cluster.reader(joined + 10)];
  assertEquals(found, [worker(2), worker(1), worker(1)]);
});

Deno.test("firstReader compares four workers, so that few start a process for graphs", () => {
  const cluster = new PythonCluster(5);
  for (let i = 1; i <= 4; i++) cluster.assign(`x${i}`, i);
  assertEquals([cluster.reader(0), cluster.reader(0, 1)], [worker(1), worker(5)]);
});

Deno.test("firstReader stays with the earliest worker when one with a lower address joins", () => {
  const cluster = new PythonCluster(1);
  const info = { address: worker(0), name: "w0", nthreads: 1, memory_limit: null };
  cluster.state.addWorker({ ...info, status: "running", runtime: "python" }, cluster.now++);
  assertEquals(cluster.reader(0), worker(1));
});
