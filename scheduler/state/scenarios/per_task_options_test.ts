/** Graphs whose tasks have different options, from the message on. */

import { assertEquals, assertThrows } from "@std/assert";
import { CLIENT_STREAM, type UpdateGraph } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import {
  type Key,
  MessageError,
  type RawMessage,
} from "../../../protocol/messages/types/field_validators.ts";
import { graphParts } from "../../../protocol/messages/types/message_splitting.ts";
import { ALICE, BOB, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const OPTIONS = [{ retries: 1 }, { permissions: {} }, { timeout: 2 }];

/** Returns a graph of one function whose tasks have the three `OPTIONS` in turn. */
function mixed(count: number, isChain = false): RawMessage {
  const groups = Array.from({ length: count }, (_, i) => ({
    function: "f",
    tasks: [[`x-${i}`, new Uint8Array(), isChain && i > 0 ? [[`x-${i - 1}`, 0]] : []]],
    ...i % 3 > 0 && { variant: i % 3 - 1 },
  }));
  return { ...updateGraph([["x"]], OPTIONS[0]), groups, variants: OPTIONS.slice(1) };
}

const parse = (message: RawMessage) => CLIENT_STREAM["update-graph"].parse(message) as UpdateGraph;

Deno.test("updateGraph gives each task its own options, also if the graph was sent in chunks", () => {
  for (const graph of [mixed(1200), mixed(1200, true)]) {
    for (const parts of [[graph], graphParts(graph), graphParts(graph, 500)]) {
      const fixture = new SchedulerFixture({ validate: false });
      for (const part of parts ?? []) if (part !== undefined) fixture.client(ALICE, parse(part));
      for (let i = 0; i < 1200; i++) {
        assertEquals(fixture.state.tasks.get(`x-${i}` as Key)?.annotations, OPTIONS[i % 3]);
      }
    }
  }
});

Deno.test("warnOfIgnoredOptions compares each known task with the options of its own group", () => {
  const warnings = (again: RawMessage) => {
    const fixture = new SchedulerFixture();
    fixture.client(ALICE, parse(mixed(3)));
    return fixture.client(BOB, parse(again)).filter((line) => line.includes("event")).length;
  };
  assertEquals([warnings(mixed(3)), warnings({ ...mixed(3), variants: [{}, { permissions: {} }] })], [0, 1]);
});

Deno.test("parseUpdateGraph refuses variants that are missing, wrong, too many, or of another priority", () => {
  const wrong = [undefined, [{}], [{}, 1], [{}, { retries: -1 }], [{}, { priority: 1 }], Array(16).fill({})];
  for (const variants of wrong) assertThrows(() => parse({ ...mixed(3), variants }), MessageError);
  const groups = [{ function: "f", tasks: [], variant: "length" }];
  assertThrows(() => parse({ ...mixed(3), groups }), MessageError);
});
