// Measures the cost of stop checks, on the same functions with and without them. Run with `deno bench -A
// FILE`.

import { functionBody } from "../../../../client/functions/function_source.ts";
import { loadFunction } from "../functions/load_function.ts";
import { announceChecks, CHECKS } from "./cancellation_checks.ts";

function matrixProduct(n: number): number {
  const [a, b, c] = [
    new Float64Array(n * n).fill(1),
    new Float64Array(n * n).fill(2),
    new Float64Array(n * n),
  ];
  for (let i = 0; i < n; i++) {
    for (let j = 0; j < n; j++) {
      let sum = 0;
      for (let k = 0; k < n; k++) sum += (a[i * n + k] as number) * (b[k * n + j] as number);
      c[i * n + j] = sum;
    }
  }
  return c[0] as number;
}

function emptyLoop(n: number): number {
  let i = 0;
  while (i < n) i++;
  return i;
}

function callbacks(n: number): number {
  return Array.from({ length: n }, (_, i) => i).map((x) => x * 2).filter((x) => x % 3 === 0).length;
}

function recursion(n: number): number {
  return n < 2 ? n : recursion(n - 1) + recursion(n - 2);
}

function words(n: number): number {
  const counts = new Map<string, number>();
  for (let i = 0; i < n; i++) {
    const word = `word-${i % 1000}`;
    counts.set(word, (counts.get(word) ?? 0) + 1);
  }
  return counts.size;
}

const FUNCTIONS: readonly (readonly [fn: (n: number) => number, n: number])[] = [
  [matrixProduct, 200],
  [emptyLoop, 1e7],
  [callbacks, 1e5],
  [recursion, 27],
  [words, 1e5],
];

const flag = new Int32Array(new SharedArrayBuffer(12));
announceChecks({ flag, error: () => new Error(), look: () => {} });

for (const [fn, n] of FUNCTIONS) {
  const { body } = functionBody(fn);
  const [plain, checked] = [loadFunction(body), loadFunction(body, CHECKS)];
  Deno.bench(`${fn.name}, without checks`, { group: fn.name, baseline: true }, () => void plain(n));
  Deno.bench(`${fn.name}, with checks`, { group: fn.name }, () => void checked(n));
}
