/** Fuses each linear chain in a graph into one task (`fuse_linear_task_spec` in `dask/_task_spec.py`). */

import { isDeepStrictEqual } from "node:util";
import { getLogger } from "../../runtime/config/logging.ts";
import { encodeSteps, type FusedStep } from "../../protocol/messages/functions/fused_steps.ts";
import {
  type InputUse,
  inputUseOf,
  sharesValues,
  useOfChain,
} from "../../protocol/messages/functions/input_access_mode.ts";
import { decodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import type { NamedFunctionBody } from "../functions/function_source.ts";
import { fusedPlaceholder } from "../functions/fused_function.ts";
import type { Delayed, DelayedCall } from "./delayed.ts";
import { ARGUMENT_BYTES_MAX, type GraphNode, graphNodes, type NodeHost } from "./graph_nodes.ts";
import type { TaskOptions } from "../options/task_options.ts";
import { limitOf } from "../options/limit_options.ts";
import { repack } from "../submit/packed_arguments.ts";
import { scopedToken } from "../submit/tokenize.ts";

const logger = getLogger("distributed.client");

/** Maximum number of steps in a chain, because a lost chain is recomputed from its start. */
const STEPS_MAX = 100;

/** A linear chain of tasks, in which each task takes the result of the previous one. */
interface Chain {
  readonly first: GraphNode;
  readonly later: GraphNode[];
  /** Total bytes of the arguments of the `later` steps. */
  nbytes: number;
}

/**
 * Returns the fused call for each chain, indexed by the chain's last task.
 *
 * @param options Default options for all tasks.
 * @throws {TypeError} If a task can't be sent.
 */
export function fuseChains(
  host: NodeHost,
  wanted: readonly Delayed<unknown>[],
  options: TaskOptions,
): ReadonlyMap<Delayed<unknown>, DelayedCall> {
  const chains = new Map<GraphNode, Chain>();
  const cuts = new Set<string>();
  for (const node of graphNodes(host, wanted, options)) {
    const input = node.onlyInput;
    if (input === undefined) continue;
    const chain = chains.get(input) ?? { first: input, later: [], nbytes: 0 };
    const reason = whyNotFused(chain, input, node);
    if (reason !== undefined) {
      cuts.add(`"${node.body.name}" is not fused with "${input.body.name}": ${reason}`);
      continue;
    }
    chain.later.push(node);
    chain.nbytes += node.inlineArgs?.length ?? 0;
    chains.delete(input);
    chains.set(node, chain);
  }
  for (const cut of cuts) logger.debug(cut);
  const calls = new FusedCalls();
  return new Map(Array.from(chains, ([{ task }, chain]) => [task, calls.of(chain)]));
}

/** Returns why `next` can't join the chain that ends with `last`; undefined if it can. */
function whyNotFused({ first, later, nbytes }: Chain, last: GraphNode, next: GraphNode): string | undefined {
  if (last.uses.count > 1) return "that result was requested, or has other dependents";
  if (!haveSameOptions(first.options, next.options)) return "their options differ";
  if (next.options.key !== undefined) return 'they have the "key" option';
  if (next.options.rerun === false) return "each must keep its own record of whether it has started";
  if ((next.options.timeout ?? Infinity) !== Infinity) return "each has its own timeout";
  if (limitOf(next.options) !== undefined) return "each counts against a limit";
  if (1 + later.length === STEPS_MAX) return `the chain has ${STEPS_MAX} steps`;
  if (nbytes + (next.inlineArgs?.length ?? Infinity) > ARGUMENT_BYTES_MAX) {
    return "its arguments are too large, or contain an actor";
  }
  const costsCopies = first.hasSharedInput() && endsSharing([first, ...later], next);
  return costsCopies
    ? "it may change its arguments, so the chain would need a copy of a shared result"
    : undefined;
}

function haveSameOptions(one: TaskOptions, other: TaskOptions): boolean {
  const rest = (options: TaskOptions) => ({ ...options, pure: undefined, signal: undefined });
  return one === other || (one.signal === other.signal && isDeepStrictEqual(rest(one), rest(other)));
}

/** Whether a chain can share its inputs without copying, but could not with `next` as a further step. */
function endsSharing(chain: readonly GraphNode[], next: GraphNode): boolean {
  const uses = chain.map(({ body }) => useOf(body));
  return sharesValues(useOfChain(uses)) && !sharesValues(useOfChain([...uses, useOf(next.body)]));
}

const inputUses = new WeakMap<NamedFunctionBody, InputUse>();

function useOf(fn: NamedFunctionBody): InputUse {
  let use = inputUses.get(fn);
  if (use === undefined) {
    inputUses.set(fn, use = inputUseOf(decodeMsgpack(fn.body) as Record<string, unknown>));
  }
  return use;
}

/**
 * Builds the fused calls of one graph. Calls with the same functions and options get the same function and
 * options objects, so that they can be sent in one message.
 */
class FusedCalls {
  readonly #functions = new Map<string, DelayedCall["fn"]>();
  readonly #options = new Map<TaskOptions, TaskOptions>();

  of({ first, later }: Chain): DelayedCall {
    const nodes = [first, ...later];
    const bodies = [...new Set(nodes.map(({ body }) => body))];
    const steps = later.map(({ body, inlineArgs, places }): FusedStep => {
      return [bodies.indexOf(body), inlineArgs as Uint8Array, places];
    });
    const { args, handles, options } = first.call;
    return {
      fn: this.#functionOf(bodies),
      args: repack(args, (own) => [own, encodeSteps(steps)]),
      handles: handles.map(({ handle, path }) => ({ handle, path: [0, ...path] })),
      options: nodes.every(({ isPure }) => isPure) ? options : this.#asImpure(options),
      // Made from the steps, so that the same chain has the same key in a later graph.
      token: scopedToken(first.id, later.map(({ id }) => id).join("")),
      key: undefined,
      definition: undefined,
    };
  }

  #functionOf(bodies: readonly NamedFunctionBody[]): DelayedCall["fn"] {
    const hashes = bodies.map(({ hash }) => hash).join("");
    let fn = this.#functions.get(hashes);
    if (fn === undefined) this.#functions.set(hashes, fn = fusedPlaceholder(bodies));
    return fn;
  }

  #asImpure(own: TaskOptions): TaskOptions {
    let options = this.#options.get(own);
    if (options === undefined) this.#options.set(own, options = { ...own, pure: false });
    return options;
  }
}
