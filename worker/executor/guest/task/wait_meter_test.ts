import { assert } from "@std/assert";
import { type AnyFunction, Harness, success } from "../../../../tests/support/worker/executor_harness.ts";

/** Computes for `ms` of CPU time between two waits. */
async function compute(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, 20));
  const used = () => process.threadCpuUsage().user / 1000;
  for (const end = used() + ms; used() < end;) for (let i = 0; i < 1e5; i++) Math.random();
  await new Promise((resolve) => setTimeout(resolve, 50));
}

const nap = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Runs tasks side by side in one thread. Returns the milliseconds that count as computing, and as waiting.
 */
async function split(
  harness: Pick<Harness, "request" | "outcome"> & { executor: Pick<Harness["executor"], "execute"> },
  ...calls: (readonly [AnyFunction, number])[]
): Promise<(readonly [computed: number, waited: number])[]> {
  const requests = calls.map(([fn, ms]) => harness.request(fn, [ms]));
  harness.executor.execute(requests);
  return await Promise.all(requests.map(async ({ key }) => {
    const { start, stop, waited = 0, deserialize = 0, serialize = 0 } = success(await harness.outcome(key));
    return [1000 * (stop - start - waited - deserialize - serialize), 1000 * waited] as const;
  }));
}

for (const kind of ["threads", "processes"] as const) {
  Deno.test(`WaitMeter counts computing after an await for the task that did it, in ${kind}`, async () => {
    const options = { nthreads: 1, tasksPerThread: 4 };
    await using harness =
      await (kind === "threads" ? Harness.start(options) : Harness.startProcesses(options));
    const [[computed = 0, waited = 0] = []] = await split(harness, [compute, 200]);
    assert(computed > 170 && waited > 40, `alone: ${computed} ms computed, ${waited} ms waited`);

    const same = await split(harness, [compute, 100], [compute, 100], [compute, 100]);
    const total = same.reduce((sum, [ms]) => sum + ms, 0);
    assert(total > 250 && total < 600, `three tasks of 100 ms computed for ${total} ms`);

    // The naps end after the computing, and before the task that computed.
    const first = await split(harness, [compute, 200], [nap, 40]);
    const second = await split(harness, [nap, 40], [compute, 200]);
    for (const [[busy = 0] = [], [idle = 0] = []] of [first, second.reverse()]) {
      assert(busy > 150 && idle < busy / 3, `${busy} ms for the computing, ${idle} ms for the nap`);
    }
  });
}
