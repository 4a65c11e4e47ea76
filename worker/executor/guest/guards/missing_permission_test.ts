import { assertEquals, assertMatch } from "@std/assert";
import { PACKAGE } from "../../../../runtime/modules/package_files.ts";
import { permissionsFrom } from "../../../../protocol/messages/types/permissions.ts";
import { explainPermissionError, suggestReadFolder } from "./missing_permission.ts";

const missing = (what: string, flag: string) =>
  new Deno.errors.NotCapable(`Requires ${what}, run again with the --allow-${flag} flag`);

Deno.test("explainPermissionError says which flag of the worker gives a task its permission", () => {
  const adviceFor = (what: string, flag: string, given?: string, byClient = false) => {
    const error = new Error("Cannot begin", { cause: missing(what, flag) });
    const chosen = permissionsFrom(given);
    explainPermissionError(error, given === undefined ? undefined : { text: given, byClient, chosen });
    const { message, stack = "" } = error.cause as Error;
    assertEquals(stack.split("\n")[0], `NotCapable: ${message}`);
    return message.replace(/^.*?: /, "");
  };
  const nanny =
    'to its flags, to --deno-flags if it has a nanny, or to "remoteFlags" of its SSHCluster or SlurmCluster';
  assertEquals(adviceFor('read access to "/data/x"', "read"), `add --allow-read=/data/x ${nanny}`);
  assertEquals(adviceFor('write access to "/my data"', "write"), `add --allow-write="/my data" ${nanny}`);
  assertEquals(adviceFor("env access", "env"), `add --allow-env ${nanny}`);
  const start = "start it with --task-permissions";
  assertEquals(adviceFor('net access to "example.com:80"', "net", "none"), `${start} net=example.com:80`);
  assertEquals(adviceFor('read access to "/x"', "read", "net,read=/data"), `${start} net,read=/data,read=/x`);
  assertEquals(adviceFor('read access to "/x"', "read", "none", true), "add read=/x to its permissions");
  // With npm, a task can read any file. So that grant is suggested only if the task already may.
  const npm = 'import access to "registry.npmjs.org:443"';
  assertEquals(adviceFor(npm, "import", "read=/data"), "bundle the package into the task's module");
  assertEquals(adviceFor(npm, "import", "none", true), "bundle the package into the task's module");
  assertEquals(adviceFor(npm, "import", "read"), `${start} read,import=registry.npmjs.org:443`);
});

Deno.test("explainPermissionError never suggests a sandbox that would be refused", () => {
  const [chosen, inherited] = [missing('run access to "ls"', "run"), missing('env access to "HOME"', "env")];
  explainPermissionError(chosen, { text: "read", byClient: false, chosen: { read: true } });
  assertMatch(chosen.message, /which this task lacks, and the sandbox "read,run=ls" can't hold/);
  explainPermissionError(inherited, { text: "read,run", byClient: false });
  assertMatch(inherited.message, /which this worker lacks: add --allow-env to its flags/);
});

Deno.test("explainPermissionError asks for the whole package directory if one of its modules can't be read", () => {
  const root = PACKAGE.pathname.replace(/\/$/, "");
  const error = missing(`read access to "${root}/client/worker_client.ts"`, "read");
  explainPermissionError(error, { text: "import=jsr.io,net", byClient: false });
  assertEquals(error.message.split(" ").at(-1), `import=jsr.io,net,read=${root}`);
});

Deno.test("explainPermissionError leaves other errors as they are, and those that can't be changed", () => {
  const frozen = Object.freeze(missing("env access", "env"));
  for (const error of [new Error("No --allow-read"), frozen, "text", undefined]) {
    const before = String(error);
    explainPermissionError(error, undefined);
    assertEquals(String(error), before);
  }
});

Deno.test("suggestReadFolder names the folder that has a module and all that it imports", () => {
  const folderOf = (url: string, others: string[], path = "/app/src/tasks/a.ts") => {
    const error = missing(`read access to "${path}"`, "read");
    suggestReadFolder(error, url, others);
    return error.message.split('"')[1];
  };
  const url = "file:///app/src/tasks/a.ts";
  assertEquals(folderOf(url, []), "/app/src/tasks");
  assertEquals(folderOf(url, [url, "file:///app/src/lib/b.ts", "https://jsr.io/x.ts"]), "/app/src");
  assertEquals(folderOf(url, ["file:///other/b.ts"]), "/app/src/tasks", "never the root");
  assertEquals(folderOf(url, [], "/etc/passwd"), "/etc/passwd", "what the module itself reads");
  assertEquals(folderOf(url, [], "/app/src/tasks2/a"), "/app/src/tasks2/a");
});
