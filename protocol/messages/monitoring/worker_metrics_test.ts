import { assert, assertEquals, assertThrows } from "@std/assert";
import { isRecord, MessageError, NAME_MAX, type RawMessage } from "../types/field_validators.ts";
import { metricsOf, numbersOf, stringsOf } from "./worker_metrics.ts";
import { SCHEDULER_OPERATIONS } from "../requests/scheduler_operations.ts";

const BANDWIDTH = { total: 1, workers: {}, types: {} };

function metrics(fields: RawMessage): RawMessage {
  return { ...metricsOf({ op: "heartbeat_worker", metrics: { bandwidth: BANDWIDTH, ...fields } }) };
}

/** Maps inside maps, as deep as MessagePack can. */
function nested(depth: number): unknown {
  return depth === 0 ? 1 : { x: nested(depth - 1) };
}

function depthOf(value: unknown): number {
  return isRecord(value) ? 1 + Math.max(0, ...Object.values(value).map(depthOf)) : 0;
}

Deno.test("metricsOf keeps known metrics that have their type", () => {
  const known = {
    cpu: 5,
    memory: 6,
    spilled_bytes: { memory: 1, disk: 2 },
    task_counts: { executing: 3 },
    held_threads: { "key-1": 4 },
  };
  assertEquals(metrics(known), { bandwidth: BANDWIDTH, ...known });
  assertEquals(metrics({ cpu: "5", memory: NaN, task_counts: { a: "b", c: 1 }, held_threads: 7 }), {
    bandwidth: BANDWIDTH,
    task_counts: { c: 1 },
  });
});

Deno.test("metricsOf leaves out each known metric that has another type", () => {
  const numbers = ["memory", "managed_bytes", "time", "cpu"];
  const maps = ["digests_total_since_heartbeat", "task_counts", "held_threads", "transfer", "host_net_io"];
  for (const name of numbers) {
    assertEquals(metrics({ [name]: 5 }), { bandwidth: BANDWIDTH, [name]: 5 });
    for (const odd of ["5", Infinity]) assertEquals(metrics({ [name]: odd }), { bandwidth: BANDWIDTH });
  }
  for (const name of [...maps, "host_disk_io", "spilled_bytes"]) {
    const value = { memory: 1, disk: 2 };
    assertEquals(metrics({ [name]: value }), { bandwidth: BANDWIDTH, [name]: value });
    assertEquals(metrics({ [name]: 5 }), { bandwidth: BANDWIDTH });
  }
});

Deno.test("numbersOf and stringsOf keep at most 4096 characters; a number counts as eight", () => {
  const numbers = Object.fromEntries(
    Array.from({ length: 300 }, (_, i) => [`number${100 + i}`.slice(-8), i]),
  );
  assertEquals(Object.keys(numbersOf(numbers)).length, 4096 / 16);
  const text = "x".repeat(4095);
  assertEquals(stringsOf({ a: text }), { a: text });
  assertEquals(stringsOf({ a: `${text}x`, b: "y" }), { b: "y" });
  assertEquals(numbersOf(JSON.parse('{"__proto__": 1, "a": 2}')), { a: 2 });
});

Deno.test("metricsOf drops nested values, and limits unknown metrics", () => {
  const deep = nested(500);
  const odd = { ...BANDWIDTH, workers: deep, total: deep };
  const kept = metrics({
    bandwidth: odd,
    cpu: deep,
    task_counts: deep,
    own: deep,
    fds: 9,
    os: "linux",
    up: true,
  });
  assertEquals(kept, {
    bandwidth: { workers: {}, types: {} },
    task_counts: {},
    fds: 9,
    os: "linux",
    up: true,
  });
  const names = Array.from({ length: 100_000 }, (_, i) => `metric-${i}`);
  const many = metrics(Object.fromEntries(names.map((name) => [name, "x".repeat(100)])));
  assert(JSON.stringify(many).length < 5000);
  assertEquals(metrics({ long: "x".repeat(5000), short: "y" }), { bandwidth: BANDWIDTH, short: "y" });
});

Deno.test("metricsOf rejects malformed metrics", () => {
  for (const value of [undefined, 5, [1], {}, { bandwidth: 5 }]) {
    assertThrows(() => metricsOf({ op: "x", metrics: value }), MessageError, "metrics");
  }
});

Deno.test("numbersOf and stringsOf omit other types, and treat a non-map as empty", () => {
  const mixed = { a: 1, b: "x", c: null, d: [1], e: Infinity, f: { g: 1 } };
  assertEquals(numbersOf(mixed), { a: 1 });
  assertEquals(stringsOf(mixed), { b: "x", c: null });
  assertEquals([numbersOf(5), stringsOf(new Map([["a", "b"]]))], [{}, {}]);
});

Deno.test("Registrations limit the size of a peer's description, and reject overlong names", () => {
  const long = "x".repeat(NAME_MAX + 1);
  const junk = Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`k${i}`, nested(50)]));
  const client = SCHEDULER_OPERATIONS["register-client"];
  const versions = { host: junk, packages: { ...junk, python: "3.11" }, more: junk };
  assertEquals(client.request({ op: "register-client", client: "c", versions, x: junk }), {
    op: "register-client",
    client: "c",
    versions: { host: {}, packages: { python: "3.11" } },
    reply: false,
  } as never);
  assertThrows(
    () => client.request({ op: "register-client", client: long }),
    MessageError,
    '"client" must be a name',
  );

  const worker = SCHEDULER_OPERATIONS["register-worker"];
  const registration = {
    op: "register-worker",
    address: "tcp://h:1",
    name: "w",
    status: "init",
    nthreads: 1,
    now: 0,
    resources: junk,
    metrics: { bandwidth: BANDWIDTH, junk },
    extra: junk,
    services: junk,
    versions,
    local_directory: long,
    server_id: long,
    stimulus_id: long,
    nanny: long,
  };
  const parsed = worker.request(registration);
  assert(depthOf(parsed) <= 4 && JSON.stringify(parsed).length < 1000, JSON.stringify(parsed));
  for (const field of ["address", "name"]) {
    assertThrows(
      () => worker.request({ ...registration, [field]: long }),
      MessageError,
      `"${field}" must be`,
    );
  }
});
