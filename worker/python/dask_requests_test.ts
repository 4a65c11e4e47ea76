import { assertEquals, assertRejects } from "@std/assert";
import { CommClosed } from "../../comm/core/errors.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { daskRequests } from "./dask_requests.ts";

const HERE = "tcp://here:1" as Address;
const GONE = "tcp://gone:1" as Address;
const PEER = "tcp://peer:1" as Address;

/** The handlers of a worker that holds `a`, with a record of the calls that they make. */
function handlers(ask: (worker: Address) => unknown) {
  const done: unknown[] = [];
  const call = (worker: Address) => Promise.resolve().then(() => ask(worker));
  const requests = daskRequests(() => ({
    address: HERE,
    platform: systemPlatform,
    pool: { call } as unknown as ConnectionPool,
    store: { has: (key) => key === "a" },
    driver: {
      takeData: (data) => void done.push([...data.keys()]),
      free: (keys) => void done.push({ freed: keys }),
    },
  }));
  const gather = async (who_has: Record<string, Address[]>) =>
    await requests.gather({ op: "gather", who_has }, undefined as never, new AbortController().signal);
  return { requests, gather, done };
}

Deno.test("daskRequests: gather tries each holder of a missing result, and lists the keys that none sent", async () => {
  const { gather, done } = handlers((worker) => {
    if (worker === GONE) throw new CommClosed(GONE, "gone");
    return { status: "OK", data: { b: serializeValue(1) } };
  });
  assertEquals(await gather({ a: [GONE], b: [GONE, PEER] }), { status: "OK" });
  assertEquals<unknown>(await gather({ b: [PEER], c: [PEER], d: [] }), {
    status: "partial-fail",
    keys: ["d", "c"],
  });
  assertEquals(done, [["b"], ["b"]]);
});

Deno.test("daskRequests: gather fails on any error other than a lost peer", async () => {
  const { gather } = handlers(() => {
    throw new TypeError("a bug");
  });
  await assertRejects(() => gather({ b: [PEER] }), TypeError, "a bug");
});

Deno.test("daskRequests: free_keys frees results", () => {
  const { requests, done } = handlers(() => undefined);
  const keys = ["a" as Key];
  assertEquals(requests.free_keys({ op: "free_keys", keys }, undefined as never, undefined as never), null);
  assertEquals(done, [{ freed: keys }]);
});
