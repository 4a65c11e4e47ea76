/**
 * OpenTelemetry spans for the time that a task spends at the scheduler: from the arrival of its graph until
 * it is sent to a worker. They show how long tasks waited for their inputs and for a worker. The state
 * machine is unaware of them: the trace context is an ordinary annotation, rewritten on the way in and out.
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { ComputeTask, SchedulerCommand } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { SpanKind } from "../../runtime/telemetry/opentelemetry_api.ts";
import { Durations } from "../../runtime/telemetry/durations.ts";
import { arrivalOf, withArrival } from "../../runtime/telemetry/traceparent.ts";
import { Tracing } from "../../runtime/telemetry/tracing.ts";
import type { ClientMessage } from "../state/model/stimulus.ts";

type Annotations = Readonly<Record<string, unknown>>;

/** Creates the task spans of one scheduler. */
export class GraphSpans {
  readonly #tracing: Tracing;
  readonly #clock: Clock;
  readonly #waits = Durations.open(
    "dask_scheduler_task_wait_seconds",
    "Time from the arrival of a task until it was sent to a worker",
  );

  private constructor(tracing: Tracing, clock: Clock) {
    this.#tracing = tracing;
    this.#clock = clock;
  }

  /** Creates a `GraphSpans`, or returns undefined if tracing is off. */
  static open(clock: Clock): GraphSpans | undefined {
    const tracing = Tracing.open();
    return tracing === undefined ? undefined : new GraphSpans(tracing, clock);
  }

  /** Stamps graphs with their arrival time. Starts a trace for a graph that has none. */
  graphsArrived(client: ClientId, messages: readonly ClientMessage[]): readonly ClientMessage[] {
    return messages.map((message) => {
      if (message.op === "update-graph") {
        const { annotations, variants } = message;
        const mark = this.#marker(client);
        const marked = (given: typeof annotations) => ({ ...given, own: mark(given.own ?? null) });
        return {
          ...message,
          annotations: marked(annotations),
          ...variants && { variants: variants.map(marked) },
        };
      }
      if (message.op !== "python-graph") return message;
      const mark = this.#marker(client);
      return {
        ...message,
        rows: message.rows.map((row) => ({ ...row, annotations: mark(row.annotations) })),
      };
    });
  }

  /**
   * Returns a function that adds the arrival time and trace context to the annotations of one graph. Tasks
   * that shared an annotations object also share its stamped copy.
   */
  #marker(client: ClientId): (annotations: Annotations | null) => Annotations {
    const time = this.#clock.time() * 1000;
    const marked = new Map<Annotations | null, Annotations>();
    let traceparent: string | undefined;
    return (given) => {
      let found = marked.get(given);
      if (found === undefined) {
        const own = given?.["traceparent"] ?? (traceparent ??= this.#begin(client));
        marked.set(given, found = withArrival({ ...given, traceparent: own }, time));
      }
      return found;
    };
  }

  #begin(client: ClientId): string {
    const attributes = { "dask.client": client };
    const { span, traceparent } = this.#tracing.begin("graph", { kind: SpanKind.consumer, attributes });
    span.end();
    return traceparent;
  }

  /** Ends the spans of tasks that are sent to a worker, and makes them the parents of the worker's spans. */
  tasksAssigned(worker: Address, commands: readonly SchedulerCommand[]): readonly SchedulerCommand[] {
    return commands.map((command) => command.op === "compute-task" ? this.#place(worker, command) : command);
  }

  #place(worker: Address, command: ComputeTask): ComputeTask {
    const { key, run_id, annotations } = command;
    const startTime = arrivalOf(annotations);
    if (startTime !== undefined) {
      this.#waits?.add(keySplit(keyText(key)), Math.max(this.#clock.time() - startTime / 1000, 0));
    }
    const open = this.#tracing.continue(annotations["traceparent"], `schedule ${keySplit(keyText(key))}`, {
      kind: SpanKind.consumer,
      attributes: { "dask.task.key": key, "dask.task.run_id": run_id, "dask.worker": worker },
      ...startTime !== undefined && { startTime },
    });
    if (open === undefined) return command;
    open.span.end();
    return { ...command, annotations: { ...annotations, traceparent: open.traceparent } };
  }
}
