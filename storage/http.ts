/**
 * Files on web servers. They can be read, but not listed or written.
 *
 * @module
 */

import { wrongArgument } from "../internal/errors.ts";
import { type Backend, displayUrl, StorageError } from "./backend.ts";
import { type RangeServer, readRange, type Reply, retrying, send } from "./requests.ts";

/** Begins the version of a file for which the server reports none. The rest is unique, so no cache hits. */
const UNKNOWN = "unknown:";

const server: RangeServer = {
  get: (url, headers) => send(url, { headers: { ...headers, "accept-encoding": "identity" } }),
  isSameVersion: (reply, { version }) => version.startsWith(UNKNOWN) || versionOf(reply) === version,
  async refusal(reply, url) {
    await reply.discard();
    return new StorageError(
      `Cannot read ${displayUrl(url)}: the server answered with status ${reply.status}.`,
    );
  },
};

/** The backend of `https:` and `http:` URLs. */
export const http: Backend = {
  stat: (url) =>
    retrying(url, async () => {
      // Not HEAD: presigned URLs refuse it, and only a GET shows that ranges work.
      const reply = await server.get(url, { range: "bytes=0-0" });
      if (![200, 206, 404, 416].includes(reply.status)) throw await server.refusal(reply, url);
      await reply.discard();
      if (reply.status === 404) return undefined;
      const total = /\/(\d+)$/.exec(reply.headers.get("content-range") ?? "")?.[1] ?? Infinity;
      const version = versionOf(reply) ?? UNKNOWN + crypto.randomUUID();
      return { url, size: reply.status === 416 ? 0 : Number(total), version };
    }),
  read: (file, start, end) => readRange(server, file, start, end),
  list: (url) => refuse("list", url),
  write: (url) => refuse("write", url),
  remove: (url) => refuse("delete", url),
};

function versionOf({ headers }: Reply): string | undefined {
  return headers.get("etag") ?? headers.get("last-modified") ?? undefined;
}

function refuse(verb: string, url: string): never {
  throw wrongArgument(`Cannot ${verb} ${displayUrl(url)} on a web server. Use a path or an s3: URL.`);
}
