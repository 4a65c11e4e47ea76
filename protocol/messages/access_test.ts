// What `tests/interop/rights.ts` leaves out: the scheduler's certificate, sandboxes and the workers' streams.
import { assertEquals } from "@std/assert";
import { CLIENT_STREAM } from "./streams/client_to_scheduler.ts";
import { CLIENT_REPORTS } from "./streams/scheduler_to_client.ts";
import type { Grant } from "./types/access_grant.ts";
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

Deno.test("SCHEDULER_OPERATIONS and CLIENT_STREAM give a scheduler's certificate no rights", () => {
  const open = Object.entries({ ...lettersOf(SCHEDULER_OPERATIONS), ...lettersOf(CLIENT_STREAM) })
    .filter(([, letters]) => letters.includes("s"));
  assertEquals(open.map(([op]) => op), ["close", "echo"]);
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
