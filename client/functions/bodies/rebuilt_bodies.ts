/** Serializes what a worker rebuilds from the program's source. */

import { runtime } from "../../../internal/js_runtime_compat.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { isOwnEntry, PACKAGE } from "../../../runtime/modules/package_files.ts";
import { bodyHash, withFields } from "../common/body_hash.ts";
import { refusal } from "../common/function_refusals.ts";
import { graphOfImport, moduleBody, uploadedGraph } from "./module_body.ts";
import { type External, isExternal } from "../program/module_outline.ts";
import { homeOf, OWN } from "../state/external_calls.ts";
import { exportNameOf, type Slices, slicesFor } from "../state/module_slices.ts";
import { withImports } from "../state/reached_code.ts";
import type { Recipe, Root } from "../state/state_rule.ts";
import type { NamedFunctionBody } from "./source_body.ts";

/** The bodies of the latest sets of recipes. */
const bodies = new Map<string, readonly NamedFunctionBody[]>();
const numbers = new Map<Recipe, number>();

/**
 * Returns the body that rebuilds one root.
 *
 * @param name The name of the task's keys. Default: the root is a value, which needs none.
 * @throws {TypeError} If the version of a package can't be determined.
 */
export function rebuiltBody(recipe: Recipe, name?: string): NamedFunctionBody {
  const [body] = bodiesOf([recipe]) as [NamedFunctionBody];
  const id = `${numbers.get(recipe)} as ${name}`;
  if (!bodies.has(id)) {
    const fields = name === undefined ? { is_value: true } : isImported(recipe) ? {} : { name };
    bodies.set(id, [{ ...withFields(body, fields), name: fields.name ?? body.name, recipe }]);
  }
  return bodies.get(id)?.[0] as NamedFunctionBody;
}

/** Makes the rebuilt ones among the links of one closure share their declarations. */
export function joinRebuilt<Link>(
  links: readonly (NamedFunctionBody | Link)[],
): (NamedFunctionBody | Link)[] {
  const recipeOf = (link: unknown) => (link as NamedFunctionBody).recipe;
  if (!links.some(recipeOf)) return [...links];
  const recipes = [...new Set(links.flatMap((link) => recipeOf(link) ?? []))].filter(({ reach }) =>
    reach.files.size > 0
  );
  if (recipes.length < 2 || recipes.every(isImported)) return [...links];
  const joined = bodiesOf(recipes);
  return links.map((link) => {
    const body = joined[recipes.indexOf(recipeOf(link) as Recipe)];
    return body === undefined ? link : { ...body, recipe: recipeOf(link) };
  });
}

/** Whether a worker has a root by importing its module as it is. */
function isImported({ root, configuration, wholeFiles }: Recipe): boolean {
  if (isExternal(root)) return configuration.length === 0;
  const loaded = wholeFiles.has(root.file) ? withImports([root.file]) : [];
  return loaded.length > 0 && exportNameOf(root) !== undefined &&
    configuration.every(({ file }) => loaded.includes(file));
}

function bodiesOf(recipes: readonly Recipe[]): readonly NamedFunctionBody[] {
  for (const recipe of recipes) if (!numbers.has(recipe)) numbers.set(recipe, numbers.size);
  const id = recipes.map((recipe) => numbers.get(recipe)).join();
  if (!bodies.has(id)) {
    bodies.set(id, recipes.every(isImported) ? recipes.map(importBody) : sliceBodies(recipes));
  }
  return bodies.get(id) as readonly NamedFunctionBody[];
}

function importBody({ root }: Recipe): NamedFunctionBody {
  const { url, path: [name = "*"] } = isExternal(root)
    ? root
    : { url: root.file.url, path: [exportNameOf(root)] };
  if (homeOf(url) !== OWN) return withMembers(moduleBody(url, name, graphOfImport(url)), root);
  const entry = isOwnEntry(url) ? url.slice(PACKAGE.href.length, -3) : url.split("/")[2] ?? "mod";
  const body = encodeMsgpack({ kind: "own", name, entry, export: name });
  return withMembers({ hash: bodyHash(body), body, name }, root);
}

function sliceBodies(recipes: readonly Recipe[]): NamedFunctionBody[] {
  const { entry, texts } = checkedSlices(recipes);
  const graph = uploadedGraph(entry, texts);
  if (Object.hasOwn(graph?.files ?? {}, runtime.mainModule) && !texts.has(runtime.mainModule)) {
    throw refusal(
      "Cannot send a function to a worker: its module imports the main module; move what it needs to another",
    );
  }
  return recipes.map(({ root }, i) => {
    const body = withMembers(moduleBody(entry, String(i), graph), root);
    return recipes.length === 1 ? body : withFields(body, { is_value: true });
  });
}

function checkedSlices(recipes: readonly Recipe[]): Slices {
  try {
    return slicesFor(recipes);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw refusal(`Cannot send a function to a worker: ${error.message}; rename one`);
  }
}

function withMembers(body: NamedFunctionBody, root: Root): NamedFunctionBody {
  const members = (root as Partial<External>).path?.slice(1) ?? [];
  return members.length === 0 ? body : withFields(body, { members });
}
