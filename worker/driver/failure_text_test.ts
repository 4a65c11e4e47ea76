import { assertStringIncludes } from "@std/assert";
import type { FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { InlinedInputs } from "../../protocol/messages/types/run_spec.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { describeFailure } from "./failure_text.ts";

const broken = Uint8Array.of(0xdf, 1);

function logOf(args: Uint8Array | Serialized, ...carried: [] | [InlinedInputs]): string {
  const runSpec = ["f" as FunctionHash, args, [], ...carried] as const;
  const error = { exceptionText: "Error('no')", tracebackText: "" };
  return describeFailure({ key: "x" as Key, runSpec, body: broken, attempt: 1, retries: 0, ...error }, true);
}

Deno.test("describeFailure tolerates undecodable functions and arguments", () => {
  const text = logOf(broken);
  assertStringIncludes(text, "Function:  unknown");
  assertStringIncludes(text, "(unreadable)");
});

Deno.test("describeFailure shows arguments that JSON cannot represent", () => {
  const circle: unknown[] = [];
  circle.push(circle);
  const sparse = Object.assign([], { 4_000_000_000: 1 });
  const cases: readonly (readonly [unknown[], string])[] = [
    [[NaN, undefined, 5n, /a/], '["NaN","undefined","5n","/a/"]'],
    [[new Map([["day", new Date(0)]])], '[{"Map":[["day","1970-01-01T00:00:00.000Z"]]}]'],
    [["name", new Uint8Array(200_000)], '["name","(Uint8Array of 200000 bytes)"]'],
    [[circle, sparse], '[["(as before)"],{"4000000000":1}]'],
    [[Object.assign(new Error(), { message: circle })], '[{"name":"Error","message":["(as before)"]}]'],
    [["x".repeat(200_000)], "(200006 bytes)"],
  ];
  for (const [args, text] of cases) assertStringIncludes(logOf(serializeValue(args)), `Arguments: ${text}\n`);
});

Deno.test("describeFailure mentions inlined inputs, which show as null in the arguments", () => {
  const text = logOf(serializeValue([null, null]), [Uint8Array.of(0x92, 1, 2), [[2, 0]]]);
  assertStringIncludes(text, "Arguments: [null,null], with 2 small results from the scheduler\n");
});
