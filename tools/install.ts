/**
 * Installs the `dask` command of this clone: `deno task install [--name NAME]`. The command runs the clone's
 * files, so the clone must stay where it is. It goes where `deno install -g` puts commands.
 */

import { fileURLToPath } from "node:url";
import { toolFlags } from "./common/flags.ts";
import { root } from "./common/package.ts";

const { text: { name = "dask" } } = toolFlags(Deno.args, {
  name: { type: "string", value: "NAME", help: "Name of the command [dask]" },
});
const pathOf = (relative: string): string => fileURLToPath(new URL(relative, root));

// Deno copies the configuration next to the command, where it finds the stand-ins only as absolute links.
const { imports, workspace, nodeModulesDir } = JSON.parse(await Deno.readTextFile(pathOf("deno.json")));
const folder = await Deno.makeTempDir();
const config = `${folder}/deno.json`;
await Deno.writeTextFile(config, JSON.stringify({ imports, links: workspace.map(pathOf), nodeModulesDir }));
const install = ["install", "--global", "--force", "--allow-all", "--config", config, "--name", name];
const { code } = await new Deno.Command(Deno.execPath(), {
  args: [...install, pathOf("dask.ts"), "--", `--as=${name}`],
}).spawn().status;
await Deno.remove(folder, { recursive: true });
Deno.exit(code);
