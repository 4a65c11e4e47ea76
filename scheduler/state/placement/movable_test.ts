import { assertEquals } from "@std/assert";
import { workersInTurn } from "./movable.ts";
import type { Pool } from "../model/pool.ts";

Deno.test("workersInTurn goes on with the first workers after the last, and leaves out paused ones", () => {
  const workers = Array.from({ length: 30 }, (_, i) => i);
  const pool = { workers, running: new Set(workers.slice(1)), placements: 58 } as unknown as Pool;
  assertEquals<unknown>(workersInTurn(pool), [28, 29, ...workers.slice(1, 18)]);
});
