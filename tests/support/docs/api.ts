/** The public API as `deno doc` describes it. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { root } from "../../../tools/common/package.ts";
import { runToEnd } from "../processes.ts";

/** A function or method; the parts of `deno doc --json` that are read. */
interface FunctionDef {
  readonly params: readonly unknown[];
}

interface Declaration {
  readonly kind: string;
  readonly def?: Partial<FunctionDef> & {
    readonly methods?: readonly {
      readonly name: string;
      /** Of a method of a class. */
      readonly functionDef?: FunctionDef;
      /** Of a method of an interface. */
      readonly params?: readonly unknown[];
    }[];
  };
}

interface Documentation {
  readonly nodes: Readonly<
    Record<string, {
      readonly symbols: readonly { readonly name: string; readonly declarations: readonly Declaration[] }[];
    }>
  >;
}

/**
 * Returns the names of all functions and methods of `entry`, such as `Client.gather`, that take a record of
 * options: a parameter with a type whose name ends with "Options".
 */
export async function functionsWithOptions(entry: string): Promise<string[]> {
  const { code, stdout } = await runToEnd({
    command: [Deno.execPath(), "doc", "--json", fileURLToPath(new URL(entry, root))],
  });
  assertEquals(code, 0);
  const found = new Set<string>();
  const { nodes } = JSON.parse(stdout) as Documentation;
  for (const { name, declarations } of Object.values(nodes).flatMap(({ symbols }) => symbols)) {
    for (const { kind, def } of declarations) {
      if (kind === "function" && takesOptions(def?.params)) found.add(name);
      for (const method of def?.methods ?? []) {
        if (takesOptions(method.functionDef?.params ?? method.params)) found.add(`${name}.${method.name}`);
      }
    }
  }
  return [...found].sort();
}

function takesOptions(params: readonly unknown[] = []): boolean {
  return params.some((param) => /"typeName":"\w*Options"/.test(JSON.stringify(param)));
}
