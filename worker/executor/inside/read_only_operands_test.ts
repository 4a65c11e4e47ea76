import { assertEquals } from "@std/assert";
import { ReadOnlyOperands } from "./read_only_operands.ts";

const KB = 1000;

/** Returns a function that runs a task with operands of so many kB, and tells which of them were decoded. */
function tasksOf(operands: ReadOnlyOperands, make = (bytes: number): unknown => new ArrayBuffer(bytes)) {
  return (numbers: number[]) => {
    const task = {};
    const decoded: number[] = [];
    for (const number of numbers) {
      const decode = () => (decoded.push(number), make(number * KB));
      operands.get({ number, task, decode }, () => new Set(numbers));
    }
    return decoded;
  };
}

Deno.test("ReadOnlyOperands keeps all operands of the latest task, and others as far as there is room", () => {
  const run = tasksOf(new ReadOnlyOperands(Infinity, 50 * KB, () => {}));
  assertEquals([[10], [20], [10, 20]].map(run), [[10], [20], []]);
  assertEquals([[100, 200], [5, 200, 100], [300], [100], [10]].map(run), [[100, 200], [5], [300], [100], [
    10,
  ]]);
});

Deno.test("ReadOnlyOperands gives no task an object twice, and leaves most of the heap to others", () => {
  const run = tasksOf(new ReadOnlyOperands(200 * KB, Infinity, () => {}), (bytes) => ["x".repeat(bytes)]);
  assertEquals([[40], [40, 40], [40], [60], [60]].map(run), [[40], [40], [], [60], [60]]);
  assertEquals([[20, 21, 22], [20, 21, 22], [45], [45]].map(run), [[20, 21, 22], [22], [45], []]);
});

Deno.test("ReadOnlyOperands drops what no task took for a period", () => {
  const timers: (() => void)[] = [];
  const run = tasksOf(new ReadOnlyOperands(Infinity, Infinity, (act) => timers.push(act)));
  const decoded = [[10, 20], [10], [10, 20]].map((numbers) => (timers.shift()?.(), run(numbers)));
  assertEquals(decoded, [[10, 20], [], [20]]);
});

Deno.test("ReadOnlyOperands has room for buffers beyond the heap, and drops no more than it must", () => {
  const run = tasksOf(new ReadOnlyOperands(100 * KB, 500 * KB, () => {}));
  assertEquals([[200], [201], [200], [201]].map(run), [[200], [201], [], []]);
  const runOnTexts = tasksOf(
    new ReadOnlyOperands(200 * KB, Infinity, () => {}),
    (bytes) => "x".repeat(bytes),
  );
  assertEquals([[20], [21], [22], [21]].map(runOnTexts), [[20], [21], [22], []]);
});

Deno.test("ReadOnlyOperands drops nothing in vain for one that does not fit, and tries that again later", () => {
  const timers: (() => void)[] = [];
  const operands = new ReadOnlyOperands(200 * KB, Infinity, (act) => timers.push(act));
  const run = tasksOf(operands, (bytes) => "x".repeat(bytes));
  assertEquals([[5], [30, 31], [5]].map(run), [[5], [30, 31], []]);
  assertEquals([[31], [31], [31]].map((numbers) => (timers.shift()?.(), run(numbers))), [[31], [31], []]);
});
