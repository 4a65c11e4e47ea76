import { assertEquals } from "@std/assert";
import { rotatingWorkers } from "./move_candidates.ts";
import type { Pool } from "../model/worker_pool.ts";

Deno.test("rotatingWorkers wraps around after the last worker, and skips paused ones", () => {
  const workers = Array.from({ length: 30 }, (_, i) => i);
  const pool = { workers, running: new Set(workers.slice(1)), placements: 58 } as unknown as Pool;
  assertEquals<unknown>(rotatingWorkers(pool), [28, 29, ...workers.slice(1, 18)]);
});
