/** Files on web servers. They can be read, but not listed or written. */

import { wrongArgument } from "../internal/errors.ts";
import { type Backend, displayUrl, type FileInfo, StorageError } from "./backend.ts";
import { type RangeServer, readRange, type Reply, retrying, send } from "./requests.ts";

/** Begins the version of a file for which the server reports none. The rest is unique, so no cache hits. */
const UNKNOWN = "unknown:";
const REDIRECT_STATUSES = new Set([301, 302, 303, 307, 308]);
/** The limit of the Fetch standard. */
const REDIRECTS_MAX = 20;

/** The backend of `https:` and `http:` URLs. */
export class Http implements Backend, RangeServer {
  readonly #headers: Readonly<Record<string, string>>;

  /** @param headers The user's headers. They are sent only to the origin of a file's URL. */
  constructor(headers: Readonly<Record<string, string>> = {}) {
    this.#headers = headers;
  }

  stat(url: string): Promise<FileInfo | undefined> {
    return retrying(url, async () => {
      // Not HEAD: presigned URLs refuse it, and only a GET shows that ranges work.
      const reply = await this.get(url, { range: "bytes=0-0" });
      if (![200, 206, 404, 416].includes(reply.status)) throw await this.refusal(reply, url);
      await reply.discard();
      if (reply.status === 404) return undefined;
      const total = /\/(\d+)$/.exec(reply.headers.get("content-range") ?? "")?.[1] ?? Infinity;
      const version = versionOf(reply) ?? UNKNOWN + crypto.randomUUID();
      return { url, size: reply.status === 416 ? 0 : Number(total), version };
    });
  }

  read(file: FileInfo, start: number, end: number): AsyncGenerator<Uint8Array> {
    return readRange(this, file, start, end);
  }

  isFolder(): Promise<boolean> {
    return Promise.resolve(false);
  }

  list(url: string): never {
    refuse("list", url);
  }

  search(url: string): never {
    refuse("list", url);
  }

  write(url: string): never {
    refuse("write", url);
  }

  remove(url: string): never {
    refuse("delete", url);
  }

  entries(url: string): never {
    refuse("write to", url);
  }

  move(url: string): never {
    refuse("move", url);
  }

  /** Follows redirects itself, because `fetch` would pass a header such as `X-Api-Key` on to any host. */
  async get(url: string, own: Record<string, string>): Promise<Reply> {
    let target = URL.parse(url);
    let given = this.#headers;
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
      if (target === null || !/^https?:$/.test(target.protocol)) {
        throw new StorageError(`Cannot read ${displayUrl(url)}: it does not lead to a valid web address.`);
      }
      const headers = new Headers(given);
      for (const [name, value] of Object.entries(own)) headers.set(name, value);
      headers.set("accept-encoding", "identity");
      const reply = await send(target.href, { headers, redirect: "manual" });
      const location = reply.headers.get("location");
      if (!REDIRECT_STATUSES.has(reply.status) || location === null) return reply;
      await reply.discard();
      const next: URL | null = URL.parse(location, target);
      if (next?.origin !== target.origin) given = {};
      target = next;
    }
    throw new StorageError(`Cannot read ${displayUrl(url)}: it has more than ${REDIRECTS_MAX} redirects.`);
  }

  isSameVersion(reply: Reply, { version }: FileInfo): boolean {
    return version.startsWith(UNKNOWN) || versionOf(reply) === version;
  }

  async refusal(reply: Reply, url: string): Promise<Error> {
    await reply.discard();
    const advice = reply.status === 401 ? " To send a token, pass the option headers." : "";
    return new StorageError(
      `Cannot read ${displayUrl(url)}: the server answered with status ${reply.status}.${advice}`,
    );
  }
}

function versionOf({ headers }: Reply): string | undefined {
  return headers.get("etag") ?? headers.get("last-modified") ?? undefined;
}

function refuse(verb: string, url: string): never {
  throw wrongArgument(`Cannot ${verb} ${displayUrl(url)} on a web server. Use a path or an s3: URL.`);
}
