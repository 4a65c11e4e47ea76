import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import {
  CLIENT_STREAM,
  clientStreamParts,
  parseClientStreamMessage,
  type UpdateGraph,
} from "../streams/client_to_scheduler.ts";
import { CLIENT_REPORTS, clientReportParts } from "../streams/scheduler_to_client.ts";
import type { RawMessage } from "./field_validators.ts";
import type { StreamOperation } from "./operation_table.ts";
import { PART_SIZE, type Parts } from "./message_splitting.ts";
import { WORKER_COMMANDS, workerCommandParts } from "../streams/scheduler_to_worker.ts";
import { WORKER_STREAM, workerStreamParts } from "../streams/worker_to_scheduler.ts";

const seed = 20261218;
const ARGS = new Uint8Array(1);

function all(parts: Parts | undefined): RawMessage[] {
  return [...parts ?? []].filter((part) => part !== undefined);
}

function names(count: number, prefix = "k"): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

function graph(groups: readonly unknown[], functions: readonly unknown[] = []): RawMessage {
  return { op: "update-graph", groups, functions, annotations: { retries: 1 }, fifo_timeout: 0.1 };
}

/** Keys of tasks in the order in which parts have them. */
function keysIn(parts: readonly RawMessage[]): string[] {
  return parts.flatMap((part) => {
    const { groups } = parseClientStreamMessage(part) as UpdateGraph;
    return groups.flatMap(({ tasks }) => tasks.map(([key]): string => key));
  });
}

type CutOf = (message: RawMessage) => Parts | undefined;

/** Messages that can be large, with the fields that grow. */
const CUT: readonly (readonly [cut: CutOf, op: string, fields: readonly string[], areMaps: boolean])[] = [
  [clientStreamParts, "client-releases-functions", ["functions"], false],
  [clientStreamParts, "client-releases-keys", ["keys"], false],
  [clientStreamParts, "client-desires-keys", ["keys"], false],
  [clientStreamParts, "client-needs-keys", ["keys"], false],
  [clientStreamParts, "reads-checked", ["keys"], false],
  [clientStreamParts, "cancel-keys", ["keys"], false],
  [clientStreamParts, "update-data", ["who_has", "nbytes"], true],
  [clientReportParts, "cancelled-keys", ["keys"], false],
  [clientReportParts, "check-reads", ["keys"], false],
  [clientReportParts, "still-wanted", ["keys"], false],
  [workerStreamParts, "add-keys", ["keys"], false],
  [workerStreamParts, "check-data", ["keys"], false],
  [workerStreamParts, "request-refresh-who-has", ["keys"], false],
  [workerCommandParts, "free-keys", ["keys"], false],
  [workerCommandParts, "recall-tasks", ["keys"], false],
  [workerCommandParts, "remove-replicas", ["keys"], false],
  [workerCommandParts, "free-functions", ["functions"], false],
  [workerCommandParts, "acquire-replicas", ["who_has", "nbytes"], true],
  [workerCommandParts, "refresh-who-has", ["who_has"], true],
  [workerCommandParts, "keep-results", ["results"], false],
  [workerCommandParts, "register-functions", ["functions"], false],
];

/** Returns a message whose fields have `count` entries each. */
function messageOf([, op, fields, areMaps]: typeof CUT[number], count: number): RawMessage {
  const items = names(count);
  const value = areMaps ? Object.fromEntries(items.map((name, i) => [name, i])) : items;
  return { op, more: 1, ...Object.fromEntries(fields.map((field) => [field, value])) };
}

for (const row of CUT) {
  const [cut, op, fields, areMaps] = row;
  Deno.test(`${op} is split into parts with the same meaning`, () => {
    const whole = messageOf(row, 2 * PART_SIZE + 1);
    const parts = all(cut(whole));
    for (const field of fields) {
      const values = parts.map((part) => part[field] as object);
      assertEquals(values.map((value) => Object.keys(value).length), [PART_SIZE, PART_SIZE, 1]);
      assertEquals(areMaps ? Object.assign({}, ...values) : values.flat(), whole[field]);
    }
    const rest = parts.map((part) => Object.entries(part).filter(([name]) => !fields.includes(name)));
    assertEquals(rest, parts.map(() => [["op", op], ["more", 1]]));
    assertEquals(cut(messageOf(row, PART_SIZE)), undefined);
    for (const field of fields) assertEquals(cut({ ...whole, [field]: 5 }), undefined);
  });
}

Deno.test("Apart from graphs, the tables split no other messages", () => {
  const rows = [CLIENT_STREAM, CLIENT_REPORTS, WORKER_STREAM, WORKER_COMMANDS].flatMap((table) => {
    return Object.values<Partial<StreamOperation>>(table);
  });
  const cut = rows.filter(({ parts }) => parts !== undefined).map(({ op }) => op);
  assertEquals(cut.toSorted(), [...CUT.map(([, op]) => op), "update-graph"].toSorted());
  assertEquals(clientStreamParts({ op: "heartbeat-client", keys: names(5000) }), undefined);
});

Deno.test("workerStreamParts splits sets, which Python sends", () => {
  const add = (count: number) => workerStreamParts({ op: "add-keys", keys: new Set(names(count)) });
  assertEquals(add(PART_SIZE), undefined);
  assertEquals(all(add(PART_SIZE + 1)).map(({ keys }) => (keys as unknown[]).length), [PART_SIZE, 1]);
});

Deno.test("clientStreamParts numbers only the last part of cancel-keys, but all parts of other messages", () => {
  const numbers = (op: string, rest = {}) => {
    const parts = all(clientStreamParts({ op, keys: names(2 * PART_SIZE + 1), number: 7, ...rest }));
    return parts.map(({ number, more }) => [number, more]);
  };
  assertEquals(numbers("cancel-keys"), [[undefined, undefined], [undefined, undefined], [7, undefined]]);
  assertEquals(numbers("client-desires-keys"), [[7, true], [7, true], [7, undefined]]);
  assertEquals(numbers("client-desires-keys", { more: true }), [[7, true], [7, true], [7, true]]);
});

Deno.test("clientStreamParts splits update-data with arbitrary key names, and with missing sizes", () => {
  const keys = [...names(PART_SIZE), "__proto__", "unknown"];
  const whoHas = Object.fromEntries(keys.map((key) => [key, ["tcp://h:1"]]));
  const nbytes = Object.fromEntries(keys.slice(0, -1).map((key) => [key, 8]));
  const [, last] = all(clientStreamParts({ op: "update-data", client: "c", who_has: whoHas, nbytes }));
  assertEquals(Object.keys(last?.["who_has"] as object), ["__proto__", "unknown"]);
  assertEquals(Object.entries(last?.["nbytes"] as object), [["__proto__", 8]]);
});

Deno.test("clientStreamParts splits graphs with more than PART_SIZE tasks and functions together", () => {
  const cut = (tasks: number, functions: number) => {
    const rows = names(tasks).map((key) => [key, ARGS, []]);
    const bodies = names(functions, "f").map((name) => [name, ARGS]);
    return clientStreamParts(graph([{ function: "f0", tasks: rows }], bodies));
  };
  assertEquals(
    [cut(PART_SIZE - 1, 1), cut(0, PART_SIZE), cut(PART_SIZE, 0)],
    [undefined, undefined, undefined],
  );
  assertEquals([all(cut(PART_SIZE, 1)).length, all(cut(1, PART_SIZE)).length], [2, 2]);
  const bodies = all(cut(0, 2 * PART_SIZE + 1)).map(({ functions }) => (functions as unknown[]).length);
  assertEquals(bodies, [PART_SIZE, PART_SIZE, 1]);
});

Deno.test("clientStreamParts yields after every 10,000 rows that it reads, orders or indexes", () => {
  const pauses = (...references: readonly unknown[]) => {
    const tasks = names(20_001).map((key, i) => [key, ARGS, i === 20_000 ? references : []]);
    const parts = [...clientStreamParts(graph([{ function: "f", tasks }])) ?? []];
    return parts.filter((part) => part === undefined).length;
  };
  assertEquals(
    [pauses(["elsewhere", 0]), pauses([names(20_000).at(-1), 0]), pauses()],
    [2 + 3 + 2, 2 + 3, 2],
    "a task behind its only input needs no search, and without links there is nothing to order",
  );
});

Deno.test("clientStreamParts keeps independent tasks in the order of the message", () => {
  const [some, others] = [names(PART_SIZE - 1, "a"), names(PART_SIZE + 1, "b")];
  const [f, g] = [some, others].map((keys) => keys.map((key) => [key, ARGS, []]));
  const parts = all(clientStreamParts(graph([{ function: "f", tasks: f }, { function: "g", tasks: g }])));
  assertEquals(keysIn(parts), [...some, ...others]);
  const functions = parts.map(({ groups }) =>
    (groups as { function: string }[]).map((group) => group.function)
  );
  assertEquals(functions, [["f", "g"], ["g"]]);
});

Deno.test("A task is ordered directly after the last root task that it depends on", () => {
  const needs = { a: [], b: [], c: [], ab: ["a", "b"], far: ["ab"], odd: ["elsewhere"], cc: ["c", "c"] };
  const tasks = Object.entries(needs).map(([key, keys]) => [key, ARGS, keys.map((needed) => [needed, 0])]);
  const parts = CLIENT_STREAM["update-graph"].parts(graph([{ function: "f", tasks }]), 1);
  assertEquals(keysIn(all(parts)), ["a", "b", "ab", "far", "c", "cc", "odd"]);
});

Deno.test("clientStreamParts splits graphs in the order in which tasks run, functions first", () => {
  const count = 2 * PART_SIZE;
  const load = names(count, "load").map((key) => [key, ARGS, []]);
  const use = names(count, "use").map((key, i) => [key, ARGS, [[`load${i}`, 0]]]);
  const bodies = [["f", ARGS], ["g", ARGS]];
  const message = graph([{ function: "f", tasks: load }, { function: "g", tasks: use }], bodies);
  const parts = all(clientStreamParts(message));
  assertEquals(parts.length, 5);
  assertEquals(parts.map((part) => part["functions"]), [bodies, [], [], [], []]);
  assert(parts.every((part) => JSON.stringify(part["annotations"]) === '{"retries":1}'));
  const [, first, second] = parts;
  assertEquals(
    keysIn([first ?? {}]).toSorted(),
    [...names(PART_SIZE / 2, "load"), ...names(PART_SIZE / 2, "use")].toSorted(),
  );
  assertEquals(keysIn([second ?? {}])[0], `load${PART_SIZE / 2}`);
});

Deno.test("clientStreamParts puts no task before those that it refers to", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(2000), fc.nat(2000)), { minLength: 1500, maxLength: 3000 }),
      (edges) => {
        const tasks = edges.map(([a, b], i) => {
          const references = [a, b].filter((index) => index < i && index % 3 === 0).map((
            index,
          ) => [`k${index}`, 0]);
          return [`k${i}`, ARGS, references];
        });
        const parts = all(clientStreamParts(graph([{ function: "f", tasks }])));
        const ready = new Set<string>();
        for (const part of parts) {
          const { groups } = parseClientStreamMessage(part) as UpdateGraph;
          const rows = groups.flatMap((group) => group.tasks);
          assert(rows.length <= PART_SIZE);
          for (const [key] of rows) ready.add(key);
          for (const [, , references] of rows) assert(references.every(([key]) => ready.has(key)));
        }
        assertEquals(ready.size, edges.length);
      },
    ),
    { seed, numRuns: 20 },
  );
});

Deno.test("clientStreamParts leaves malformed graphs for the parser to reject", () => {
  const rows = names(PART_SIZE + 1);
  const tasks = rows.map((key) => [key, ARGS, []]);
  assertEquals(clientStreamParts({ op: "update-graph", expr_ser: 1, keys: rows }), undefined);
  assertEquals(clientStreamParts(graph([{ function: "f", tasks }, 5])), undefined);
  assertEquals(clientStreamParts(graph([{ function: "f", tasks: "x" }])), undefined);
  assertEquals(clientStreamParts({ ...graph([{ function: "f", tasks }]), functions: 5 }), undefined);
  const odd = all(clientStreamParts(graph([{ function: "f", tasks: rows }])));
  assertEquals(odd.length, 2);
  assertEquals((odd[0]?.["groups"] as { tasks: unknown[] }[])[0]?.tasks[0], []);
});

Deno.test("clientStreamParts puts inputs into the part of the task that takes them", () => {
  const [left, right, sums] = [names(PART_SIZE, "a"), names(PART_SIZE, "b"), names(PART_SIZE, "c")];
  const tasks = [
    ...[...left, ...right].map((key) => [key, ARGS, []]),
    ...sums.map((key, i) => [key, ARGS, [[left[i], 0], [right[i], 1]]]),
  ];
  const parts = all(clientStreamParts(graph([{ function: "f", tasks }])));
  assertEquals(keysIn(parts), sums.flatMap((key, i) => [left[i], right[i], key]));
});
