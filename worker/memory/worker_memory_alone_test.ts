/** Changes `TMPDIR`, which all tests of a process share. */

import { assertEquals } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import { MEMORY_SETTINGS } from "../../tests/support/worker/governed_process.ts";
import { WorkerMemory } from "./worker_memory.ts";

Deno.test({
  name: "WorkerMemory disables spilling if the system has no temporary directory",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    const before = Deno.env.get("TMPDIR");
    Deno.env.set("TMPDIR", "/nowhere/at/all");
    try {
      await using memory = await WorkerMemory.open(MEMORY_SETTINGS, 1, systemClock);
      assertEquals(memory.directory, "");
    } finally {
      if (before === undefined) Deno.env.delete("TMPDIR");
      else Deno.env.set("TMPDIR", before);
    }
  },
});
