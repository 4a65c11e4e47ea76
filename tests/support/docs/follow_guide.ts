/**
 * Follows guides as readers would who have this package from a registry, where this checkout is.
 *
 * @module
 */

import { assert } from "@std/assert";
import { checkoutPackages, startRegistry } from "../registry/registry.ts";
import { type Block, Reader } from "./markdown.ts";

/**
 * A registry, and a cache of Deno that is empty at first. Guides share both: what one of them loaded, the
 * next ones need not load and compile again.
 */
export class Guides implements AsyncDisposable {
  readonly #env: Readonly<Record<string, string>>;
  readonly #stack: AsyncDisposableStack;

  private constructor(env: Readonly<Record<string, string>>, stack: AsyncDisposableStack) {
    this.#env = env;
    this.#stack = stack;
  }

  /** Starts the registry. */
  static async start(): Promise<Guides> {
    await using stack = new AsyncDisposableStack();
    const cache = await Deno.makeTempDir({ prefix: "dask-guides-" });
    stack.defer(() => Deno.remove(cache, { recursive: true }));
    const registry = stack.use(await startRegistry(await checkoutPackages()));
    const env = { JSR_URL: registry.url, DENO_DIR: cache, DENO_NO_UPDATE_CHECK: "1" };
    return new Guides(env, stack.move());
  }

  /** Does what all blocks of a guide say, in a folder of its own, with `env` added to the environment. */
  async follow(blocks: readonly Block[], env: Readonly<Record<string, string>> = {}): Promise<void> {
    const cwd = await Deno.makeTempDir({ prefix: "dask-guide-" });
    try {
      await using reader = new Reader(cwd, { ...this.#env, ...env });
      let followed = 0;
      for (const block of blocks) if (await reader.follow(block)) followed++;
      assert(followed > 0, "The guide has nothing to follow");
    } finally {
      await Deno.remove(cwd, { recursive: true });
    }
  }

  /** Ends the registry, and removes the cache. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}
