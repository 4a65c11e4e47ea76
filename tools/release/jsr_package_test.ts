import { assertEquals } from "@std/assert";
import { rewriteSpecifiers } from "./jsr_package.ts";

Deno.test("rewriteSpecifiers puts in what bare specifiers stand for, and nothing else", () => {
  const imports = { "@std/cli": "jsr:@std/cli@^1", "acorn": "npm:acorn@8.19.0", "acorn-walk": "npm:w@1" };
  const text = [
    `import { parse } from "acorn"; // from "acorn"`,
    `import { walk } from 'acorn-walk';`,
    `export * from "@std/cli/parse-args";`,
    `export type T = import("acorn").Node;`,
    `import "./acorn.ts";`,
    `const text = 'from "acorn"', later = () => import("acorn");`,
  ].join("\n");
  assertEquals(
    rewriteSpecifiers(text, imports),
    [
      `import { parse } from "npm:acorn@8.19.0"; // from "acorn"`,
      `import { walk } from "npm:w@1";`,
      `export * from "jsr:@std/cli@^1/parse-args";`,
      `export type T = import("npm:acorn@8.19.0").Node;`,
      `import "./acorn.ts";`,
      `const text = 'from "acorn"', later = () => import("npm:acorn@8.19.0");`,
    ].join("\n"),
  );
});
