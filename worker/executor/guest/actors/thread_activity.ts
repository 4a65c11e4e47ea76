/**
 * Detects timers, files, sockets and child processes that code has left in this thread. The executor calls
 * `unref` on its own lasting timers, so that they don't count.
 */

import process from "node:process";

/** The undocumented part of Deno that lists the open resources of a thread, by id. */
interface Internals {
  readonly core?: { resources?(): Readonly<Record<number, string>> };
}

/** Matches the modules whose open files, locks and threads Deno does not list, and native addons. */
const UNLISTED = /^(?:node:)?(?:fs(?:\/promises)?|sqlite|worker_threads)$|\.node$/;

let mayHaveUnlisted = false;

/** Records that this thread loads a module, given by its URL or a built-in's name. */
export function noteLoaded(module: string): void {
  mayHaveUnlisted ||= UNLISTED.test(module);
}

/** Notices the ways to such resources that module hooks don't see. Call it before the first actor is made. */
export function watchUnlisted(): void {
  const getBuiltin = process.getBuiltinModule.bind(process);
  process.getBuiltinModule = (name: string) => {
    noteLoaded(name);
    return getBuiltin(name);
  };
  globalThis.Worker = new Proxy(Worker, {
    construct(target, args, newTarget): Worker {
      mayHaveUnlisted = true;
      return Reflect.construct(target, args, newTarget) as Worker;
    },
  });
}

/** Compares what is active in this thread with an earlier moment. */
export class ThreadActivity {
  #noted: string | undefined;

  /** Notes what is active now, unless an earlier call has. */
  noteOnce(): void {
    this.#noted ??= activity();
  }

  /** Whether the same things are active as were noted. False if Deno can't tell. */
  isAsNoted(): boolean {
    return !mayHaveUnlisted && this.#noted !== undefined && this.#noted === activity();
  }
}

/** Lists Deno's open resources, and the timers and `node:` handles that would keep a program running. */
function activity(): string | undefined {
  const internals: Internals | undefined = Reflect.get(Deno, Reflect.get(Deno, "internal"));
  const resources = internals?.core?.resources?.();
  return resources && JSON.stringify([resources, process.getActiveResourcesInfo()]);
}
