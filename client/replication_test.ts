import { assertEquals } from "@std/assert";
import { rebalance, type RebalanceOptions } from "./replication.ts";
import type { Session } from "./session/session.ts";

/** Returns the workers that Dask's scheduler is asked to rebalance, if worker `b` has this status. */
async function namedToDask(status: string, options: RebalanceOptions): Promise<unknown> {
  const workers = { a: { status: "running" }, b: { status }, c: { status: "paused" } };
  let named: unknown;
  const session = {
    lifecycle: { deadline: () => ({ [Symbol.dispose]: () => {} }) },
    tasks: { need: () => {}, waitFor: () => Promise.resolve() },
    scheduler: {
      isPython: true,
      ask: ({ op }: { readonly op: string }, request: RebalanceOptions) => {
        if (op === "rebalance") named = request.workers;
        return Promise.resolve(op === "identity" ? { workers } : null);
      },
    },
  } as unknown as Session;
  await rebalance(session, null, options);
  return named;
}

Deno.test("rebalance excludes retiring workers on Dask's scheduler", async () => {
  assertEquals(await namedToDask("closing_gracefully", {}), ["a", "c"]);
  assertEquals(await namedToDask("closing_gracefully", { workers: ["a", "b"] }), ["a"]);
  assertEquals(await namedToDask("running", {}), null);
});
