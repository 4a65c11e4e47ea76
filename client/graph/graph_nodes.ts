/** Analyses a graph of delayed tasks for fusion: which results are used, and by how many tasks. */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Reference } from "../../protocol/messages/types/run_spec.ts";
import { toInline } from "../../protocol/values/payload_kinds.ts";
import { functionBody, type NamedFunctionBody } from "../functions/function_source.ts";
import { isFuture } from "../futures/future.ts";
import { referenceAt, referenceTo } from "../submit/arguments.ts";
import { type Delayed, type DelayedCall, type Handle, heldState, isDelayed, planOf } from "./delayed.ts";
import type { PathStep } from "../submit/nested_futures.ts";
import { refusalBy, type SubmitHost } from "../submit/task_submitter.ts";
import type { TaskOptions } from "../options/task_options.ts";
import { taskToken } from "../submit/tokenize.ts";

/** Maximum total bytes of the arguments of a chain's steps, not counting the first step. */
export const ARGUMENT_BYTES_MAX = 256 * 1024;

/** What {@linkcode graphNodes} needs from a client. */
export interface NodeHost {
  readonly platform: SubmitHost["platform"];
  readonly lifecycle: Pick<SubmitHost["lifecycle"], "defer">;
  readonly scheduler: Pick<SubmitHost["scheduler"], "address">;
  readonly tasks: Pick<SubmitHost["tasks"], "get">;
}

/** A task that is not submitted yet. */
export interface GraphNode {
  readonly task: Delayed<unknown>;
  readonly call: DelayedCall;
  readonly body: NamedFunctionBody;
  /** The task's own options, merged over those of the graph. */
  readonly options: TaskOptions;
  readonly isPure: boolean;
  /**
   * Identifies the task within the graph. Tasks that would get the same key (see `#prepare` in
   * `task_submitter.ts`) have the same id. In rare cases, tasks with different keys do too.
   */
  readonly id: string;
  /** Number of dependents of all tasks with this `id`; infinite if user code requested the result. */
  readonly uses: { count: number };
  /** The task's input, if it has exactly one, and that is not a Future. */
  readonly onlyInput: GraphNode | undefined;
  /** Paths to the inputs within the arguments. */
  readonly places: readonly (readonly PathStep[])[];
  /** The serialized arguments, unless they contain actors or need their own frames. */
  readonly inlineArgs: Uint8Array | undefined;
  /** Whether the task has an input that other tasks may take too. */
  hasSharedInput(): boolean;
}

/** A task whose inputs are being visited. */
interface OpenTask {
  readonly task: Delayed<unknown>;
  readonly call: DelayedCall;
  /** Number of inputs (entries of `handles`) visited so far. */
  done: number;
}

/**
 * Returns `wanted` and their dependencies in topological order, without the tasks that the client holds.
 *
 * @throws {TypeError} If a task can't be sent.
 */
export function graphNodes(
  host: NodeHost,
  wanted: readonly Delayed<unknown>[],
  options: TaskOptions,
): Iterable<GraphNode> {
  const graph = new Graph(host, options);
  for (const task of wanted) graph.addWanted(task);
  return graph.nodes.values();
}

class Graph {
  readonly nodes = new Map<Handle, GraphNode>();
  readonly #host: NodeHost;
  readonly #common: TaskOptions;
  /** Merged options, by the tasks' own options. */
  readonly #options = new Map<TaskOptions, TaskOptions>();
  readonly #uses = new Map<string, GraphNode["uses"]>();

  constructor(host: NodeHost, options: TaskOptions) {
    this.#host = host;
    this.#common = options;
  }

  /**
   * Adds a requested task and its dependencies. It uses an explicit stack instead of recursion, because
   * chains can be very long.
   */
  addWanted(task: Delayed<unknown>): void {
    const stack: OpenTask[] = [];
    this.#enter(task, stack);
    for (let open = stack.at(-1); open !== undefined; open = stack.at(-1)) {
      const next = open.call.handles[open.done++];
      if (next === undefined) this.#add(stack.pop() as OpenTask);
      else this.#enter(next.handle, stack);
    }
    const node = this.nodes.get(task);
    if (node !== undefined) node.uses.count = Infinity;
  }

  /** Pushes a new task on `stack`. */
  #enter(task: Handle, stack: OpenTask[]): void {
    if (!isDelayed(task) || this.nodes.has(task)) return;
    const call = planOf(task);
    if (!isFuture(call) && heldState(this.#host, call) === undefined) stack.push({ task, call, done: 0 });
  }

  #add({ task, call }: OpenTask): void { // hot: per task
    const { args: { payload, hasActor }, handles } = call;
    const body = functionBody(call.fn, this.#host.lifecycle.defer);
    const options = this.#optionsOf(call.options);
    const inline = payload instanceof Uint8Array ? payload : toInline(payload, ARGUMENT_BYTES_MAX);
    const isPure = options.pure === true;
    const references = handles.map(({ handle, path }) => this.#referenceTo(handle, path));
    const id = isPure
      ? taskToken(body.hash, payload, references)
      : call.token ??= this.#host.platform.ids.token();
    const uses = this.#uses.get(id) ?? { count: 0 };
    this.#uses.set(id, uses);
    const inputs = [...new Set(handles.map(({ handle }) => this.nodes.get(handle)))]; // undefined if held
    for (const input of inputs) if (input !== undefined) input.uses.count++;
    this.nodes.set(task, {
      task,
      call,
      body,
      options,
      isPure,
      id,
      uses,
      onlyInput: inputs.length === 1 ? inputs[0] : undefined,
      places: handles.map(({ path }) => path),
      inlineArgs: hasActor ? undefined : inline,
      hasSharedInput: () => inputs.some((input) => input === undefined || input.uses.count > 1),
    });
  }

  /**
   * Returns the reference to an input. Throws for an unusable Future already here, so that the error shows
   * the Future's path in the user's arguments and not in those of the fused task.
   */
  #referenceTo(handle: Handle, path: readonly PathStep[]): Reference {
    const plan = isDelayed(handle) ? planOf(handle) : handle;
    if (isFuture(plan)) return referenceTo(plan, path, refusalBy(this.#host));
    return referenceAt((this.nodes.get(handle)?.id ?? plan.key) as Key, path);
  }

  #optionsOf(own: TaskOptions): TaskOptions {
    let options = this.#options.get(own);
    if (options === undefined) this.#options.set(own, options = { ...this.#common, ...own });
    return options;
  }
}
