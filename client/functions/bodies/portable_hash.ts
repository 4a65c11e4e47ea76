/**
 * Hashes a function for a cache, without what does not change its results: the folder of its modules, so that
 * copies of a project share the cache, the `settings` of a collection's tasks, and the names in `env`.
 */

import { posix } from "node:path";
import { isRecord } from "../../../protocol/messages/types/field_validators.ts";
import { decodeMsgpack, encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import type { FunctionBody } from "../../state/stimulus.ts";
import { bodyHash } from "../common/body_hash.ts";

const hashes = new WeakMap<Uint8Array, FunctionBody["hash"]>();

/**
 * Returns that hash. It is the body's own if it has no settings, and its local modules can see their
 * location.
 */
export function portableHash(fn: FunctionBody): FunctionBody["hash"] { // hot: per task
  let hash = hashes.get(fn.body);
  if (hash === undefined) {
    const body = portableBody(fn.body);
    hashes.set(fn.body, hash = body === fn.body ? fn.hash : bodyHash(body));
  }
  return hash;
}

/** Returns `body` itself if neither it nor a body inside it (`docs/internals/wire.md`) needs a change. */
function portableBody(body: Uint8Array): Uint8Array {
  const given = decodeMsgpack(body);
  const changed = portable(given);
  return changed === given ? body : encodeMsgpack(changed);
}

/** The fields that hold further bodies, or modules, in lists of any depth. */
const NESTING = ["links", "bodies", "classes", "specifiers"] as const;

function portable(value: unknown): unknown {
  if (value instanceof Uint8Array) return portableBody(value);
  if (Array.isArray(value)) {
    const changed = value.map(portable);
    return changed.every((one, i) => one === value[i]) ? value : changed;
  }
  if (!isRecord(value)) return value;
  return NESTING.reduce((fields, name) => {
    const changed = portable(fields[name]);
    return changed === fields[name] ? fields : { ...fields, [name]: changed };
  }, withoutFolder(withoutSettings(value)));
}

function withoutSettings(fields: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const { settings, env, ...rest } = fields;
  return settings === undefined && env === undefined ? fields : rest;
}

/** Makes the URLs in the fields of a local module relative to that module. */
function withoutFolder(fields: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  // The files' hashes stand for `texts`, whose source maps have URLs. Their versions are made of URLs too.
  const { url, files, imports, scopes, texts: _texts, typescript: _typescript, ...rest } = fields;
  if (typeof url !== "string" || !url.startsWith("file:") || !isRecord(files) || fields["sees_location"]) {
    return fields;
  }
  const folder = posix.dirname(url.slice("file:".length));
  const relative = (value: unknown): unknown => {
    if (isRecord(value)) return Object.entries(value).map((entry) => entry.map(relative));
    return typeof value === "string" && value.startsWith("file:")
      ? posix.relative(folder, value.slice("file:".length))
      : value;
  };
  const contents = Object.entries(files).map(([file, entry]) => [relative(file), (entry as string[])[1]]);
  return { ...rest, module: [url, imports, scopes].map((one) => relative(one ?? null)), contents };
}
