/** The first error that ordinary code gets has advice that works, and is not repeated. */

import { assertEquals, assertMatch, assertNotMatch, assertStringIncludes, assertThrows } from "@std/assert";
import { tokenizer } from "acorn";
import { pathToFileURL } from "node:url";
import { functionBody } from "../../client/functions/function_source.ts";
import { closure, FunctionSourceError, wait } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { price, times } from "../support/fixtures/pricing.ts";
import { LogWatch } from "../support/logs.ts";
import { WITHOUT_SYS } from "../support/without_sys.ts";

const LIMIT = 3;
const half = (x: number) => x / 2;

function isAbove(x: number): boolean {
  return x > LIMIT;
}

/** Returns the lines of code that a refusal recommends, in order. */
function codeIn(send: () => unknown): string[] {
  const { message } = assertThrows(send, FunctionSourceError);
  return message.split("\n").filter((line) => line.startsWith("  ")).map((line) => line.trim());
}

const adviceFor = (fn: (x: never) => unknown) => codeIn(() => functionBody(fn));
const importOf = (name: string) => `import { ${name} } from "./tasks.ts";`;

Deno.test(
  "A refusal recommends only an import if the function uses a package, or a helper with outer names",
  WITHOUT_SYS,
  () => {
    const tokens = (code: string) => [...tokenizer(code, { ecmaVersion: 2020 })].slice(LIMIT);
    assertEquals(adviceFor(tokens), [importOf("tokens")]);
    assertEquals(adviceFor((xs: number[]) => xs.filter(isAbove)), [importOf("task")]);
  },
);

Deno.test(
  "A refusal recommends closure first only for an inline function that uses data",
  WITHOUT_SYS,
  () => {
    assertEquals(adviceFor((x: number) => x + LIMIT), [
      "closure({ LIMIT }, (x)=>x + LIMIT)",
      importOf("task"),
    ]);
    assertEquals(adviceFor(isAbove), [importOf("isAbove"), "closure({ LIMIT }, isAbove)"]);
    assertEquals(adviceFor((x: number) => half(price(x))), [
      importOf("task"),
      "closure({ half, price }, (x)=>half(price(x)))",
    ]);
  },
);

Deno.test(
  "A refusal does not recommend remoteModule for a function that its module does not export",
  WITHOUT_SYS,
  () => {
    assertEquals(adviceFor(times(4)).filter((line) => line.includes("remoteModule")), []);
  },
);

Deno.test(
  "A refusal recommends remoteModule for an export that the search can't find",
  WITHOUT_SYS,
  async () => {
    const folder = await Deno.makeTempDir({ prefix: "first-errors-" });
    await using _folder = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
    await Deno.writeTextFile(`${folder}/hidden.js`, "const one = 1; export const hidden = () => one;");
    await Deno.writeTextFile(
      `${folder}/caller.js`,
      `import { hidden } from "./hidden.js"; export const all = [hidden];`,
    );
    await Deno.writeTextFile(
      `${folder}/outer.js`,
      `import { all } from "./caller.js"; export const send = (submit) => [submit(all[0])];`,
    );
    const { send } = await import(pathToFileURL(`${folder}/outer.js`).href);
    assertMatch(codeIn(() => send(functionBody))[0] ?? "", /^remoteModule<.*"\.\/hidden\.js".*\.hidden$/);
  },
);

Deno.test(
  "A refused value of a closure leads to an import of the whole task, and names the user's line",
  WITHOUT_SYS,
  () => {
    const count = (xs: number[]) => xs.filter(isAbove).length;
    const { message } = assertThrows(() => closure({ isAbove }, count), FunctionSourceError);
    assertStringIncludes(message, `Submitted at ${import.meta.url}:`);
    assertEquals(codeIn(() => closure({ isAbove }, count)), [
      importOf("count"),
      "closure({ LIMIT }, isAbove)",
    ]);

    // Like a package's function, this one is in none of the user's files.
    const library = { parse: new Function("text", "return internalState(text)") };
    const read = (text: string) => library.parse(text);
    assertEquals(codeIn(() => closure({ library }, read)), [importOf("read")]);
  },
);

Deno.test("A closing client only counts failures that are equal to one that the program has seen", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const futures = cluster.client.map((_: number) => new (class Amount {})(), [1, 2, 3, 4]);
  await wait(futures);
  await futures[0]?.exception();
  await cluster.client.close({ cancel: true });
  const text = log.lines.join("\n");
  assertNotMatch(text, /never checked/);
  assertMatch(text, /Further tasks failed with an error that the program has already received: 3$/m);
  assertEquals(futures.length, 4);
});
