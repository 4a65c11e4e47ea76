/**
 * Detects timers, files, sockets and child processes that code has left in this thread. The executor calls
 * `unref` on its own lasting timers, so that they don't count.
 *
 * @module
 */

import process from "node:process";

/** The undocumented part of Deno that lists the open resources of a thread, by id. */
interface Internals {
  readonly core?: { resources?(): Readonly<Record<number, string>> };
}

/** Compares what is active in this thread with an earlier moment. */
export class ThreadActivity {
  #noted: string | undefined;

  /** Notes what is active now, unless an earlier call has. */
  noteOnce(): void {
    this.#noted ??= activity();
  }

  /** Whether the same things are active as were noted. False if Deno does not tell. */
  isAsNoted(): boolean {
    return this.#noted !== undefined && this.#noted === activity();
  }
}

/** Lists Deno's open resources, and the timers and `node:` handles that would keep a program running. */
function activity(): string | undefined {
  const internals: Internals | undefined = Reflect.get(Deno, Reflect.get(Deno, "internal"));
  const resources = internals?.core?.resources?.();
  return resources && JSON.stringify([resources, process.getActiveResourcesInfo()]);
}
