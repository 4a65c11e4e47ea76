/**
 * A registry of packages on the loopback that `jsr:` specifiers load from when `JSR_URL` names it: what users
 * run from JSR can be run before it is published.
 */

import type { RegistryPackage } from "../../../tools/release/jsr_package.ts";

/** A running registry. */
export interface Registry extends AsyncDisposable {
  /** For `JSR_URL`. */
  readonly url: string;
  /** Paths that were asked for, in order. */
  readonly requests: readonly string[];
}

/** Serves packages until it is disposed of. */
export async function startRegistry(
  packages: readonly RegistryPackage[],
  hostname = "127.0.0.1",
): Promise<Registry> {
  const answers = new Map<string, Uint8Array<ArrayBuffer>>();
  for (const one of packages) {
    const versions = packages.filter(({ name }) => name === one.name);
    await addPackage(answers, one, versions);
  }
  const requests: string[] = [];
  const server = Deno.serve({ hostname, port: 0, onListen: () => {} }, (request) => {
    const path = decodeURIComponent(new URL(request.url).pathname);
    requests.push(path);
    const body = answers.get(path);
    if (body === undefined) return new Response("not found", { status: 404 });
    return new Response(body, { headers: { "content-type": contentType(path) } });
  });
  return {
    url: `http://${hostname}:${server.addr.port}/`,
    requests,
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
}

async function addPackage(
  answers: Map<string, Uint8Array<ArrayBuffer>>,
  one: RegistryPackage,
  all: readonly RegistryPackage[],
): Promise<void> {
  const [scope = "", name = ""] = one.name.slice(1).split("/");
  const manifest: Record<string, unknown> = {};
  for (const [path, bytes] of one.files) {
    manifest[`/${path}`] = { size: bytes.length, checksum: `sha256-${await sha256(bytes)}` };
    answers.set(`/${one.name}/${one.version}/${path}`, bytes);
  }
  const versions = Object.fromEntries(all.map(({ version, createdAt }) => [version, { createdAt }]));
  const meta = { scope, name, latest: one.version, versions };
  const answer = (path: string, value: unknown): void => {
    answers.set(`/${one.name}/${path}`, new TextEncoder().encode(JSON.stringify(value)));
  };
  answer("meta.json", meta);
  answer(`${one.version}_meta.json`, { manifest, exports: one.exports });
}

async function sha256(bytes: Uint8Array<ArrayBuffer>): Promise<string> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)).toHex();
}

function contentType(path: string): string {
  if (path.endsWith(".json")) return "application/json";
  return path.endsWith(".ts") ? "application/typescript" : "text/plain";
}
