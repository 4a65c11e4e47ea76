import { assertEquals, assertRejects } from "@std/assert";
import { systemPlatform } from "../../comm/platform.ts";
import { type FutureOwner, makeFuture } from "../futures/future.ts";
import type { KeyState } from "../state/key_state.ts";
import { Scatterer, type ScatterHost, type ScatterOptions } from "./scatter.ts";

const WORKER = "tcp://127.0.0.1:1";

/** Returns the workers that Dask's own scheduler is asked to choose from in each try. It loses each value. */
async function namedToDask(options: ScatterOptions): Promise<unknown[]> {
  const named: unknown[] = [];
  const platform = { ...systemPlatform, isSimulated: true, clock: { sleep: () => Promise.resolve() } };
  const owner = { platform, drop: () => {} } as unknown as FutureOwner;
  const host = {
    isPython: true,
    platform,
    routes: {},
    checkOpen: () => {},
    deadline: () => ({ [Symbol.dispose]: () => {} }),
    runningWorkers: () => Promise.resolve([WORKER]),
    desire: () => ({ status: "cancelled", ended: true }),
    future: (state: KeyState) => makeFuture(owner, state),
    waitFor: () => Promise.resolve(),
    errorOf: () => new Error("lost"),
    pool: {
      call: (_address: string, _operation: unknown, { workers }: { readonly workers: unknown }) =>
        Promise.resolve(named.push(workers)),
    },
  } as unknown as ScatterHost;
  await assertRejects(() => new Scatterer(host).scatter(1, options), Error, "lost");
  return named;
}

Deno.test("Scatterer names no workers to Dask's own scheduler unless it has to: one may have left since", async () => {
  assertEquals(await namedToDask({}), Array(6).fill(null));
  assertEquals(await namedToDask({ broadcast: true }), Array(6).fill(null));
  assertEquals(await namedToDask({ workers: ["w1"] }), Array(6).fill([WORKER]));
});
