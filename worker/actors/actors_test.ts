import { assert, assertEquals } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import { systemClock } from "../../internal/async/clock.ts";
import type { ActorReplies, ActorReply } from "../../protocol/messages/requests/actors.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { deserializeInline, deserializeValue, serializeArguments } from "../../protocol/values/serialize.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { Actors } from "./actors.ts";
import type { ExecutionRequest, Executor, StartExecutor } from "../executor/executor.ts";
import { ProcessExecutor } from "../executor/processes/process_executor.ts";
import { ThreadExecutor } from "../executor/threads/thread_executor.ts";

const KEY = "counter" as Key;

function counter() {
  let left: WeakRef<object> | undefined;
  let count = 0;
  return {
    add: () => ++count,
    later: () => Promise.resolve(count).then((before) => count = before + 1),
    slow: () => (Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5), ++count),
    large: () => (count++, new Uint8Array(2 ** 20)),
    leaveGarbage: () => void (left = new WeakRef({})),
    hasGarbage: () => left?.deref() !== undefined,
    fail: () => JSON.parse(""),
    exit: () => Deno.exit(1),
    hang: () => new Promise(() => {}),
    failInTimer: () => new Promise(() => setTimeout(() => JSON.parse(""))),
    garble: () => void (JSON.stringify = () => "?"),
    note: (file: string) => Deno.writeTextFileSync(file, "x", { append: true }),
    blockUntilNoted: (file: string) => {
      while (Deno.statSync(file).size === 0);
    },
    blockAfterwards(file: string) {
      setImmediate(() => this.blockUntilNoted(file));
      return Promise.resolve(++count);
    },
  };
}

/** Creates an actor, and calls it until its thread classifies its calls as short. */
async function startActor(start: StartExecutor = ThreadExecutor.start, ownThreads = 1) {
  const file = await Deno.makeTempFile();
  const made = Promise.withResolvers<unknown>();
  const counts = { handovers: 0 };
  const actors = new Actors({
    clock: systemClock,
    onOutcome: made.resolve,
    onLost: () => {},
    hasResult: () => false,
    onSecede: () => {},
    ownThreads,
    start: async (options) => {
      const executor = await start(options);
      const execute = executor.execute.bind(executor);
      executor.execute = (batch) => (counts.handovers++, execute(batch));
      return executor;
    },
  });
  const args = serializeArguments([]);
  actors.make(
    { key: KEY, runId: 1, functionHash: "f" as FunctionHash, args, references: [], dependencies: [] },
    encodeMsgpack({ kind: "source", name: "counter", source: String(counter) }),
  );
  await made.promise;
  const call = (methods: readonly (string | null)[]) =>
    actors.call(KEY, methods.map((name) => serializeArguments([name, file])), new AbortController().signal);
  await read(call(Array(100).fill(null)));
  const close = () => actors.close().then(() => Deno.remove(file));
  return { actors, call, counts, file, [Symbol.asyncDispose]: close };
}

/** Reads partial replies until it has `count` replies. Returns each one's result, or else its status. */
async function read(parts: AsyncIterator<ActorReplies>, count = Infinity): Promise<unknown[]> {
  const replies: ActorReply[] = [];
  while (replies.length < count) {
    const { done, value } = await parts.next();
    if (done) break;
    replies.push(...value.replies);
  }
  return replies.map((reply) => {
    if (reply.status !== "OK") return reply.status;
    const { result } = reply;
    return result instanceof Uint8Array ? deserializeInline(result) : deserializeValue(result);
  });
}

Deno.test("Actors batches short calls to a thread", async () => {
  await using actor = await startActor();
  const results = await read(actor.call(Array(1000).fill("add")));
  assertEquals(results, Array.from({ length: 1000 }, (_, i) => i + 1));
  assert(actor.counts.handovers < 500, `${actor.counts.handovers} handovers`);
});

Deno.test("Actors triggers garbage collection in its threads", async () => {
  await using actor = await startActor();
  await read(actor.call(["leaveGarbage"]));
  let tries = 0;
  do {
    assert(tries++ < 20);
    actor.actors.collectGarbage(true);
  } while ((await read(actor.call(["hasGarbage"])))[0]);
});

Deno.test("Actors inlines small results in the reply", async () => {
  await using actor = await startActor();
  assertEquals<unknown>(await Array.fromAsync(actor.call(["add"])), [
    { replies: [{ status: "OK", result: Uint8Array.of(1) }], hasMore: false },
  ]);
});

Deno.test("Actors answers each call that ran, even if its outcome is unreadable", async () => {
  await using actor = await startActor();
  await read(actor.call(["note"]));
  const replies = await read(actor.call(["garble", "note", "note", "note"]));
  assertEquals(replies.at(-1), "lost");
  assert(replies.length >= (await Deno.stat(actor.file)).size);
});

/** A fake executor whose outcomes the test triggers. */
function silentExecutor({ onOutcomes, onSecede }: Parameters<StartExecutor>[0]) {
  const [keys, functions] = [[] as Key[], new Set<FunctionHash>()];
  return {
    keys,
    functions,
    onSecede,
    execute: (batch: readonly ExecutionRequest[]) => void keys.push(...batch.map(({ key }) => key)),
    answer: (kind = "withdrawn") =>
      onOutcomes(keys.splice(0).map((key) => ({ kind: kind as "withdrawn", key, runId: 1 }))),
    addFunction: (hash: FunctionHash) => void functions.add(hash),
    removeFunctions: (hashes: readonly FunctionHash[]) => hashes.forEach((hash) => functions.delete(hash)),
    interrupt: () => {},
    close: () => Promise.resolve(),
  };
}

/** Actors that share threads, on fake executors. */
function silentActors() {
  const threads: ReturnType<typeof silentExecutor>[] = [];
  const actors = new Actors({
    clock: new ManualClock(),
    onOutcome: () => {},
    onLost: () => {},
    hasResult: () => false,
    onSecede: () => {},
    ownThreads: 0,
    start: (options) => {
      threads.push(silentExecutor(options));
      return Promise.resolve(threads.at(-1) as unknown as Executor);
    },
  });
  const make = (key: string) => (actors.make({ key, runId: 1 } as ExecutionRequest, undefined), nextTurn());
  return { actors, threads, make };
}

Deno.test("Actors limits concurrent constructions per thread, not counting finished or seceded ones", async () => {
  const { actors, threads, make } = silentActors();
  await using _ = actors;
  for (let i = 0; i < 40; i++) await make(`a${i}`);
  const handed = () => threads[0]?.keys.filter((key) => !key.includes("#"));
  assertEquals(handed()?.length, 16);
  actors.abandon("a16" as Key);
  actors.abandon("a0" as Key);
  threads[0]?.onSecede?.("a1" as Key, 0);
  assertEquals<unknown>(handed()?.slice(16), ["a17", "a18"]);
  threads[0]?.answer();
  assertEquals<unknown>(handed(), Array.from({ length: 16 }, (_, i) => `a${19 + i}`));
});

Deno.test("Actors does not construct an actor that was cancelled while queued", async () => {
  const { actors, threads, make } = silentActors();
  await using _ = actors;
  for (let i = 0; i < 18; i++) await make(`a${i}`);
  actors.interrupt("a16" as Key, "cancelled");
  threads[0]?.answer();
  assertEquals<unknown>(threads[0]?.keys.filter((key) => !key.includes("#")), ["a17"]);
});

Deno.test("Actors assigns no new actors to a thread until a busy actor and its functions are dropped", async () => {
  const { actors, threads, make } = silentActors();
  await using _ = actors;
  await make("staying");
  threads[0]?.answer("success");
  await make("busy");
  actors.abandon("busy" as Key);
  await make("meanwhile");
  threads[0]?.answer();
  assertEquals<unknown>(threads[0]?.functions, new Set(["drop-actor", "make-actor-1", "call-actor-1"]));
  await make("later");
  assertEquals<unknown>(threads.map(({ keys }) => keys), [["later"], ["meanwhile"]]);
});

const PLACES = [
  ["own thread", ThreadExecutor.start, 1],
  ["shared thread", ThreadExecutor.start, 0],
  ["own process", ProcessExecutor.start, 1],
  ["shared process", ProcessExecutor.start, 0],
] as const;

for (const [name, start, ownThreads] of PLACES) {
  Deno.test(`Actors runs each call once and in order, and none after a loss (${name})`, async () => {
    await using actor = await startActor(start, ownThreads);
    const methods = ["add", "later", "fail", "add", "slow", "later", "add", "exit", "note", "note"];
    assertEquals(await read(actor.call(methods)), [1, 2, "error", 3, 4, 5, 6, "lost"]);
    assertEquals(await Deno.readTextFile(actor.file), "");
  });

  Deno.test(`Actors continues after a failed call whose promise never settles (${name})`, async () => {
    await using actor = await startActor(start, ownThreads);
    assertEquals(await read(actor.call(["add", "failInTimer", "add"])), [1, "error", 2]);
  });

  Deno.test(`Actors answers calls while the next one blocks the thread (${name})`, async () => {
    await using actor = await startActor(start, ownThreads);
    const parts = actor.call(["add", "add", "blockUntilNoted", "add"]);
    assertEquals(await read(parts, 2), [1, 2]);
    await Deno.writeTextFile(actor.file, "x");
    assertEquals(await read(parts), [undefined, 3]);
  });

  Deno.test(`Actors answers an async call before its leftover callbacks run (${name})`, async () => {
    await using actor = await startActor(start, ownThreads);
    const parts = actor.call(["blockAfterwards", "add"]);
    assertEquals(await read(parts, 1), [1]);
    await Deno.writeTextFile(actor.file, "x");
    assertEquals(await read(parts), [2]);
  });

  Deno.test(`Actors interleaves the calls of different clients (${name})`, async () => {
    await using actor = await startActor(start, ownThreads);
    const both = [actor.call(["slow", "slow"]), actor.call(["slow", "slow"])];
    assertEquals(await Promise.all(both.map((parts) => read(parts))), [[1, 3], [2, 4]]);
  });

  Deno.test(`Actors produces at most one large result ahead of its reader (${name})`, async () => {
    await using actor = await startActor(start, ownThreads);
    await read(actor.call(Array(20).fill("large")), 1);
    const [count] = await read(actor.call(["add"]));
    assert(Number(count) <= 3);
  });

  Deno.test(`Actors reports which calls never started when it closes (${name})`, async () => {
    await using actor = await startActor(start, ownThreads);
    const parts = actor.call(["add", "hang", "add", "add"]);
    assertEquals(await read(parts, 1), [1]);
    await actor.actors.close();
    assertEquals(await read(parts), ["lost"]);
  });
}
