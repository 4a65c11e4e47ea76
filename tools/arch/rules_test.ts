import { assertEquals } from "@std/assert";
import { findings, misdescribed, type Rules, wideText } from "./rules.ts";

const rules: Rules = {
  layers: [
    { folder: ".", imports: ["top", "low"] },
    { folder: "top", imports: ["low", "top/state"] },
    { folder: "top/state", imports: ["low"], pure: true },
    { folder: "low", imports: [] },
  ],
  pureFiles: [],
  needDeno: ["top"],
  unpublished: ["testing"],
  typeCycleMax: 2,
};

function check(files: Record<string, string>): string[] {
  return findings(Object.entries(files).map(([path, text]) => ({ path, text })), rules);
}

Deno.test("findings accepts imports down the table", () => {
  assertEquals(
    check({
      "mod.ts": `export { a } from "./top/a.ts";`,
      "top/a.ts": `import { b } from "../low/b.ts"; import { c } from "acorn"; export const a = [b, c];`,
      "low/b.ts": `export const b = 1;`,
    }),
    [],
  );
});

Deno.test("findings reports an import that goes up the table", () => {
  assertEquals(
    check({
      "low/b.ts": `import { a } from "../top/a.ts"; export const b = a;`,
      "top/a.ts": `export const a = 1;`,
    }),
    ["low/b.ts:1: low may not import top/a.ts"],
  );
});

Deno.test("findings reports an import of a file that is reserved for other files", () => {
  const files = ["top/a.ts", "top/b.ts"].map((path) => ({ path, text: `import "../low/gc.ts";` }));
  assertEquals(findings(files, { ...rules, importers: { "low/gc.ts": ["top/a.ts"] } }), [
    "top/b.ts:1: only top/a.ts may import low/gc.ts",
  ]);
});

Deno.test("findings reports test code that a build tool imports, also through another tool", () => {
  const files = Object.entries({
    "tools/build/a.ts": `import "../b.ts";`,
    "tools/build/a_test.ts": `import "../../tests/helper.ts";`,
    "tools/b.ts": `import type { T } from "../tests/helper.ts";`,
    "tools/c.ts": `import "../tests/helper.ts";`,
  }).map(([path, text]) => ({ path, text }));
  const independent = { "tools/build": ["tests"] };
  assertEquals(findings(files, { ...rules, unpublished: ["tools", "tests"], independent }), [
    "tools/b.ts:1: tools/build must not depend on tests/helper.ts",
  ]);
});

Deno.test("findings reports an array that is spread into push", () => {
  const text = "const all = [...some];\nall.push(1, ...more);";
  assertEquals(check({ "low/b.ts": text, "low/b_test.ts": text }), [
    "low/b.ts:2: spreads a list into push, which fails for a long one",
  ]);
});

Deno.test("findings sees dynamic imports and re-exports as imports", () => {
  assertEquals(
    check({ "low/b.ts": `export * from "../top/a.ts";\nawait import("../top/c.ts");` }),
    ["low/b.ts:1: low may not import top/a.ts", "low/b.ts:2: low may not import top/c.ts"],
  );
});

Deno.test("findings counts imports of types as imports of values", () => {
  for (const text of ["import type { A }", "import { type A }", "export type { A }"]) {
    assertEquals(check({ "low/b.ts": `${text} from "../top/a.ts";` }), [
      "low/b.ts:1: low may not import top/a.ts",
    ]);
  }
});

Deno.test("findings reports folders that import each other, even if only for types", () => {
  assertEquals(
    check({
      "low/b.ts": `import type { C } from "./deep/c.ts"; export type B = C;`,
      "low/deep/c.ts": `export type C = number;`,
      "low/deep/d.ts": `import type { B } from "../b.ts"; export type D = B;`,
    }),
    ["low:1: import cycle: low -> low/deep -> low"],
  );
});

Deno.test("findings refuses unpublished folders in published files, and not in tests", () => {
  const text = `import { t } from "../testing/t.ts"; export const b = t;`;
  assertEquals(check({ "low/b.ts": text }), ["low/b.ts:1: imports testing/t.ts, which is not published"]);
  assertEquals(check({ "low/b_test.ts": text }), []);
});

Deno.test("findings reports uses of Deno outside the allowed files", () => {
  const text = `export const text: string = Deno.readTextFileSync("a");\nexport type File = Deno.FsFile;`;
  assertEquals(check({ "low/b.ts": text, "top/b.ts": text }), [
    "low/b.ts:1: uses Deno, which clients on Node and Bun do not have",
    "low/b.ts:2: uses Deno, which clients on Node and Bun do not have",
  ]);
});

Deno.test("findings reports impure APIs in a pure folder", () => {
  assertEquals(
    check({
      "top/state/s.ts":
        `import "node:fs";\nexport const t = Date.now() + Math.random();\nexport const m = Math.min;` +
        `\nsetTimeout(() => Deno.exit(), 1);`,
    }),
    [
      "top/state/s.ts:1: must be pure, but imports node:fs",
      "top/state/s.ts:2: must be pure, but uses Date.now",
      "top/state/s.ts:2: must be pure, but uses Math.random",
      "top/state/s.ts:4: must be pure, but uses setTimeout",
      "top/state/s.ts:4: must be pure, but uses Deno",
    ],
  );
});

Deno.test("findings ignores comments, strings and property names", () => {
  assertEquals(
    check({
      "top/state/s.ts":
        `// Deno, any\nexport const s = "setTimeout";\nexport interface P { process: number; crypto(): void }` +
        `\nexport const f = (p: P) => p.process;`,
    }),
    [],
  );
});

Deno.test("findings reports a file cycle once, and allows a small cycle of type imports", () => {
  const a = `import { b } from "./b.ts"; export const a = b;`;
  assertEquals(check({ "low/a.ts": a, "low/b.ts": `import { a } from "./a.ts"; export const b = a;` }), [
    "low/a.ts:1: import cycle: low/a.ts -> low/b.ts -> low/a.ts",
  ]);
  assertEquals(
    check({ "low/a.ts": a, "low/b.ts": `import type { A } from "./a.ts"; export const b: A = 1;` }),
    [],
  );
});

Deno.test("findings reports a large cycle of type imports, without the files that only lead to it", () => {
  const importing = (...names: string[]) =>
    names.map((name) => `import type {} from "./${name}.ts";`).join("");
  const files = {
    "low/user.ts": importing("a"),
    "low/a.ts": importing("leaf", "b"),
    "low/b.ts": importing("a", "c"),
    "low/c.ts": importing("leaf", "b"),
    "low/leaf.ts": "",
  };
  assertEquals(check(files), [
    "low/a.ts:1: more than 2 files import each other's types: low/a.ts, low/b.ts, low/c.ts",
  ]);
  assertEquals(check({ ...files, "low/c.ts": importing("leaf") }), []);
});

Deno.test("findings lets only the listed folders import from a restricted folder", () => {
  const files = ["low/inner/b.ts", "low/friend/a.ts", "low/other/a.ts"]
    .map((path) => ({ path, text: `import type {} from "../inner/a.ts";` }));
  assertEquals(findings(files, { ...rules, importers: { "low/inner": ["low/friend"] } }), [
    "low/other/a.ts:1: only low/friend may import low/inner",
  ]);
});

Deno.test("findings rejects the type any, and folders that are in no layer", () => {
  assertEquals(check({ "low/a.ts": `export const a: any = 1;` }), ["low/a.ts:1: typed any"]);
  assertEquals(check({ "new/a.ts": "" }), ["new/a.ts:1: in no layer; add its folder to tools/arch.ts"]);
});

Deno.test("wideText reports wide comments and Markdown lines, but not code or tables", () => {
  const wide = "word ".repeat(5);
  const code = `/** ${wide}*/\nconst text = "${wide}";\ncall(); // ${wide}\nconst link = "x // ${wide}";`;
  const page = `${wide}\n\n| ${wide} |\n\n\`\`\`sh\n${wide}\n\`\`\`\n- ${wide}`;
  const files = [{ path: "a.ts", text: code }, { path: "a.md", text: page }];
  assertEquals(wideText(files, 24), [
    "a.ts:1: text wider than 24 columns",
    "a.ts:3: text wider than 24 columns",
    "a.md:1: text wider than 24 columns",
    "a.md:6: text wider than 24 columns",
    "a.md:8: text wider than 24 columns",
  ]);
  assertEquals(wideText(files, 80), []);
});

Deno.test("misdescribed reports folders that the page lacks or lists in the wrong order", () => {
  const page = (...rows: string[]) => rows.map((row) => `| ${row} | what it does |\n`).join("");
  const check = (text: string) => misdescribed(rules.layers, "a.md", text);
  assertEquals(check(page("`mod.ts`", "`top/`", "`top/state/`", "`low/`")), []);
  assertEquals(check(page("`mod.ts`", "`top/`, `top/state/`", "`low/`")), []);
  assertEquals(check(page("`mod.ts`", "`top/`", "`low/`")), ["a.md:1: no row for top/state/"]);
  assertEquals(check(page("`mod.ts`", "`top/`", "`low/`", "`top/state/`")), [
    "a.md:1: low/ is listed above top/state/, which imports it",
  ]);
});
