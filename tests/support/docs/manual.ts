/**
 * Follows the manual's pages like a user who gets this package from a registry.
 *
 * A block's language says what happens to it. `ts`, `py` and `sh` are run, and `output` is compared with what
 * the previous command printed. Others, such as `typescript` and `bash`, are not run.
 */

import { assert } from "@std/assert";
import { cp } from "node:fs/promises";
import { readPage } from "../../../tools/docs/manual_pages.ts";
import { checkoutPackages } from "../../../tools/release/jsr_package.ts";
import { startRegistry } from "../servers/jsr_registry.ts";
import { type Block, blocksOf, isSelfContained, needsPython, Reader, withOwnDask } from "./markdown.ts";

/** The section of `docs/operations/cluster.md` that starts the cluster which all pages assume. */
const SET_UP = /^## A secure cluster\n.*?(?=^## )/ms;

/** Returns the blocks of a page that are followed in order, on the example cluster. */
export function stepsOf(page: string): Block[] {
  return blocksOf(page.replace(SET_UP, ""))
    .filter((block) => ["ts", "py", "sh", "output"].includes(block.language) && !isSelfContained(block));
}

/**
 * The example cluster of `docs/operations/cluster.md`, with a registry and a Deno cache that starts empty.
 */
export class ExampleCluster implements AsyncDisposable {
  readonly #folder: string;
  readonly #env: Readonly<Record<string, string>>;
  readonly #address: string | undefined;
  readonly #stack: AsyncDisposableStack;

  private constructor(
    folder: string,
    env: Readonly<Record<string, string>>,
    address: string | undefined,
    stack: AsyncDisposableStack,
  ) {
    this.#folder = folder;
    this.#env = env;
    this.#address = address;
    this.#stack = stack;
  }

  /** Starts the registry, and runs the documented commands that start the cluster. */
  static async start(): Promise<ExampleCluster> {
    await using stack = new AsyncDisposableStack();
    const folder = await Deno.makeTempDir({ prefix: "dask-manual-" });
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    const registry = stack.use(await startRegistry(await checkoutPackages()));
    const env = { JSR_URL: registry.url, DENO_DIR: `${folder}/cache`, DENO_NO_UPDATE_CHECK: "1" };

    await Deno.mkdir(`${folder}/cluster`);
    const reader = stack.use(new Reader(`${folder}/cluster`, env));
    const [section = ""] = SET_UP.exec(await readPage("operations/cluster.md")) ?? [];
    for (const block of blocksOf(section)) await reader.follow(withOwnDask(block));
    assert(reader.address !== undefined, "docs/operations/cluster.md did not start a scheduler");
    return new ExampleCluster(folder, env, reader.address, stack.move());
  }

  /**
   * Follows one page in a copy of the cluster's folder, with `env` added to the environment. Processes that
   * the page starts are stopped afterwards.
   */
  async follow(steps: readonly Block[], env: Readonly<Record<string, string>> = {}): Promise<void> {
    const cwd = await Deno.makeTempDir({ dir: this.#folder });
    await cp(`${this.#folder}/cluster`, cwd, { recursive: true });
    await using reader = new Reader(cwd, { ...this.#env, ...env }, this.#address);
    // On a page about Python, `dask` is Python's command.
    for (const step of needsPython(steps) ? steps : steps.map(withOwnDask)) await reader.follow(step);
  }

  /** Stops the cluster and the registry, and removes their files. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}
