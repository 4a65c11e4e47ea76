import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { loadVectors } from "../../../tests/support/protocol/vectors.ts";
import { CLIENT_STREAM } from "../streams/client_to_scheduler.ts";
import { CLIENT_REPORTS } from "../streams/scheduler_to_client.ts";
import { isString, listOf, mapOf, MessageError, type RawMessage } from "./field_validators.ts";
import {
  ADMINISTER,
  expecting,
  isKeepAlive,
  isUnimplemented,
  KEEP_ALIVE,
  mayUse,
  named,
  nothing,
  OBSERVE,
  type Operation,
  type OperationTable,
  plain,
  STREAM_END,
  streamParser,
  type StreamTable,
  SUBMIT,
  unchecked,
  unimplemented,
  untyped,
} from "./operation_table.ts";
import { NANNY_OPERATIONS } from "../requests/nanny_operations.ts";
import { SCHEDULER_OPERATIONS } from "../requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../requests/worker_operations.ts";
import { WORKER_COMMANDS } from "../streams/scheduler_to_worker.ts";
import { WORKER_STREAM } from "../streams/worker_to_scheduler.ts";

const REQUESTS: Readonly<Record<string, OperationTable>> = {
  SCHEDULER_OPERATIONS,
  WORKER_OPERATIONS,
  NANNY_OPERATIONS,
};
const STREAMS: Readonly<Record<string, StreamTable>> = {
  CLIENT_STREAM,
  CLIENT_REPORTS,
  WORKER_STREAM,
  WORKER_COMMANDS,
};
const SIZES = ["small", "question", "large", "counted", "parts", "stream"];

for (const [name, table] of Object.entries(REQUESTS)) {
  Deno.test(`${name}: each row has a name, access, a size and both parsers, or is marked as unimplemented`, () => {
    for (const [op, row] of Object.entries(table)) {
      assertEquals(row.op, op);
      assert(row.access.client !== undefined || (row.access.roles?.length ?? 0) > 0, op);
      if (isUnimplemented(row)) continue;
      assert(SIZES.includes(row.answer), op);
      assertEquals([typeof row.request, typeof row.reply], ["function", "function"], op);
      // The caller of a stream operation expects the stream's first message, not an error reply.
      assertEquals(row.refusal !== undefined, row.answer === "stream", op);
      if (row.isConfirmed !== undefined) assertEquals(row.answer, "counted", op);
      assertEquals(row.isPart !== undefined, row.answer === "parts", op);
    }
  });
}

for (const [name, table] of Object.entries(STREAMS)) {
  Deno.test(`${name}: each row has a name, access and a parser, or is marked as unimplemented; one ends the stream`, () => {
    for (const [op, row] of Object.entries(table)) {
      assertEquals(row.op, op);
      assert(row.access.client !== undefined || (row.access.roles?.length ?? 0) > 0, op);
      if (!isUnimplemented(row)) assertEquals(typeof row.parse, "function", op);
    }
    const end = table[STREAM_END];
    assert(end !== undefined && !isUnimplemented(end));
  });
}

/** Names of the operations whose responses get special treatment, by treatment. */
function treatment(table: OperationTable): Readonly<Record<string, readonly string[]>> {
  const rows = Object.values(table).filter((row): row is Operation => !isUnimplemented(row));
  const those = (isOne: (row: Operation) => boolean) => rows.filter(isOne).map(({ op }) => op).toSorted();
  return {
    question: those(({ answer }) => answer === "question"),
    large: those(({ answer }) => answer === "large"),
    counted: those(({ answer }) => answer === "counted"),
    parts: those(({ answer }) => answer === "parts"),
    stream: those(({ answer }) => answer === "stream"),
    closesConnection: those(({ closesConnection }) => closesConnection === true),
    hasMinRate: those(({ hasMinRate }) => hasMinRate === true),
    mayWait: those(({ mayWait }) => mayWait === true),
  };
}

Deno.test("SCHEDULER_OPERATIONS: responses are small and prompt, except these", () => {
  assertEquals(treatment(SCHEDULER_OPERATIONS), {
    question: [
      "dashboard",
      "dump_state",
      "events",
      "explain",
      "get_job",
      "get_job_output",
      "get_metadata",
      "get_runspec",
      "get_story",
      "get_task_prefix_states",
      "get_task_status",
      "get_task_stream",
      "get_trust",
      "has_what",
      "identity",
      "links",
      "list_jobs",
      "list_tokens",
      "nbytes",
      "ncores",
      "ncores_running",
      "performance",
      "processing",
      "publish_get",
      "publish_list",
      "similar_keys",
      "unfinished_tasks",
      "wanted_by_others",
      "who_has",
      "worker_settings",
    ],
    large: ["call_stack", "gather", "profile", "versions"],
    counted: ["get_data"],
    parts: ["actor_execute"],
    stream: [
      "connection_stream",
      "feed",
      "open_tunnel",
      "register-client",
      "register-worker",
      "register_nanny",
      "relay",
      "subscribe_worker_status",
    ],
    closesConnection: ["close"],
    hasMinRate: [],
    mayWait: [
      "actor_execute",
      "broadcast",
      "cancel_job",
      "dashboard",
      "event_wait",
      "explain_failure",
      "feed",
      "get_call",
      "get_job_output",
      "join_cluster",
      "list_files",
      "multi_lock_acquire",
      "profile_tasks",
      "proxy",
      "publish_delete",
      "publish_put",
      "publish_wait_flush",
      "queue_get",
      "queue_put",
      "rebalance",
      "renew_certificate",
      "replicate",
      "report_exit",
      "restart",
      "restart_workers",
      "scatter",
      "semaphore_acquire",
      "shuffle_barrier",
      "subscribe_worker_status",
      "variable_get",
      "variable_set",
      "wait_for_workers",
    ],
  });
});

Deno.test("WORKER_OPERATIONS: responses are small and prompt, except these", () => {
  assertEquals(treatment(WORKER_OPERATIONS), {
    question: ["call_stack", "get_monitor_info", "identity", "keys", "links", "profile"],
    large: [],
    counted: ["get_data"],
    parts: ["actor_execute"],
    stream: [],
    closesConnection: ["close"],
    hasMinRate: ["get_data", "update_data"],
    mayWait: [
      "actor_execute",
      "benchmark_disk",
      "benchmark_memory",
      "benchmark_network",
      "gather",
      "list_files",
      "plugin-add",
      "plugin-remove",
      "run",
      "sample_tasks",
    ],
  });
});

Deno.test("NANNY_OPERATIONS: responses are small; those that wait for a worker may be slow", () => {
  assertEquals(treatment(NANNY_OPERATIONS), {
    question: ["identity", "links"],
    large: [],
    counted: [],
    parts: [],
    stream: [],
    closesConnection: ["close"],
    hasMinRate: [],
    mayWait: ["instantiate", "kill", "plugin_add", "plugin_remove", "restart"],
  });
});

Deno.test("isKeepAlive distinguishes keep-alive messages from responses", () => {
  assertEquals(isKeepAlive(KEEP_ALIVE), true);
  for (const answer of [null, "keep-alive", {}, { op: "close" }, [KEEP_ALIVE]]) {
    assertEquals(isKeepAlive(answer), false);
  }
});

/** The tables that correspond to the handlers of Dask's roles, by kind. */
const DASK: readonly (readonly [role: string, kind: string, tables: readonly object[]])[] = [
  ["scheduler", "rpc", [SCHEDULER_OPERATIONS]],
  ["worker", "rpc", [WORKER_OPERATIONS]],
  ["scheduler", "stream", [CLIENT_STREAM, WORKER_STREAM]],
  ["worker", "stream", [WORKER_COMMANDS]],
  ["client", "stream", [CLIENT_REPORTS]],
];

for (const [role, kind, tables] of DASK) {
  Deno.test(`Tables have a row for every operation that Dask's ${role} handles: ${kind}`, () => {
    const ops = loadVectors("ops").filter((one) => one["role"] === role && one["kind"] === kind);
    assert(ops.length > 0);
    const missing = ops.filter(({ op }) => !tables.some((table) => Object.hasOwn(table, String(op))));
    assertEquals(missing.map(({ op }) => op), []);
    const known = new Set(ops.map(({ op }) => op));
    for (const row of tables.flatMap((table) => Object.values(table) as OperationTable[string][])) {
      // Rows that only refuse a request meant for another role don't exist in Dask's role.
      if (isUnimplemented(row) && row.refusal === undefined) {
        assert(known.has(row.op), `${row.op} is not Dask's`);
      }
    }
  });
}

Deno.test("named copies each row's key into its op", () => {
  const table = named({ a: { access: OBSERVE, parse: unchecked }, ...unimplemented(["b", "c"]) });
  assertEquals([table.a.op, table.b.op, table.c.op], ["a", "b", "c"]);
  assertEquals([table.a, table.b].map((row) => isUnimplemented(row)), [false, true]);
});

Deno.test("mayUse compares a client's level, and a role's name", () => {
  const watcher = { role: "client", access: "observe" } as const;
  assertEquals([mayUse(OBSERVE, watcher), mayUse(SUBMIT, watcher)], [true, false]);
  const worker = { role: "worker", access: "administer" } as const;
  assertEquals([mayUse(OBSERVE, worker), mayUse({ roles: ["worker"] }, worker)], [false, true]);
  assertEquals(mayUse({ roles: ["worker"] }, watcher), false);
});

Deno.test("streamParser dispatches by operation, and passes unknown ones to its callback", () => {
  const rows = named({
    known: { access: OBSERVE, parse: ({ x }: RawMessage) => ({ x }) },
    ...unimplemented(["missing"]),
  });
  const parse = streamParser(rows, (op) => op);
  assertEquals(parse({ op: "known", x: 1, y: 2 }), { x: 1 });
  for (const op of ["missing", "other", "toString"]) assertEquals(parse({ op }), op);
  assertEquals([parse({}), parse({ op: 5 })], ["undefined", "5"]);
});

Deno.test("Parsers of replies say what was expected", () => {
  const parse = expecting("a list of texts", listOf(isString));
  const reply = ["a"];
  assertStrictEquals(parse(reply), reply);
  for (const wrong of [null, "a", [1], { 0: "a" }]) {
    assertThrows(() => parse(wrong), MessageError, "the reply must be a list of texts");
  }
  assertEquals(nothing(), null);
});

Deno.test("mapOf checks all values of a decoded map", () => {
  const isTexts = mapOf(isString);
  assertEquals([{}, { a: "x" }, Object.create(null)].map(isTexts), [true, true, true]);
  const wrong = [null, [], new Map([["a", "x"]]), { a: "x", b: 1 }, "text"];
  assertEquals(wrong.map(isTexts), wrong.map(() => false));
});

Deno.test("plain and untyped read any request", () => {
  assertEquals(plain("ping")(), { op: "ping" });
  const row = untyped("anything");
  const message = { op: "anything", x: 1 };
  assertStrictEquals(row.request(message), message);
  assertStrictEquals(row.reply(message), message);
  assertEquals([row.op, row.access, row.answer], ["anything", ADMINISTER, "small"]);
});
