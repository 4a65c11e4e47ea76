/**
 * Warns a client that the options that it submitted are ignored, because its call shares a task that has
 * other ones. A client itself checks the tasks for which it holds Futures (`client/submit/shared_tasks.ts`);
 * only the scheduler knows the rest. Dask does not warn about options.
 */

import type {
  GraphAnnotations,
  UpdateGraph,
} from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { ClientState } from "../model/records/client_state.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import type { TaskLimit } from "../../../protocol/messages/types/task_limit.ts";

/** Maximum number of functions about which one client is warned. */
const WARNINGS_MAX = 100;

type Workers = readonly string[] | null | undefined;
type Resources = Readonly<Record<string, number>> | null | undefined;

/** Warns if existing tasks differ from the options that a graph asks for, once per client and function. */
export function warnOfIgnoredOptions(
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
  const place = new RequestedConstraints(asked);
  for (const ts of known) { // hot: per task that is submitted again
    if (cs.warnedOfOptions.size === WARNINGS_MAX) return;
    if (cs.wantsWhat.has(ts) || cs.warnedOfOptions.has(ts.group.function)) continue;
    const text = ignoredOptionWarning(ts, asked, place);
    if (text === undefined) continue;
    cs.warnedOfOptions.add(ts.group.function);
    warn(m, cs, ts.key, text);
  }
}

function warn(m: SchedulerMachine, cs: ClientState, key: Key, text: string): void {
  m.outbox.sendToClient(cs, { op: "event", topic: "warn", event: [m.now, `Task "${keyText(key)}" ${text}`] });
}

function ignoredOptionWarning(
  ts: TaskState,
  asked: GraphAnnotations,
  place: RequestedConstraints,
): string | undefined {
  const { retries = 0, permissions } = asked;
  if (
    permissions !== undefined && JSON.stringify(permissions) !== JSON.stringify(ts.annotations["permissions"])
  ) {
    return "already exists with different permissions, which stay in effect while that task is needed, " +
      "also for the calls of an actor: use another key";
  }
  if (asked.limit !== undefined && ts.state < State.MEMORY && !hasLimit(ts, asked.limit)) {
    return "already exists with a different rate or concurrency, which stays in effect while that task is " +
      "needed: use another key, or leave out pure, for a task of its own";
  }
  const hasOtherRetries = retries > 0 && retries !== ts.annotations["retries"] && ts.state !== State.MEMORY;
  if (hasOtherRetries && ts.state === State.ERRED) {
    return "has already failed, and a new retries option does not rerun it: call retry(), or " +
      "leave out pure and key for a task of its own";
  }
  const fits = place.fits(ts);
  if (fits && !hasOtherRetries) return undefined;
  return `already exists with different ${fits ? "retries" : "workers or resources"}, which stay in effect ` +
    "while that task is needed: use another key, or leave out pure, for a task of its own";
}

function hasLimit({ limit }: TaskState, { name, rate, concurrency }: TaskLimit): boolean {
  return limit !== null && limit.name === name && limit.concurrency === concurrency &&
    limit.rate?.join() === rate?.join();
}

/** The workers and resources that a graph asks for. */
class RequestedConstraints {
  readonly #asked: GraphAnnotations;
  readonly #workers: string;
  readonly #resources: string;
  /** Cached canonical strings of tasks' worker lists and resources, which can be long and are shared. */
  readonly #strings = new Map<Workers | Resources, string>();

  constructor(asked: GraphAnnotations) {
    this.#asked = asked;
    this.#workers = canonicalString(asked.workers);
    this.#resources = canonicalString(asked.resources);
  }

  /** Whether a task has the requested constraints, or has finished and none were requested. */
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
    let text = this.#strings.get(value);
    if (text === undefined) this.#strings.set(value, text = canonicalString(value));
    return text;
  }
}

/** Returns a canonical string that does not depend on the order of items; empty for no constraint. */
function canonicalString(value: Workers | Resources): string {
  const items: unknown[] = Array.isArray(value) ? value : Object.entries(value ?? {});
  return items.map((item) => JSON.stringify(item)).sort().join();
}
