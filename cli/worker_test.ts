import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { parseFlags, UsageError } from "./flags/flags.ts";
import { portRange, resourcesFrom, sizesFromFlags, startWorkers, WORKER_FLAGS } from "./worker.ts";

/** Numbers of workers and threads from `--nworkers` and `--nthreads`. */
function sizes(cores: number, nworkers?: string, nthreads?: string): [number, number] {
  const text = { ...nworkers !== undefined && { nworkers }, ...nthreads !== undefined && { nthreads } };
  const { count, nthreads: threads } = sizesFromFlags({ text, on: {}, lists: {}, positional: [] }, cores);
  return [count, threads];
}

Deno.test("sizesFromFlags divides the cores as Dask does", () => {
  assertEquals(sizes(8), [1, 8]);
  assertEquals(sizes(8, "2"), [2, 4]);
  assertEquals(sizes(8, "3"), [3, 2]);
  assertEquals(sizes(2, "5"), [5, 1]);
  assertEquals(sizes(8, "2", "1"), [2, 1]);
  assertEquals(sizes(8, "2", "0"), [2, 4]);
  assertEquals(sizes(8, "-1"), [8, 1]);
  assertEquals(sizes(8, "-7"), [2, 4]);
});

Deno.test("sizesFromFlags: auto is nprocesses_nthreads of Dask, and keeps to --nthreads", () => {
  const auto = [1, 2, 4, 6, 7, 8, 16, 32, 64].map((cores) => sizes(cores, "auto"));
  assertEquals(auto, [[1, 1], [2, 1], [4, 1], [3, 2], [7, 1], [4, 2], [4, 4], [8, 4], [8, 8]]);
  assertEquals(sizes(8, "auto", "1"), [8, 1]);
  assertEquals(sizes(2, "auto", "4"), [1, 4]);
});

Deno.test("sizesFromFlags quotes invalid input", () => {
  for (const nworkers of ["0", "-9", "-100", "1.5", "2 ", "0x2", "NaN", "all", "1e2", "-", "99999"]) {
    assertThrows(() => sizes(8, nworkers), UsageError, `${nworkers}`);
  }
  for (const nthreads of ["-1", "half"]) {
    assertThrows(() => sizes(8, "1", nthreads), UsageError, `"${nthreads}"`);
  }
});

Deno.test("portRange parses a port or a range, and quotes invalid input", () => {
  assertEquals(
    [portRange("9000"), portRange("9000:9010"), portRange("0")],
    [[9000, 9000], [9000, 9010], [0, 0]],
  );
  for (const text of ["9:8", "9:9", "9:", ":9", "-1", "65536", "1:65536", "1:2:3", "0x10", "a"]) {
    assertThrows(() => portRange(text), UsageError, `got "${text}"`);
  }
});

Deno.test("resourcesFrom parses amounts as Dask does, and quotes invalid input", () => {
  assertEquals(resourcesFrom("GPU=2 MEM=10e9"), { GPU: 2, MEM: 10e9 });
  assertEquals(resourcesFrom("GPU=1, FOO=0.5"), { GPU: 1, FOO: 0.5 });
  for (const text of ["GPU", "GPU=", "GPU=x", "=1", "GPU=-1"]) {
    assertThrows(() => resourcesFrom(text), UsageError, `got "${text}"`);
  }
});

Deno.test("An empty --name or --resources, as job templates produce, counts as unset", () => {
  assertEquals(parseFlags(["--name", "", "--resources="], WORKER_FLAGS).text, {});
});

Deno.test("portRange requires a port for each worker", () => {
  const few = "--nanny-port 9000 has too few ports for 3 workers: use 9000:9002";
  assertThrows(() => portRange("9000", "nanny-port", 3), UsageError, few);
  assertEquals(
    [portRange("9000:9002", "nanny-port", 3), portRange("0", "nanny-port", 3)],
    [[9000, 9002], [0, 0]],
  );
});

Deno.test("startWorkers refuses an invalid dashboard address before it starts a nanny", async () => {
  const start = () =>
    startWorkers(
      ["tcp://127.0.0.1:9", "--death-timeout", "1s", "--dashboard-address", "h:x", "--nanny"],
    );
  await assertRejects(start, TypeError, 'port "x" is not a number');
});
