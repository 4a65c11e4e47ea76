import { assertEquals, assertMatch } from "@std/assert";
import { pathToFileURL } from "node:url";
import { HOME } from "../../internal/js_runtime_compat.ts";
import { captureLog } from "../../tests/support/logs.ts";
import { programCommand, runToEnd } from "../../tests/support/processes.ts";
import { warnOfUnknownRegistries } from "./npm_registries.ts";

/** Returns what is logged for two nannies of a program. Arguments: the texts of the two `.npmrc`. */
function warningsFor(ofProject: string | undefined, ofUser: string): string[] {
  const home = Deno.makeTempDirSync();
  try {
    Deno.mkdirSync(`${home}/project/src`, { recursive: true });
    Deno.writeTextFileSync(`${home}/project/src/.npmrc`, ""); // nearer, but not the one that Deno reads
    Deno.writeTextFileSync(`${home}/.npmrc`, ofUser);
    if (ofProject !== undefined) Deno.writeTextFileSync(`${home}/project/.npmrc`, ofProject);
    const warn = () => warnOfUnknownRegistries(pathToFileURL(`${home}/project/src/main.ts`).href, home);
    return captureLog(() => [warn(), warn()]);
  } finally {
    Deno.removeSync(home, { recursive: true });
  }
}

const PRIVATE = "@corp:registry=https://me:secret@npm.corp.example/\n";

Deno.test("warnOfUnknownRegistries warns once about a project-only registry, without its password", () => {
  const [line = "", ...more] = warningsFor(`${PRIVATE}registry = https://mirror.example\r\n`, "");
  assertMatch(
    line,
    /WARNING - Child processes don't read ".*project.\.npmrc", which sets "@corp:registry", "registry"/,
  );
  assertEquals([line.includes("secret"), more], [false, []]);
});

Deno.test("warnOfUnknownRegistries is silent if child processes use the same registries", () => {
  assertEquals(warningsFor(PRIVATE, PRIVATE), []);
  assertEquals(warningsFor(undefined, PRIVATE), []);
  assertEquals(warningsFor("@jsr:registry=https://npm.jsr.io\n", ""), []);
  assertEquals(warningsFor('registry="https://registry.npmjs.org/"', ""), []);
  assertEquals(warningsFor(`# ${PRIVATE}registry=https://registry.npmjs.org/\nsave-exact=true`, ""), []);
});

Deno.test("warnOfUnknownRegistries knows the user's own file without --allow-env", async () => {
  await using stack = new AsyncDisposableStack();
  const home = stack.adopt(Deno.makeTempDirSync(), (path) => Deno.remove(path, { recursive: true }));
  Deno.writeTextFileSync(`${home}/.npmrc`, PRIVATE);
  const program = `import { warnOfUnknownRegistries } from "${import.meta.resolve("./npm_registries.ts")}";
    Deno.env.set("${HOME}", ${JSON.stringify(home)});
    Deno.permissions.revokeSync({ name: "env" });
    warnOfUnknownRegistries("${pathToFileURL(`${home}/project/main.ts`)}");`;
  const ended = await runToEnd({
    command: programCommand(program, "--allow-read", "--allow-sys", "--allow-env"),
  });
  assertEquals(ended, { code: 0, stdout: "", stderr: "" });
});
