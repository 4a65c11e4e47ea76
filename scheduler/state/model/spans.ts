/**
 * Spans: tasks that user code has grouped under a common name (`distributed/spans.py`). Workers get the span
 * id, and tag their metrics with it. As in Dask, clients can't query spans; they appear only in state dumps.
 */

import { assert } from "../../../internal/assert.ts";
import { isName, isRecord } from "../../../protocol/messages/types/field_validators.ts";
import type { TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type { TaskState } from "./records/task_state.ts";
import type { TaskGroup } from "./records/task_group.ts";

/** Maximum number of spans to keep; Dask keeps all of them. */
const SPANS_MAX = 1000;
/** Maximum number of collection descriptions kept per span. */
const COLLECTIONS_MAX = 100;

/**
 * Maximum number of distinct actions, such as "compute" and "transfer", whose durations are summed per span.
 * A limit is needed because workers choose the action names.
 */
const ACTIONS_MAX = 100;

/** The `span` annotation of a task: the names and ids of the span and its ancestors, outermost first. */
interface SpanAnnotation {
  readonly name: readonly string[];
  readonly ids: readonly string[];
}

/** A span. */
export class Span implements SpanAnnotation {
  /** Names of this span and its ancestors, outermost first. */
  readonly name: readonly string[];
  /** Ids of this span and its ancestors, outermost first. */
  readonly ids: readonly string[];
  /** Arrival time of the span's first task, in seconds since the epoch. */
  readonly enqueued: number;
  /** The client's descriptions of the Dask collections that the span computes. */
  readonly collections: unknown[] = [];
  /** Number of the span's tasks that have produced a result so far. */
  results = 0;
  /** Total bytes of the results of the span's tasks. */
  nbytes = 0;
  /** Seconds that workers spent, by action. */
  readonly durations: Record<string, number> = Object.create(null);

  #actions = 0;

  constructor({ name, ids }: SpanAnnotation, enqueued: number) {
    assert(ids.length > 0, "A span has no id");
    this.name = name;
    this.ids = ids;
    this.enqueued = enqueued;
  }

  /** Id of this span. */
  get id(): string {
    return this.ids.at(-1) as string; // `isSpan` guarantees at least one id
  }

  /** Adds the size and timings of a finished task. */
  addResult({ nbytes, startstops }: TaskFinished): void {
    this.results++;
    this.nbytes += Math.max(nbytes, 0);
    for (const { action, start, stop } of startstops) {
      if (!isName(action) || (!(action in this.durations) && ++this.#actions > ACTIONS_MAX)) continue;
      this.durations[action] = (this.durations[action] ?? 0) + Math.max(stop - start, 0);
    }
  }
}

/** The latest spans. */
export class Spans {
  readonly #byId: Map<string, Span> = new StringMap();
  /** As in Dask, all Python tasks of a group are in one span. Such a group is never used again once empty. */
  readonly #byGroup = new WeakMap<TaskGroup, Span>();

  /**
   * Adds new tasks to the spans that their annotations name.
   *
   * @param collections The client's descriptions of the collections that the tasks compute.
   */
  join(tasks: readonly TaskState[], collections: readonly unknown[], now: number): void { // hot: per task
    const described = new Set<Span>();
    for (const ts of tasks) {
      const annotation = ts.annotations["span"];
      if (annotation === undefined || !isSpan(annotation)) continue;
      const span = this.ofGroup(ts.group) ?? this.#open(annotation, now);
      if (ts.group.function === null) this.#byGroup.set(ts.group, span);
      if (span.id !== annotation.ids.at(-1)) {
        ts.annotations = { ...ts.annotations, span: { name: span.name, ids: span.ids } };
      }
      if (described.has(span)) continue;
      described.add(span);
      const room = COLLECTIONS_MAX - span.collections.length;
      for (const collection of collections.slice(0, room)) span.collections.push(collection);
      assert(
        span.collections.length <= COLLECTIONS_MAX,
        "The number of a span's collections exceeds its limit",
      );
    }
  }

  /**
   * Returns the span of a task. Native tasks are grouped by function, so one group can cover several spans.
   */
  of(ts: TaskState): Span | undefined { // hot: per task
    if (this.#byId.size === 0) return undefined;
    if (ts.group.function === null) return this.ofGroup(ts.group);
    const annotation = ts.annotations["span"];
    return isSpan(annotation) ? this.#byId.get(annotation.ids.at(-1) as string) : undefined;
  }

  /** Returns the span of a group of Python tasks. */
  ofGroup(group: TaskGroup): Span | undefined {
    return this.#byGroup.get(group);
  }

  /** The spans, oldest first. */
  values(): MapIterator<Span> {
    return this.#byId.values();
  }

  #open(annotation: SpanAnnotation, now: number): Span {
    const id = annotation.ids.at(-1) as string;
    let span = this.#byId.get(id);
    if (span !== undefined) return span;
    this.#byId.set(id, span = new Span(annotation, now));
    const [oldest = id] = this.#byId.keys();
    if (this.#byId.size > SPANS_MAX) this.#byId.delete(oldest);
    assert(this.#byId.size <= SPANS_MAX, "The number of spans exceeds its limit");
    return span;
  }
}

function isSpan(value: unknown): value is SpanAnnotation {
  if (!isRecord(value)) return false;
  const { name, ids } = value;
  return isNames(name) && isNames(ids) && name.length === ids.length && name.length > 0;
}

function isNames(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((name) => typeof name === "string");
}
