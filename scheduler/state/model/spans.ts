/**
 * Spans: tasks that a program has put under a common name (`distributed/spans.py`). Workers get the id of a
 * span, and measure by it. What the scheduler knows of a span can only be seen in a dump of its state: also
 * in Dask, no client can ask for it.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { isName, isRecord } from "../../../protocol/messages/types/common.ts";
import type { TaskFinished } from "../../../protocol/messages/streams/worker_scheduler.ts";
import type { SchedulerMachine } from "./machine.ts";
import type { TaskState } from "./task_state.ts";

/** Number of spans that are remembered; Dask keeps all of them. */
const SPANS_MAX = 1000;
/** Number of descriptions of collections that are kept of a span. */
const COLLECTIONS_MAX = 100;

/** Kinds of steps that are measured of a span: workers name them. */
const ACTIONS_MAX = 100;

/**
 * What a program says of a span: its name and its id, with those of the spans around it, the outermost first.
 */
interface SpanAnnotation {
  readonly name: readonly string[];
  readonly ids: readonly string[];
}

/** A span. */
export class Span implements SpanAnnotation {
  /** Its name, and those of the spans around it, the outermost first. */
  readonly name: readonly string[];
  /** Its id, and those of the spans around it. */
  readonly ids: readonly string[];
  /** When its first task came, in seconds since the epoch. */
  readonly enqueued: number;
  /** What the client said of the collections that it computes. */
  readonly collections: unknown[] = [];
  /** Number of results so far. */
  results = 0;
  /** Bytes of the results. */
  nbytes = 0;
  /** Seconds that workers spent, by what they did. */
  readonly durations: Record<string, number> = Object.create(null);

  #actions = 0;

  constructor({ name, ids }: SpanAnnotation, enqueued: number) {
    assert(ids.length > 0, "A span has no id");
    this.name = name;
    this.ids = ids;
    this.enqueued = enqueued;
  }

  /** Its own id. */
  get id(): string {
    return this.ids.at(-1) as string; // `isSpan`: it has one
  }

  /** A task of it has a result. */
  addResult({ nbytes, startstops }: TaskFinished): void {
    this.results++;
    this.nbytes += Math.max(nbytes, 0);
    for (const { action, start, stop } of startstops) {
      if (!isName(action) || (!(action in this.durations) && ++this.#actions > ACTIONS_MAX)) continue;
      this.durations[action] = (this.durations[action] ?? 0) + Math.max(stop - start, 0);
    }
  }
}

/**
 * Puts new tasks into the spans that their annotations name. Those of a group of Python's tasks are in one
 * span, as in Dask.
 *
 * @param collections What the client says of the collections that the tasks compute.
 */
export function joinSpans(
  m: SchedulerMachine,
  tasks: readonly TaskState[],
  collections: readonly unknown[],
): void { // hot: per task
  const described = new Set<Span>();
  for (const ts of tasks) {
    const annotation = ts.annotations["span"];
    if (annotation === undefined || !isSpan(annotation)) continue;
    const span = ts.group.function === null ? ts.group.span ??= spanOf(m, annotation) : spanOf(m, annotation);
    if (span.id !== annotation.ids.at(-1)) {
      ts.annotations = { ...ts.annotations, span: { name: span.name, ids: span.ids } };
    }
    if (described.has(span)) continue;
    described.add(span);
    const room = COLLECTIONS_MAX - span.collections.length;
    for (const collection of collections.slice(0, room)) span.collections.push(collection);
    assert(span.collections.length <= COLLECTIONS_MAX, "A span keeps more than there is room for");
  }
}

/** Returns the span of a task. The group of a function has all of its tasks, whatever their spans. */
export function spanOfTask(m: SchedulerMachine, ts: TaskState): Span | null { // hot: per task
  if (m.spans.size === 0 || ts.group.function === null) return ts.group.span;
  const annotation = ts.annotations["span"];
  return isSpan(annotation) ? m.spans.get(annotation.ids.at(-1) as string) ?? null : null;
}

function spanOf(m: SchedulerMachine, annotation: SpanAnnotation): Span {
  const id = annotation.ids.at(-1) as string;
  let span = m.spans.get(id);
  if (span !== undefined) return span;
  m.spans.set(id, span = new Span(annotation, m.now));
  const [oldest = id] = m.spans.keys();
  if (m.spans.size > SPANS_MAX) m.spans.delete(oldest);
  assert(m.spans.size <= SPANS_MAX, "More spans are remembered than there is room for");
  return span;
}

function isSpan(value: unknown): value is SpanAnnotation {
  if (!isRecord(value)) return false;
  const { name, ids } = value;
  return isNames(name) && isNames(ids) && name.length === ids.length && name.length > 0;
}

function isNames(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((name) => typeof name === "string");
}
