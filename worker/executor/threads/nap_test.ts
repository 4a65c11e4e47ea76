import { assertEquals } from "@std/assert";
import type { Key } from "../../../messages/common.ts";
import { serializeValue } from "../../../protocol/values.ts";
import type { ExecutionOutcome } from "../executor.ts";
import { napMs } from "./nap.ts";

const KEY = "x" as Key;

function ran(ms: number): ExecutionOutcome {
  const times = { start: 0, stop: ms / 1000 };
  return {
    kind: "success",
    key: KEY,
    runId: 1,
    result: serializeValue(1),
    typename: "",
    thread: 1,
    ...times,
  };
}

Deno.test("The main thread naps only beside a thread that has many tasks of about a millisecond", () => {
  assertEquals(napMs([ran(1), ran(1)], 20), 5);
  assertEquals(napMs([ran(0.1)], 200), 5);
  const others: Record<string, readonly [ExecutionOutcome[], number]> = {
    "it would run out of tasks": [[ran(1)], 10],
    "as it would with very short ones": [[ran(0.01)], 256],
    "too few would end meanwhile": [[ran(4)], 20],
    "a task was taken back": [[ran(1), { kind: "withdrawn", key: KEY, runId: 1 }], 20],
    "nothing is known": [[], 20],
  };
  for (const [why, [outcomes, load]] of Object.entries(others)) assertEquals(napMs(outcomes, load), 0, why);
});
