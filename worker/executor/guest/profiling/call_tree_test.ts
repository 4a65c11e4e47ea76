import { assertEquals } from "@std/assert";
import { PACKAGE } from "../../../../runtime/modules/package_files.ts";
import { callsIn } from "./call_tree.ts";

const RUNNER = new URL("worker/executor/processes/entry.ts", PACKAGE).href;
const ENCODER = new URL("protocol/msgpack/encode.ts", PACKAGE).href;

/** Returns the names and microseconds of the calls in a profile with one sample of a stack. */
function shownOf(...stack: (readonly [name: string, url: string])[]) {
  const nodes = [["(root)", ""] as const, ...stack].map(([functionName, url], id) => ({
    id,
    callFrame: { functionName, url, scriptId: "0", lineNumber: -1, columnNumber: -1 },
    children: id < stack.length ? [id + 1] : [],
  }));
  const profile = { nodes, startTime: 0, endTime: 1000, samples: [stack.length, 0], timeDeltas: [0, 1000] };
  return callsIn(profile).map(({ name, self }) => [name, self]);
}

Deno.test("callsIn counts the encoding of the worker's own messages for the worker", () => {
  assertEquals(shownOf(["post", RUNNER], ["encodeMsgpack", ENCODER]), [["(worker)", 1000]]);
});

Deno.test("callsIn shows encoding that a task has called", () => {
  assertEquals(
    shownOf(["run", RUNNER], ["send", "file:///main.ts"], ["encodeMsgpack", ENCODER]),
    [["send", 0], ["encodeMsgpack", 1000], ["(worker)", 0]],
  );
});
