import { assert, assertEquals } from "@std/assert";
import { findOwnProperties } from "./function_properties.ts";
import { parseFunction } from "./parse_function.ts";
import type { FunctionNode } from "./ast_helpers.ts";

/** Whether a copy of a function `f` with this body would lack a property `by` that it reads. */
function misses(text: string): boolean {
  const parsed = parseFunction(`function f(x) { ${text} }`);
  assert(parsed !== undefined);
  return findOwnProperties(parsed.node as FunctionNode)?.("by") ?? false;
}

Deno.test("An own property is not reported if the function defines it, or never reads it", () => {
  const texts = [
    "return f['name']",
    "f['by'] ??= 1; return f.by",
    "return Object.is(f, x)",
    "if (!f.hasOwnProperty('cache')) f.cache = {}",
    "return Reflect.get(x, 'by', f)",
    "Object.assign(f, { by: 1 }); return f.by",
    "Object.defineProperty(f, 'by', { value: 1 }); return f.by",
  ];
  assertEquals(texts.filter(misses), []);
});

Deno.test("An own property is reported if the function reads it without defining it", () => {
  const texts = [
    "return 'by' in f",
    "for (x in f) return x",
    "return Object.freeze(f).by",
    "return Object.assign(f, { calls: 1 }).by",
    "return f.hasOwnProperty('by')",
    "return Reflect.has(f, 'by')",
    "return f[`b${x}`]",
    "const { [`b${x}`]: y } = f; return y",
    "f['calls'] = 1; return f['by']",
    "return Object.assign({}, f)",
    "Object.assign(f, { calls: 1 }); return f.by",
  ];
  assertEquals(texts.filter((text) => !misses(text)), []);
});
