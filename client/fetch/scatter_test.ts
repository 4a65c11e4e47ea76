import { assertEquals, assertRejects } from "@std/assert";
import { systemPlatform } from "../../comm/platform.ts";
import { Scatterer, type ScatterHost, type ScatterOptions } from "./scatter.ts";

const WORKER = "tcp://127.0.0.1:1";

/** Returns the workers that Dask's own scheduler is asked to choose from. */
async function namedToDask(options: ScatterOptions): Promise<unknown> {
  let named: unknown;
  const host = {
    isPython: true,
    platform: systemPlatform,
    routes: {},
    checkOpen: () => {},
    deadline: () => ({ [Symbol.dispose]: () => {} }),
    runningWorkers: () => Promise.resolve([WORKER]),
    desire: () => {},
    future: () => ({ release: () => {} }),
    pool: {
      call: (_address: string, _operation: unknown, { workers }: { readonly workers: unknown }) => {
        named = workers;
        return Promise.reject(new Error("asked"));
      },
    },
  } as unknown as ScatterHost;
  await assertRejects(() => new Scatterer(host).scatter(1, options), Error, "asked");
  return named;
}

Deno.test("Scatterer names no workers to Dask's own scheduler unless it has to: one may have left since", async () => {
  assertEquals([await namedToDask({}), await namedToDask({ workers: ["w1"] })], [null, [WORKER]]);
});
