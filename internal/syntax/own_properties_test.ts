import { assert, assertEquals } from "@std/assert";
import { findOwnProperties, findStaticProperties } from "./own_properties.ts";
import { parseFunction } from "./parse_function.ts";

/** Whether a class, or a function `f` with this body, would miss its property `by`. */
function misses(text: string): boolean {
  const isClass = text.startsWith("class");
  const parsed = parseFunction(isClass ? text : `function f(x) { ${text} }`);
  assert(parsed !== undefined);
  return (isClass ? findStaticProperties : findOwnProperties)(parsed.node)?.("by") ?? false;
}

Deno.test("Functions and classes do not miss a property that they define, or do not read", () => {
  const texts = [
    "return f['name']",
    "f['by'] ??= 1; return f.by",
    "return Object.is(f, x)",
    "if (!f.hasOwnProperty('cache')) f.cache = {}",
    "return Reflect.get(x, 'by', f)",
    "Object.assign(f, { by: 1 }); return f.by",
    "Object.defineProperty(f, 'by', { value: 1 }); return f.by",
    "class C { get() { return Object.getPrototypeOf(this.constructor) } }",
  ];
  assertEquals(texts.filter(misses), []);
});

Deno.test("Functions and classes miss a property that they only look for", () => {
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
    "class C { static #by = 1; get() { return C.by ?? C.#by } }",
  ];
  assertEquals(texts.filter((text) => !misses(text)), []);
});
