/**
 * A registry for npm and bun on the loopback: what users install from JSR can be installed before it is
 * published. Packages of other scopes come from where they always come from.
 */

import { createHash } from "node:crypto";
import type { NpmPackage } from "../../../tools/release/npm.ts";

/** A running registry. */
export interface NpmRegistry extends AsyncDisposable {
  readonly url: string;
  /** A line for `.npmrc`, as `npx jsr add` writes it. */
  readonly npmrc: string;
  /** While this is set, every request fails. */
  isDown: boolean;
}

/** Serves packages until it is disposed of. Of several with one name, the last is the latest. */
export function startNpmRegistry(packages: readonly NpmPackage[], hostname = "127.0.0.1"): NpmRegistry {
  const byName = Map.groupBy(packages, ({ name }) => name);
  const server = Deno.serve({ hostname, port: 0, onListen: () => {} }, (request) => {
    if (registry.isDown) return new Response("down", { status: 403 }); // Deno would retry after a 503
    const [name = "", file] = decodeURIComponent(new URL(request.url).pathname).slice(1).split("/-/");
    const versions = byName.get(name);
    if (versions === undefined) return new Response("not found", { status: 404 });
    if (file !== undefined) {
      return new Response(versions.find(({ version }) => file === `${version}.tgz`)?.tarball);
    }
    return Response.json({
      name,
      "dist-tags": { latest: versions.at(-1)?.version },
      versions: Object.fromEntries(versions.map((one) => [one.version, metadata(one, url)])),
    });
  });
  const url: string = `http://${hostname}:${server.addr.port}/`;
  const registry: NpmRegistry = {
    url,
    npmrc: `@jsr:registry=${url}\n`,
    isDown: false,
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
  return registry;
}

/** What a registry says of a version. */
function metadata({ name, version, dependencies, tarball }: NpmPackage, registry: string): unknown {
  const integrity = `sha512-${createHash("sha512").update(tarball).digest("base64")}`;
  const shasum = createHash("sha1").update(tarball).digest("hex");
  return {
    name,
    version,
    dependencies,
    dist: { tarball: `${registry}${name}/-/${version}.tgz`, integrity, shasum },
  };
}
