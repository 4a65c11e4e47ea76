import { assertEquals, assertRejects } from "@std/assert";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { Config } from "../../runtime/config/config.ts";
import type { SharedHost } from "./requests.ts";
import { Semaphore } from "./semaphore.ts";

/** Acquires a lease. Returns its timeout in seconds, and the milliseconds between two renewals. */
async function leaseOf(settings: Readonly<Record<string, unknown>>): Promise<unknown[]> {
  const seen: unknown[] = [];
  const every = (milliseconds: number) => {
    seen.push(milliseconds);
    return () => {};
  };
  const host = {
    config: new Config().with(settings),
    platform: { ids: systemPlatform.ids, clock: { ...systemPlatform.clock, every } },
    scheduler: {
      ask: (_operation: unknown, request: object) => {
        if ("lease_timeout" in request) seen.push(request.lease_timeout);
        return Promise.resolve(true);
      },
    },
    lifecycle: { own: () => () => {}, checkOpen: () => {} },
  } as unknown as SharedHost;
  await using _lease = await new Semaphore(host, "s", 1).acquire();
  return seen;
}

Deno.test("Semaphore takes the lease timeout from the configuration", async () => {
  const key = "distributed.scheduler.locks.lease-timeout";
  assertEquals(await leaseOf({}), [30, 6000]);
  assertEquals(await leaseOf({ [key]: "1 minute" }), [60, 12_000]);
  for (const never of ["inf", null, 0, "0s"]) assertEquals(await leaseOf({ [key]: never }), [null]);
});

Deno.test("Semaphore releases a lease that may have been granted after the caller aborted", async () => {
  const end = new AbortController();
  const released: unknown[] = [];
  const ask = ({ op }: { readonly op: string }, { lease_id }: { readonly lease_id: string }) => {
    if (op === "semaphore_release") released.push(lease_id);
    if (op !== "semaphore_acquire") return Promise.resolve(null);
    released.push(`not ${lease_id}`);
    end.abort();
    return Promise.reject(end.signal.reason);
  };
  const checkOpen = () => {};
  const host = {
    config: new Config(),
    platform: systemPlatform,
    scheduler: { ask },
    lifecycle: { checkOpen },
  } as unknown as SharedHost;
  await assertRejects(() => new Semaphore(host, "s", 1).acquire({ signal: end.signal }), DOMException);
  const [asked, id] = released;
  assertEquals(asked, `not ${id}`);
});
