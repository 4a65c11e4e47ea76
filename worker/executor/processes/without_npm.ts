/**
 * Keeps npm from tasks. Deno has no permission for it, and asks none for a URL in its cache of npm, even if
 * `..%2f` leads out of that (`docs/decisions/0139-npm-is-a-host.md`).
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import { importModule, tryResolveHere } from "../../../internal/modules/import_module.ts";
import { excessOf, type Permissions } from "../../../protocol/messages/types/permissions.ts";
import { NPM_HOST } from "../guest/guards/missing_permission.ts";

/** The only package of npm that a client needs, by the name that published modules have for it. */
const PARSER = "npm:acorn@8.19.0";

/** What the stand-in for `@std/yaml` needs (`docs/dependencies.md`). The real one needs nothing. */
const YAML_OF_STAND_IN = "npm:js-yaml@4.1.0";

/** Names of the code that this package imports. In a checkout they mean something by its `deno.json` only. */
export const DEPENDENCIES: readonly string[] = [
  PARSER,
  "acorn",
  "@std/cli/parse-args",
  "@std/streams/text-line-stream",
  "@std/yaml/parse",
];

/** Names by which modules of tasks import a checkout of this package. */
const OWN_NAMES = ["", "/client", "/task"].flatMap((
  part,
) => [`jsr:@dask/distributed${part}`, `@dask/distributed${part}`]);

/** With these flags the cache is `/dev/node_modules`, which does not exist, so no path leads through it. */
const HIDING_FLAGS = Deno.build.os === "windows"
  ? undefined
  : ["--config=/dev/null", "--node-modules-dir=auto"];

/** Whether tasks may import packages of npm. */
export function mayUseNpm(permissions: Permissions): boolean {
  return excessOf({ import: [`${NPM_HOST}:443`] }, permissions) === undefined;
}

/** Whether tasks can read more than these permissions say (`docs/guides/executors.md`). */
export function leaksFiles(permissions: Permissions): boolean {
  return permissions.read !== true && (mayUseNpm(permissions) || HIDING_FLAGS === undefined);
}

/** Fetches the parser for tasks that could have a client, and can't fetch it themselves. */
export async function fetchParser(permissions: Permissions): Promise<void> {
  if (mayUseNpm(permissions) || permissions.import === undefined || permissions.net === undefined) return;
  if (fileOf(PARSER) === undefined) await importModule(PARSER).catch(() => {}); // then its task says so
}

/** Returns the flags for a process without npm. It may read what this package needs of npm, as files. */
export function flagsWithoutNpm({ read }: Permissions): string[] {
  const imports = Object.fromEntries(
    [...OWN_NAMES, ...DEPENDENCIES, YAML_OF_STAND_IN].map((name) => [name, fileOf(name)]),
  );
  const files = (read === true ? [] : [PARSER, YAML_OF_STAND_IN]).flatMap((name) => imports[name] ?? [])
    .map((url) => fileURLToPath(url));
  return [
    "--no-npm",
    ...HIDING_FLAGS ?? ["--no-config"],
    `--import-map=data:application/json,${encodeURIComponent(JSON.stringify({ imports }))}`,
    // Deno would split the path at a comma, and allow both parts.
    ...files.filter((path) => !path.includes(",")).map((path) => `--allow-read=${path}`),
  ];
}

/** Returns the URL of the file that a name stands for in this process, if there is one. */
function fileOf(name: string): string | undefined {
  const url = tryResolveHere(name);
  return url?.startsWith("file:") ? url : undefined;
}
