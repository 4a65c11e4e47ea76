/** Workers repeat a program's calls of real packages only if those are settings. */

import { assertEquals, assertMatch } from "@std/assert";
import { Folder } from "../support/files/files.ts";
import { MOD, outcomesOf, outputOf } from "../support/programs/state_outcomes.ts";

const SHELL = 'import shell from "npm:shelljs@0.10.0";';
const NO_INSPECTOR = "--allow-sys=cpus,homedir";
const NEDB = 'import Datastore from "npm:@seald-io/nedb@4.1.2";';

/**
 * For each package: its set-up, a call with an effect, an expression that undoes the effect, a task that uses
 * the package, and an expression that is true while the effect is not repeated. `DIR` is a folder.
 */
const EFFECTS: Record<string, Record<"setUp" | "call" | "undo" | "task" | "isIntact", string>> = {
  shell: {
    setUp: SHELL,
    call: 'shell.rm("-rf", DIR + "/built")',
    undo: 'Deno.mkdirSync(DIR + "/built")',
    task: '() => shell.test("-d", DIR)',
    isIntact: 'existsSync(DIR + "/built")',
  },
  git: {
    setUp: `import { simpleGit } from "npm:simple-git@4.3.0";
      spawnSync("git", ["init", DIR + "/repo"]);
      const git = simpleGit(DIR + "/repo");`,
    call: 'await git.add(".")',
    undo: 'Deno.writeTextFileSync(DIR + "/repo/secret", "")',
    task: "() => git.checkIsRepo()",
    isIntact: 'spawnSync("git", ["-C", DIR + "/repo", "ls-files"]).stdout.length === 0',
  },
  esbuild: {
    setUp: 'import * as esbuild from "npm:esbuild@0.28.2";',
    call: 'esbuild.buildSync({ stdin: { contents: "1" }, outfile: DIR + "/out.js" })',
    undo: 'Deno.removeSync(DIR + "/out.js")',
    task: '() => typeof esbuild.transform === "function"',
    isIntact: '!existsSync(DIR + "/out.js")',
  },
  update: {
    setUp: `${NEDB} const db = new Datastore({ filename: DIR + "/updated.db", autoload: true });`,
    call: "await db.updateAsync({}, { $inc: { runs: 1 } }, { multi: true, upsert: true })",
    undo: "0",
    task: "async () => await db.countAsync({}) > 0",
    isIntact: `!Deno.readTextFileSync(DIR + "/updated.db").includes('"runs":2')`,
  },
};

/** Runs a program, and returns the task's result or refusal, and whether the effect happened once. */
async function outcomeOf(
  name: string,
  statement: string,
  where: "main.ts" | "tasks.ts",
  sys = "--allow-sys",
) {
  using folder = new Folder();
  const { setUp, undo, task, isIntact } = EFFECTS[name] ?? INSERT;
  const head = `import { existsSync } from "node:fs"; import { spawnSync } from "node:child_process";
    const DIR = ${JSON.stringify(folder.path)};`;
  // In a module, all but the call is free of effects, so that only the call can keep it from being imported.
  const own = `${setUp}\n${statement};\nexport const task = ${task};`;
  folder.file("tasks.ts", head + own);
  const main = folder.file(
    "main.ts",
    `import { Client } from "${MOD}"; ${head}
    await using client = await Client.connect(Deno.args[0]);
    ${where === "main.ts" ? own : 'import { task } from "./tasks.ts";'}
    ${undo};
    const result = await Promise.try(() => client.submit(task).result()).catch((error) => error.message);
    console.log(JSON.stringify({ result, isIntact: ${isIntact} }));
    await client.close();
    Deno.exit(); // esbuild keeps a process`,
  );
  return await outputOf(main, ["--allow-env", "--allow-write", "--allow-run", sys]);
}

const INSERT = {
  setUp: `${NEDB} const db = new Datastore({ filename: DIR + "/inserted.db", autoload: true });`,
  call: "await db.insertAsync({ row: 1 })",
  undo: "0",
  task: '() => typeof db.find === "function"',
  isIntact: 'Deno.readTextFileSync(DIR + "/inserted.db").match(/"row"/g).length === 1',
};

const TWO_CURES = /in memory, move it into the function; if it only acts on the outside/;

for (const [name, { call }] of Object.entries(EFFECTS)) {
  Deno.test(`A function is refused if the program's call of its package may have an effect (${name})`, async () => {
    const { result, isIntact, stderr } = await outcomeOf(name, call, "main.ts");
    assertEquals([stderr, isIntact], [undefined, true]);
    assertMatch(result, TWO_CURES);
    assertMatch(result, /`const _done = …`/);
  });

  Deno.test(`An effect whose result is kept happens once, and the function runs (${name})`, async () => {
    const outcome = await outcomeOf(name, `const _done = ${call}`, "main.ts");
    assertEquals(outcome, { result: true, isIntact: true });
  });
}

Deno.test("A module's call of a package is not repeated either, also without the inspector", async () => {
  const { call = "" } = EFFECTS["shell"] ?? {};
  const refused = await outcomeOf("shell", call, "tasks.ts", NO_INSPECTOR);
  assertMatch(refused.result, TWO_CURES);
  assertEquals(refused.isIntact, true);
  const cured = await outcomeOf("shell", `const _done = ${call}`, "tasks.ts", NO_INSPECTOR);
  assertEquals(cured, { result: true, isIntact: true });
});

Deno.test("An effect is not repeated if a function returns its result, or a condition tests it", async () => {
  const { call = "" } = EFFECTS["shell"] ?? {};
  const statements = [
    `const clean = () => ${call}; clean()`,
    `async function clean() { return await ${call}; } await Promise.all([1].map(() => clean()))`,
    `if (${call}.code !== 0) throw new Error()`,
    `function clean() { const { code } = ${call}; if (code) throw new Error(); } clean()`,
    `const clean = () => ${call}; (() => { if (clean().code) throw new Error(); clean(); })()`,
    `[1].map(() => shell.pwd()).forEach((path) => path.length)`,
  ];
  const outcomes = [];
  for (const statement of statements) outcomes.push(await outcomeOf("shell", statement, "tasks.ts"));
  assertEquals(outcomes.map(({ isIntact }) => isIntact), statements.map(() => true));
  assertEquals(outcomes.map(({ result }) => TWO_CURES.test(result) ? "refused" : result), [
    "refused",
    true,
    true,
    true,
    "refused",
    true,
  ]);
});

Deno.test("A package's result is followed through functions that have many callers, without hanging", async () => {
  const levels = [1, 2, 3, 4].map((i) => `const f${i} = (no) => no ? [${`f${i - 1}(),`.repeat(300)}] : 0;`);
  const statement = `const f0 = () => shell.pwd(); ${levels.join(" ")} export const all = f4()`;
  assertEquals(await outcomeOf("shell", statement, "tasks.ts"), { result: true, isIntact: true });
});

Deno.test("A listener that acts is no setting, and a local call of the task is no change", async () => {
  const cache = 'import Cache from "npm:node-cache@5.1.2"; const cache = new Cache({ checkperiod: 0 });';
  const task = 'export const task = () => cache.has("a");';
  const { acts, ...outcomes } = await outcomesOf({
    acts: [`${cache} cache.on("set", () => cache.flushAll()); ${task}`],
    logs: [`${cache} cache.on("set", (key) => console.log(key)); ${task}`],
    warmed: [`${cache} ${task}`, "m.task()"],
  }, []);
  assertEquals(outcomes, { logs: "same", warmed: "same" });
  assertMatch(String(acts), TWO_CURES);
});

Deno.test("An insert whose result is used is not repeated, and can run as a task", async () => {
  const refused = await outcomeOf("insert", `const { _id } = ${INSERT.call}`, "main.ts");
  assertMatch(refused.result, /run it as a task/);
  assertEquals(refused.isIntact, true);
  const asTask = `await client.submit(async () => { ${INSERT.call}; }).result()`;
  assertEquals(await outcomeOf("insert", asTask, "main.ts"), { result: true, isIntact: true });
});

Deno.test("Known settings are repeated, and an unknown one works inside the function", async () => {
  const i18next = `import i18next from "npm:i18next@27.2.18";
    await i18next.init({ lng: "en", resources: { de: { translation: { hi: "Hallo" } } } });`;
  const { outside, ...outcomes } = await outcomesOf({
    awaited: [`${i18next} await i18next.changeLanguage("de"); export const task = () => i18next.t("hi");`],
    index: [`import MiniSearch from "npm:minisearch@7.2.0";
      const index = new MiniSearch({ fields: ["text"] });
      index.add({ id: 1, text: "a" });
      export const task = () => index.documentCount;`],
    outside: [`import Cache from "npm:node-cache@5.1.2";
      const cache = new Cache({ checkperiod: 0 });
      cache.mset([{ key: "a", val: 1 }]);
      export const task = () => cache.get("a");`],
    inside: [`import Cache from "npm:node-cache@5.1.2";
      const cache = new Cache({ checkperiod: 0 });
      export const task = () => { cache.mset([{ key: "a", val: 1 }]); return cache.get("a"); };`],
  }, ["--allow-env", NO_INSPECTOR]);
  assertEquals(outcomes, { awaited: "same", index: "same", inside: "same" });
  assertMatch(String(outside), TWO_CURES);
});
