import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { DistributedError } from "../../internal/errors.ts";
import { openJournalFile, readJournalFile } from "./sqlite_store.ts";
import type { JournalRow } from "./store.ts";

/** Returns a new folder and the path of a journal in it. */
function scratch(): { folder: string; path: string } & Disposable {
  const folder = Deno.realPathSync(Deno.makeTempDirSync({ prefix: "dask-journal-" }));
  const remove = () => Deno.removeSync(folder, { recursive: true });
  return { folder, path: join(folder, "j"), [Symbol.dispose]: remove };
}

function row(key: string, bytes = 300, fill = 7): JournalRow {
  return { kind: "task", key, value: new Uint8Array(bytes).fill(fill) };
}

function rows(count: number, bytes: number): JournalRow[] {
  return Array.from({ length: count }, (_, index) => row(`${1000 + index}`, bytes));
}

function sorted(all: readonly JournalRow[]): JournalRow[] {
  return all.toSorted((a, b) => a.kind + a.key < b.kind + b.key ? -1 : 1);
}

/** Opens a journal, commits the changes, and returns its rows. */
async function update(path: string, changes: readonly JournalRow[] = []): Promise<JournalRow[]> {
  const store = await openJournalFile(path);
  try {
    if (changes.length > 0) await store.commit(changes);
    return sorted(await store.read());
  } finally {
    await store.close();
  }
}

async function fails(call: () => Promise<unknown>, code: string, text: string): Promise<void> {
  const error = await assertRejects(call, DistributedError, text);
  assertEquals(error.code, code);
}

function execute(path: string, sql: string): void {
  const db = new DatabaseSync(path);
  db.exec(sql);
  db.close();
}

/** Starts a process that runs `code`, in which `path` and this module's functions are defined. */
function start(path: string, flags: string[], code: string, prefix: string[] = []): Deno.ChildProcess {
  const source = `import { openJournalFile, readJournalFile } from "${
    import.meta.resolve("./sqlite_store.ts")
  }";
    const path = ${JSON.stringify(path)}; ${code}`;
  const [program = "", ...args] = [
    ...[...prefix, Deno.execPath(), "run", "--no-config", "--no-prompt", ...flags],
    `data:text/javascript,${encodeURIComponent(source)}`,
  ];
  return new Deno.Command(program, { args, stdin: "null", stdout: "piped", stderr: "piped" }).spawn();
}

async function outputOf(child: Deno.ChildProcess): Promise<string> {
  const { stdout, stderr } = await child.output();
  return new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
}

Deno.test("openJournalFile keeps written, replaced and deleted rows, with any key", async () => {
  using place = scratch();
  const kept = [row("", 0), row("a\0b"), row("a\0c"), row("\ud800", 200_000), { ...row("x"), kind: "queue" }];
  const store = await openJournalFile(place.path);
  await store.commit([...kept, row("x"), row("y")]);
  await store.commit([row("y", 5, 1), { ...row("x"), value: null }, { ...row("absent"), value: null }]);
  const expected = sorted([...kept, row("y", 5, 1)]);
  const { rows, ...rest } = await readJournalFile(place.path);
  await Promise.all([store.close(), store.close()]);
  assertEquals(sorted(rows), expected);
  assertEquals(rest, { schemaVersion: 2, payloadVersion: 1, bytes: Deno.statSync(place.path).size });
  await fails(() => store.commit([]), "JOURNAL_FILE", "closed");
  Deno.copyFileSync(place.path, `${place.path}.backup`);
  assertEquals(await update(`${place.path}.backup`), expected);
});

Deno.test("openJournalFile shrinks the file as rows are deleted", async () => {
  using place = scratch();
  const all = rows(200, 20_000);
  await update(place.path, all);
  const store = await openJournalFile(place.path);
  await store.commit(all.slice(0, -2).map((one) => ({ ...one, value: null })));
  await store.close();
  assert(Deno.statSync(place.path).size < 200_000);
  assertEquals(await update(place.path), all.slice(-2));
});

Deno.test("openJournalFile gives all files mode 0600, also existing ones", async () => {
  using place = scratch();
  for (const _ of ["new", "existing"]) {
    await update(place.path, [row("a")]);
    for (const { name } of Deno.readDirSync(place.folder)) {
      assertEquals(Number(Deno.statSync(join(place.folder, name)).mode) & 0o777, 0o600, name);
      Deno.chmodSync(join(place.folder, name), 0o644);
    }
  }
});

Deno.test("openJournalFile refuses a journal that is open, under any spelling of its path", async () => {
  using place = scratch();
  const store = await openJournalFile(place.path);
  Deno.symlinkSync(place.path, `${place.path}.link`);
  for (const path of [place.path, `${place.folder}/./j`, `${place.path}.link`]) {
    await fails(() => update(path), "JOURNAL_IN_USE", path);
  }
  await store.close();
  assertEquals(await update(`${place.path}.link`), []);
});

Deno.test("openJournalFile explains a wrong path, and leaves other files unchanged", async () => {
  using place = scratch();
  const { folder, path } = place;
  await fails(() => update(join(folder, "no", "j")), "JOURNAL_FILE", "does not exist");
  await fails(() => update(folder), "JOURNAL_FILE", "is a folder");
  await fails(() => update("~/j"), "JOURNAL_FILE", "only a shell replaces ~");
  await fails(() => readJournalFile(path), "JOURNAL_FILE", "does not exist");
  execute(path, "CREATE TABLE mine (a)");
  for (const bytes of [Deno.readFileSync(path), new TextEncoder().encode("a,b\n"), row("", 9000).value]) {
    Deno.writeFileSync(path, bytes, { mode: 0o644 });
    await fails(() => update(path), "JOURNAL_DAMAGED", "choose another path");
    await fails(() => readJournalFile(path), "JOURNAL_DAMAGED", "choose another path");
    assertEquals([Deno.readFileSync(path), Number(Deno.statSync(path).mode) & 0o777], [bytes, 0o644]);
    assertEquals([...Deno.readDirSync(folder)].length, 1);
  }
});

Deno.test("openJournalFile completes a journal whose creation was interrupted", async () => {
  using place = scratch();
  execute(place.path, "PRAGMA auto_vacuum = INCREMENTAL");
  assertEquals(await update(place.path, [row("a")]), [row("a")]);
});

Deno.test("openJournalFile and readJournalFile detect damage and newer versions", async () => {
  using place = scratch();
  const { path } = place;
  await update(path, rows(40, 3000));
  const good = Deno.readFileSync(path);
  const inValue = good.findLastIndex((byte, at) => byte === 7 && good[at - 20] === 7);
  const cases: [string, string, () => void][] = [
    ["JOURNAL_DAMAGED", "malformed", () => Deno.truncateSync(path, good.length - 8192)],
    ["JOURNAL_DAMAGED", "backup", () => Deno.writeFileSync(path, good.slice().fill(0, 40_960, 45_056))],
    ["JOURNAL_DAMAGED", "wrong checksum", () => Deno.writeFileSync(path, good.with(inValue, 6))],
    ["JOURNAL_DAMAGED", "39 rows", () => execute(path, "DELETE FROM facts WHERE rowid = 3")],
    ["JOURNAL_DAMAGED", "last commit", () => execute(path, "UPDATE summary SET crc_sum = 1")],
    ["JOURNAL_VERSION", "schema version is 3", () => execute(path, "PRAGMA user_version = 3")],
    [
      "JOURNAL_VERSION",
      "payload version is 2",
      () => execute(path, "UPDATE summary SET payload_version = 2"),
    ],
  ];
  for (const [code, text, damage] of cases) {
    Deno.writeFileSync(path, good);
    damage();
    await fails(() => readJournalFile(path), code, text);
    await fails(() => update(path), code, text);
  }
});

Deno.test("openJournalFile rejects, and unlocks the file, if its thread dies", async () => {
  using place = scratch();
  const Original = Worker;
  globalThis.Worker = class extends Original {
    constructor() {
      super("data:text/javascript,onmessage = () => {}", { type: "module" });
    }
    // Deno would print a real error of the thread as uncaught.
    override postMessage(): void {
      queueMicrotask(() => this.dispatchEvent(new ErrorEvent("error", { message: "broken" })));
    }
  };
  try {
    await fails(() => update(place.path), "JOURNAL_FILE", "its thread failed");
  } finally {
    globalThis.Worker = Original;
  }
  assertEquals(await update(place.path), []);
});

Deno.test("openJournalFile names the missing permission, which readJournalFile does not need", async () => {
  using place = scratch();
  await update(place.path, [row("a")]);
  const code = `console.log((await readJournalFile(path)).rows.length); await openJournalFile(path);`;
  const output = await outputOf(start(place.path, ["--allow-read"], code));
  assert(output.startsWith("1\n"), output);
  assertStringIncludes(output, `Run with --allow-write=${place.folder}\n`);
});

Deno.test("openJournalFile keeps whole commits, and all acknowledged ones, after kill -9", async () => {
  using place = scratch();
  const code = `const store = await openJournalFile(path);
    for (let turn = 1;; turn++) {
      const value = new Uint8Array(20_000);
      new DataView(value.buffer).setUint32(0, turn);
      await store.commit(Array.from({ length: 50 }, (_, key) => ({ kind: "k", key: String(key), value })));
      console.log(turn);
      await new Promise((resolve) => setTimeout(resolve, 2)); // a reader needs a gap between commits
    }`;
  for (const read of [update, async (path: string) => (await readJournalFile(path)).rows]) {
    const child = start(place.path, ["--allow-read", `--allow-write=${place.folder}`], code);
    let output = "", isKilled = false;
    for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
      output += text;
      if (isKilled) continue;
      isKilled = true;
      try {
        await fails(() => update(place.path), "JOURNAL_IN_USE", "in use");
        assertEquals((await readJournalFile(place.path)).rows.length, 50);
        await new Promise((resolve) => setTimeout(resolve, 5 + Math.random() * 20)); // any moment of a commit
      } finally {
        child.kill("SIGKILL");
      }
    }
    assertEquals(await new Response(child.stderr).text(), "");
    await child.status;
    const turns = (await read(place.path)).map(({ value }) => new DataView(value.buffer).getUint32(0));
    assertEquals(turns, Array(50).fill(turns[0]));
    assert(Number(turns[0]) >= Number(output.trim().split("\n").at(-1)));
  }
});

Deno.test("readJournalFile undoes a half-written commit, if it may write", async () => {
  using place = scratch();
  const all = rows(100, 3000);
  await update(place.path, all);
  // The small cache makes SQLite write to the file before the commit.
  const code = `const db = new (await import("node:sqlite")).DatabaseSync(path);
    db.exec("PRAGMA cache_size = 1; BEGIN; UPDATE facts SET value = zeroblob(3000)");
    Deno.kill(Deno.pid, "SIGKILL");`;
  await outputOf(start(place.path, ["-A"], code));
  const output = await outputOf(start(place.path, ["--allow-read"], "await readJournalFile(path)"));
  assertStringIncludes(output, `run with --allow-write=${place.folder}`);
  assertEquals(sorted((await readJournalFile(place.path)).rows), all);
});

/** A command prefix that mounts a disk of 12 MB at `folder`, for that command alone. */
function onSmallDisk(folder: string): string[] {
  const mount = `mount -t tmpfs -o size=12m tmpfs "$0" && exec "$@"`;
  return ["unshare", "--mount", "--map-root-user", "sh", "-c", mount, folder];
}

async function canMount(): Promise<boolean> {
  using place = scratch();
  const [program = "", ...args] = [...onSmallDisk(place.folder), "true"];
  return await new Deno.Command(program, { args }).output().then(({ success }) => success, () => false);
}

Deno.test({
  name: "openJournalFile on a full disk refuses writes, deletes rows, and then writes again (needs unshare)",
  ignore: !await canMount(),
  async fn() {
    using place = scratch();
    const code = `let store = await openJournalFile(path);
      const rows = (kind, value) => Array.from({ length: 300 }, (_, key) => ({ kind, key: "" + key, value }));
      await store.commit(rows("old", new Uint8Array(9000)));
      await Deno.writeFile(path + ".filler", new Uint8Array(12 << 20)).catch(() => {});
      await store.commit(rows("new", new Uint8Array(3000))).catch((error) => console.log(error.message));
      await store.close();
      store = await openJournalFile(path);
      console.log((await store.read()).length);
      await store.commit(rows("old", null));
      await store.commit(rows("new", new Uint8Array(3000)));
      console.log((await store.read()).filter(({ kind }) => kind === "new").length);
      await store.close();`;
    const flags = ["--allow-read", `--allow-write=${place.folder}`];
    assertEquals(
      await outputOf(start(place.path, flags, code, onSmallDisk(place.folder))),
      `Can't write the journal ${place.path}: the disk is full. Free some space on it, or release work` +
        "\n300\n300\n",
    );
  },
});
