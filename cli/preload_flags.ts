/**
 * The flags for modules that a role loads when it starts, which scheduler and worker share.
 *
 * @module
 */

import type { PreloadOptions } from "../runtime/plugins/preload.ts";
import { type Flags, type ParsedFlags, UsageError } from "./flags.ts";

/** The flag that names modules. */
export const PRELOAD_FLAGS: Flags = {
  preload: {
    type: "string",
    value: "MODULE",
    isList: true,
    help:
      "Path or URL of a module to load first, with daskSetup and daskTeardown; can be given several times",
  },
};

/**
 * Returns the modules, and the arguments for them.
 *
 * @param rest Arguments of the command line that are left.
 * @throws {UsageError} If there are arguments, and no module for them.
 */
export function preloadFromFlags({ lists }: ParsedFlags, rest: readonly string[]): PreloadOptions {
  const { preload } = lists;
  if (preload === undefined && rest.length > 0) {
    throw new UsageError(`"${rest[0]}" is not expected: only modules of --preload take arguments`);
  }
  return { ...preload !== undefined && { preload }, ...rest.length > 0 && { preloadArgv: rest } };
}
