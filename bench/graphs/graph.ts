/**
 * Defines the graphs that are measured with this package and with Python's Dask. Their shapes follow the
 * benchmarks of rsds (Beránek, Böhm: Runtime vs Scheduler, arXiv 2010.11105). A graph refers to functions by
 * name; `functions.ts` and `graph_functions.py` implement them idiomatically, with equal results.
 */

/** A reference to the result of one or several tasks, by their index in the graph. */
export type Reference = { readonly task: number } | { readonly tasks: readonly number[] };

/** A function name and its arguments. A task may refer only to earlier tasks. */
export type Task = readonly [name: string, ...args: readonly (number | Reference)[]];

/** A graph as data. */
export interface Graph {
  /** The tasks, in dependency order. */
  readonly tasks: readonly Task[];
  /** Whether all results are gathered; else only that of the last task. */
  readonly gathersAll?: boolean;
}

/** A benchmark graph with its description. */
export interface Workload {
  /** Title for the table. */
  readonly title: string;
  /** Builds the graph. With `part`, builds one of the same shape with about that fraction of the tasks. */
  readonly graph: (part?: number) => Graph;
  /** Seconds that each task takes, if that is fixed. */
  readonly taskSeconds?: number;
}

class Builder {
  readonly tasks: Task[] = [];

  add(...task: Task): number {
    return this.tasks.push(task) - 1;
  }

  /** Adds a binary reduction tree over the tasks `level`, and returns the index of its root. */
  tree(name: string, level: readonly number[]): number {
    let left = level;
    while (left.length > 1) {
      const next: number[] = [];
      for (let i = 0; i < left.length; i += 2) {
        const [one = 0, two] = [left[i], left[i + 1]];
        next.push(two === undefined ? one : this.add(name, { task: one }, { task: two }));
      }
      left = next;
    }
    return left[0] ?? 0;
  }
}

function build(fill: (to: Builder) => unknown, gathersAll = false): Graph {
  const builder = new Builder();
  fill(builder);
  return { tasks: builder.tasks, gathersAll };
}

function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}

/** Independent tasks that do nothing. */
export function empty(count: number): Graph {
  return build((to) => range(count).forEach((i) => to.add("nothing", i)), true);
}

/** A single task with a result of `count` bytes. */
export function bytes(count: number): Graph {
  return build((to) => to.add("bytes", count));
}

/** Independent tasks, and one that takes all their results. */
function merge(count: number): Graph {
  return build((to) => to.add("sum", { tasks: range(count).map((i) => to.add("tenfold", i)) }));
}

/** A binary tree that sums numbers. */
function tree(leaves: number): Graph {
  return build((to) => to.tree("add", range(leaves).map((i) => to.add("increment", i))));
}

/** A chain in which each task depends on the previous one. */
function chain(length: number): Graph {
  return build((to) => {
    let last = to.add("increment", 0);
    while (to.tasks.length < length) last = to.add("increment", { task: last });
  });
}

/** Independent tasks, whose results are added to a total one by one. */
function fold(count: number): Graph {
  return build((to) => {
    const parts = range(count).map((i) => to.add("increment", i));
    parts.reduce((total, part) => to.add("add", { task: total }, { task: part }));
  });
}

/** Rounds of eight parallel tasks of 10 ms, each of which depends on the sum of the previous round. */
function forkJoin(rounds: number): Graph {
  return build((to) => {
    let last = to.add("increment", 0);
    for (let i = 0; i < rounds; i++) {
      last = to.add("sum", { tasks: range(8).map(() => to.add("sleep", 10, { task: last })) });
    }
  });
}

/** A binary tree of 10 ms tasks that fans out from one root. */
function split(count: number): Graph {
  return build((to) => {
    to.add("sleep", 10, 1);
    for (let i = 0; i < count - 1; i++) to.add("sleep", 10, { task: i >> 1 });
  }, true);
}

/** Independent tasks that sleep or busy-wait for `ms` milliseconds. */
function timed(name: "sleep" | "busy", count: number, ms: number): Workload {
  return {
    title: `${count.toLocaleString("en")} tasks that ${name === "sleep" ? "sleep" : "are busy for"} ${ms} ms`,
    graph: (part = 1) => build((to) => range(count * part).forEach((i) => to.add(name, ms, i)), true),
    taskSeconds: ms / 1000,
  };
}

/** Filters partitions of records, joins every pair of partitions, and counts the matches. */
function bag(records: number, partitions: number): Graph {
  return build((to) => {
    const parts = range(partitions).map((i) => {
      const people = to.add("people", i, records / partitions);
      return to.add("adults", { task: people });
    });
    const counts = parts.flatMap((left) =>
      parts.map((right) => to.add("olderPairs", { task: left }, { task: right }))
    );
    to.tree("add", counts);
  });
}

/** A group-by: computes the mean of each sensor from hourly partitions with one reading per second. */
function groupby(days: number): Graph {
  return build((to) => {
    const sums = range(24 * days).map((hour) =>
      to.add("sumBySensor", { task: to.add("readings", hour, 3600) })
    );
    to.add("means", { task: to.tree("addSums", sums) });
  });
}

/** Every partition sends a part to every other one. */
function shuffle(partitions: number): Graph {
  return build((to) => {
    const made = range(partitions).map((i) => to.add("numbers", i, 1000));
    const merged = range(partitions).map((i) =>
      to.add("join", { tasks: made.map((one) => to.add("part", { task: one }, i, partitions)) })
    );
    to.add("sum", { tasks: merged });
  });
}

/** Counts the words in all texts, then scores each text by the frequency of its words. */
function wordbag(texts: number, partitions: number): Graph {
  return build((to) => {
    const made = range(partitions).map((i) => to.add("texts", i, texts / partitions));
    const counts = to.tree("addCounts", made.map((one) => to.add("countWords", { task: one })));
    to.tree("add", made.map((one) => to.add("rate", { task: one }, { task: counts })));
  });
}

/** Returns a workload whose number of tasks is proportional to `size ** power`. */
function sized(title: string, size: number, make: (size: number) => Graph, power = 1): Workload {
  return { title, graph: (part = 1) => make(Math.ceil(size * part ** (1 / power))) };
}

/** The workloads by name. */
export const workloads: Readonly<Record<string, Workload>> = {
  "empty-10k": sized("10,000 empty tasks", 10_000, empty),
  "merge-10k": sized("merge of 10,000 tasks", 10_000, merge),
  "tree-13": sized("tree of 2^13 numbers", 2 ** 13, tree),
  "chain-1000": sized("chain of 1,000 tasks", 1000, chain),
  "fold-500": sized("500 results, added one by one", 500, fold),
  "fork-16": sized("16 rounds of fork and join, 8 tasks of 10 ms", 16, forkJoin),
  "split-127": { ...sized("127 tasks of 10 ms that split in two", 127, split), taskSeconds: 0.01 },
  "sleep-1": timed("sleep", 2000, 1),
  "sleep-10": timed("sleep", 400, 10),
  "busy-1": timed("busy", 2000, 1),
  "busy-10": timed("busy", 400, 10),
  "bag-20": sized("bag of 10,000 records in 20 partitions", 20, (parts) => bag(500 * parts, parts), 2),
  "groupby-30": sized("means by group over 30 days", 30, groupby),
  "shuffle-60": sized("shuffle of 60 partitions", 60, shuffle, 2),
  "wordbag-20": sized(
    "word counts of 4,000 documents in 20 partitions",
    20,
    (parts) => wordbag(200 * parts, parts),
  ),
  "empty-100k": sized("100,000 empty tasks", 100_000, empty),
  "merge-100k": sized("merge of 100,000 tasks", 100_000, merge),
  "shuffle-150": sized("shuffle of 150 partitions", 150, shuffle, 2),
  "tree-17": sized("tree of 2^17 numbers", 2 ** 17, tree),
};
