import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  decodeLimits,
  decodeMessage,
  decodeMessageInSlices,
  encodeMessage,
  MsgpackError,
} from "../../framing/message.ts";
import { UNLIMITED } from "../../framing/message_limits.ts";
import { COMPACT_FORM, COMPACT_FORM_VALUES } from "../../msgpack/compact_forms.ts";
import { serializeValue } from "../../values/serialize.ts";
import { type Address, type FunctionHash, type Key, MessageError } from "../types/field_validators.ts";
import { isUnimplemented, type StreamTable } from "../types/operation_table.ts";
import { CLIENT_REPORTS, type KeyInMemory } from "./scheduler_to_client.ts";
import { type ComputeTask, inputsOf, WORKER_COMMANDS } from "./scheduler_to_worker.ts";
import { COMPACT_FORMS } from "./compact_forms.ts";
import { type ReleaseWorkerData, type TaskFinished, WORKER_STREAM } from "./worker_to_scheduler.ts";

const LIMITS = decodeLimits({ forms: COMPACT_FORMS });
const KEY = '\u0001["x",0]' as Key; // Python's ("x", 0)
const PEER = "tls://10.0.0.7:40001" as Address;
const STREAMS: StreamTable = { ...CLIENT_REPORTS, ...WORKER_COMMANDS, ...WORKER_STREAM };

const task: ComputeTask = {
  op: "compute-task",
  key: KEY,
  run_id: 7,
  priority: [0, 1, 2],
  stimulus_id: "s",
  who_has: {},
  nbytes: {},
  run_spec: ["ab" as FunctionHash, Uint8Array.of(0x90), []],
  resource_restrictions: null,
  actor: false,
  annotations: {},
  span_id: null,
  inputs: [],
  inline_result: true,
};
const finished: TaskFinished = {
  op: "task-finished",
  status: "OK",
  key: KEY,
  run_id: 7,
  nbytes: 12,
  type: Uint8Array.of(1, 2),
  typename: "number",
  metadata: {},
  thread: 3,
  startstops: [{ action: "compute", start: 1.5, stop: 2.5 }],
  stimulus_id: "s",
};
const report: KeyInMemory = { op: "key-in-memory", key: KEY, type: null, workers: [PEER] };
const released: ReleaseWorkerData = { op: "release-worker-data", key: KEY, stimulus_id: "s" };
const result = Uint8Array.of(0x2a);

/** Messages that have a short form. */
const SHORT = [
  task,
  {
    ...task,
    inputs: [["a", 8, [PEER]], [KEY, -1, []]],
    run_spec: ["ab", Uint8Array.of(0x90), [["a", 0, "rows"]]],
    resource_restrictions: { gpu: 1 },
    annotations: { timeout: 3 },
    attempt: 2,
  },
  { ...task, run_spec: ["ab", Uint8Array.of(0x90), [], [Uint8Array.of(0x92, 1, 2), [[2, 0, 0]]]] },
  finished,
  { ...finished, result },
  { ...finished, startstops: [{ action: "transfer", start: 1, stop: 2 }, ...finished.startstops] },
  report,
  { ...report, result },
  released,
];
/** Messages with fields that their compact form can't represent. */
const LONG = [
  { ...task, inputs: undefined, who_has: { a: [PEER] }, nbytes: { a: 8 } },
  { ...task, actor: true },
  { ...task, span_id: "span" },
  { ...task, run_spec: ["ab", Uint8Array.of(0x90), Array.from({ length: 51 }, (_, i) => [`k${i}`, 0])] },
  { ...finished, metadata: { any: 1 } },
  {
    ...finished,
    startstops: [...finished.startstops, { action: "transfer", start: 1, stop: 2, source: PEER }],
  },
  { op: "key-in-memory", key: KEY },
];

/** Returns a message as its parser returns it, without undefined fields. */
function parsed(message: unknown): unknown {
  const row = STREAMS[(message as { op: string }).op];
  assert(row !== undefined && !isUnimplemented(row));
  const { attempt = 1, inline_result = false, ...others } = row.parse(message as never) as Record<
    string,
    unknown
  >;
  const fields = Object.entries({ ...others, attempt, inline_result }).filter(([, value]) =>
    value !== undefined
  );
  return Object.fromEntries(fields);
}

Deno.test("Messages mean the same in their compact form, and are less than half as long", () => {
  for (const message of SHORT) {
    const [short, long] = [{ forms: COMPACT_FORMS }, {}].map((options) => encodeMessage([message], options));
    const read = decodeMessage(short ?? [], LIMITS) as readonly unknown[];
    assertEquals(parsed(read[0]), parsed((decodeMessage(long ?? []) as readonly unknown[])[0]));
    assertEquals(short?.[0]?.[1], COMPACT_FORM);
  }
  const nbytes = (forms?: typeof COMPACT_FORMS) =>
    encodeMessage([task, finished, report], { forms })[0]?.length ?? 0;
  assert(nbytes(COMPACT_FORMS) < nbytes() / 2);
});

Deno.test("The inputs of a task are the same as a list and in Dask's maps, with canonical keys", () => {
  const inputs = [[KEY, 8, [PEER]], ["b", -1, []]];
  const dasks = {
    ...task,
    inputs: undefined,
    who_has: { [KEY]: [PEER], b: [] },
    nbytes: { [KEY]: 8, b: "?" },
  };
  for (const message of [{ ...task, inputs }, dasks]) {
    const [read] = decodeMessage(encodeMessage([message], { forms: COMPACT_FORMS }), LIMITS) as unknown[];
    assertEquals<unknown>(inputsOf(parsed(read) as ComputeTask), inputs);
  }
});

Deno.test("A task whose inputs are not keys with sizes and holders is refused", () => {
  const wrong = [7, null, [], [{}, 8, []], ["a", 0.5, []], ["a", -2, []], ["a", 8], ["a", 8, [7]]];
  for (const inputs of ["a", {}, ...wrong.map((input) => [["b", 1, []], input])]) {
    assertThrows(() => parsed({ ...task, inputs }), MessageError, 'field "inputs"');
  }
});

Deno.test("A compact form omits the fields that equal those of the previous message", () => {
  const tasks = Array.from({ length: 9 }, (_, i) => ({ ...task, key: `k${i}` as Key, run_id: i }));
  const nbytes = (messages: readonly unknown[]) =>
    encodeMessage(messages, { forms: COMPACT_FORMS })[0]?.length ?? 0;
  assert(nbytes(tasks) - nbytes(tasks.slice(1)) < 20);
  const large = { ...task, stimulus_id: "t", annotations: { any: new Array(COMPACT_FORM_VALUES).fill(0) } };
  const messages = [...SHORT, ...tasks, large, ...LONG, { ...task, stimulus_id: "t" }, ...SHORT.toReversed()];
  for (let i = 0; i < 2; i++) { // no state carries over from an earlier batch
    const read = decodeMessage(
      encodeMessage(messages, { forms: COMPACT_FORMS }),
      LIMITS,
    ) as readonly unknown[];
    const long = decodeMessage(encodeMessage(messages)) as readonly unknown[];
    assertEquals(read.map(parsed), long.map(parsed));
  }
});

Deno.test("A message can have fewer bytes than values, if most repeat the previous message", () => {
  for (const message of SHORT) {
    const messages = [message, { ...message, key: "a" }];
    const read = decodeMessage(
      encodeMessage(messages, { forms: COMPACT_FORMS }),
      LIMITS,
    ) as readonly unknown[];
    const long = decodeMessage(encodeMessage(messages)) as readonly unknown[];
    assertEquals(read.map(parsed), long.map(parsed));
  }
});

Deno.test("Messages that don't fit their compact form are written as maps", () => {
  for (const message of LONG) {
    assertEquals(encodeMessage([message], { forms: COMPACT_FORMS }), encodeMessage([message]));
  }
});

Deno.test("Messages with more values than their readers allow in a compact form are written as maps", () => {
  const names = Array.from({ length: 50 }, (_, i) => `k${i}`);
  const workers = (count: number) => new Array<Address>(count).fill(PEER);
  const large = [
    { ...task, annotations: { any: new Array<number>(COMPACT_FORM_VALUES).fill(0) } },
    {
      ...task,
      run_spec: ["ab", Uint8Array.of(0x90), names.map((name, i) => [name, i])],
      inputs: names.map((name) => [name, 8, workers(20)]),
    },
    { ...report, workers: workers(COMPACT_FORM_VALUES) },
    { ...task, annotations: { any: serializeValue([1]) } },
  ];
  for (const message of large) {
    const frames = encodeMessage([released, message, released], { forms: COMPACT_FORMS });
    const read = decodeMessage(frames, LIMITS) as readonly unknown[];
    const long = decodeMessage(encodeMessage([released, message, released])) as readonly unknown[];
    assertEquals(read.map(parsed), long.map(parsed));
  }
});

Deno.test("The writer and the reader of a compact form count the same number of values", () => {
  for (const message of SHORT) {
    const values = (most: number) =>
      encodeMessage([message], { forms: COMPACT_FORMS, limits: { ...UNLIMITED, values: most } });
    let most = 1;
    for (;; most++) {
      try {
        values(most);
        break;
      } catch { /* too few */ }
    }
    const frames = values(most);
    decodeMessage(frames, { ...LIMITS, values: most });
    assertThrows(() => decodeMessage(frames, { ...LIMITS, values: most - 1 }), MsgpackError, "more than");
  }
});

Deno.test("Compact forms are rejected if they were not negotiated, are unknown, or are too large", () => {
  const [body] = encodeMessage([task], { forms: COMPACT_FORMS });
  assert(body !== undefined);
  assertThrows(() => decodeMessage([body]), MsgpackError, "is not a MessagePack tag");
  const unknown = body.slice();
  unknown[2] = 99;
  assertThrows(() => decodeMessage([unknown], LIMITS), MsgpackError, "no compact form 99");
  const [high, low] = [COMPACT_FORM_VALUES >> 8, COMPACT_FORM_VALUES & 0xff];
  const much = Uint8Array.of(
    0x91,
    COMPACT_FORM,
    3,
    0,
    0,
    0xdc,
    high,
    low,
    ...new Uint8Array(COMPACT_FORM_VALUES + 1),
  );
  assertThrows(() => decodeMessage([much], LIMITS), MsgpackError, `more than ${COMPACT_FORM_VALUES} values`);
});

Deno.test("A compact form within another is refused: repeated values would double with each", () => {
  const start = [COMPACT_FORM, 3, 0, 0, 0xc0];
  const again = [COMPACT_FORM, 3, 0, 1, 0xc0];
  const nested = Uint8Array.of(0x92, ...start, 0x90, ...start, 0x92, ...again, ...again);
  assertThrows(() => decodeMessage([nested], LIMITS), MsgpackError, "only allowed as a message of a batch");
});

Deno.test("A message never repeats fields from another batch, even after a decoding error", () => {
  const secret = [0x92, COMPACT_FORM, 3, 0, 0, 0xc0, 0xa1, 0x78, COMPACT_FORM, 99];
  assertThrows(() => decodeMessage([Uint8Array.from(secret)], LIMITS), MsgpackError, "no compact form 99");
  const read = decodeMessage([Uint8Array.of(0x91, COMPACT_FORM, 3, 0, 1, 0xc0)], LIMITS);
  assertEquals(read, [{ op: "release-worker-data", key: null, stimulus_id: undefined }]);
});

Deno.test("Compact forms in large lists are read in slices, and repeat values from earlier slices", () => {
  const messages = Array.from({ length: 9000 }, (_, i) => i % 3 === 0 ? LONG[0] : { ...task, run_id: i });
  const reading = decodeMessageInSlices(encodeMessage(messages, { forms: COMPACT_FORMS }), LIMITS);
  let slices = 1;
  let next = reading.next();
  for (; next.done !== true; next = reading.next()) slices++;
  assert(slices > 1);
  const long = decodeMessage(encodeMessage(messages)) as readonly unknown[];
  assertEquals((next.value as unknown[]).map(parsed), long.map(parsed));
});
