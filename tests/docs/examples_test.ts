/**
 * The examples of the public API, as `deno doc` shows them: every exported class and function has one, and
 * each runs and prints what it says.
 */

import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { blocksOf, checkOutput } from "../support/docs/markdown.ts";
import { type Ran, runExamples } from "../support/docs/run_examples.ts";
import { runToEnd } from "../support/processes.ts";
import { readManifest, root } from "../../tools/common/package.ts";

/** The parts of `deno doc --json` that are read. */
interface Documentation {
  readonly nodes: Readonly<
    Record<string, {
      readonly module_doc?: { readonly doc?: string };
      readonly symbols: readonly {
        readonly name: string;
        readonly declarations: readonly {
          readonly kind: string;
          readonly jsDoc?: { readonly doc?: string };
        }[];
      }[];
    }>
  >;
}

/** What has no example although it is a class or a function, and why. */
const WITHOUT: Readonly<Record<string, string>> = {
  SlurmCluster: "it needs Slurm; tests/slurm/ has a real one",
  SSHCluster: "it needs other machines; deploy/ssh_cluster_test.ts has a real SSH server on this one",
};

const { exports } = await readManifest();
const examples = new Map<string, string>();
const missing = new Set<string>();

const entries = Object.values(exports).map((entry) => fileURLToPath(new URL(entry, root)));
const { code, stdout } = await runToEnd({ command: [Deno.execPath(), "doc", "--json", ...entries] });
assertEquals(code, 0);
const { nodes } = JSON.parse(stdout) as Documentation;
for (const [entry, { module_doc: moduleDoc, symbols }] of Object.entries(nodes)) {
  collect(entry.slice(root.href.length), moduleDoc?.doc);
  for (const { name, declarations } of symbols) {
    let found = false;
    for (const { jsDoc } of declarations) if (collect(name, jsDoc?.doc)) found = true;
    const mustHave = declarations.some(({ kind }) =>
      kind === "class" || kind === "function" || kind === "variable"
    );
    if (mustHave && !found && !(name in WITHOUT)) missing.add(name);
  }
}

/** Notes the examples of a documentation. Returns whether there is one. */
function collect(name: string, doc = ""): boolean {
  const blocks = blocksOf(doc).filter(({ language }) => language === "ts");
  for (const { text } of blocks) examples.set(text, name);
  return blocks.length > 0;
}

Deno.test("every exported class, function and value has an example", () => {
  assertEquals([...missing], []);
  assert(examples.size >= 28, `${examples.size} examples`);
});

/** Flags besides those of a role. */
function moreFlags(program: string): string {
  return /^\/\/ needs (--allow-.+)$/m.exec(program)?.[1] ?? "";
}

const byFlags = Map.groupBy(examples.keys(), moreFlags);
const running = new Map<string, Promise<Map<string, Ran>>>();

for (const [program, name] of examples) {
  Deno.test(`the example of ${name} prints the documented output`, async () => {
    const flags = moreFlags(program);
    const runs = running.get(flags) ??
      runExamples(byFlags.get(flags) ?? [], flags === "" ? [] : flags.split(" "));
    running.set(flags, runs);
    const { stdout, error } = (await runs).get(program) ?? { stdout: "", error: "it did not run" };
    assertEquals(error, undefined, `${program}\n${error}`);
    checkOutput(stdout, program);
  });
}
