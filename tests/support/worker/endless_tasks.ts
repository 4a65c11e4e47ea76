/** Tasks that never end, for tests of what goes on beside them. */

import type { Future, Submitter } from "../../../mod.ts";
import { waitForFile } from "./executor_harness.ts";

/** Awaits a promise that never settles. `begun`: file to write when it runs. */
export async function waits(begun: string): Promise<void> {
  await Deno.writeTextFile(begun, "begun");
  await new Promise(() => {});
}

/**
 * Never returns to its thread's event loop, and nothing can stop it, because text that a task evaluates has
 * no checks in its loops. `begun`: file to write when it runs. It ends when that is removed, so that tests
 * leave no busy thread behind.
 */
export function spins(begun: string): void {
  Deno.writeTextFileSync(begun, "begun");
  const text = "(file) => { for (;;) try { Deno.statSync(file) } catch { return } }";
  const spin = (0, eval)(text) as (file: string) => void;
  spin(begun);
}

/** Never returns to its thread's event loop. `begun`: file to write when it runs. */
export function loops(begun: string): void {
  Deno.writeTextFileSync(begun, "begun");
  for (;;);
}

/** Starts endless tasks. Disposing it ends those that spin. */
export class EndlessTasks implements AsyncDisposable {
  readonly #folder = Deno.makeTempDirSync({ prefix: "distributed-test-" });
  #count = 0;

  /** Submits one of the tasks above, and resolves when it runs. */
  async start(client: Submitter, task: typeof waits | typeof spins): Promise<Future<void>> {
    const path = this.path();
    const future = client.submit(task as typeof spins, path);
    await waitForFile(path);
    return future;
  }

  /** A file for one task. */
  path(): string {
    return `${this.#folder}/${this.#count++}`;
  }

  /** Removes the files. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.#folder, { recursive: true });
  }
}
