/** `dask journal FILE`, as a process with read permission only. */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Client, Scheduler, Security } from "../../mod.ts";
import { decodeRows } from "../../scheduler/journal/rows.ts";
import { openJournalFile, readJournalFile } from "../../scheduler/journal/sqlite_store.ts";
import { StoredFacts } from "../../scheduler/state/model/journal_facts.ts";
import { Folder } from "../support/files/files.ts";
import { GOLDEN_FOLDER, goldenName } from "../support/journal/golden_values.ts";
import { runToEnd } from "../support/processes.ts";

const ENTRY = new URL("../../dask.ts", import.meta.url).href;
const GOLDEN = fileURLToPath(new URL(goldenName(1, 1), GOLDEN_FOLDER));

function journal(...args: string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  const deno = [Deno.execPath(), "run", "--no-prompt", "--allow-read"] as const;
  return runToEnd({ command: [...deno, ENTRY, "journal", ...args] });
}

Deno.test("dask journal lists what a journal has, but no values, arguments or session hashes", async () => {
  const [text, json] = [await journal(GOLDEN), await journal("--json", GOLDEN)];
  assertEquals([text.code, json.code], [0, 0], text.stderr + json.stderr);
  const lines = [
    /^Journal +\S+\.journal, [\d.]+ KiB\nVersions +schema 1, payloads 1\nScheduler +Scheduler-\S+$/m,
    /^Client-\S+ +127\.0\.0\.1$/m,
    /^golden +tls:\S+ +1$/m,
    /^name +released +pending +processing +memory +erred$/m,
    /^echo +0 +7 +0 +0 +0\nfailed +0 +0 +0 +0 +1\nfinished +0 +0 +0 +1 +0$/m,
    /^Fire-and-forget tasks\n\nkey\n─+\nlambda-\w+\nreport$/m,
    /^echoes +7$/m,
    /^failed +future\nscattered +future\nsettings +data$/m,
    /^jobs +3 +1 +5$/m,
    /^database +1 +2$/m,
    /^left\nright$/m,
    /^\('tuple', 1\)\nstarted$/m,
    /^run\ntags$/m,
    /^greeter +worker +deno$/m,
  ];
  for (const line of lines) assertMatch(text.stdout, line);
  const { bytes, queues } = JSON.parse(json.stdout);
  assertEquals(bytes, Deno.statSync(GOLDEN).size);
  assertEquals(queues, [{ name: "jobs", items: 3, unacknowledged: 1, capacity: 5 }]);

  const clients = new StoredFacts(decodeRows(GOLDEN, (await readJournalFile(GOLDEN)).rows)).of("client");
  for (
    const secret of [...clients.map(({ value }) => value.proof), "small", "first", "blue", "out of range"]
  ) {
    assert(!(text.stdout + json.stdout).includes(secret), secret);
  }
});

Deno.test("dask journal reads a live journal, escapes names, and shortens lists", async () => {
  using folder = new Folder();
  const [path, security] = [`${folder.path}/journal`, await Security.temporary()];
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, journal: path });
  await using client = await Client.connect(scheduler.address, { security });
  const name = "\x1b[2J\n\u202e";
  await client.variable(name).set(1);
  await Promise.all(Array.from({ length: 32 }, (_, i) => client.event(`e${i}`).set()));
  const [text, json] = [await journal(path), await journal(path, "--json")];
  assertStringIncludes(text.stdout, scheduler.id);
  assertMatch(text.stdout, /^\\\S+\[2J\\\S+\\u\{202e\} +data$/m);
  assertStringIncludes(text.stdout, "… and 2 more; see --json");
  for (const char of ["\x1b", "\u202e"]) assert(!(text.stdout + json.stdout).includes(char));
  const { variables, events } = JSON.parse(json.stdout);
  assertEquals([variables, events.length], [[{ name, holds: "data" }], 32]);
  await client.variable(name).set(2); // the scheduler still commits
});

Deno.test("dask journal says what is wrong with its arguments or its file, and creates none", async () => {
  using folder = new Folder();
  const newer = `${folder.path}/newer`;
  const store = await openJournalFile(newer);
  await store.commit([{ kind: "timer", key: "[]", value: new Uint8Array(4) }]);
  await store.close();
  const cases: readonly (readonly [args: string[], code: number, error: RegExp])[] = [
    [[], 2, /FILE is missing/],
    [["a", "b"], 2, /"b" is not expected/],
    [[`${folder.path}/absent`], 1, /absent: the file does not exist/],
    [[folder.file("notes", "some text")], 2, /notes is damaged: its header is not that of a journal/],
    [[newer], 2, /newer was written by a newer release: it has facts of the kind "timer"/],
  ];
  for (const [args, code, error] of cases) {
    const ended = await journal(...args);
    assertMatch(ended.stderr, error);
    assertEquals([ended.code, ended.stdout], [code, ""]);
  }
  assert(!Array.from(Deno.readDirSync(folder.path)).some(({ name }) => name === "absent"));
});
