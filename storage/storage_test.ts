import { assert, assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { gzipSync } from "node:zlib";
import { Folder, readRows } from "../tests/support/files/files.ts";
import { findFiles } from "./glob.ts";
import { FileChangedError, type FileInfo, Storage, StorageError } from "./storage.ts";

const storage = new Storage();
const bytes = (text: string) => new TextEncoder().encode(text);
const stat = async (url: string) => await storage.stat(url) as FileInfo;

Deno.test("Storage.write shows a local file only when it is complete", async () => {
  using folder = new Folder();
  const path = folder.file("a.txt", "old");
  const failing = async function* () {
    yield bytes("new");
    assertEquals((await findFiles(storage, folder.path)).files.map(({ url }) => Deno.readTextFileSync(url)), [
      "old",
    ]);
    throw new RangeError("from the job");
  };
  await assertRejects(() => storage.write(path, failing()), RangeError);
  assertEquals(await Array.fromAsync(storage.list(folder.path)), [await stat(path)]);
  await storage.write(path, [bytes("new "), bytes("text")]);
  assertEquals(await storage.readBytes(await stat(path), 2, 100), bytes("w text"));
});

Deno.test("findFiles matches globs and folders, and leaves out hidden files", async () => {
  using folder = new Folder();
  for (const name of ["a.csv", "b.csv", "c.txt", "[x].csv", ".d.csv", "_SUCCESS", "y/e.csv", "y/z/f.csv"]) {
    folder.file(name, "");
  }
  const expected = {
    "*.csv": "[x].csv a.csv b.csv",
    "[x].csv": "[x].csv",
    "[!a].{csv,t?t}": "b.csv c.txt",
    "*/*.csv": "y/e.csv",
    "**/[a-f].csv": "a.csv b.csv y/e.csv y/z/f.csv",
    "y": "y/e.csv y/z/f.csv",
    "y/": "y/e.csv y/z/f.csv",
    "_S*": "_SUCCESS",
    "none/*": "",
  };
  for (const [pattern, names] of Object.entries(expected)) {
    const { files } = await findFiles(storage, `${folder.path}/${pattern}`);
    assertEquals(files.map(({ url }) => url.slice(folder.path.length + 1)).join(" "), names, pattern);
  }
});

Deno.test("Storage reads from web servers with and without ranges, and retries", async () => {
  const text = "a,b\n1,2\n3,4\n5,6\n";
  let etag = '"1"';
  let failures = 1;
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
    const { pathname } = new URL(request.url);
    if (failures-- > 0) return new Response(null, { status: 503 });
    if (pathname === "/private") return new Response(null, { status: 403 });
    if (pathname === "/plain") return new Response(text);
    const [, first, last] = /(\d+)-(\d+)/.exec(request.headers.get("range") ?? "") ?? [];
    const headers = { etag, "content-range": `bytes ${first}-${last}/${text.length}` };
    return new Response(text.slice(Number(first), Number(last) + 1), { status: 206, headers });
  });
  const base = `http://127.0.0.1:${server.addr.port}`;
  for (const path of ["ranges", "plain"]) {
    const rows = await readRows("csv", `${base}/${path}?a=*`, { columns: { a: "number" }, blockSize: 5 });
    assertEquals(rows, [{ a: 1 }, { a: 3 }, { a: 5 }]);
  }
  // Without a version, a cache could not tell that the file has changed.
  assertNotEquals(await stat(`${base}/plain`), await stat(`${base}/plain`));

  const file = await stat(`${base}/ranges?token=secret`);
  etag = '"2"';
  const changed = await assertRejects(() => storage.readBytes(file), FileChangedError);
  const refused = await assertRejects(() => stat(`${base}/private?token=secret`), StorageError, "403");
  assert(!`${changed.message} ${refused.message}`.includes("secret"));
});

Deno.test("Storage reads a file that is stored with Content-Encoding: gzip", async () => {
  const stored = new Uint8Array(gzipSync("a line\n".repeat(1000)));
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
    const [, first, last] = /(\d+)-(\d+)/.exec(request.headers.get("range") ?? "") ?? [];
    const range = `bytes ${first}-${last}/${stored.length}`;
    const headers = { "etag": '"1"', "content-range": range, "content-encoding": "gzip" };
    return new Response(stored.subarray(Number(first), Number(last) + 1), { status: 206, headers });
  });
  assertEquals(
    await readRows("text", `http://127.0.0.1:${server.addr.port}/a`),
    new Array(1000).fill("a line"),
  );
});
