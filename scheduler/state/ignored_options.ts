/**
 * Tells a client of options that have no effect, because their task is known with others. A client compares
 * the tasks of which it holds Futures itself (`client/submit/known_tasks.ts`); only the scheduler knows the
 * rest. Dask says nothing.
 *
 * @module
 */

import type { GraphAnnotations } from "../../messages/client_scheduler.ts";
import { keyText } from "../../protocol/keys.ts";
import type { ClientState } from "./client_state.ts";
import type { SchedulerMachine } from "./machine.ts";
import { State, type TaskState } from "./task_state.ts";

/** Maximum number of functions of which a client is told. */
const WARNINGS_MAX = 100;

type Workers = readonly string[] | null | undefined;
type Resources = Readonly<Record<string, number>> | null | undefined;

/** Compares the known tasks of a graph with its options. Tells once per client and function. */
export function tellIgnoredOptions(
  m: SchedulerMachine,
  cs: ClientState,
  asked: GraphAnnotations,
  known: readonly TaskState[],
): void {
  const place = new AskedPlace(asked);
  for (const ts of known) { // hot: per task that is submitted again
    if (cs.overruled.size === WARNINGS_MAX) return;
    if (cs.wantsWhat.has(ts) || cs.overruled.has(ts.group.function)) continue;
    const text = ignored(ts, asked, place);
    if (text === undefined) continue;
    cs.overruled.add(ts.group.function);
    const event = [m.now, `Task "${keyText(ts.key)}" ${text}`] as const;
    m.outbox.tellClient(cs, { op: "event", topic: "warn", event });
  }
}

function ignored(ts: TaskState, { retries = 0 }: GraphAnnotations, place: AskedPlace): string | undefined {
  if (ts.state === State.ERRED && retries > 0 && retries !== ts.annotations["retries"]) {
    return "has failed before, and other retries don't change that: run it again by retry(), or use " +
      "client.with({ pure: false }) for a task of its own";
  }
  if (place.fits(ts)) return undefined;
  return "is known with other workers or resources, which count as long as somebody needs that task: use " +
    "another key, or client.with({ pure: false }), for a task of its own";
}

/** Where the tasks of a graph are to run. */
class AskedPlace {
  readonly #asked: GraphAnnotations;
  readonly #workers: string;
  readonly #resources: string;
  /** Texts of the lists and records of tasks. These can be long, and the tasks of a graph share them. */
  readonly #texts = new Map<Workers | Resources, string>();

  constructor(asked: GraphAnnotations) {
    this.#asked = asked;
    this.#workers = textOf(asked.workers);
    this.#resources = textOf(asked.resources);
  }

  /** Whether a task has this place, or its place does not matter any more. */
  fits({ state, restrictions, looseRestrictions, resources }: TaskState): boolean {
    const { workers, allow_other_workers: isLoose = false } = this.#asked;
    if (this.#workers === "" && this.#resources === "" && state === State.MEMORY) return true;
    if ((restrictions?.length ?? 0) !== (workers?.length ?? 0)) return false;
    if (
      restrictions !== null && (looseRestrictions !== isLoose || this.#text(restrictions) !== this.#workers)
    ) {
      return false;
    }
    return (resources === null ? "" : this.#text(resources)) === this.#resources;
  }

  #text(value: Workers | Resources): string {
    let text = this.#texts.get(value);
    if (text === undefined) this.#texts.set(value, text = textOf(value));
    return text;
  }
}

/** Returns a text that is the same whatever the order; an empty one for no restriction. */
function textOf(value: Workers | Resources): string {
  const items: unknown[] = Array.isArray(value) ? value : Object.entries(value ?? {});
  return items.map((item) => JSON.stringify(item)).sort().join();
}
