/**
 * Builds the tasks of a Table. A *stage* is a set of partitions with the query that is pending on them. Steps
 * only make the query longer; tasks are made when an end consumes the stage, one for each partition.
 */

import { joinLabels } from "../../../client/functions/common/function_labels.ts";
import type { Future } from "../../../client/futures/future.ts";
import type { Delayed } from "../../../client/graph/delayed.ts";
import { delayedIn } from "../../../client/graph/graph.ts";
import type { TaskOptions } from "../../../client/options/task_options.ts";
import type { Job } from "../../common/job.ts";
import { type TaskFunctions, taskFunctionsOf } from "../../common/task_functions.ts";
import { sum } from "../../../internal/sum.ts";
import type { Limits } from "./limits.ts";
import type { StageNames } from "./stage_names.ts";
import type {
  Clause,
  Derived,
  End,
  InputFormat,
  PassInput,
  Piece,
  Size,
  Step,
  Values,
} from "../tasks/common/contract.ts";
import { applied, RESERVED } from "../tasks/common/sql_text.ts";
import type * as tasks from "../tasks/tasks.ts";

/** The tasks of Tables. */
export const tableTask: TaskFunctions<typeof tasks> = taskFunctionsOf("table");

/** The data of each input of a query. A piece may also be given as its task or Future. */
export type Partition = Readonly<Record<string, readonly unknown[]>>;

/** Partitions with one query. */
export interface Branch {
  /** The operators in the query, for the names of tasks. */
  readonly names: readonly string[];
  readonly sql: string;
  readonly formats: Readonly<Record<string, InputFormat>>;
  readonly functions: readonly Derived[];
  readonly partitions: readonly Partition[];
}

/** A piece on a worker. */
export interface Stored extends Size {
  readonly piece: Future<Piece>;
}

/** The rows of a Table. It has at least one partition. */
export interface Stage {
  /** Their partitions are in the order of the rows. */
  readonly branches: readonly Branch[];
  /** The bytes of its rows if they are `stored`, and else a guess. */
  readonly estimate: number;
  /** Set if the rows are exactly those of these pieces. */
  readonly stored?: readonly Stored[] | undefined;
  /**
   * Whether it only reads, filters and selects one input. So it can run twice, and partitions can be merged.
   */
  readonly isScan?: boolean | undefined;
  /** For a scan: the number of rows that it reads, if that is known. */
  readonly rows?: number | undefined;
  /** For a scan of files: the number of threads that share it, if a join may choose the size of its tasks. */
  readonly threads?: number | undefined;
  /**
   * Set if rows with equal keys are in one partition. For each key, the quoted names of columns that have it.
   */
  readonly hashedOn?: readonly (readonly string[])[] | undefined;
  /** The Futures that only this stage reads. They are released once its tasks are submitted. */
  readonly owned: readonly Future<unknown>[];
}

/** Returns the number of partitions of a stage. */
export function lengthOf({ branches }: Stage): number {
  return branches.reduce((length, { partitions }) => length + partitions.length, 0);
}

/** Returns the bytes of some rows. */
export function bytesOf(sizes: readonly Pick<Size, "bytes">[]): number {
  return sizes.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Returns a stage that applies some clauses to each partition. */
export function withClauses(
  stage: Stage,
  name: string,
  clauses: readonly Clause[],
  derived?: Derived,
): Stage {
  const branches = stage.branches.map((branch) => ({
    ...branch,
    names: [...branch.names, name],
    sql: applied(branch.sql, ...clauses),
    functions: derived === undefined ? branch.functions : [...branch.functions, derived],
  }));
  return { branches, estimate: stage.estimate, owned: stage.owned };
}

/**
 * Returns a stage whose query reads several others. Each has as many partitions as the result, or only one,
 * which all tasks read.
 *
 * @param sqlOf Returns the query of a task, given those of its inputs.
 */
export function combined(
  inputs: readonly Stage[],
  name: string,
  sqlOf: (queries: readonly string[]) => string,
): Stage {
  const lists = inputs.map(({ branches }) =>
    branches.flatMap((branch) => branch.partitions.map((data) => ({ branch, data })))
  );
  const branches: (Branch & { partitions: Partition[] })[] = [];
  let current: readonly Branch[] = [];
  for (let index = 0; index < Math.max(1, ...lists.map(({ length }) => length)); index++) {
    const own = lists.map((list) => list[list.length === 1 ? 0 : index] as (typeof list)[0]);
    if (index === 0 || own.some(({ branch }, i) => branch !== current[i])) {
      current = own.map(({ branch }) => branch);
      branches.push({
        names: [...current[0]?.names ?? [], name],
        sql: sqlOf(current.map(({ sql }) => sql)),
        formats: Object.assign({}, ...current.map(({ formats }) => formats)),
        functions: current.flatMap(({ functions }) => functions),
        partitions: [],
      });
    }
    branches.at(-1)?.partitions.push(Object.assign({}, ...own.map(({ data }) => data)));
  }
  return { ...concatenated(inputs), branches };
}

/** Returns a stage with the partitions of several, one after the other. */
export function concatenated(inputs: readonly Stage[]): Stage {
  return {
    branches: inputs.flatMap(({ branches }) => branches),
    estimate: sum(inputs, ({ estimate }) => estimate),
    owned: inputs.flatMap(({ owned }) => owned),
  };
}

/** Returns a stage with the partitions from `start` up to `end`. */
export function sliceOf(stage: Stage, start: number, end: number): Stage {
  let offset = 0;
  const branches = stage.branches.map((branch) => {
    const partitions = branch.partitions.slice(Math.max(start - offset, 0), Math.max(end - offset, 0));
    offset += branch.partitions.length;
    return { ...branch, partitions };
  });
  return {
    ...stage,
    branches: branches.filter(({ partitions }) => partitions.length > 0),
    stored: undefined,
    rows: undefined,
    owned: [],
  };
}

/** What stages do with their rows, for their names. The others go by the operation, such as `sample`. */
const ACTIONS: Partial<Record<End["kind"], string>> = { piece: "store", merge: "write" };

/** Makes the task of one partition. */
export type PassFunction<R> = (data: Partition, more: Omit<PassInput, "data">) => Delayed<R>;

/** Makes the stages and tasks of one job. */
export class Stages {
  readonly job: Job;
  readonly limits: Limits;
  readonly names: StageNames;
  /** The step under whose name its tasks are counted. */
  readonly #step: Step;
  readonly #values: Values;
  /** The columns that its tasks leave out when they compare their rows after a loss. */
  #approximate: readonly string[] = [];
  #shared = { isImpure: false };

  constructor(job: Job, values: Values, limits: Limits, names: StageNames, step: Step) {
    this.job = job;
    this.names = names;
    this.#step = step;
    this.#values = values;
    this.limits = limits;
  }

  /** Whether a Table of the job is not `pure`. Its tasks then aren't either, whatever the job's options. */
  get isImpure(): boolean {
    return this.#shared.isImpure;
  }

  set isImpure(isImpure: boolean) {
    this.#shared.isImpure = isImpure;
  }

  /** Returns the same for the stages of a step, which have these approximate columns. */
  of(step: Step, approximate: readonly string[] = step.approximate): Stages {
    const stages = new Stages(this.job, this.#values, this.limits, this.names, step);
    stages.#approximate = approximate;
    stages.#shared = this.#shared;
    return stages;
  }

  /** Returns a stage that reads one input. `data` has that of each partition. */
  reading(name: string, format: InputFormat, data: readonly (readonly unknown[])[], estimate: number): Stage {
    const input = RESERVED + crypto.randomUUID().replaceAll("-", "");
    const partitions = data.map((own) => ({ [input]: own }));
    const branch = {
      names: [name],
      sql: `from ${input}`,
      formats: { [input]: format },
      functions: [],
      partitions,
    };
    return { branches: [branch], estimate, owned: [], isScan: true };
  }

  /** Returns a stage whose partitions each have one row, with their position. */
  positions(name: string, length: number): Stage {
    return this.reading(name, { kind: "position" }, Array.from({ length }, (_, i) => [i]), 0);
  }

  /** Returns a stage that has each of these pieces as a partition. */
  readingStored(name: string, stored: readonly Stored[], owned: Stage["owned"] = []): Stage {
    return {
      ...this.reading(name, { kind: "pieces" }, stored.map(({ piece }) => [piece]), bytesOf(stored)),
      stored,
      rows: sum(stored, ({ rows }) => rows),
      owned,
    };
  }

  /**
   * Returns the function that makes the tasks of a branch.
   *
   * @param name The operation that the end belongs to.
   */
  passFunction<R>(branch: Branch, name: string, end: End, options: TaskOptions = {}): PassFunction<R> {
    const { names, functions } = branch;
    // Inputs are numbered within each task, so that equal tasks have equal keys in a cache.
    const inputs = Object.keys(branch.formats);
    const numbered = <T>(byName: Readonly<Record<string, T>>) =>
      Object.fromEntries(inputs.map((input, i) => [`${RESERVED}input_${i}`, byName[input] as T]));
    const sql = inputs.reduce((sql, input, i) => sql.replaceAll(input, `${RESERVED}input_${i}`), branch.sql);
    const formats = numbered(branch.formats);
    // Only its own values, so that a change in a later step keeps its results in the cache.
    const used = new Set(sql.match(new RegExp(`(?<=\\$)${RESERVED}\\w+`, "g")));
    const values = Object.fromEntries(Object.entries(this.#values).filter(([name]) => used.has(name)));
    const [prefix, label] = [`${names[0]}_${name}`, joinLabels([...new Set([...names, name])])];
    this.job.progress.describe(prefix, [label]);
    const derived = functions.map(({ column }) => `derive(${JSON.stringify(column.name)})`);
    const steps = derived.length > 0 ? joinLabels(derived) : label;
    const annotations = {
      ...this.job.annotationsFor(steps, "destination" in end ? "written" : "rows"),
      ...options.annotations,
    };
    // They don't change a piece, which a cache may have.
    const forms = end.kind === "piece" || end.kind === "divide" ? [] : this.#step.forms ?? [];
    const run = tableTask("runPass", {
      name: prefix,
      label,
      shared: { sql, formats, values, functions, end, forms, approximate: this.#approximate },
      settings: { stage: this.names.ofStage(this.#step, ACTIONS[end.kind] ?? name) },
      options: { ...this.job.passOptions, ...this.isImpure && { pure: false }, ...options, annotations },
    });
    return (data, more) => run({ data: numbered(data), ...more } as PassInput) as Delayed<R>;
  }

  /** Returns a task for each partition of a stage. */
  passes<R>(
    stage: Stage,
    name: string,
    end: End,
    options?: TaskOptions,
    bounds?: readonly number[],
  ): Delayed<R>[] {
    let index = 0;
    return stage.branches.flatMap((branch) => {
      const pass = this.passFunction<R>(branch, name, end, options);
      // Only a writer needs the position, which would keep other tasks from being found in the cache.
      const position = () => "destination" in end ? index++ : 0;
      return branch.partitions.map((data) => pass(data, { index: position(), ...bounds && { bounds } }));
    });
  }

  /**
   * Computes the partitions of a stage, and returns a stage that knows their sizes.
   *
   * @param isPreparation Whether the job goes on afterwards.
   * @param use What becomes of the sizes. As a `hint`, they are wrong if lost rows come out different.
   */
  async measured(
    stage: Stage,
    name: string,
    isPreparation = true,
    use: "hint" | "rows" = "hint",
  ): Promise<Stage & { readonly stored: readonly Stored[] }> {
    if (stage.stored !== undefined) return { ...stage, stored: stage.stored };
    const tasks = this.passes<Piece>(stage, name, { kind: "piece" });
    return { ...await this.store(stage, name, tasks, isPreparation, use), hashedOn: stage.hashedOn };
  }

  /** Like {@linkcode measured}, for given tasks that store the partitions of a stage. */
  async store(
    stage: Stage,
    name: string,
    tasks: readonly Delayed<Piece>[],
    isPreparation = true,
    use: "hint" | "rows" = "hint",
  ): Promise<Stage & { readonly stored: readonly Stored[] }> {
    const pieces = this.job.submit(tasks);
    this.job.release(stage.owned);
    const sizes = await this.job.sizesOf(pieces, use, isPreparation);
    const stored = pieces.map((piece, i) => ({ ...sizes[i] as Size, piece }));
    return { ...this.readingStored(name, stored, pieces), stored };
  }

  /** Submits the tasks that the partitions of a stage read, so that several graphs can use their results. */
  withInputsHeld(stage: Stage): Stage {
    const held = this.job.hold([...delayedIn(stage.branches.map(({ partitions }) => partitions))]);
    return { ...stage, owned: [...stage.owned, ...held] };
  }
}
