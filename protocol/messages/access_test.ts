// Restates who may use the most important operations. A test below checks that no operation is left out.
import { assertEquals } from "@std/assert";
import { CLIENT_STREAM } from "./streams/client_to_scheduler.ts";
import { CLIENT_REPORTS } from "./streams/scheduler_to_client.ts";
import type { Grant } from "./types/access_grant.ts";
import { COORDINATION } from "./requests/coordination.ts";
import {
  ADMINISTER,
  isUnimplemented,
  mayUse,
  type OperationTable,
  type StreamTable,
} from "./types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "./requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "./requests/worker_operations.ts";
import { NANNY_OPERATIONS } from "./requests/nanny_operations.ts";
import { WORKER_COMMANDS } from "./streams/scheduler_to_worker.ts";
import { WORKER_STREAM } from "./streams/worker_to_scheduler.ts";

/** Permitted peers, one letter each: `O`bserve, `S`ubmit, `A`dminister, `w`orker, `s`cheduler, `t`oken. */
const PEERS: readonly (readonly [letter: string, grant: Grant])[] = [
  ["O", { role: "client", access: "observe" }],
  ["S", { role: "client", access: "submit" }],
  ["A", { role: "client", access: "administer" }],
  ["w", { role: "worker", access: "submit" }],
  ["s", { role: "scheduler", access: "submit" }],
  ["t", { role: "join", access: "observe" }],
];

/** Returns who may use each operation of a table. */
function lettersOf(table: OperationTable | StreamTable): Record<string, string> {
  const rows = Object.values(table).filter((row) => !isUnimplemented(row));
  return Object.fromEntries(rows.map(({ op, access }) => {
    const may = PEERS.filter(([, grant]) => mayUse(access, grant));
    return [op, may.map(([letter]) => letter).join("")];
  }));
}

/**
 * Coordination requests are for clients that may submit tasks. Python tasks use semaphores through their
 * worker, and everything else through their own client. Nannies log events.
 */
const COORDINATION_FOR = {
  SAw: Object.keys(COORDINATION).filter((op) => op.startsWith("semaphore_") || op === "log_event"),
  SA: Object.keys(COORDINATION).filter((op) =>
    !/^(?:semaphore_|log_|events|amm_|ncores|nbytes|get_task|get_story|explain|similar_keys|unfinished_|wanted_by|performance|check_idle|workers_|adaptive|set_resources|shuffle_)/
      .test(op)
  ),
  OSA: [
    "events",
    "ncores_running",
    "nbytes",
    "get_task_status",
    "get_story",
    "performance",
    "explain",
    "similar_keys",
    "check_idle",
    "workers_to_close",
    "adaptive_target",
    "unfinished_tasks",
    "wanted_by_others",
    "get_task_stream",
    "get_task_stream_index",
  ],
  A: ["amm_handler"],
  w: ["set_resources", "shuffle_get", "shuffle_get_or_create", "shuffle_restrict_task", "shuffle_barrier"],
};

Deno.test("SCHEDULER_OPERATIONS grants each operation to the intended peers", () => {
  const coordinate = Object.keys(COORDINATION);
  const letters = lettersOf(SCHEDULER_OPERATIONS);
  const others = Object.entries(letters).filter(([op]) => !coordinate.includes(op));
  assertEquals<unknown>(Object.groupBy(coordinate, (op) => letters[op] ?? ""), COORDINATION_FOR);
  assertEquals<unknown>(Object.fromEntries(others), {
    "client_pulse": "OSA",
    "add_keys": "w",
    "connection_stream": "A",
    "dump_state": "A",
    "echo": "OSAws",
    "feed": "OSA",
    "performance_report": "A",
    "run_function": "A",
    "subscribe_worker_status": "OSA",
    "benchmark_hardware": "A",
    "profile_tasks": "SA",
    "broadcast": "A",
    "call_stack": "OSA",
    "dump_cluster_state_to_url": "A",
    "get_cluster_state": "A",
    "get_logs": "A",
    "logs": "A",
    "profile": "OSA",
    "proxy": "A",
    "list_files": "SA",
    "submit_job": "SA",
    "join_cluster": "t",
    "renew_certificate": "w",
    "get_trust": "w",
    "list_tokens": "A",
    "revoke": "A",
    "register_nanny_plugin": "A",
    "register_scheduler_plugin": "A",
    "register_worker_plugin": "A",
    "restart_workers": "A",
    "unregister_nanny_plugin": "A",
    "unregister_scheduler_plugin": "A",
    "unregister_worker_plugin": "A",
    "versions": "OSA",
    "worker_logs": "A",
    "close": "OSAws",
    "actor_execute": "SA",
    "gather": "SA",
    "get_data": "w",
    "dashboard": "OSA",
    "get_task_prefix_states": "OSA",
    "list_jobs": "OSA",
    "get_job": "OSA",
    "get_job_output": "SA",
    "get_call": "SA",
    "explain_failure": "SA",
    "cancel_job": "SA",
    "report_exit": "SA",
    "has_what": "OSA",
    "heartbeat_worker": "w",
    "identity": "OSAw",
    "links": "OSA",
    "ncores": "OSA",
    "open_tunnel": "w",
    "outer_hosts": "w",
    "relay": "SAw",
    "processing": "OSA",
    "register-client": "OSA",
    "register-worker": "w",
    "retire_workers": "Aw",
    "retry": "SA",
    "scatter": "SA",
    "terminate": "A",
    "register_nanny": "w",
    "restart": "A",
    "unregister": "w",
    "update_data": "SA",
    "wait_for_workers": "OSA",
    "who_has": "OSAw",
  });
});

Deno.test("WORKER_OPERATIONS grants each operation to the intended peers", () => {
  assertEquals(lettersOf(WORKER_OPERATIONS), {
    "benchmark_disk": "As",
    "sample_tasks": "SAs",
    "benchmark_memory": "As",
    "benchmark_network": "As",
    "call_stack": "OSAs",
    "close": "OSAws",
    "echo": "OSAws",
    "free_keys": "s",
    "gather": "s",
    "get_data": "SAws",
    "get_logs": "As",
    "get_monitor_info": "OSAs",
    "identity": "OSAws",
    "keys": "OSA",
    "links": "OSA",
    "ping": "OSAws",
    "plugin-add": "As",
    "plugin-remove": "As",
    "profile": "OSAs",
    "run": "As",
    "list_files": "SAs",
    "check_job": "s",
    "start_job": "s",
    "actor_execute": "SAs",
    "terminate": "As",
    "update_data": "SAs",
    "versions": "OSAs",
  });
});

Deno.test("NANNY_OPERATIONS lets administrators and the scheduler replace a worker", () => {
  assertEquals(lettersOf(NANNY_OPERATIONS), {
    "close": "OSAws",
    "close_gracefully": "As",
    "echo": "OSAws",
    "get_logs": "As",
    "identity": "OSAws",
    "instantiate": "As",
    "kill": "As",
    "links": "OSA",
    "plugin_add": "As",
    "plugin_remove": "As",
    "restart": "As",
    "terminate": "As",
  });
});

Deno.test("The tables close the operations that run code outside of tasks to sandboxes", () => {
  const closed = (table: OperationTable) =>
    Object.values(table).filter(({ access }) => access.leavesSandbox).map(({ op }) => op).toSorted();
  assertEquals([SCHEDULER_OPERATIONS, WORKER_OPERATIONS, NANNY_OPERATIONS].map(closed), [
    [
      "broadcast",
      "proxy",
      "register_nanny_plugin",
      "register_scheduler_plugin",
      "register_worker_plugin",
      "submit_job",
    ],
    ["check_job", "list_files", "plugin-add", "run", "start_job"],
    ["plugin_add"],
  ]);
});

Deno.test("CLIENT_STREAM lets observers listen only", () => {
  assertEquals(lettersOf(CLIENT_STREAM), {
    "cancel-keys": "SA",
    "client-desires-keys": "SA",
    "client-needs-keys": "SA",
    "reads-checked": "SA",
    "positions-located": "SA",
    "client-releases-functions": "SA",
    "client-releases-keys": "SA",
    "exit-code": "OSA",
    "close-client": "OSA",
    "close-stream": "OSA",
    "heartbeat-client": "OSA",
    "report-key": "SA",
    "publish_flush_batched_send": "SA",
    "queue-future-release": "SA",
    "queue-get-ended": "SA",
    "queue_release": "SA",
    "subscribe-topic": "OSA",
    "unsubscribe-topic": "OSA",
    "update-data": "SA",
    "update-graph": "SA",
    "variable-future-received-confirm": "SA",
    "variable-get-ended": "SA",
    "variable_delete": "SA",
  });
});

Deno.test("Only workers may send WORKER_STREAM messages, and only the scheduler the reverse streams", () => {
  assertEquals(new Set(Object.values(lettersOf(WORKER_STREAM))), new Set(["w"]));
  for (const table of [CLIENT_REPORTS, WORKER_COMMANDS]) {
    assertEquals(new Set(Object.values(lettersOf(table))), new Set(["s"]));
  }
});

Deno.test("mayUse restricts unimplemented operations to administrators", () => {
  for (const table of [SCHEDULER_OPERATIONS, WORKER_OPERATIONS, CLIENT_STREAM, WORKER_STREAM]) {
    for (const row of Object.values<OperationTable[string] | StreamTable[string]>(table)) {
      if (isUnimplemented(row)) assertEquals(row.access, ADMINISTER, row.op);
    }
  }
  const may = PEERS.filter(([, grant]) => mayUse(ADMINISTER, grant));
  assertEquals(may.map(([letter]) => letter).join(""), "A");
});
