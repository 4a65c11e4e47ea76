import { assert, assertEquals, assertInstanceOf, assertMatch, assertThrows } from "@std/assert";
import { CLIENT_STREAM } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { CLIENT_REPORTS } from "../../protocol/messages/streams/scheduler_to_client.ts";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import {
  isUnimplemented,
  type OperationTable,
  type StreamTable,
} from "../../protocol/messages/types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { NANNY_OPERATIONS } from "../../protocol/messages/requests/nanny_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { WORKER_COMMANDS } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { WORKER_STREAM } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { encodeFrames } from "../../protocol/framing/frames.ts";
import { encodeMessage } from "../../protocol/framing/message.ts";
import { COMPACT_FORM } from "../../protocol/msgpack/compact_forms.ts";
import { COMPACT_FORMS } from "../../protocol/messages/streams/compact_forms.ts";
import { corpus, flat } from "../support/fuzz/corpus.ts";
import { describeCoverage, parseLcov } from "../support/fuzz/coverage.ts";
import { describeReport, fuzz, FuzzFinding, inputOf, pastFraming } from "../support/fuzz/fuzz.ts";
import { STAGES, Targets } from "../support/fuzz/targets.ts";

const SEEDS = corpus();

Deno.test("Corrupted input causes only expected errors, and state machines stay valid", () => {
  const report = fuzz(SEEDS, 2, 10_000);
  Deno.stdout.writeSync(new TextEncoder().encode(`${describeReport(report)}\n`));
  assert(pastFraming(report) >= 0.3, "too much is refused by framing to test what is behind it");
  for (const [i, stage] of STAGES.entries()) assert((report.reached[i] ?? 0) > 0, `nothing was ${stage}`);
});

Deno.test("The fuzzer reports an unexpected error, and how to reproduce it", () => {
  let fed = 0;
  const targets = {
    feed: () => {
      if (++fed === 5) throw new TypeError("Cannot read properties of undefined");
      return 3;
    },
  };
  const error = assertThrows(() => fuzz(SEEDS, 7, 10, targets), FuzzFinding);
  assertMatch(error.message, /^Input 4 of seed 7 met a bug; again with: .* --seed 7 --inputs 5/);
  assertInstanceOf(error.cause, TypeError);
});

Deno.test("parseLcov and describeCoverage report line and branch coverage per component", () => {
  const text = "SF:/r/protocol/a.ts\nBRF:4\nBRH:1\nLF:10\nLH:5\nend_of_record\n" +
    "SF:/r/protocol/b.ts\nBRF:0\nBRH:0\nLF:10\nLH:10\nend_of_record\nSF:/r/cli/x.ts\nLF:9\nLH:0\nend_of_record\n";
  const files = parseLcov(text, new URL("file:///r/"));
  assertEquals(files.map(({ path }) => path), ["protocol/a.ts", "protocol/b.ts", "cli/x.ts"]);
  const table = describeCoverage(files);
  assertMatch(
    table,
    /^protocol +15 of 20, 75 % +1 of 4, 25 % +2 files; least: protocol\/a\.ts 50 %, protocol\/b\.ts 100 %$/m,
  );
  assertEquals(table.includes("cli/"), false);
});

Deno.test("The fuzzer's inputs are deterministic", () => {
  for (let i = 0; i < 50; i++) assertEquals(inputOf(SEEDS, 7, i), inputOf(SEEDS, 7, i));
});

Deno.test("The corpus contains each compact encoding", () => {
  const has = (first: number, second: number) =>
    SEEDS.own.some(({ frames: [body] }) => body?.some((byte, i) => byte === first && body[i + 1] === second));
  for (let form = 0; COMPACT_FORMS.at(form) !== undefined; form++) {
    assert(has(COMPACT_FORM, form), `form ${form}`);
  }
});

Deno.test("The corpus has a message for each implemented operation", () => {
  const messages = SEEDS.own.flatMap(({ message }) =>
    Array.isArray(message) ? message as unknown[] : [message]
  );
  const ops = new Set(messages.map((message) => isRecord(message) ? message["op"] : undefined));
  const tables: readonly (OperationTable | StreamTable)[] = [
    SCHEDULER_OPERATIONS,
    WORKER_OPERATIONS,
    NANNY_OPERATIONS,
    CLIENT_STREAM,
    CLIENT_REPORTS,
    WORKER_STREAM,
    WORKER_COMMANDS,
  ];
  const rows = tables.flatMap((table) => Object.values<OperationTable[string] | StreamTable[string]>(table));
  assertEquals(rows.filter((row) => !isUnimplemented(row) && !ops.has(row.op)).map(({ op }) => op), []);
});

Deno.test("The uncorrupted corpus is handled without errors", () => {
  const targets = new Targets();
  const wire = flat(encodeFrames(encodeMessage([{ op: "heartbeat-client" }])));
  assertEquals(STAGES[targets.feed(wire)], "handled");
  assert(SEEDS.captured.length > 300 && SEEDS.own.length > 20);
});
