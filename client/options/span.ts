/** Spans, which group related tasks under a name (`distributed/spans.py`). */

import { text, type Validator } from "../../internal/options/validators.ts";
import { checkArgument } from "../../runtime/options/options.ts";
import { systemIds } from "../../internal/ids.ts";

/**
 * A span, for `client.with({ span })`. Made by {@linkcode span}.
 *
 * ```ts
 * import { span } from "jsr:@dask/distributed";
 *
 * const epoch = span("training").span("epoch 1");
 * console.log(epoch.name); // [ "training", "epoch 1" ]
 * ```
 */
export class TaskSpan {
  /** The names of the enclosing spans, outermost first, then this span's name. */
  readonly name: readonly string[];
  /** The ids of the same spans, in the same order. */
  readonly ids: readonly string[];

  /** Use {@linkcode span}. */
  constructor(name: readonly string[], ids: readonly string[]) {
    this.name = name;
    this.ids = ids;
  }

  /** Returns a child span of this one. */
  span(name: string): TaskSpan {
    checkArgument("TaskSpan.span", "name", name, NAME);
    return new TaskSpan([...this.name, name], [...this.ids, systemIds.uuid()]);
  }
}

const NAME: Validator = text(1, 200);

/** Validator for the `span` option. */
export const SPAN: Validator = {
  wanted: 'a span from span("name")',
  accepts: (value) => value instanceof TaskSpan,
};

/**
 * Returns a new span, which groups the tasks that are submitted with it. Its totals appear in
 * `client.performanceMetrics()`, or on the dashboard of Dask's Python scheduler. Source:
 * https://distributed.dask.org/en/stable/spans.html
 *
 * ```ts
 * import { Client, span } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const training = span("training");
 * for (const epoch of [1, 2]) {
 *   const tasks = client.with({ span: training.span(`epoch ${epoch}`) });
 *   await tasks.submit((n: number) => n, epoch).result();
 * }
 * const { spans } = await client.performanceMetrics();
 * console.log(spans.map(({ name, results }) => `${name.join(" / ")}: ${results}`));
 * // [ "training / epoch 1: 1", "training / epoch 2: 1" ]
 * ```
 */
export function span(name: string): TaskSpan {
  return new TaskSpan([], []).span(name);
}
