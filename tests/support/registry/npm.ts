/**
 * A registry for npm and bun on the loopback: what users install from JSR can be installed before it is
 * published. Packages of other scopes come from where they always come from.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { NpmPackage } from "../../../tools/npm.ts";

/** A running registry. */
export interface NpmRegistry extends AsyncDisposable {
  /** A line for `.npmrc`, as `npx jsr add` writes it. */
  readonly npmrc: string;
}

/** Serves packages until it is disposed of. */
export function startNpmRegistry(packages: readonly NpmPackage[]): NpmRegistry {
  const byName = new Map(packages.map((one) => [one.name, one]));
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, (request) => {
    const url = new URL(request.url);
    const [, scope, name = "", isFile] = decodeURIComponent(url.pathname).split("/");
    const found = byName.get(`${scope}/${name}`);
    if (found === undefined) return new Response("not found", { status: 404 });
    if (isFile !== undefined) return new Response(found.tarball);
    return Response.json(metadata(found, `${url.origin}/${found.name}/${found.version}.tgz`));
  });
  return {
    npmrc: `@jsr:registry=http://127.0.0.1:${server.addr.port}/\n`,
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
}

/** What a registry says of a package. */
function metadata({ name, version, dependencies, tarball }: NpmPackage, url: string): unknown {
  const integrity = `sha512-${createHash("sha512").update(tarball).digest("base64")}`;
  const shasum = createHash("sha1").update(tarball).digest("hex");
  const dist = { tarball: url, integrity, shasum };
  return {
    name,
    "dist-tags": { latest: version },
    versions: { [version]: { name, version, dependencies, dist } },
  };
}
