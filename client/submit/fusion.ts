/**
 * Makes one task of each linear chain in a graph (`fuse_linear_task_spec` in `dask/_task_spec.py`). Why, and
 * why only on request: `docs/decisions/0160-chains-are-fused-on-request.md`.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { encodeSteps, type FusedStep } from "../../messages/fused_steps.ts";
import type { NamedFunctionBody } from "../functions/function_source.ts";
import { fusedFunction, needsMoreCopies } from "../functions/fused_body.ts";
import type { Delayed, DelayedCall } from "./delayed.ts";
import { type GraphNode, graphNodes, type NodeHost } from "./graph_nodes.ts";
import { warnOfImpurity } from "./submit.ts";
import type { TaskOptions } from "./task_options.ts";

/** Steps of one task. What is lost with its worker has to be done again. */
const STEPS_MAX = 100;
/** Bytes of the arguments of all steps after the first. */
const ARGUMENT_BYTES_MAX = 256 * 1024;

/** Tasks that each take the result of the one before. */
interface Chain {
  readonly first: GraphNode;
  readonly later: GraphNode[];
  /** Bytes of the arguments of the later ones. */
  nbytes: number;
}

/**
 * Returns the calls that stand for whole chains, by the last task of each.
 *
 * @param options Options of all tasks that don't say something else.
 * @throws {TypeError} If a task can't be sent.
 */
export function fuseChains(
  host: NodeHost,
  wanted: readonly Delayed<unknown>[],
  options: TaskOptions,
): ReadonlyMap<Delayed<unknown>, DelayedCall> {
  const chains = new Map<GraphNode, Chain>();
  for (const node of graphNodes(host, wanted, options)) {
    const input = node.onlyInput;
    if (input === undefined || input.uses.count > 1) continue;
    const chain = chains.get(input) ?? { first: input, later: [], nbytes: 0 };
    const nbytes = chain.nbytes + (node.inlineArgs?.length ?? Infinity);
    if (nbytes > ARGUMENT_BYTES_MAX || !canFollow(chain, node)) continue;
    chain.later.push(node);
    chain.nbytes = nbytes;
    chains.delete(input);
    chains.set(node, chain);
  }
  const calls = new FusedCalls();
  return new Map(Array.from(chains, ([{ task }, chain]) => [task, calls.of(chain)]));
}

function canFollow({ first, later }: Chain, next: GraphNode): boolean {
  if (1 + later.length === STEPS_MAX || !canRunAsOne(first.options, next.options)) return false;
  // A large input that many tasks read would be copied for each.
  return !(needsMoreCopies(first.body, next.body) && first.hasSharedInput());
}

/** A key names one task, and a time-out counts for one run. */
function canRunAsOne(one: TaskOptions, other: TaskOptions): boolean {
  if (one.key !== undefined || (one.timeout ?? Infinity) !== Infinity) return false;
  const rest = (options: TaskOptions) => ({ ...options, pure: undefined, signal: undefined });
  return one === other || (one.signal === other.signal && isDeepStrictEqual(rest(one), rest(other)));
}

/** Makes the calls of one graph. Those that are alike share functions and options, and so a message. */
class FusedCalls {
  readonly #functions = new Map<string, DelayedCall["fn"]>();
  readonly #options = new Map<TaskOptions, TaskOptions>();

  of({ first, later }: Chain): DelayedCall {
    const nodes = [first, ...later];
    for (const { body, options, isPure } of nodes) {
      if (isPure && options.pure === undefined) warnOfImpurity(body);
    }
    const bodies = [...new Set(nodes.map(({ body }) => body))];
    const steps = later.map(({ body, inlineArgs, places }): FusedStep => {
      return [bodies.indexOf(body), inlineArgs as Uint8Array, places];
    });
    const token = nodes.map(({ isPure, id }) => isPure ? "" : id).join("");
    return {
      fn: this.#functionOf(bodies),
      args: [...first.call.args, encodeSteps(steps, token)],
      options: this.#asPure(first.call.options),
      token: undefined,
    };
  }

  #functionOf(bodies: readonly NamedFunctionBody[]): DelayedCall["fn"] {
    const hashes = bodies.map(({ hash }) => hash).join("");
    let fn = this.#functions.get(hashes);
    if (fn === undefined) this.#functions.set(hashes, fn = fusedFunction(bodies));
    return fn;
  }

  /** The key is made from the arguments, which have the tokens of impure steps. */
  #asPure(own: TaskOptions): TaskOptions {
    let options = this.#options.get(own);
    if (options === undefined) this.#options.set(own, options = { ...own, pure: true });
    return options;
  }
}
