/**
 * The examples of the public API, as `deno doc` shows them: every exported class and function has one, and
 * each runs and prints what it says.
 */

import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { blocksOf, checkOutput } from "../support/docs/markdown.ts";
import { rolePermissions, runToEnd } from "../support/processes.ts";
import { readManifest, root } from "../../tools/package.ts";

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

/** What an example printed, and its error if it had one. */
interface Ran {
  readonly stdout: string;
  readonly error: string | undefined;
}

/** Stands before and behind what an example prints. */
const MARK = "=====";

/** Runs one example after the other in one process: starting it costs more than most examples. */
async function runExamples(programs: readonly string[], flags: readonly string[]): Promise<Map<string, Ran>> {
  // Beside deno.json, so that the package's own name is this checkout.
  const folder = await Deno.makeTempDir({ dir: fileURLToPath(root), prefix: ".examples-" });
  try {
    for (const [i, program] of programs.entries()) await Deno.writeTextFile(`${folder}/${i}.ts`, program);
    const all = `for (let i = 0; i < ${programs.length}; i++) {
      console.log("${MARK}");
      const error = await import(\`./\${i}.ts\`).then(() => undefined, (error) => Deno.inspect(error));
      console.log("${MARK}" + JSON.stringify({ error }));
    }`;
    await Deno.writeTextFile(`${folder}/all.ts`, all);
    const command = [Deno.execPath(), "run", "--no-check", ...rolePermissions, ...flags] as const;
    const { code, stdout, stderr } = await runToEnd({ command: [...command, `${folder}/all.ts`] });
    const parts = stdout.split(`${MARK}\n`).slice(1);
    return new Map(programs.map((program, i) => {
      const [text = "", end] = parts[i]?.split(MARK) ?? [];
      // One that ends the process has no end, and those after it have not begun.
      const error = end === undefined || code !== 0
        ? `the process ended with ${code}\n${stderr.slice(-2000)}`
        : (JSON.parse(end) as { error?: string }).error;
      return [program, { stdout: text, error }];
    }));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Flags besides those of a role. */
function moreFlags(program: string): string {
  return /^\/\/ needs (--allow-\S+)$/m.exec(program)?.[1] ?? "";
}

const byFlags = Map.groupBy(examples.keys(), moreFlags);
const running = new Map<string, Promise<Map<string, Ran>>>();

for (const [program, name] of examples) {
  Deno.test(`the example of ${name} prints the documented output`, async () => {
    const flags = moreFlags(program);
    const runs = running.get(flags) ?? runExamples(byFlags.get(flags) ?? [], flags === "" ? [] : [flags]);
    running.set(flags, runs);
    const { stdout, error } = (await runs).get(program) ?? { stdout: "", error: "it did not run" };
    assertEquals(error, undefined, `${program}\n${error}`);
    checkOutput(stdout, program);
  });
}
