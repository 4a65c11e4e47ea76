import { assertEquals } from "@std/assert";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { canonicalKey } from "../../protocol/msgpack/canonical_keys.ts";
import { type MeasurementHost, WorkerProfiling } from "./worker_profiling.ts";

const ADDRESS = "tcp://10.0.0.1:1" as Address;
const { signal } = new AbortController();

/** Measurements of a cluster with one worker, which answers every request with `answer`. */
function measurementsOf(key: Key, answer: unknown): WorkerProfiling {
  return new WorkerProfiling(
    {
      broadcast: { recipients: () => [{ worker: ADDRESS, address: ADDRESS }] },
      pool: { call: () => Promise.resolve(answer) },
      state: { tasks: { runningFor: () => [[ADDRESS, [key]]] } },
    } as unknown as MeasurementHost,
  );
}

Deno.test("call stacks of tasks with keys that are tuples reach the client", async () => {
  const key = canonicalKey(["slow", 1]) as Key;
  const stacks = new Map([[["slow", 1], ["frame"]]]); // as a worker of Python sends it
  const found = await measurementsOf(key, stacks).callStack(null, signal);
  assertEquals(found, { [ADDRESS]: { [key]: ["frame"] } });
});

Deno.test("workers without a call stack are left out", async () => {
  assertEquals(await measurementsOf("x" as Key, {}).callStack(null, signal), {});
});
