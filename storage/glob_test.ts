import { assertEquals, assertNotEquals } from "@std/assert";
import { Folder } from "../tests/support/files/files.ts";
import { findFiles } from "./glob.ts";
import { Storage } from "./storage.ts";

const storage = new Storage();

async function assertFound(directory: string, expected: Record<string, string>): Promise<void> {
  for (const [path, names] of Object.entries(expected)) {
    const { files } = await findFiles(storage, path, directory);
    assertEquals(files.map(({ url }) => url.slice(directory.length + 1)).join(" "), names, path);
  }
}

Deno.test("findFiles takes a name with brackets or braces literally if it exists", async () => {
  using folder = new Folder();
  const names = ["S[24]/a.csv", "S2/a.csv", "S2/b.txt", "x/S[24]/a.csv", "x/S4/a.csv", "[9-0]/a", "{a,b}/c"];
  for (const name of [...names, "a/c"]) folder.file(name, "");
  await assertFound(folder.path, {
    "S[24]": "S[24]/a.csv",
    "S[24]/": "S[24]/a.csv",
    "S[24]/*.csv": "S[24]/a.csv",
    "S[24]/*.txt": "",
    "S[23]/*.txt": "S2/b.txt",
    "*/S[24]/*": "x/S[24]/a.csv",
    "*/S[34]/*": "x/S4/a.csv",
    "[9-0]": "[9-0]/a",
    "{a,b}/*": "{a,b}/c",
    "{a,z}/*": "a/c",
  });
});

Deno.test("findFiles never takes the working directory for a glob", async () => {
  using folder = new Folder();
  for (const name of ["a?/x.csv", "ab/y.csv"]) folder.file(name, "");
  await assertFound(`${folder.path}/a?`, { "*.csv": "x.csv", ".": "x.csv", "../a?/*": "x.csv" });
});

Deno.test("findFiles follows links to folders, and lists each real folder once", async () => {
  using folder = new Folder();
  for (const name of ["sales/v2/a.txt", "disk/b.txt"]) folder.file(name, "");
  const links = { "current": "v2", "v2/loop": "..", "x": "../disk", "y": "../disk", "broken": "none" };
  for (const [name, target] of Object.entries(links)) {
    await Deno.symlink(target, `${folder.path}/sales/${name}`);
  }
  await assertFound(folder.path, {
    "sales": "sales/v2/a.txt sales/x/b.txt",
    "sales/*/*.txt": "sales/v2/a.txt sales/x/b.txt",
    "sales/**/current/*.txt": "sales/current/a.txt",
  });
});

Deno.test("findFiles enters no folder that can't hold a match", async () => {
  using folder = new Folder();
  folder.file("a/x.txt", "");
  for (const name of [".trash", "b"]) {
    folder.file(`${name}/x.txt`, "");
    // Even root fails at a link to itself.
    await Deno.symlink("self.txt", `${folder.path}/${name}/self.txt`);
  }
  await assertFound(folder.path, { "a*/*.txt": "a/x.txt" });
  await Deno.remove(`${folder.path}/b`, { recursive: true });
  await assertFound(folder.path, { "**/*.txt": "a/x.txt" });
});

Deno.test("A file that is replaced with the same size and time has another FileInfo", async () => {
  using folder = new Folder();
  const replaced = async (text: string) => {
    const path = folder.file("a.txt", text);
    await Deno.utime(path, 499162500, 499162500);
    return await storage.stat(path);
  };
  const first = await replaced("old");
  // The clock of a file system advances in ticks.
  const tick = async () => (await Deno.stat(folder.file("clock", "x"))).ctime?.getTime();
  for (const before = await tick(); await tick() === before;);
  assertNotEquals(await replaced("new"), first);
});
