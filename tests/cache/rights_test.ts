/** The modes and groups of a local cache's folder and files. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { runToEnd } from "../support/processes.ts";

const ignore = Deno.build.os === "windows";

/** Stores one result in each folder, from a program that may write only there. */
async function storeIn(folders: readonly string[], umask: string): Promise<void> {
  const program = fileURLToPath(new URL("one_result.ts", import.meta.url));
  const deno = [Deno.execPath(), "run", "--no-prompt", "-NR", `--allow-write=${folders.join()}`, program];
  const { code, stderr } = await runToEnd({
    command: ["sh", "-c", `umask ${umask} && exec "$@"`, "sh", ...deno, ...folders],
  });
  assertEquals(code, 0, stderr);
}

function entryIn(folder: string): string {
  return `${folder}/${[...Deno.readDirSync(folder)][0]?.name}`;
}

function modeOf(path: string): string {
  return ((Deno.statSync(path).mode ?? 0) & 0o7777).toString(8);
}

async function temporaryFolder(stack: AsyncDisposableStack): Promise<string> {
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  return folder;
}

Deno.test(
  "A new cache folder is private, and entries follow an existing one's mode",
  { ignore },
  async () => {
    await using stack = new AsyncDisposableStack();
    const expected = [["700", "600"], ["750", "640"], ["755", "644"], ["2770", "660"], ["1777", "644"]];
    for (const umask of ["022", "077"]) {
      const root = await temporaryFolder(stack);
      const folders = [`${root}/new/cache`];
      for (const [mode = ""] of expected) {
        folders.push(`${root}/${mode}`);
        await Deno.mkdir(`${root}/${mode}`);
        await Deno.chmod(`${root}/${mode}`, parseInt(mode, 8));
      }
      await storeIn(folders, umask);
      const modes = folders.map((folder) => [modeOf(folder), modeOf(entryIn(folder))]);
      assertEquals(modes, [["700", "600"], ...expected], `umask ${umask}`);
    }
  },
);

Deno.test("Entries belong to the group of a shared cache folder, even without setgid", {
  ignore: ignore || Deno.uid() !== 0, // only root is sure to have a second group
}, async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await temporaryFolder(stack);
  await Deno.chown(folder, null, 4711);
  await Deno.chmod(folder, 0o770);
  await storeIn([folder], "022");
  assertEquals([Deno.statSync(entryIn(folder)).gid, modeOf(entryIn(folder))], [4711, "660"]);
});
