/** Follows `docs/guide.md` from its first block to its last, as a newcomer would. */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { root } from "../../tools/common/package.ts";
import { readPage } from "../../tools/docs/manual_pages.ts";
import { blocksOf, checkLines, checkOutput, Reader } from "../support/docs/markdown.ts";
import { Folder } from "../support/files/files.ts";
import { HAS_NAMESPACES, type Host, Hosts } from "../support/hosts/hosts.ts";

const [onOneMachine = "", onTwoMachines = ""] = (await readPage("guide.md")).split(/^## 5\. /m);

/** The line that each role logs when it is up. */
const READY = { scheduler: /Scheduler at/, worker: /Registered to/ } as const;

Deno.test("The guide's steps on one machine work in an empty folder, with links to this clone", async () => {
  using folder = new Folder();
  await using reader = new Reader(folder.path, { DENO_NO_UPDATE_CHECK: "1" });
  const blocks = blocksOf(onOneMachine.replaceAll("CLONE", fileURLToPath(root).replace(/\/$/, "")));
  assert(blocks.length > 5);
  for (const block of blocks) assert(await reader.follow(block), `This block was not run:\n${block.text}`);
});

Deno.test("The guide's second machine and job work on hosts with private disks", {
  ignore: !HAS_NAMESPACES,
}, async () => {
  await using hosts = await Hosts.start();
  const [first, second] = [await hosts.add("first", "public"), await hosts.add("second", "public")];
  const places: Readonly<Record<string, Host[]>> = {
    "# on the first machine": [first],
    "# on the second machine": [second],
    "# on both machines": [first, second],
  };
  let variables = "";
  let printed = "";

  async function runCommand(host: Host, line: string): Promise<void> {
    if (line.startsWith("export ")) return void (variables += line.slice("export".length));
    const command = `env${variables} ${line}`;
    const role = /^dask (scheduler|worker) /.exec(line)?.[1] as keyof typeof READY | undefined;
    if (role === "worker") host.write("home/token", Deno.readTextFileSync(first.outside("home/token")));
    if (role === undefined) printed = (await host.run(command)).stdout;
    else await host.start(command).line(READY[role]);
    if (line.startsWith("dask status")) assertStringIncludes(printed, "second");
  }

  const blocks = blocksOf(onTwoMachines.replaceAll("10.0.0.5", first.address));
  assert(blocks.length > 5);
  for (const { language, text } of blocks) {
    if (language === "output") checkLines(printed, text);
    else if (language === "ts") {
      const [, name, purpose = ""] = /^\/\/ (\S+): (.*)/.exec(text) ?? [];
      first.write(`home/${name}`, text);
      if (purpose.startsWith("deno run ")) checkOutput((await first.run(purpose)).stdout, text);
    } else {
      assertEquals(language, "sh");
      const [place = "", ...lines] = text.trimEnd().split("\n");
      const machines = places[place];
      assert(machines !== undefined, `This block does not say where it runs:\n${text}`);
      for (const line of lines) await Promise.all(machines.map((host) => runCommand(host, line)));
    }
  }
});
