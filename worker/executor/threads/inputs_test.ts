import { Buffer } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { PACKAGE } from "../../../runtime/modules/package_files.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { readOnly } from "../../../client/functions/read_only_inputs.ts";
import { remoteModule } from "../../../client/functions/remote_module.ts";
import { processLedger } from "../../../runtime/memory/ledger.ts";
import { sharedMemory } from "../../../internal/v8/shared_memory.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import {
  bytesPayload,
  deserializeValue,
  serializeArguments,
  serializeValue,
} from "../../../protocol/values/serialize.ts";
import { copied } from "../../../tests/support/worker/counted_copies.ts";
import {
  type AnyFunction,
  failure,
  Harness,
  success,
} from "../../../tests/support/worker/executor_harness.ts";
import type { ExecutionRequest } from "../executor.ts";
import { shareString } from "../guest/inputs/large_strings.ts";
import { shared } from "../channel/batch_format.ts";

const SIZE = 1 << 20;

/** Serializes a value the way a worker stores results. */
function stored(size = SIZE): Serialized {
  return bytesPayload(sharedMemory(size).fill(65));
}

function requestFor(harness: Harness, fn: AnyFunction, input: Serialized): ExecutionRequest {
  return {
    ...harness.request(fn, [null], { references: [["x", 0]] }),
    dependencies: [["x" as Key, input]],
  };
}

async function apply(harness: Harness, fn: AnyFunction, input: Serialized): Promise<unknown> {
  const request = requestFor(harness, fn, input);
  harness.executor.execute([request]);
  return deserializeValue(success(await harness.outcome(request.key)).result);
}

/** Returns the same function as export of a module that has `declarations`, too. */
function ofModule(fn: AnyFunction | string, declarations = ""): AnyFunction {
  const text = `${declarations}; export const fn = ${fn};`;
  return remoteModule<{ fn: AnyFunction }>(`data:text/javascript,${encodeURIComponent(text)}`).fn;
}

/** Returns a function that counts how often a task copies its input. */
function countCopies(harness: Harness): (fn: AnyFunction, input?: Serialized) => Promise<number> {
  const inThread = () =>
    harness.run(() => (globalThis as unknown as { copiedForTest: typeof copied }).copiedForTest.bytes);
  return async (fn, input = stored()) => {
    const before = copied.bytes + Number(await inThread());
    await apply(harness, fn, input);
    return (copied.bytes + Number(await inThread()) - before) / SIZE;
  };
}

const entry = new URL("tests/support/worker/counted_copies.ts", PACKAGE).href;

Deno.test("A task that only reads its operand gets it without a copy, any other with one", async () => {
  await using harness = await Harness.start({ entry });
  const copies = countCopies(harness);
  const uses: readonly (readonly [AnyFunction, number])[] = [
    [(x: Uint8Array) => x.length + (x.at(-1) ?? 0), 0],
    [(x: Uint8Array) => x.fill(0).length, 1],
    [(x: Uint8Array) => new DataView(x.buffer).getInt8(0), 1],
  ];
  for (const [use, expected] of uses) {
    assertEquals(await copies(use), expected);
    assertEquals(await copies(ofModule(use)), 1, "nobody has seen the source of a module");
  }
});

Deno.test("A task that has an actor gets copies, as the methods of an actor can have any name", async () => {
  await using harness = await Harness.start({ entry });
  const actor = new (class Handle {})();
  const args = serializeArguments(
    [null, actor],
    (object) => object === actor ? { worker: "w", key: "a" } : undefined,
  );
  const request = { ...requestFor(harness, (x: Uint8Array) => x.length, stored()), args };
  const bytesCopied = () => harness.run(() => Reflect.get(globalThis, "copiedForTest").bytes);
  const start = Number(await bytesCopied());
  harness.executor.execute([request]);
  success(await harness.outcome(request.key));
  assertEquals((Number(await bytesCopied()) - start) / SIZE, 1);
});

Deno.test("Tasks get the right medium inputs even when those overflow the batch's arena", async () => {
  await using harness = await Harness.start();
  const parts = Array.from({ length: 100 }, (_, i) => [`x${i}`, new Uint8Array(60_000).fill(i)] as const);
  const spoil = (all: Uint8Array[]) => all.map((part) => [part[59_999], part.fill(0)][0]);
  const references = parts.map(([key], i) => [key, 0, i] as const);
  const request = () =>
    harness.request(spoil, [parts.map(() => null)], { references, results: Object.fromEntries(parts) });
  const { dependencies } = request();
  for (const length of [1, 2, 1]) {
    const requests = Array.from({ length }, () => ({ ...request(), dependencies }));
    harness.executor.execute(requests);
    for (const { key } of requests) {
      assertEquals(deserializeValue(success(await harness.outcome(key)).result), parts.map((_, i) => i));
    }
  }
});

Deno.test("A task can use an input like any other array", async (t) => {
  await using harness = await Harness.start();
  const input = stored();
  const uses: Readonly<Record<string, AnyFunction>> = {
    "crypto.subtle.digest": async (x: Uint8Array<ArrayBuffer>) =>
      (await crypto.subtle.digest("SHA-256", x)).byteLength === 32,
    "crypto.getRandomValues": (x: Uint8Array<ArrayBuffer>) =>
      crypto.getRandomValues(x.subarray(0, 9)).length === 9,
    "Blob": async (x: Uint8Array<ArrayBuffer>) => (await new Blob([x]).text()).length === x.length,
    "Response": async (x: Uint8Array<ArrayBuffer>) => (await new Response(x).text()).length === x.length,
    "Request": async (x: Uint8Array<ArrayBuffer>) =>
      (await new Request("http://x.example", { method: "POST", body: x }).text()).length === x.length,
    "TextDecoder": (x: Uint8Array) => new TextDecoder().decode(x).length === x.length,
    "CompressionStream": async (x: Uint8Array<ArrayBuffer>) => {
      const packed = new Blob([x]).stream().pipeThrough(new CompressionStream("gzip"));
      return (await new Response(packed).arrayBuffer()).byteLength < x.length;
    },
    "ReadableStream of bytes": async (x: Uint8Array<ArrayBuffer>) => {
      const stream = new ReadableStream({
        type: "bytes",
        start: (controller) => {
          controller.enqueue(x);
          controller.close();
        },
      });
      return (await new Response(stream).arrayBuffer()).byteLength === 1 << 20;
    },
    "buffer.transfer": (x: Uint8Array<ArrayBuffer>) =>
      x.buffer.transfer().byteLength === 1 << 20 && x.length === 0,
    "buffer instanceof ArrayBuffer": (x: Uint8Array) => x.buffer instanceof ArrayBuffer,
    "buffer.slice": (x: Uint8Array) => x.buffer.slice(1) instanceof ArrayBuffer,
    "structuredClone with transfer": (x: Uint8Array<ArrayBuffer>) =>
      structuredClone(x, { transfer: [x.buffer] }).length === 1 << 20 && x.length === 0,
    "postMessage with transfer": (x: Uint8Array<ArrayBuffer>) => {
      const { port1, port2 } = new MessageChannel();
      port1.postMessage(x, [x.buffer]);
      port1.close();
      port2.close();
      return x.length === 0;
    },
    "node:buffer": async (x: Uint8Array<ArrayBuffer>) =>
      (await import("node:buffer")).Buffer.from(x.buffer).toString("latin1", 0, 2) === "AA",
    "WebAssembly": (x: Uint8Array<ArrayBuffer>) => !WebAssembly.validate(x),
    "a change": (x: Uint8Array) => x.fill(7)[9] === 7 && x.sort().reverse().length === x.length,
    "a change by a computed name": (x: Uint8Array, name = "buffer") => {
      const buffer = x[name as unknown as number] as unknown as ArrayBuffer;
      return new Uint8Array(buffer).fill(9).length === x.length;
    },
    "a change of a part by a computed name": (x: Uint8Array, name = "buffer") => {
      const part = x.subarray(1);
      const buffer = part[name as unknown as number] as unknown as ArrayBuffer;
      return new Uint8Array(buffer).fill(9).length === x.length;
    },
    "what it returns": (x: Uint8Array) => x,
  };
  for (const [name, use] of Object.entries(uses)) {
    for (const [form, fn] of Object.entries({ "": use, " in a module": ofModule(use) })) {
      await t.step(`${name}${form}`, async () => {
        const result = await apply(harness, fn, input);
        assertEquals(result instanceof Uint8Array ? result.length === SIZE : result, true);
        assertEquals(
          input.frames[0]?.findIndex((byte) => byte !== 65),
          -1,
          "the stored value is as it was",
        );
      });
    }
  }
});

Deno.test("With validation, a task that modifies a read-only input fails", async () => {
  await using harness = await Harness.start({ validate: true });
  const input = stored();
  assertEquals(await apply(harness, (x: Uint8Array) => x.length, input), SIZE);
  const source = "(x) => x.fill(1).length"; // a real client would not mark this as read-only
  const body = encodeMsgpack({ kind: "source", name: "f", source, shares: "memory" });
  const request = requestFor(harness, (x: Uint8Array) => x.length, input);
  harness.executor.addFunction("wrong" as FunctionHash, body);
  harness.executor.execute([{ ...request, functionHash: "wrong" as FunctionHash }]);
  assertStringIncludes(
    failure(await harness.outcome(request.key)).exceptionText,
    "has changed its input",
  );
});

Deno.test("Tasks of one batch that change the same list each get it as it was stored", async () => {
  await using harness = await Harness.start();
  const numbers = Array.from({ length: 100 }, (_, i) => i);
  const spoil = (list: unknown[]) => {
    const text = JSON.stringify(list);
    for (const item of list.splice(0)) if (Array.isArray(item)) item.length = 0;
    return text;
  };
  for (const list of [[1, 2], numbers, [numbers], [...numbers, [1]]]) {
    const input = serializeValue(list);
    const requests = [1, 2, 3].map(() => requestFor(harness, spoil, input));
    harness.executor.execute(requests);
    for (const { key } of requests) {
      assertEquals(deserializeValue(success(await harness.outcome(key)).result), JSON.stringify(list));
    }
  }
});

Deno.test("Inputs reach their paths in any order of dependencies, and a repeated input is one object", async () => {
  await using harness = await Harness.start();
  const fn = (a: unknown, b: unknown, [c]: unknown[]) => [a, b, a === c].map(String);
  const request: ExecutionRequest = {
    ...harness.request(fn, [null, null, [null]], { references: [["x", 0], ["y", 1], ["x", 2, 0]] }),
    dependencies: [["y" as Key, serializeValue([2])], ["x" as Key, serializeValue([1])]],
  };
  harness.executor.execute([request]);
  assertEquals(deserializeValue(success(await harness.outcome(request.key)).result), ["1", "2", "true"]);
});

Deno.test("Tasks that change nothing share an operand, and never see what others have done to theirs", async () => {
  await using harness = await Harness.start();
  const rows = Array.from({ length: 20_000 }, (_, id) => ({ id }));
  for (const table of [rows, rows.slice(0, 2000), [...rows, { id: 0, day: new Date(0) }]]) {
    const input = serializeValue(table);
    const run = (fn: (table: { id: number }[]) => unknown) => apply(harness, fn, input);
    for (let i = 0; i < 4; i++) {
      assertEquals(await run((table) => table[1]?.id), 1);
      assertEquals(await run((table) => table.map((row) => ++row.id)[1]), 2);
    }
  }
});

/** Returns a function that runs a task, and tells how many tasks have got the same object for `input`. */
function countUses(harness: Harness, input: Serialized): () => Promise<unknown> {
  // The body claims that the function is read-only, which a real client would not.
  const source = "(table) => table.uses = (table.uses ?? 0) + 1";
  const functionHash = "wrong" as FunctionHash;
  harness.executor.addFunction(
    functionHash,
    encodeMsgpack({ kind: "source", name: "f", source, shares: "values" }),
  );
  return async () => {
    const request = requestFor(harness, () => {}, input);
    harness.executor.execute([{ ...request, functionHash }]);
    return deserializeValue(success(await harness.outcome(request.key)).result);
  };
}

Deno.test("A thread decodes an operand for few of the tasks that only read it", async () => {
  await using harness = await Harness.start();
  const use = countUses(harness, serializeValue({ text: "x".repeat(5000) }));
  let uses: unknown = 0;
  // A garbage collection may restart the count.
  for (let i = 0; i < 100 && uses !== 3; i++) uses = await use();
  assertEquals(uses, 3);
});

Deno.test("A thread keeps a table that tasks go on using over collections of garbage, unless memory is scarce", async () => {
  await using harness = await Harness.start();
  const collect = ofModule(
    "async () => (await new Promise((resolve) => setTimeout(resolve)), collectGarbageSync())",
    `import { collectGarbageSync } from "${
      import.meta.resolve("../../../internal/v8/garbage_collection.ts")
    }"`,
  );
  const count = countUses(harness, serializeValue({ text: "x".repeat(SIZE) }));
  const use = () => harness.run(collect).then(count);
  // On a busy machine, the cached input may expire.
  for (let tries = 0; await use() !== 2; tries++) assert(tries < 30, "it is decoded each time");
  harness.executor.collectGarbage(true);
  assertEquals(await use(), 1);
});

Deno.test("With validation, no task gets an input that another task has modified", async () => {
  await using harness = await Harness.start({ validate: true });
  const functionHash = "wrong" as FunctionHash;
  const source = "(table) => table.uses = 1";
  harness.executor.addFunction(
    functionHash,
    encodeMsgpack({ kind: "source", name: "f", source, shares: "values" }),
  );
  const input = serializeValue({ text: "x".repeat(5000) });
  for (let i = 0; i < 100; i++) {
    const request = requestFor(harness, () => {}, input);
    harness.executor.execute([{ ...request, functionHash }]);
    const outcome = await harness.outcome(request.key);
    if (outcome.kind !== "success") {
      return assertStringIncludes(failure(outcome).exceptionText, "has changed");
    }
  }
  throw new Error("All tasks got it");
});

/** Serializes any value the way a worker stores results. */
function storedValue(value: unknown): Serialized {
  const { header, frames } = serializeValue(value);
  return new Serialized(header, frames.map((frame) => new Uint8Array(shared(frame))));
}

type Table = Record<"a" | "b", Uint8Array>;

const column = (byte: number) => new Uint8Array(SIZE).fill(byte);

Deno.test("A task that changes no array gets the columns of a table without a copy, and passes them on", async () => {
  await using harness = await Harness.start({ entry, validate: true });
  const table = { a: column(1), b: column(2) };
  const input = storedValue(table);
  const copies = countCopies(harness);
  const uses: readonly (readonly [(table: Table) => unknown, number])[] = [
    [({ a, b }) => [a[9], b.at(-1)], 0],
    [(t) => t.a, 0],
    [(t) => ({ ...t, again: t.a, head: t.b.subarray(1, 9) }), 0],
    [(t) => t.b.subarray(t.b.length / 2), 0.5], // a part must not keep the whole
    [(t) => [t.a.subarray(0, 9), t.a.subarray(-9)], 0],
    [(t) => t.a.fill(0).length, 2],
  ];
  for (const [use, expected] of uses) {
    assertEquals(await copies(use, input), expected, `${use}`);
    assert(isDeepStrictEqual(await apply(harness, use, input), use(structuredClone(table))), `${use}`);
  }
  assert(isDeepStrictEqual(deserializeValue(input), table));
});

Deno.test("Columns beside many other values are not copied when their table is kept", async () => {
  await using harness = await Harness.start({ entry });
  const input = storedValue({ a: column(1), names: Array.from({ length: 2000 }, (_, i) => `name-${i}`) });
  const copies = countCopies(harness);
  for (let use = 0; use < 4; use++) assertEquals(await copies((t: Table) => t.a[0], input), 0);
});

Deno.test("A task that only takes arrays out of its parameter may change them", async () => {
  await using harness = await Harness.start();
  const input = storedValue([column(1)]);
  assertEquals(await apply(harness, (list: Uint8Array[]) => list[0]?.fill(9)[0], input), 9);
  assertEquals(input.frames[1]?.[0], 1);
});

Deno.test("A task that seems to change nothing can't reach the memory of a stored table", async () => {
  await using harness = await Harness.start();
  const a = column(1);
  type Memory = Readonly<Record<string, ArrayBuffer>>;
  const uses: readonly (readonly [unknown, AnyFunction])[] = [
    [[a, a.buffer], ([x, all]: [Uint8Array, ArrayBuffer]) => new Uint8Array(all).fill(9) && x[0]],
    [[a, Buffer.from(a.buffer)], ([x, all]: [Uint8Array, Buffer]) => all.slice().fill(9) && x[0]],
    [[a], ([x]: [Memory], name = "buffer") => new Uint8Array(x[name] as ArrayBuffer).fill(9)[0]],
    [
      [new DataView(a.buffer)],
      ([x]: [Memory], name = "buffer") => new Uint8Array(x[name] as ArrayBuffer).fill(9)[0],
    ],
  ];
  for (const [value, use] of uses) {
    const input = storedValue(value);
    assertEquals([await apply(harness, use, input), input.frames[1]?.[0]], [9, 1], `${use}`);
  }
});

Deno.test("Two results in the same memory are two arrays for a task that passes them on", async () => {
  await using harness = await Harness.start();
  const input = stored();
  const request: ExecutionRequest = {
    ...harness.request((both: unknown) => both, [[null, null]], { references: [["x", 0, 0], ["y", 0, 1]] }),
    dependencies: [["x" as Key, input], ["y" as Key, input]],
  };
  harness.executor.execute([request]);
  const [x, y] = deserializeValue(success(await harness.outcome(request.key)).result) as Uint8Array[];
  assertEquals([x?.fill(0)[0], y?.[0]], [0, 65]);
});

/** Breaks the promise of `readOnly`, to count how many tasks have received the same object. */
const count = (table: { bytes: Uint8Array }) => Atomics.add(table.bytes, 0, 1) + 1;

Deno.test("Read-only functions share any operand, and one that changes it harms no other function", async () => {
  await using harness = await Harness.start();
  for (const fn of [count, ofModule(count)]) {
    for (const bytes of [column(0), Buffer.alloc(SIZE)]) {
      const input = storedValue({ bytes, text: "x".repeat(5000) });
      const use = (fn: AnyFunction) => apply(harness, fn, input);
      // On a busy machine, the cached input may expire.
      for (let tries = 0; await use(readOnly(fn)) !== 3; tries++) {
        assert(tries < 30, "it is decoded each time");
      }
      assertEquals([await use(fn), await use((table: { bytes: Uint8Array }) => table.bytes[0])], [1, 0]);
      harness.executor.collectGarbage(true);
      assertEquals(await use(readOnly(fn)), 1);
    }
  }
});

Deno.test("With validation, a readOnly function that modifies its input is reported", async () => {
  await using harness = await Harness.start({ validate: true });
  const input = storedValue({ bytes: column(0) });
  const requests = [1, 2].map(() => requestFor(harness, readOnly(count), input));
  harness.executor.execute(requests);
  assertStringIncludes(
    failure(await harness.outcome(requests[1]?.key ?? "")).exceptionText,
    "use readOnly() only",
  );
});

Deno.test("A thread warns when it decodes the same input for many tasks", async () => {
  const lines: string[] = [];
  await using harness = await Harness.start({ onConsole: ({ text }) => lines.push(text) });
  const input = stored(32 * SIZE);
  for (let tries = 0; lines.length === 0; tries++) {
    assert(tries < 3000, "it says nothing");
    await apply(harness, (x: Uint8Array) => x[0] = 1, input);
  }
  assertStringIncludes(lines.join(), "readOnly(fn)");
});

Deno.test("A task's result is copied to spare buffers of its sizes, each used once", async () => {
  await using harness = await Harness.start();
  const spares = [2 * SIZE, SIZE].map(sharedMemory);
  const fn = (x: Uint8Array) => [1, 2].map((value) => new Uint8Array(x.length).fill(value));
  const request = { ...requestFor(harness, fn, stored()), spares };
  harness.executor.execute([request]);
  const arrays = deserializeValue(success(await harness.outcome(request.key)).result) as Uint8Array[];
  assertEquals([...arrays, ...spares].map((array) => array.at(-1)), [1, 2, 0, 1]);
});

/** Returns the result of a task that gets one spare buffer, full of nines. */
async function withSpare(harness: Harness, fn: AnyFunction, nbytes: number): Promise<Serialized> {
  const request = { ...requestFor(harness, fn, stored()), spares: [sharedMemory(nbytes).fill(9)] };
  harness.executor.execute([request]);
  return success(await harness.outcome(request.key)).result;
}

Deno.test("A result's buffer gets headroom only if its task was offered one of nearly the right size", async () => {
  await using harness = await Harness.start();
  for (
    const [given, expected] of [[SIZE + 1, SIZE + 1], [SIZE - 1, SIZE * 17 / 16], [2 * SIZE, SIZE]] as const
  ) {
    const { frames: [frame] } = await withSpare(harness, (x: Uint8Array) => x.slice(), given);
    assertEquals([frame?.length, frame?.buffer.byteLength], [SIZE, expected]);
  }
});

Deno.test("A result in a larger buffer is shared without a copy, and no task sees the rest", async () => {
  await using harness = await Harness.start({ entry });
  type Table = { column: Uint8Array };
  const array = await withSpare(harness, (x: Uint8Array) => x.slice(), SIZE + 999);
  const table = await withSpare(harness, (x: Uint8Array) => ({ column: x.slice() }), SIZE + 999);
  const copies = countCopies(harness);
  assertEquals(await copies((x: Uint8Array) => x.length, array), 0);
  assertEquals(Math.round(await copies((t: Table) => t.column.length, table)), 0);
  const ways: readonly (readonly [AnyFunction, Serialized])[] = [
    [(x: Uint8Array) => x, array],
    [(x: Uint8Array) => new Uint8Array(x.buffer), array],
    [(x: Uint8Array) => new Uint8Array(x["buf" + "fer" as "buffer"]), array],
    [(t: Table) => t.column, table],
    [(t: Table) => new Uint8Array(t.column.subarray(0, 1)["buf" + "fer" as "buffer"]), table],
  ];
  for (const [fn, input] of ways) {
    assertEquals((await apply(harness, fn, input) as Uint8Array).buffer.byteLength, SIZE, String(fn));
  }
});

Deno.test("A result shares no memory with an input, which may be used again afterwards", async () => {
  await using harness = await Harness.start();
  const passes: AnyFunction[] = [
    (x: Uint8Array) => x,
    (x: Uint8Array) => [x],
    (x: Uint8Array) => x.subarray(0, -9),
  ];
  for (const fn of passes) {
    for (const size of [2 ** 17, SIZE]) {
      const input = stored(size);
      const request = { ...requestFor(harness, fn, input), spares: [] };
      harness.executor.execute([request]);
      const { result, isSelfContained } = success(await harness.outcome(request.key));
      input.frames[0]?.fill(0);
      assertEquals([isSelfContained, result.frames.at(-1)?.[0]], [true, 65], `${fn} of ${size} bytes`);
    }
  }
});

Deno.test("The arrays of a function that keeps nothing are freed as soon as its result is copied", async () => {
  await using harness = await Harness.start({ nthreads: 1 });
  for (const fn of [(x: Uint8Array) => x.slice(), (x: Uint8Array) => ({ column: x.slice() })]) {
    const request = { ...requestFor(harness, fn, stored(16 * SIZE)), spares: [] };
    const next = harness.request(() => Deno.memoryUsage().external, []);
    harness.executor.execute([request, next]);
    assertEquals(success(await harness.outcome(request.key)).result.frames.at(-1)?.at(-1), 65);
    assert(Number(deserializeValue(success(await harness.outcome(next.key)).result)) < 16 * SIZE);
  }
});

Deno.test("A returned array stays intact if the function or the thread has kept it", async () => {
  await using harness = await Harness.start({ nthreads: 1 });
  const captured = new Uint8Array(SIZE).fill(65);
  const input = stored();
  const keepers: AnyFunction[] = [
    () => captured,
    (x: Uint8Array) => x.buffer.byteLength > 0 ? x : null, // gets the thread's cached copy
    readOnly((x: Uint8Array) => Promise.resolve(x)),
    ofModule("(x) => kept ??= x", "let kept"),
  ];
  for (const fn of keepers) {
    for (let i = 0; i < 4; i++) {
      const request = { ...requestFor(harness, fn, input), spares: [] };
      harness.executor.execute([request]);
      const array = deserializeValue(success(await harness.outcome(request.key)).result) as Uint8Array;
      assertEquals([array.length, array.at(-1)], [SIZE, 65], String(fn));
    }
  }
});

Deno.test("A task that has been in a thread that ended gets no spare buffers, and is not self-contained", async () => {
  await using harness = await Harness.start({ nthreads: 1 });
  const spares = [sharedMemory(SIZE)];
  const request = { ...requestFor(harness, (x: Uint8Array) => x.slice(), stored()), spares };
  harness.executor.execute([harness.request(() => Deno.exit(1), []), request]);
  assertEquals([success(await harness.outcome(request.key)).isSelfContained, spares[0]?.[0]], [false, 0]);
});

Deno.test("A large string passes through a task without a copy of its bytes", async () => {
  await using harness = await Harness.start({ entry });
  const input = shareString("a".repeat(SIZE));
  assertEquals(await countCopies(harness)((x: string) => x + "!", input), 0);
});

Deno.test("If memory is scarce, a large operand is freed before the result of its task is serialized", async () => {
  await using harness = await Harness.start();
  using stack = new DisposableStack();
  const { limit, pauseBytes, killBytes } = processLedger;
  stack.defer(() => processLedger.publish({ limit, pauseBytes, killBytes }));
  processLedger.publish({ limit: 1, pauseBytes: 1, killBytes: Infinity });
  const measure = (rows: readonly unknown[]) => {
    const before = Deno.memoryUsage().heapUsed;
    return {
      count: rows.length,
      get freed() {
        return before - Deno.memoryUsage().heapUsed;
      },
    };
  };
  const rows = serializeValue(Array.from({ length: 1e5 }, (_, i) => String(i).padEnd(600)));
  const { freed } = await apply(harness, measure, rows) as { freed: number };
  assert(freed > 50e6, `${freed} bytes`);
});
