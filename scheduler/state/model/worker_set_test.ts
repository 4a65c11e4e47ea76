import { assert, assertEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../../../internal/assert.ts";
import type { Address } from "../../../protocol/messages/types/field_validators.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import { Pool } from "./worker_pool.ts";
import { WorkerState } from "./worker_state.ts";

function workerOf(runtime: Runtime): WorkerState {
  const address = `tls://${runtime}:1` as Address;
  const info = { address, status: "running", nthreads: 1, name: runtime, memory_limit: null } as const;
  return new WorkerState(info, new Pool(runtime), 0);
}

Deno.test("WorkerSet knows the workers of its pool that are in it, and not those of others", () => {
  const ws = workerOf("deno");
  const other = workerOf("python");
  const { idle, running } = ws.pool;
  assertEquals([idle.has(ws), idle.delete(ws)], [false, false]);
  idle.add(ws).add(ws);
  other.pool.idle.add(other);
  assertEquals([idle.has(ws), running.has(ws), idle.has(other), idle.size], [true, false, false, 1]);
  assertThrows(() => idle.add(other), AssertionError, "another pool");
  running.add(ws);
  assert(idle.delete(ws));
  assertEquals([idle.has(ws), running.has(ws), idle.size, [...running]], [false, true, 0, [ws]]);
  running.clear();
  assertEquals([running.has(ws), running.size], [false, 0]);
});
