/** No command, subcommand or flag of an earlier version disappears from `--help`. */

import { assert, assertEquals } from "@std/assert";
import { BASELINE, FIRST_RELEASE, Version } from "./versions.ts";

/** Returns lines such as `./client status --json` for all that the programs of a version list in `--help`. */
async function commandLines(version: Version): Promise<Set<string>> {
  const lines = new Set<string>();
  const visit = async (entry: string, ...words: readonly string[]): Promise<void> => {
    // An entry that is only a library prints nothing.
    const help = await version.run(version.entry(entry), [...words, "--help"]);
    const command = [entry, ...words].join(" ");
    if (help !== "") lines.add(command);
    for (const [, flag] of help.matchAll(/^ +(?:-\w, )?(--[\w-]+)/gm)) lines.add(`${command} ${flag}`);
    const subcommands = /^Commands:\n((?: .*\n)+)/m.exec(help)?.[1] ?? "";
    for (const [name] of subcommands.matchAll(/(?<=^ {2})\w[\w-]*/gm)) await visit(entry, ...words, name);
  };
  await Promise.all([...version.entries.keys()].map((entry) => visit(entry)));
  return lines;
}

let current: Promise<Set<string>> | undefined;

for (
  const [revision, example] of [
    [FIRST_RELEASE, "./worker --nthreads"],
    [BASELINE, "./client status --json"],
  ] as const
) {
  Deno.test(`every subcommand and flag of ${revision.name} still exists`, async () => {
    const old = await commandLines(await Version.at(revision));
    assert(old.has(example), `"${example}" was not found in the help of ${revision.name}`);
    current ??= Version.current().then(commandLines);
    assertEquals([...old.difference(await current)].sort(), []);
  });
}
