/** The `--preload` flag for modules loaded at start-up, shared by the scheduler and workers. */

import type { PreloadOptions } from "../../runtime/plugins/preload.ts";
import { type Flags, type ParsedFlags, UsageError } from "./flags.ts";

/** Definition of `--preload`. */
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
 * Returns the preload modules and their arguments.
 *
 * @param rest The remaining positional arguments.
 * @throws {UsageError} If there are arguments but no module to take them.
 */
export function preloadFromFlags({ lists }: ParsedFlags, rest: readonly string[]): PreloadOptions {
  const { preload } = lists;
  if (preload === undefined && rest.length > 0) {
    throw new UsageError(
      `"${
        rest[0]
      }" is not expected: extra arguments are passed to preload modules, but --preload is not given`,
    );
  }
  return { ...preload !== undefined && { preload }, ...rest.length > 0 && { preloadArgv: rest } };
}
