import { assert, assertEquals, assertInstanceOf, assertMatch } from "@std/assert";
import { DistributedError, readOnly, registerErrorClass, TaskError } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { fail, failTwice } from "../support/fixtures/failing.js";

class OutOfStock extends Error {}

/** Throws, after some lines that the compiler drops or moves. */
const failing = (rows: { readonly id: number }[]): number => {
  type Row = { readonly id: number };

  const first = rows[0] as Row;
  if (first.id > 0) throw new RangeError(`row ${first.id}`);
  return 0;
};

/** Functions that throw what `instanceof` should recognise, with the class. */
const CLASSES: readonly (readonly [throws: () => unknown, errorClass: unknown])[] = [
  [() => Deno.readTextFileSync("/no/such/file"), Deno.errors.NotFound],
  [() => {
    throw new DOMException("gave up", "AbortError");
  }, DOMException],
  [() => structuredClone(() => 1), DOMException],
  [() => Promise.any([Promise.reject(new TypeError("one"))]), AggregateError],
  [() => new Array(-1), RangeError],
  [() => new WebAssembly.Module(new Uint8Array(3)), WebAssembly.CompileError],
  [() => {
    class OutOfStock extends Error {}
    throw new OutOfStock("tea");
  }, OutOfStock],
];

Deno.test("A task's error is an instance of the remote error's class, if the client has that class", async () => {
  registerErrorClass(OutOfStock);
  await using cluster = await startCluster({ nWorkers: 1 });
  for (const [throws, errorClass] of CLASSES) {
    const error = await cluster.client.submit(throws).exception();
    assertInstanceOf(error, errorClass as typeof Error);
    assertInstanceOf(error, TaskError);
    assertInstanceOf(error, DistributedError);
  }
});

Deno.test("A task's error keeps its code, own fields, causes and errors, and any thrown value is readable", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const error = await client.submit(() => {
    const cause = Object.assign(new TypeError("inner"), { code: "EINNER" });
    throw Object.assign(new AggregateError([new RangeError("a"), "b"], "outer", { cause }), {
      code: 7,
      seen: new Map([["x", 1n]]),
      inner: new Deno.errors.NotFound("inside", { cause: { status: 404 } }),
      callback: () => 1, // can't be sent, and is left out
    });
  }).exception() as AggregateError & { code: number; seen: Map<string, bigint>; cause: { code: string } };
  assertEquals([error.code, error.seen, error.cause.code], [7, new Map([["x", 1n]]), "EINNER"]);
  assertInstanceOf(error.errors[0], RangeError);
  assertEquals(error.errors[1], "b");
  assert(!("callback" in error));
  const { inner } = error as unknown as { inner: Error };
  assertInstanceOf(inner, Deno.errors.NotFound);
  assertEquals(inner.cause, { status: 404 });
  assertMatch(
    inner.stack ?? "",
    new RegExp(`^NotFound: inside\\n    at lambda \\(${import.meta.url}:\\d+:\\d+\\)$`),
  );
  const missing = await client.submit(async () => (await import("node:fs")).readFileSync("/no/such"))
    .exception();
  assert(missing instanceof TaskError);
  const { code, path } = missing.remoteFields;
  assertEquals<unknown>([missing.code, code, path, missing.path], ["ENOENT", "ENOENT", "/no/such", path]);
  const thrown: readonly (readonly [() => unknown, string])[] = [
    [() => Promise.reject({ code: 5 }), '{"code":5}'],
    [() => Promise.reject("text"), "text"],
    [() => Promise.reject(undefined), "undefined"],
    [() => Promise.reject(Symbol("s")), "Symbol(s)"],
    [() => Promise.reject(Object.create(null)), "a thrown object"],
  ];
  for (const [throws, message] of thrown) {
    assertEquals((await client.submit(throws).exception())?.message, message);
  }
});

Deno.test("A task's error names the task that raised it, its worker, and the dependency path to the requested task", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const root = client.with({ retries: 2 }).submit(() => JSON.parse("{"));
  const middle = client.submit((x: unknown) => x, root);
  const last = client.submit((x: unknown, y: number) => [x, y], middle, 1);
  const error = await last.exception();
  assert(error instanceof TaskError && error instanceof SyntaxError);
  assertEquals(error.remoteTask.path, [root.key, middle.key, last.key]);
  assertEquals([error.key, error.path], [root.key, [root.key, middle.key, last.key]]);
  assertEquals([error.worker, error.attempt], [Object.keys(await client.nthreads())[0], 3]);
});

Deno.test("A task's error keeps its own key, path, worker and attempt fields; remoteTask holds those of the task", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const own = { key: "user", path: "/file", worker: null, attempt: 0 };
  const root = client.submit((fields: object) => Promise.reject(Object.assign(new Error("m"), fields)), own);
  const last = client.submit((x: unknown) => x, root);
  const error = await last.exception();
  assert(error instanceof TaskError);
  const { key, path, worker, attempt } = error;
  assertEquals<unknown>({ key, path, worker, attempt }, own);
  assertEquals<unknown>(error.remoteTask, {
    key: root.key,
    path: [root.key, last.key],
    worker: cluster.workers[0]?.address,
    attempt: 1,
  });
});

Deno.test("A task's stack trace has the source lines of user code, and no frames of this package", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const frames = async (fn: (...args: never[]) => unknown, ...args: never[]) => {
    const future = client.submit(fn, ...args as never);
    const lines = ((await future.exception())?.stack ?? "").split("\n    at ").slice(1);
    assertEquals(lines.pop(), `task "${future.key}"`); // what Deno prints if nobody catches it
    return lines;
  };
  const here = import.meta.url;
  assertEquals(await frames(failing, [{ id: 3 }] as never), [`failing (${here}:14:27)`]);
  const js = new URL("../support/fixtures/failing.js", here).href;
  assertEquals(await frames(fail), [`fail (${js}:5:9)`]);
  const unreadable = () => ({
    get text() {
      throw new Error("no");
    },
  });
  assertEquals((await frames(unreadable)).length, 1, "the getter alone, not what reads it");
  assertEquals(await frames(() => Deno.exit(1)), []);
  assertEquals(
    await frames(() => () => 1),
    [],
    "a function can't be sent, and no frame of the program is to blame",
  );
  assertMatch((await frames(readOnly(() => BigInt("read only")))).join(), /lambda \(file:\S+_test\.ts:\d+/);
  // Its text stands in two places: no line is better than a wrong one.
  const [unsure = ""] = await frames(failTwice);
  assertMatch(
    unsure,
    /^failTwice \(line 2 of the function as it was sent; first submitted at file:.*task_errors_test/,
  );
  // Of the same functions, the call could be any of theirs.
  const failures = [
    client.submit((x: number) => JSON.parse(`{${x}`), 1),
    client.submit((x: number) => JSON.parse(`{${x}`), 2),
  ];
  const { stack = "" } = await failures[1]?.exception() ?? {};
  assertMatch(stack, /sent; first submitted at \S+_test\.ts:(\d+):\d+ or \S+_test\.ts:(?!\1)\d+:\d+\)$/m);
});

Deno.test("A task's stack trace gives no line if two modules submit the same function source", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const twinA = await import("../support/fixtures/twin_a.js");
  const twinB = await import("../support/fixtures/twin_b.js");
  const stackOf = async ({ job }: typeof twinA, row: object): Promise<string> =>
    (await job(cluster.client, row).exception()).stack;
  assertMatch(await stackOf(twinA, { first: 1 }), /at lambda \(file:.*twin_a\.js:2:\d+\)/);
  assertMatch(await stackOf(twinB, { second: 1 }), /line 1 of the function as it was sent.*twin_b\.js:4:/);
});

Deno.test("An error that a task returns, instead of throwing it, has no frame of this package", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const settled = await cluster.client.submit(() => Promise.allSettled([Promise.reject(new Error("no"))]))
    .result();
  const [{ reason }] = settled as unknown as [{ reason: Error }];
  assertMatch(reason.stack ?? "", /^Error: no\n +at .*task:lambda/);
  assert(!reason.stack?.includes("worker/executor"), reason.stack);
});
