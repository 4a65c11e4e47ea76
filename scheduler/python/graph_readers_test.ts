import { assertEquals } from "@std/assert";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { PickledGraph } from "../../protocol/messages/types/python_graph.ts";
import { ExtensionFixture } from "../../tests/support/scheduler/extension_fixture.ts";
import { withOtherReaders } from "./graph_readers.ts";

const worker = (i: number) => `tls://10.0.1.1:${i}` as Address;

Deno.test("withOtherReaders finds the worker that has a graph's module, and gives up after four", async () => {
  const fixture = new ExtensionFixture();
  for (let i = 1; i <= 9; i++) {
    fixture.addWorker(worker(i), { runtime: "python", name: `w${i}`, resources: i === 8 ? { GPU: 1 } : {} });
  }
  const homes: Record<string, Address> = { pinned: worker(9), gpu: worker(8), plain: worker(1) };
  const tries: Record<string, number> = {};
  const materialise = withOtherReaders({
    otherReader: (tried, names) => fixture.state.otherReader(tried, names),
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
