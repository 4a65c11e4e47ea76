/** Serializes a function as a reference to the export of a module. */

import { shortName } from "../../../internal/short_names.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import type { FunctionBody } from "../../state/stimulus.ts";
import { bodyHash } from "../common/body_hash.ts";
import { type ModuleGraph, readModuleGraph } from "../modules/module_graph.ts";

/** A serialized export, with the name that prefixes its tasks' keys. */
export type ModuleBody = FunctionBody & { readonly name: string };

/** Returns the body of the export `name` of the module at `url`. */
export function moduleBody(url: string, name: string, graph: ModuleGraph | undefined): ModuleBody {
  const shown = shortName(name === "default" ? nameOf(url) : name, "default");
  const body = encodeMsgpack({ kind: "module", name: shown, url, export: name, ...graph });
  return { hash: bodyHash(body), body, name: shown };
}

const graphs = new Map<string, ModuleGraph | undefined>();

/**
 * Returns the graph of a module that the program imports. It is read once, just as the program loads a module
 * once. It includes the sources, unless a file is of a kind that can't be uploaded; workers then need the
 * files.
 *
 * @throws {TypeError} If the version of a package can't be determined.
 */
export function graphOfImport(url: string): ModuleGraph | undefined {
  if (!graphs.has(url)) graphs.set(url, uploadedGraph(url));
  return graphs.get(url);
}

/** Like {@linkcode graphOfImport}, but reads the files at each call. `slices` stand in for some of them. */
export function uploadedGraph(url: string, slices?: ReadonlyMap<string, string>): ModuleGraph | undefined {
  try {
    return readModuleGraph(url, undefined, true, slices);
  } catch {
    return readModuleGraph(url, undefined, false, slices); // throws again if the upload was not the problem
  }
}

/** Returns the file's name without its extension. */
function nameOf(url: string): string {
  return /([\w-]{1,64})(\.\w+)?\/?$/.exec(url.split(/[?#]/)[0] ?? "")?.[1] ?? "default";
}
