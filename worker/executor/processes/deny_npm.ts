/**
 * Denies tasks access to npm. Deno has no permission for npm, and checks none for URLs in its npm cache, even
 * if `..%2f` escapes from the cache.
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import { importModule, tryResolveHere } from "../../../internal/modules/import_module.ts";
import { IS_COMPILED } from "../../../internal/modules/package_files.ts";
import { excessOf, type Permissions } from "../../../protocol/messages/types/permissions.ts";
import { NPM_HOST } from "../guest/guards/missing_permission.ts";

/** The only npm package that a client needs, with the specifier that the published modules use. */
const PARSER = "npm:acorn@8.19.0";

/**
 * The npm package that the vendored stand-in for `@std/yaml` depends on (`docs/design.md`). The real
 * `@std/yaml` has no dependencies.
 */
const YAML_OF_STAND_IN = "npm:js-yaml@4.1.0";

/**
 * The specifiers of this package's dependencies, except the libraries for file formats and S3. In a checkout,
 * only its `deno.json` resolves them.
 */
export const DEPENDENCIES: readonly string[] = [
  PARSER,
  "acorn",
  "@std/cli/parse-args",
  "@std/streams/text-line-stream",
  "@std/yaml/parse",
];

/** The specifiers that the dependencies have in `node_modules`, where JSR has rewritten them. */
const INSTALLED_NAMES: readonly string[] = !IS_COMPILED ? [] : [
  "js-yaml",
  ...DEPENDENCIES.filter((name) => name !== PARSER).map((name) => name.replace("@std/", "@jsr/std__")),
];

/**
 * Specifiers by which task modules import this package. They are mapped to local files if the package is a
 * checkout.
 */
const OWN_NAMES = ["", "/client", "/task"].flatMap((
  part,
) => [`jsr:@dask/distributed${part}`, `@dask/distributed${part}`]);

/**
 * These flags move the npm cache to `/dev/node_modules`, which does not exist, so no path can escape through
 * it.
 */
const HIDING_FLAGS = Deno.build.os === "windows"
  ? undefined
  : ["--config=/dev/null", "--node-modules-dir=auto"];

/** Whether tasks may import npm packages. */
export function mayUseNpm(permissions: Permissions): boolean {
  return excessOf({ import: [`${NPM_HOST}:443`] }, permissions) === undefined;
}

/** Whether tasks can read more files than these permissions allow (`docs/executors.md`). */
export function leaksFiles(permissions: Permissions): boolean {
  return permissions.read !== true && (mayUseNpm(permissions) || HIDING_FLAGS === undefined);
}

/**
 * Prefetches the JavaScript parser (acorn) that clients need, for tasks that may create a client but may not
 * download npm packages.
 */
export async function fetchParser(permissions: Permissions): Promise<void> {
  if (mayUseNpm(permissions) || permissions.import === undefined || permissions.net === undefined) return;
  // If the import fails here, it fails again in the task that needs the parser, which reports the error.
  if (fileOf(PARSER) === undefined) await importModule(PARSER).catch(() => {});
}

/**
 * Returns the flags for a process without npm. This package's own npm dependencies are mapped to readable
 * files.
 */
export function flagsWithoutNpm({ read }: Permissions): string[] {
  const files = (read === true ? [] : [PARSER, YAML_OF_STAND_IN, ...INSTALLED_NAMES])
    .flatMap((name) => fileOf(name) ?? []).map((url) => fileURLToPath(url));
  return [
    "--no-npm",
    ...HIDING_FLAGS ?? ["--no-config"],
    importMapFlag(),
    // Skip paths with a comma: Deno would split the path there, and allow both parts.
    ...files.filter((path) => !path.includes(",")).map((path) => `--allow-read=${path}`),
  ];
}

/** Returns the flag that maps this package's names and dependencies to local files. */
export function importMapFlag(): string {
  const names = [...OWN_NAMES, ...DEPENDENCIES, YAML_OF_STAND_IN, ...INSTALLED_NAMES];
  const imports = Object.fromEntries(names.map((name) => [name, fileOf(name)]));
  return `--import-map=data:application/json,${encodeURIComponent(JSON.stringify({ imports }))}`;
}

/** Resolves a specifier in this process. Returns undefined unless it is a local file. */
function fileOf(name: string): string | undefined {
  const url = tryResolveHere(name);
  return url?.startsWith("file:") ? url : undefined;
}
