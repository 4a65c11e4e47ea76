import { assertEquals } from "@std/assert";
import {
  awaitedKeys,
  type ClientStreamMessage,
  keysOfInvalid,
  parseClientStreamMessage,
  type UpdateGraph,
} from "./client_to_scheduler.ts";
import { canonicalKey } from "../../msgpack/canonical_keys.ts";
import type { RawMessage } from "../types/field_validators.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

Deno.test("awaitedKeys returns the keys that a client waits for after a message", () => {
  const awaited = (message: RawMessage) =>
    awaitedKeys(parseClientStreamMessage(message) as ClientStreamMessage);
  const keys = ["x", "y"];
  const data = { op: "update-data", who_has: { x: [], y: [] }, nbytes: { x: 1, y: 1 }, client: "c" };
  assertEquals(awaited({ op: "client-desires-keys", keys }), keys as never);
  assertEquals(awaited(data), keys as never);
  assertEquals(awaited(updateGraph([["x"], ["y", ["x"], "g"]]) as unknown as RawMessage), keys as never);
  assertEquals(awaited({ op: "client-releases-keys", keys }), []);
  assertEquals(awaitedKeys({ op: "pickled-graph", keys } as never), keys as never);
});

Deno.test("keysOfInvalid finds the keys that the sender of an unreadable message waits for", () => {
  const groups = [{ tasks: [["x"], ["y", 1]] }, { tasks: [] }];
  assertEquals(keysOfInvalid({ op: "update-graph", groups }), ["x", "y"] as never);
  const long = "a".repeat(20_000);
  const keys = [long, ["x", 0]];
  for (const op of ["update-graph", "client-desires-keys"]) {
    assertEquals(keysOfInvalid({ op, keys, expr_ser: 1 }), [long, canonicalKey(["x", 0])] as never);
  }
  assertEquals(keysOfInvalid({ op: "update-graph", keys: new Set([long]) }), [long] as never);
  assertEquals(keysOfInvalid({ op: "update-graph", keys: [[]] }), ["\u0001[]"] as never);
  assertEquals(keysOfInvalid({ op: "update-data", who_has: { x: 1 } }), ["x"] as never);
  assertEquals(keysOfInvalid({ op: "subscribe-topic", topic: long }), []);
  const others: RawMessage[] = [
    { op: "update-graph", keys: 1 },
    { op: "update-graph", keys: ["x", null] },
    { op: "update-data", who_has: 1 },
    { op: "update-graph", groups: 1 },
    { op: "update-graph", groups: [...groups, 1] },
    { op: "update-graph", groups: [{ tasks: 1 }] },
    { op: "update-graph", groups: [{ tasks: [["x"], "y"] }] },
  ];
  for (const message of others) assertEquals(keysOfInvalid(message), undefined);
});

Deno.test("A task of a graph can take a result whose key is a tuple", () => {
  const tasks = [["y", Uint8Array.of(0x91, 0xc0), [[["x", 0], 0]]]];
  const message = { ...updateGraph([["y"]]), groups: [{ function: "f", tasks }] };
  const { groups } = parseClientStreamMessage(message) as UpdateGraph;
  assertEquals(groups[0]?.tasks[0]?.[2] as unknown, [[canonicalKey(["x", 0]), 0]]);
});
