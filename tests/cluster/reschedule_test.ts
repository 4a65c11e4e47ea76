import { assertEquals } from "@std/assert";
import { currentTask, LocalCluster, Reschedule } from "../../mod.ts";

/** Asks twice to run elsewhere. Returns how often it ran, and which attempt that was. */
const restless = () => {
  const place = globalThis as { runs?: number };
  place.runs = (place.runs ?? 0) + 1;
  if (place.runs < 3) throw new Reschedule();
  return [place.runs, currentTask().attempt];
};

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`A task in ${executor} that throws Reschedule runs again, and does not count as failed`, async () => {
    await using cluster = await LocalCluster.start({
      ...{ nWorkers: 1, threadsPerWorker: 1, executor, protocol: "inproc" },
    });
    await using client = await cluster.connectClient();
    const task = client.submit(restless);
    const next = client.submit((runs: number[]) => runs.length, task);
    assertEquals(await client.gather([task, next]), [[3, 1], 2]);
  });
}
