/** Objects of real packages that a module or the main file sets up give the same results in tasks. */

import { assertEquals } from "@std/assert";
import { Folder } from "../support/files/files.ts";
import { MOD, outcomesOf, outputOf } from "../support/programs/state_outcomes.ts";

/** For each package: its imports, the statements that set it up, and a function that uses it. */
const USES: Readonly<Record<string, readonly [imports: string, setUp: string, task: string]>> = {
  schema: [
    'import { z } from "npm:zod@4.7.4";',
    "const Row = z.object({ id: z.coerce.number(), tags: z.array(z.string()).default(() => []) }).refine((r) => r.id > 0);",
    "(n) => Row.safeParse({ id: String(n) }).data",
  ],
  validator: [
    'import Ajv from "npm:ajv@8.21.0"; import addFormats from "npm:ajv-formats@3.0.1";',
    'const ajv = new Ajv({ allErrors: true }); addFormats(ajv); const validate = ajv.compile({ type: "string", format: "email" });',
    '(n) => validate(n > 1 ? "a@b.cd" : "x") || validate.errors[0].message',
  ],
  template: [
    'import Handlebars from "npm:handlebars@4.7.10";',
    'Handlebars.registerHelper("twice", (n) => n * 2); const template = Handlebars.compile("<b>{{twice n}}</b>");',
    "(n) => template({ n })",
  ],
  parser: [
    'import MarkdownIt from "npm:markdown-it@15.3.0"; import footnote from "npm:markdown-it-footnote@4.2.0";',
    "const md = new MarkdownIt(); md.use(footnote); const old = md.renderer.rules.text; md.renderer.rules.text = (...a) => old(...a).toUpperCase();",
    "(n) => md.render(`a[^${n}]\\n\\n[^${n}]: b`)",
  ],
  dates: [
    'import dayjs from "npm:dayjs@1.12.1"; import utc from "npm:dayjs@1.12.1/plugin/utc.js"; import "npm:dayjs@1.12.1/locale/de.js";',
    'dayjs.extend(utc); dayjs.locale("de");',
    '(n) => dayjs.utc(n * 1e10).format("MMMM")',
  ],
  tokenizer: [
    'import { Tiktoken } from "npm:js-tiktoken@1.0.21/lite"; import ranks from "npm:js-tiktoken@1.0.21/ranks/gpt2";',
    "const enc = new Tiktoken(ranks);",
    '(n) => enc.encode("hello " + n)',
  ],
  boundedCache: [
    'import { LRUCache } from "npm:lru-cache@11.6.12";',
    "const cache = new LRUCache({ max: 5 });",
    "(n) => { if (!cache.has(n)) cache.set(n, n * n); return cache.get(n); }",
  ],
  connectionPool: [
    'import pg from "npm:pg@8.23.1";',
    'const pool = new pg.Pool({ host: "127.0.0.1", max: 3 }); pool.on("error", (e) => console.error(e));',
    "(n) => pool.options.max * n",
  ],
  memoized: [
    'import memoize from "npm:lodash-es@4.18.1/memoize.js";',
    "const fib = memoize((n) => n < 2 ? n : fib(n - 1) + fib(n - 2));",
    "(n) => fib(n + 30)",
  ],
};

/** Packages read their settings from the environment when they load. */
const FLAGS = ["--allow-env"];

Deno.test("Modules with a validator, a template, a tokenizer or a pool of connections are rebuilt", async () => {
  const cases = Object.entries(USES).map(([name, [imports, setUp, task]]) =>
    [name, [`${imports} ${setUp} export const task = ${task};`]] as const
  );
  const expected = Object.fromEntries(cases.map(([name]) => [name, "same"]));
  assertEquals(await outcomesOf(Object.fromEntries(cases), FLAGS), expected);
});

for (const flags of [FLAGS, [...FLAGS, "--allow-sys"]]) {
  Deno.test(`The same objects are rebuilt from the main file (${flags})`, async () => {
    using folder = new Folder();
    const uses = Object.values(USES);
    const main = folder.file(
      "main.ts",
      `import { Client } from "${MOD}";
      ${uses.map(([imports, setUp]) => imports + setUp).join("\n")}
      await using client = await Client.connect(Deno.args[0]);
      const [remote, local] = [[], []];
      for (const task of [${uses.map(([, , task]) => task)}]) {
        remote.push(await Promise.try(() => client.gather(client.map(task, [1, 2]))).catch(String));
        local.push([task(1), task(2)]);
      }
      console.log(JSON.stringify({ remote, local }));`,
    );
    const { remote, local, stderr } = await outputOf(main, flags);
    assertEquals([stderr, remote, local?.length], [undefined, local, uses.length]);
  });
}
