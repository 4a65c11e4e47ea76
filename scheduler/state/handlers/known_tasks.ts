/**
 * Tells a client that its function, arguments or options have no effect, because their task is known with
 * others. A client compares the tasks of which it holds Futures itself (`client/submit/known_tasks.ts`); only
 * the scheduler knows the rest. Dask says nothing of options.
 *
 * @module
 */

import type { GraphAnnotations, UpdateGraph } from "../../../protocol/messages/streams/client_scheduler.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import { keyText } from "../../../protocol/msgpack/keys.ts";
import type { ClientState } from "../model/client_state.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { State, type TaskState } from "../model/task_state.ts";

/** Maximum number of functions of which a client is told: for definitions, and again for options. */
const WARNINGS_MAX = 100;

const REDEFINED = "is known with another function or other arguments, which count as long as somebody " +
  "needs that task: use another key";

type Workers = readonly string[] | null | undefined;
type Resources = Readonly<Record<string, number>> | null | undefined;

/** Tells of tasks that are known with another function or other arguments, once per client and function. */
export function tellRedefined(
  m: SchedulerMachine,
  cs: ClientState,
  { groups }: UpdateGraph,
  known: readonly TaskState[],
): void {
  if (known.length === 0) return;
  for (const { function: hash, tasks } of groups) {
    for (const row of tasks) {
      const [key] = row;
      const ts = m.tasks.get(key);
      if (ts === undefined || ts.isDefinedAs(hash, row)) continue;
      if (cs.redefined.size === WARNINGS_MAX) return;
      if (cs.redefined.has(hash)) break;
      cs.redefined.add(hash);
      m.tell({ event: "task-redefined", client: cs.id, key });
      if (!cs.wantsWhat.has(ts)) warn(m, cs, key, REDEFINED); // else it knows that itself
      return;
    }
  }
}

/** Compares the known tasks of a graph with its options. Tells once per client and function. */
export function tellIgnoredOptions(
  m: SchedulerMachine,
  cs: ClientState,
  { groups, annotations, variants }: UpdateGraph,
  known: readonly TaskState[],
): void {
  if (variants === undefined) return compareOptions(m, cs, annotations, known);
  const asked = new Map<Key, GraphAnnotations | undefined>();
  for (const { variant, tasks } of groups) {
    if (variant === undefined) continue;
    for (const [key] of tasks) asked.set(key, variants[variant]);
  }
  for (const [options, tasks] of Map.groupBy(known, ({ key }) => asked.get(key) ?? annotations)) {
    compareOptions(m, cs, options, tasks);
  }
}

function compareOptions(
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
    warn(m, cs, ts.key, text);
  }
}

function warn(m: SchedulerMachine, cs: ClientState, key: Key, text: string): void {
  m.outbox.tellClient(cs, { op: "event", topic: "warn", event: [m.now, `Task "${keyText(key)}" ${text}`] });
}

function ignored(ts: TaskState, asked: GraphAnnotations, place: AskedPlace): string | undefined {
  const { retries = 0, permissions } = asked;
  if (
    permissions !== undefined && JSON.stringify(permissions) !== JSON.stringify(ts.annotations["permissions"])
  ) {
    return "is known with other permissions, which count as long as somebody needs that task, also for the " +
      "calls of an actor: use another key";
  }
  const hasOtherRetries = retries > 0 && retries !== ts.annotations["retries"] && ts.state !== State.MEMORY;
  if (hasOtherRetries && ts.state === State.ERRED) {
    return "has failed before, and other retries don't change that: run it again by retry(), or use " +
      "client.with({ pure: false }) for a task of its own";
  }
  const fits = place.fits(ts);
  if (fits && !hasOtherRetries) return undefined;
  return `is known with other ${fits ? "retries" : "workers or resources"}, which count as long as ` +
    "somebody needs that task: use another key, or client.with({ pure: false }), for a task of its own";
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
