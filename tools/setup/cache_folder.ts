/** Where the programs that tests and benchmarks need are installed. */

/** Returns the user's cache folder. */
export function cacheFolder(): string {
  if (Deno.build.os === "windows") return Deno.env.get("LOCALAPPDATA") ?? ".";
  return Deno.env.get("XDG_CACHE_HOME") ?? `${Deno.env.get("HOME") ?? "."}/.cache`;
}
