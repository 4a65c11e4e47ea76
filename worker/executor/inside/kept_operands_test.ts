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
  assertEquals(heldOf(500, 10_000), [0, 74, 74], "later parts don't push the first out");
});

Deno.test("KeptOperands lets no small operand with a large lent array push a table out", () => {
  const kept = new KeptOperands(Infinity, 1e6, () => {});
  const values = ["x".repeat(300_000 - 24), [TEXT, lend(sharedMemory(1e6))]];
  for (const task of [{}, {}]) {
    values.forEach((value, number) => kept.get({ number, task, decode: () => value }));
  }
  assertEquals(kept.heldBytes, 300_000);
});

Deno.test("KeptOperands holds the parts of a table that each have a lent column", () => {
  const kept = new KeptOperands(Infinity, 1e9, () => {});
  const parts = Array.from({ length: 10 }, () => ["x".repeat(200_000), lend(sharedMemory(65_536))]);
  for (const task of [{}, {}]) {
    parts.forEach((part, number) => kept.get({ number, task, decode: () => part }));
  }
  assertEquals(Math.floor(kept.heldBytes / 265_536), 9, "all but the first 256 KiB");
});

Deno.test("KeptOperands counts the lent columns of parts before it lets them push a table out", () => {
  const kept = new KeptOperands(Infinity, 1e6, () => {});
  const parts = Array.from({ length: 10 }, () => ["x".repeat(70_000), lend(sharedMemory(250_000))]);
  for (const task of [{}, {}]) {
    ["x".repeat(500_000), ...parts].forEach((part, number) => kept.get({ number, task, decode: () => part }));
  }
  assertEquals(Math.round(kept.heldBytes / 10_000), 82, "the table and one part");
});

Deno.test("KeptOperands holds a small operand only if a fifth of it is its own", () => {
  const isHeld = (lentBytes: number) => {
    const kept = new KeptOperands(Infinity, 1e9, () => {});
    const values = ["x".repeat(300_000), ["x".repeat(100_000), lend(sharedMemory(lentBytes))]];
    for (const task of [{}, {}]) {
      values.forEach((value, number) => kept.get({ number, task, decode: () => value }));
    }
    return kept.heldBytes > 400_000;
  };
  assertEquals([isHeld(390_000), isHeld(410_000)], [true, false]);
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
