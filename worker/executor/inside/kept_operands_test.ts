import { assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { sharedMemory } from "../../../internal/shared_memory.ts";
import { lend } from "../../../protocol/lent_arrays.ts";
import { KeptOperands } from "./kept_operands.ts";

const TEXT = "x".repeat(5000);

function isKept(decode: () => unknown, heapBytes = Infinity): boolean {
  const kept = new KeptOperands(heapBytes, 0);
  return kept.get({ number: 1, task: {}, decode }) === kept.get({ number: 1, task: {}, decode });
}

Deno.test("KeptOperands keeps an operand while many others pass, and forgets those", () => {
  const kept = new KeptOperands(Infinity, 0);
  const use = (number: number) => kept.get({ number, task: {}, decode: () => [TEXT] });
  const [table, other] = [use(1), use(2)];
  for (let number = 3; number < 70_000; number++) {
    assertEquals([use(number) === table, use(1) === table], [false, true]);
  }
  assertEquals(use(2) === other, false);
});

Deno.test("KeptOperands keeps all parts of a table that has thousands", () => {
  const kept = new KeptOperands(Infinity, 0);
  let decoded = 0;
  for (const task of [{}, {}, {}]) {
    for (let number = 0; number < 5000; number++) kept.get({ number, task, decode: () => [TEXT, decoded++] });
  }
  assertEquals(decoded, 5000);
});

Deno.test("KeptOperands holds the operands of a task if they are large together, as far as they fit", () => {
  const heldOf = (parts: number, partBytes: number) => {
    const kept = new KeptOperands(Infinity, 1e6, () => {});
    const decode = () => "x".repeat(partBytes - 24);
    return [{}, {}, {}].map((task) => {
      for (let number = 0; number < parts; number++) kept.get({ number, task, decode });
      return kept.heldBytes / partBytes;
    });
  };
  assertEquals(heldOf(1, 300_000), [0, 1, 1]);
  assertEquals(heldOf(20, 10_000), [0, 0, 0], "soon decoded again");
  assertEquals(heldOf(80, 10_000), [0, 54, 54], "all but the first 256 KiB");
  assertEquals(heldOf(500, 10_000), [0, 100, 100], "later parts don't push the first out");
});

/** Three tasks take operands of these own and lent kB. Returns the kB that are held then, of 1,000. */
function heldAfter(...sizes: (readonly [own: number, lent?: number])[]): number {
  const kept = new KeptOperands(Infinity, 1e6, () => {});
  const values = sizes.map((
    [own, lent],
  ) => ["x".repeat(own * 1000), lent && lend(sharedMemory(lent * 1000))]);
  for (const task of [{}, {}, {}]) {
    values.forEach((value, number) => kept.get({ number, task, decode: () => value }));
  }
  return Math.floor(kept.heldBytes / 1000);
}

Deno.test("KeptOperands holds a table before its task's small operands, in whatever order they come", () => {
  const parts = Array.from({ length: 10 }, () => [70, 250] as const);
  assertEquals([heldAfter([500], ...parts), heldAfter(...parts, [500])], [820, 820], "and one part");
  assertEquals(heldAfter([200], [200], [200], [900]), 900);
  assertEquals(heldAfter([300, 600], [200], [200]), 900);
  assertEquals(heldAfter([300, 2000], [200], [200]), 2300, "it may lend beyond the limit");
  assertEquals(heldAfter([300], [1100]), 300, "too large");
  assertEquals(heldAfter([600], [700]), 700, "the later of two that don't fit together");
});

Deno.test("KeptOperands releases small operands for a large one, before it releases an older large one", () => {
  const kept = new KeptOperands(Infinity, 1e6, () => {});
  const values = [300, 200, 200, 200, 400].map((kB) => "x".repeat(kB * 1000));
  for (const numbers of [[0], [0], [1, 2, 3], [1, 2, 3], [4], [4]]) {
    const task = {};
    for (const number of numbers) kept.get({ number, task, decode: () => values[number] });
  }
  assertEquals(Math.floor(kept.heldBytes / 1000), 300 + 200 + 400);
  kept.releaseHeld();
  assertEquals(kept.heldBytes, 0);
});

Deno.test("KeptOperands holds a small operand only if a fifth of it is its own", () => {
  assertEquals([heldAfter([200], [100, 390]), heldAfter([200], [100, 410])], [490, 0]);
  assertEquals(heldAfter([100, 300], [100]), 0, "lent bytes don't make them large together");
});

Deno.test("KeptOperands gives a task different objects for operands with one payload", () => {
  const kept = new KeptOperands(Infinity, 0);
  for (const task of [{}, {}]) {
    assertEquals(
      new Set([1, 1, 1].map((number) => kept.get({ number, task, decode: () => [TEXT] }))).size,
      3,
    );
  }
});

Deno.test("KeptOperands shares only objects whose changes show in the source of a function", () => {
  const isShared = (part: unknown) =>
    isKept(() => {
      const value = { rows: [new Map([[new Set([part]), TEXT]])], self: {} };
      return value.self = value;
    });
  for (const part of [null, "a", 1n, new Date(0), new Float32Array(1), [{}], Object.create(null)]) {
    assertEquals(isShared(part), true);
  }
  const memory = new ArrayBuffer(1);
  for (const part of [/a/y, Buffer.alloc(1), new Error("a"), memory, new DataView(memory)]) {
    assertEquals(isShared(part), false);
  }
});

Deno.test("KeptOperands goes by the memory of the decoded value, without lent arrays", () => {
  const values = [
    () => [TEXT, lend(sharedMemory(1e6))],
    () => [TEXT, new Uint8Array(1e6)],
    () => Array.from({ length: 5000 }, () => [1, 2]),
    () => [lend(sharedMemory(1e6))], // nothing to gain
    () => new Array<number>(20_000).fill(0.5),
  ];
  assertEquals(values.map((decode) => isKept(decode, 1e6)), [true, false, false, false, true]);
  assertEquals([6e7, 7e7].map((bytes) => isKept(() => new Uint8Array(bytes))), [true, false]);
});
