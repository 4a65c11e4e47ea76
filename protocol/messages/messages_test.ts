// Tests each stream message, in both directions: what its parser accepts, and what it rejects.
import { assertEquals, assertThrows } from "@std/assert";
import {
  ABSENT,
  ANYTHING,
  assertFields,
  BOOLEAN,
  type Fields,
  HOLDERS,
  INTEGER,
  KEY,
  KEYED,
  KEYS,
  kind,
  long,
  NAME,
  NAMED_KEYS,
  NUMBER,
  or,
  orElse,
  same,
  SIZE,
  STATUS,
  TEXT,
} from "../../tests/support/protocol/fields.ts";
import { type CLIENT_STREAM, parseClientStreamMessage } from "./streams/client_to_scheduler.ts";
import { type CLIENT_REPORTS, parseClientReport } from "./streams/scheduler_to_client.ts";
import { checkNumber, MessageError, type RawMessage } from "./types/field_validators.ts";
import type { ServedBy } from "./types/operation_table.ts";
import { parseWorkerCommand, type WORKER_COMMANDS } from "./streams/scheduler_to_worker.ts";
import { parseWorkerStreamMessage, type WORKER_STREAM } from "./streams/worker_to_scheduler.ts";

const ARGS = Uint8Array.of(0x90);
const GROUP = { function: "f", tasks: [["a", ARGS, []], ["b", ARGS, [["a", 0, "rows", 1]]]] };

/** Fields that only some messages have. */
const CUT_TEXT = kind([...same("r", long(10_000)), [long(10_001), long(10_000)]], [ABSENT, 1]);
const BYTES = kind(same(ARGS, ABSENT), ["text", [1], null]);
const NUMBERED = or(ABSENT, INTEGER);
const UNREAD = kind([["r", "r"], [null, null], [ABSENT, undefined]]);
const STEPS = kind(same([{ action: "compute", start: 1, stop: 2 }], []), [
  ABSENT,
  {},
  [null],
  [{ start: 1 }],
  [{ stop: 2 }, { start: 1, stop: 2 }],
]);
const TOPIC = kind([["t", ["t"]], ...same(["t", "u"])], [ABSENT, [1]]);
const BODIES = kind(same([["f", ARGS]], []), [
  ABSENT,
  1,
  { f: ARGS },
  [["f"]],
  [[1, ARGS]],
  [["f", ARGS, 1]],
  [null],
]);
const LINE = { time: 1.5, key: "a", attempt: 1, level: "info", text: "t" };
const LINES = kind(same([LINE, { ...LINE, key: null }], []), [ABSENT, ["t"], [{ ...LINE, level: "loud" }]]);
const PENDING_WORK = {
  program: NAME,
  pending: kind(same(null, { kind: "write", description: "d" }), [ABSENT, {
    kind: "other",
    description: "d",
  }]),
  lost: kind(same(null, "why"), [ABSENT, 1, long(2001)]),
};
const COUNT = kind(same(3, 0), [ABSENT, "3", -1, 1.5]);
const ABOUT_KEYS = { keys: KEYS, stimulus_id: TEXT };

/** Fields of each message in one direction of a stream. The compiler reports those that are missing. */
type Rows<Table> = Readonly<Record<ServedBy<Table>, Fields>>;

const FROM_CLIENT: Rows<typeof CLIENT_STREAM> = {
  "update-graph": {
    groups: kind(same([GROUP], []), [ABSENT, 1]),
    functions: BODIES,
    annotations: kind(same({}), [ABSENT, 1]),
    fifo_timeout: NUMBER,
    number: kind(same(3, ABSENT), ["1", 1.5]),
  },
  "client-releases-functions": { functions: KEYS },
  "client-desires-keys": { keys: NAMED_KEYS, number: NUMBERED },
  "client-releases-keys": { keys: NAMED_KEYS },
  "exit-code": { code: INTEGER },
  "client-needs-keys": { keys: NAMED_KEYS },
  "positions-located": {
    places: kind(same([["f:1:2", "file:///a.ts:3:4"], ["f:1:3", null]], []), [
      ABSENT,
      [1],
      [[
        "f:1:2",
        long(501),
      ]],
    ]),
  },
  "reads-checked": { run_id: NUMBER, keys: NAMED_KEYS, read: BOOLEAN },
  "cancel-keys": {
    keys: NAMED_KEYS,
    force: BOOLEAN,
    reason: kind([...CUT_TEXT.read, [null, ""]], CUT_TEXT.refused),
    msg: orElse(null, CUT_TEXT),
    number: NUMBERED,
  },
  "update-data": {
    who_has: HOLDERS,
    nbytes: KEYED,
    client: NAME,
    frees: or(ABSENT, kind(same({ a: 1 }), [5, { a: 1, b: 1.5 }])),
    number: NUMBERED,
  },
  "report-key": { key: KEY },
  "heartbeat-client": {},
  "close-client": {},
  "close-stream": {},
  "variable_delete": { name: KEY, number: NUMBERED },
  "variable-future-received-confirm": { name: KEY, key: KEY, token: NAME, number: NUMBERED },
  "queue_release": { name: KEY, number: NUMBERED },
  "variable-get-ended": { name: KEY, token: NAME, number: NUMBERED },
  "queue-future-release": { name: KEY, key: KEY, number: NUMBERED },
  "queue-get-ended": { name: KEY, token: NAME, got: BOOLEAN, number: NUMBERED },
  "publish_flush_batched_send": {
    uid: kind([["u", "u"], [Uint8Array.of(1, 2), "0102"]], [ABSENT, 1]),
    number: NUMBERED,
  },
  "subscribe-topic": { topic: NAME, heard: NUMBERED, number: NUMBERED },
  "unsubscribe-topic": { topic: NAME, number: NUMBERED },
};

const TRUST_CHANGED = {
  trust: kind(same({ revoked: [] }, { revoked: ["1f"], rules: [{}], crls: [ARGS], ca: "PEM", roots: [] }), [
    ABSENT,
    { revoked: [1] },
    { revoked: [], ca: ["PEM"] },
    { revoked: [], crls: ["PEM"] },
    { revoked: [], roots: "PEM" },
    { revoked: [], rules: null },
  ]),
};

const TO_CLIENT: Rows<typeof CLIENT_REPORTS> = {
  "trust-changed": TRUST_CHANGED,
  "heard": { number: NUMBER },
  "durable": { number: NUMBER, failure: kind(same("The disk is full", ABSENT), [1]) },
  "key-in-memory": {
    key: KEY,
    result: BYTES,
    workers: kind(same(["tcp://a:1"], ABSENT), [null, "tcp://a:1", [1]]),
  },
  "task-erred": { key: KEY },
  "lost-data": { key: KEY },
  "key-finished": { key: KEY },
  "uncommitted": { key: KEY, epoch: NUMBER },
  "locate-positions": { positions: KEYS },
  "check-reads": { run_id: NUMBER, keys: KEYS },
  "task-retried": { key: KEY },
  "cancelled-keys": { keys: KEYS, reason: UNREAD, msg: UNREAD },
  "adjust-heartbeat-interval": { interval: NUMBER },
  "stream-closed": {},
  "close-stream": {},
  "event": {
    topic: NAME,
    event: kind(same([1, "x"]), [ABSENT, 1]),
    refused: kind([[true, true], [false, ABSENT], [ABSENT, ABSENT]]),
  },
  "restart": {},
  "still-wanted": { status: kind(same("pending", "finished", "error"), [ABSENT, "lost", 1]), keys: KEYS },
  "resumed": {},
  "job-cancelled": { reason: TEXT },
  "pending-work": PENDING_WORK,
};

const FROM_WORKER: Rows<typeof WORKER_STREAM> = {
  "task-finished": {
    key: KEY,
    run_id: NUMBER,
    nbytes: SIZE,
    typename: NAME,
    startstops: STEPS,
    result: BYTES,
  },
  "task-erred": { key: KEY, run_id: NUMBER, startstops: STEPS },
  "add-keys": ABOUT_KEYS,
  "check-data": ABOUT_KEYS,
  "release-worker-data": { key: KEY },
  "reschedule": {
    key: KEY,
    run_id: kind(same(1, ABSENT), ["1", null]),
    skipped: kind(same([0, 2], ABSENT), [null, 1, [0.5], ["0"]]),
    recalled: kind(same(true, ABSENT), [false, 1]),
  },
  "long-running": { key: KEY, run_id: NUMBER, compute_duration: kind(same(0.5, null), [ABSENT, "1"]) },
  "request-refresh-who-has": ABOUT_KEYS,
  "fetch-failed": {
    worker: NAME,
    reason: kind([["r", "r"], [long(1001), long(1000)]], [ABSENT, 1]),
    ...ABOUT_KEYS,
  },
  "worker-status-change": { status: STATUS },
  "worker-threads": { nthreads: kind(same(2, 0), [ABSENT, "2", -1, 1.5]) },
  "keep-alive": {},
  "log-event": { topic: TOPIC, msg: ANYTHING },
  "task-output": { program: TEXT, dropped: COUNT, lines: LINES },
  "rows-counted": {
    key: KEY,
    run: NAME,
    seconds: kind(same(0.5, 0), [ABSENT, -1, Infinity]),
    steps: kind(same([{ name: "f", done: 2, failed: 0 }], []), [ABSENT, [{ name: "f" }], [null]]),
  },
  "permits-used": { key: KEY, run: NAME, asked: COUNT, granted: COUNT, started: COUNT, ended: COUNT },
  "retry-after": { key: KEY, seconds: kind(same(0.5, 3600), [ABSENT, "1", 0, 3601, NaN]) },
  "pending-work": PENDING_WORK,
  "job-programs": {
    programs: kind(same([["a", 0], ["b", null]], []), [ABSENT, ["a"], [["a"]], [["a", 1.5]]]),
  },
  "program-output": { job: NAME, first: COUNT, lines: LINES },
  "close-stream": {},
  "steal-response": { key: KEY, state: orElse(null, kind(same("ready"), [ABSENT, 1])), stimulus_id: TEXT },
};

const TO_WORKER: Rows<typeof WORKER_COMMANDS> = {
  "compute-task": {
    key: KEY,
    run_id: NUMBER,
    priority: kind(same([0, 1, 2], [1]), [ABSENT, null, [], [0, "x"], ["x", 0]]),
    stimulus_id: TEXT,
    who_has: HOLDERS,
    nbytes: KEYED,
    resource_restrictions: kind(same(ABSENT, null, {}, { GPU: 0.5 }), [
      [1],
      "GPU",
      { GPU: -1 },
      { GPU: "1" },
    ]),
    annotations: kind(same({}, { timeout: "1s" }), [ABSENT, null, "x"]),
    skip_rule: kind(same("never", 7, ABSENT), ["always", null]),
    run_spec: kind(same(["f", ARGS, []])), // run_spec_test.ts
  },
  "free-keys": ABOUT_KEYS,
  "recall-tasks": ABOUT_KEYS,
  "still-held": { keys: KEYS },
  "still-assigned": { runs: kind(same([["x", 1]], []), [ABSENT, [["x"]], [["x", "1"]], ["x"]]) },
  "rejoined": { frees: NUMBER, programs: kind(same(["Client-1"], []), [ABSENT, [1], "Client-1"]) },
  "program-joined": { program: kind(same("Client-1"), [ABSENT, 1]) },
  "end-job-program": { job: NAME },
  "program-left": { program: kind(same("Client-1"), [ABSENT, 1]) },
  "steal-request": { key: KEY, stimulus_id: TEXT },
  "cancel-compute": { key: KEY, stimulus_id: TEXT },
  "acquire-replicas": { who_has: HOLDERS, nbytes: KEYED },
  "keep-results": {
    results: kind(same([["x", ARGS]], []), [ABSENT, 1, [["x"]], [["x", 1]], [[{}, ARGS]], [null]]),
    stimulus_id: TEXT,
  },
  "remove-replicas": ABOUT_KEYS,
  "refresh-who-has": { who_has: HOLDERS },
  "remove-worker": { worker: NAME },
  "worker-status-change": { status: STATUS },
  "close": { reason: TEXT },
  "register-functions": { functions: BODIES },
  "free-functions": { functions: KEYS },
  "trust-changed": TRUST_CHANGED,
  "open-tunnel": { secret: NAME },
  "permits-granted": { key: KEY, run: NAME, granted: COUNT },
  "tell-console": { wanted: kind(same(true, false), [ABSENT, 1, "true"]) },
  "close-stream": {},
};

const DIRECTIONS = [
  ["client", "scheduler", FROM_CLIENT, parseClientStreamMessage],
  ["scheduler", "client", TO_CLIENT, parseClientReport],
  ["worker", "scheduler", FROM_WORKER, parseWorkerStreamMessage],
  ["scheduler", "worker", TO_WORKER, parseWorkerCommand],
] as const;

for (const [from, to, rows, parse] of DIRECTIONS) {
  for (const [op, fields] of Object.entries<Fields>(rows)) {
    Deno.test(`${op} from ${from} to ${to} parses its fields`, () => assertFields(op, fields, parse));
  }
}

Deno.test("parse functions return the message itself if nothing needs converting", () => {
  const graph = { op: "update-graph", groups: [GROUP], functions: [], annotations: {}, fifo_timeout: 0 };
  const compute = {
    op: "compute-task",
    key: "a",
    run_id: 1,
    priority: [0],
    stimulus_id: "s",
    who_has: {},
    nbytes: {},
    annotations: {},
    run_spec: ["f", ARGS, []],
  };
  const finished = { op: "task-finished", key: "a", run_id: 1, nbytes: 8, typename: "t", startstops: [] };
  assertEquals(parseClientStreamMessage(graph) === graph as unknown, true);
  assertEquals(parseWorkerCommand(compute) === compute as unknown, true);
  assertEquals(parseWorkerStreamMessage(finished) === finished as unknown, true);
});

Deno.test("Streams ignore unknown operations, as in Dask, except for the stream to a worker", () => {
  const newer = { op: "newer-than-this", key: "x" };
  const unimplemented = { op: "error", status: "x" };
  assertEquals([parseClientStreamMessage(newer), parseWorkerStreamMessage(newer)], [undefined, undefined]);
  assertEquals([parseClientReport(newer), parseClientReport(unimplemented)], [undefined, undefined]);
  for (const op of ["newer-than-this", "shuffle-fail"]) {
    assertThrows(() => parseWorkerCommand({ op }), MessageError, `"${op}" on the scheduler's stream`);
  }
});

Deno.test("checkNumber shows the rejected value", () => {
  for (
    const [value, shown] of [[NaN, "NaN"], [-Infinity, "-Infinity"], ["1", '"1"'], [null, "nil"], [5n, "5n"]]
  ) {
    const refused = () => checkNumber({ op: "x", n: value }, "n");
    assertThrows(
      refused,
      MessageError,
      `Cannot handle "x": field "n" must be a number, got ${String(shown)}`,
    );
  }
});

/** A graph with one part that is wrong. */
function graphWith(more: RawMessage): RawMessage {
  return { op: "update-graph", groups: [GROUP], functions: [], annotations: {}, fifo_timeout: 0, ...more };
}

Deno.test("update-graph: each task is a key, arguments and references", () => {
  const graph = (row: unknown) => graphWith({ groups: [GROUP, { function: "g", tasks: [row] }] });
  const rows = [
    null,
    ["a", ARGS],
    ["a", ARGS, [], "1"], // the index in a map
    ["a", ARGS, [], 1, 1],
    [null, ARGS, []],
    [long(10_001), ARGS, []],
    [Uint8Array.of(1), ARGS, []], // a Python bytes key, which must be a string here
    // Workers would reject these and shut down.
    ["a", [1], []],
    ["a", { a: 1 }, []],
    ["a", "text", []],
    ["a", ARGS, null],
    ["a", ARGS, [["b"]]],
  ];
  for (const row of rows) {
    assertThrows(
      () => parseClientStreamMessage(graph(row)),
      MessageError,
      `Cannot handle "update-graph": a task is not [key, args, references]`,
      JSON.stringify(row)?.slice(0, 99),
    );
  }
});

Deno.test("update-graph: each group has a function, and each function a body", () => {
  const cases: readonly (readonly [wrong: RawMessage, said: string])[] = [
    [
      { groups: [{ ...GROUP, function: 1 }] },
      `Cannot handle "update-graph": field "function" must be a name`,
    ],
    [{ groups: [{ function: "f" }] }, `Cannot handle "update-graph": field "tasks" must be an array`],
    [{ functions: [["f", ARGS], ["g", "text"]] }, "must be an array of [hash, bytes]"],
  ];
  for (const [wrong, said] of cases) {
    assertThrows(() => parseClientStreamMessage(graphWith(wrong)), MessageError, said);
  }
});

Deno.test("update-graph: annotations are known ones, and have their types", () => {
  const many = new Array<string>(10_001).fill("w");
  const known: Readonly<Record<string, readonly [valid: readonly unknown[], wrong: readonly unknown[]]>> = {
    priority: [[-1.5, 0], ["1", NaN, Infinity]],
    workers: [[[], ["w"], many.slice(1)], ["w", ["w", 1], many]],
    allow_other_workers: [[true, false], [1, null]],
    retries: [[0, 3], [-1, 1.5, "1"]],
    actor: [[true], ["yes", null]],
    resources: [[{}, { GPU: 0.5 }], [1, { GPU: "1" }, { GPU: -1 }]],
    timeout: [[0.5, 30], [0, -1, "1"]],
    own: [[{}, { a: [1] }], [1, { retries: 1 }]],
  };
  const parse = (annotations: RawMessage) => parseClientStreamMessage(graphWith({ annotations }));
  for (const [name, [valid, wrong]] of Object.entries(known)) {
    for (const value of valid) parse({ [name]: value });
    for (const value of wrong) {
      assertThrows(() => parse({ [name]: value }), MessageError, `"${name}" has a wrong type`);
    }
  }
  for (const name of ["gpu", "toString"]) {
    assertThrows(() => parse({ [name]: 1 }), MessageError, `"${name}" is not supported (known: priority, w`);
  }
});
