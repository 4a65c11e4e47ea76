/** Lists and clears caches. Both run as a task, because only the workers may be able to reach the folder. */

import { checkArgument, checkOptions, type Validators } from "../../runtime/options/options.ts";
import { STRING } from "../../internal/options/validators.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { bodyHash } from "../functions/common/body_hash.ts";
import { placeholderFor } from "../functions/bodies/known_bodies.ts";
import { type SubmitHost, TaskSubmitter } from "./task_submitter.ts";
import { absoluteFolder, CACHE_FOLDER } from "../cache/location.ts";

/** Options of {@linkcode Client.listCache} and {@linkcode Client.clearCache}. */
export interface CacheOptions extends WaitOptions {
  /** Only the entries of the function with this name, or of `map` with this `key`. Default: all entries. */
  readonly name?: string | undefined;
}

const OPTIONS: Validators<CacheOptions> = { ...WAIT_OPTIONS, name: STRING };

/** Lists or clears a cache on a worker; see `Client.listCache` and `Client.clearCache`. */
export async function administerCache(
  host: SubmitHost,
  action: "list" | "clear",
  folder: string,
  options: CacheOptions,
): Promise<unknown> {
  const method = `${action}Cache`;
  checkArgument(`Client.${method}`, "folder", folder, CACHE_FOLDER);
  checkOptions(`Client.${method}`, options, OPTIONS);
  const { name, ...wait } = options;
  const body = encodeMsgpack({ kind: "cache-admin", name: method });
  const fn = placeholderFor({ hash: bodyHash(body), body, name: method });
  using future = new TaskSubmitter(host, {}).submit(fn, [action, absoluteFolder(folder), name]);
  return await future.result(wait);
}
