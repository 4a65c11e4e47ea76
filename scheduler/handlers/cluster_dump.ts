/** Writes the state of a cluster into a file (`distributed/cluster_dump.py`). */

import { fileURLToPath } from "node:url";
import { encodeMsgpack } from "../../protocol/msgpack/encode.ts";

/** Format of a dump: gzipped MessagePack, or YAML. */
export type DumpFormat = "msgpack" | "yaml";

const SUFFIXES: Readonly<Record<DumpFormat, string>> = { msgpack: ".msgpack.gz", yaml: ".yaml" };

/**
 * Writes the result of `state` to a path or a `file://` URL. The format's suffix is added if it is missing.
 *
 * @throws {Error} If the URL is not local, or the scheduler lacks write permission.
 */
export async function writeDump(url: string, format: string, state: () => Promise<unknown>): Promise<void> {
  const suffix = Object.hasOwn(SUFFIXES, format) ? SUFFIXES[format as DumpFormat] : undefined;
  if (suffix === undefined) {
    throw Object.assign(
      new Error(`Unsupported format '${format}'. Possible values are 'msgpack' or 'yaml'`),
      {
        name: "ValueError",
      },
    );
  }
  const path = pathOf(url.endsWith(suffix) ? url : url + suffix);
  if ((await Deno.permissions.query({ name: "write", path })).state !== "granted") {
    throw Object.assign(
      new Error(
        `This scheduler may not write "${path}". Start it with --allow-write=${path}, or dump to the client`,
      ),
      { name: "PermissionError" },
    );
  }
  const dumped = await state();
  const bytes = format === "msgpack" ? await gzip(encodeMsgpack(dumped)) : encodeJson(dumped);
  await Deno.writeFile(path, bytes, { mode: 0o600 });
}

function pathOf(url: string): string {
  if (!url.includes("://")) return url;
  const parsed = new URL(url);
  if (parsed.protocol === "file:") return fileURLToPath(parsed);
  throw Object.assign(
    new Error(`Cluster dumps support only local paths, not ${parsed.protocol}// URLs`),
    { name: "NotImplementedError" },
  );
}

async function gzip(bytes: Uint8Array): Promise<Uint8Array> {
  const stream = new Blob([bytes as Uint8Array<ArrayBuffer>]).stream().pipeThrough(
    new CompressionStream("gzip"),
  );
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

/** Encodes the YAML format as JSON, which is a subset of YAML. */
function encodeJson(state: unknown): Uint8Array {
  const plain = (_name: string, value: unknown): unknown => {
    if (typeof value === "bigint") return Number(value);
    if (value instanceof Uint8Array) return value.toBase64();
    if (value instanceof Map) return Object.fromEntries(value);
    return value instanceof Set ? [...value] : value;
  };
  return new TextEncoder().encode(JSON.stringify(state, plain, 1));
}
