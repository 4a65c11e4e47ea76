/** Checks of where tasks run, for clusters with Dask's own scheduler that tests have started. */

import { assertEquals } from "@std/assert";
import { type Client, currentTask, Worker } from "../../mod.ts";

const LONG = { timeout: "60s" } as const;

/** Has the scheduler look for tasks to steal, while the other tasks wait on this worker. */
const BALANCE = `
def balance(x):
    from distributed import get_client
    get_client().run_on_scheduler(lambda dask_scheduler: dask_scheduler.extensions["stealing"].balance())
    return x
`;

const NO_STEALING = `
def stop():
    from distributed import get_client
    get_client().run_on_scheduler(lambda dask_scheduler: dask_scheduler.periodic_callbacks["stealing"].stop())
`;

/** Tasks that allow other workers run on workers of their own language, whichever worker they name. */
export async function keepsLanguages(client: Client): Promise<void> {
  const numbers = Array.from({ length: 12 }, (_, i) => i);
  const workers = Object.keys((await client.schedulerInfo()).workers);
  for (const [round, worker] of workers.entries()) {
    const loose = client.with({ workers: [worker], allowOtherWorkers: true });
    const balance = loose.python<number>(BALANCE);
    const inputs = numbers.map((x) => x + 100 * round);
    assertEquals(await client.gather(inputs.map((x) => balance(x)), LONG), inputs);
    assertEquals(await client.gather(loose.map((x: number) => x, inputs), LONG), inputs);
  }
}

/** Many tasks that share an input go to all workers, without the help of stealing. */
export async function spreadsRoots(client: Client, address: string): Promise<void> {
  await using _second = await Worker.start(address, { nthreads: 2 });
  await client.python(NO_STEALING)().result(LONG);
  const input = client.submit(function input() {});
  const where = (_input: void, _i: number) => currentTask()?.worker;
  const places = await client.gather(
    Array.from({ length: 40 }, (_, i) => client.submit(where, input, i)),
    LONG,
  );
  assertEquals([...Map.groupBy(places, String).values()].map(({ length }) => length), [20, 20]);
}
