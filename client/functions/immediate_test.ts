import { assertEquals } from "@std/assert";
import { findDependencies } from "../../internal/syntax/free_variables.ts";
import { parseFunction } from "../../internal/syntax/parse_function.ts";
import { isImmediate } from "./immediate.ts";

function verdict(source: string): boolean | undefined {
  const parsed = parseFunction(source);
  return parsed &&
    isImmediate(source, new Set(findDependencies(parsed.node).free.map(({ name }) => name)));
}

Deno.test("isImmediate is true for functions after which nothing goes on", () => {
  const sources = [
    "(x) => x + 1",
    "(text) => { try { return JSON.parse(text); } catch { return null; } }",
    "(rows) => new Map(rows.map(([key, value]) => [key, Math.sqrt(value)]))",
    "function total(list) { let sum = 0; for (const x of list) sum += x; return Number(sum); }",
  ];
  assertEquals(sources.map(verdict), [true, true, true, true]);
});

Deno.test("isImmediate is false for whatever may go on, or return a promise", () => {
  const sources = [
    "async (x) => x + 1",
    "(x) => [1].map(async () => x)",
    "() => Promise.resolve(1)",
    "() => void setTimeout(() => {}, 0)",
    "(url) => fetch(url)",
    "() => Array.fromAsync([])",
    '() => ({ "then": (resolve) => resolve(1) })',
    "() => ({ then(resolve) { resolve(1); } })",
    "(actor, x) => void actor.get().catch(() => x[0])",
    "(actor, x) => void actor.get().finally(() => x[0])",
    "(url) => import(url)",
    "() => globalThis.load()",
  ];
  for (const source of sources) assertEquals(verdict(source), false, source);
});
