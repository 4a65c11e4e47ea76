/**
 * Content keys: keys that are a hash of everything that determines a result. Caches store results under them.
 *
 * For a pure task whose inputs are all pure, the content key is its ordinary key, unless it uses a local
 * module, whose folder does not count. A result has no content key if anything in its history is not hashed:
 * an impure task, an actor, a key that the user chose, an import that can't be pinned, or a Future that was
 * looked up by name.
 */

import { wrongArgument } from "../../internal/errors.ts";
import { isRange } from "../../runtime/modules/package_versions.ts";
import { isRecord, type Key } from "../../protocol/messages/types/field_validators.ts";
import type { Reference, TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import { decodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { NamedFunctionBody } from "../functions/function_source.ts";
import { portableHash } from "../functions/bodies/portable_hash.ts";
import { keyOf, taskToken } from "./tokenize.ts";
import { unknownVersion } from "../functions/modules/unpinned_imports.ts";

const logger = getLogger("distributed.client");

/** A call of a pure function. */
export interface PureCall {
  readonly fn: NamedFunctionBody;
  /** The prefix of the key. */
  readonly name: string;
  /** The serialized arguments. */
  readonly args: TaskArguments;
  /** The inputs; only their paths are used. */
  readonly references: readonly Reference[];
  /** The content key of each input that has one, in the order of `references`. */
  readonly inputs: readonly ({ readonly contentKey: Key | undefined } | undefined)[];
  /** The task's permissions as JSON; empty if none were given. */
  readonly permissions: string;
}

/**
 * Returns the content key of a call's result; undefined if it has none.
 *
 * @param ordinary The call's ordinary key, if it is a hash. It usually saves hashing the arguments again.
 */
export function contentKeyOf(call: PureCall, ordinary?: Key): Key | undefined { // hot: per task
  const { fn, name, args, references, inputs, permissions } = call;
  if (inputs.length !== references.length || whyUnpinned(fn) !== undefined) return undefined;
  const hash = portableHash(fn);
  if (
    ordinary !== undefined && hash === fn.hash &&
    references.every(([key], i) => key === inputs[i]?.contentKey)
  ) {
    return ordinary;
  }
  if (inputs.some((input) => input?.contentKey === undefined)) return undefined;
  const byContent = references.map(([, ...path], i): Reference => [inputs[i]?.contentKey as Key, ...path]);
  return keyOf(name, taskToken(hash, args, byContent, permissions));
}

/**
 * Returns the error for a cached call that does not say whether it is pure.
 *
 * @param what The function, or the Bag.
 * @param input The input that does not say so, itself or in a task before it. Default: the call itself.
 */
export function pureNotStated(what: string, input?: string): TypeError {
  const whose = input === undefined ? "" : ` for its input "${input}", or for a task before that`;
  return wrongArgument(
    `Cannot use "cache" for ${what}, because "pure" is not stated${whose}. A result is found by its code ` +
      "and arguments alone: the cache can't see files, the environment, the network or the time. If the " +
      "result depends on none of them, add pure: true. With pure: false a task runs each time, and neither " +
      "it nor its dependents are stored",
  );
}

const warned = new WeakSet<NamedFunctionBody>();

/** Warns once for each function that a pure task does not use its cache. */
export function warnNotCached(fn: NamedFunctionBody): void {
  if (warned.has(fn.code ?? fn)) return;
  warned.add(fn.code ?? fn);
  const why = whyUnpinned(fn) ??
    "the cache could not tell when an input changes. Inputs must be scattered values or results of " +
      'this client\'s pure tasks, with no "key" option, actor or Python function before them';
  logger.warning(`Results of "${fn.name}" are not cached, because ${why}`);
}

const reasons = new WeakMap<Uint8Array, string | null>();

/** Returns why one of a function's imports can change while its hash stays; undefined if none can. */
function whyUnpinned(fn: NamedFunctionBody): string | undefined { // hot: per task
  let why = reasons.get(fn.body);
  if (why === undefined) reasons.set(fn.body, why = unpinnedIn(fn.body).next().value ?? null);
  return why ?? undefined;
}

/** Yields such reasons from a function body, and from the bodies inside it (`docs/internals/wire.md`). */
function* unpinnedIn(body: Uint8Array): Generator<string, undefined> {
  const fields = decodeMsgpack(body) as Record<string, unknown>;
  const { specifiers, links, bodies, classes } = fields;
  const targets = [fields, ...listOf(specifiers).map((specifier) => listOf(specifier)[2])].filter(isRecord);
  for (const { url, unpinned } of targets) {
    if (typeof unpinned === "string") yield unpinned;
    if (typeof url === "string" && isRange(url)) yield unknownVersion(url);
  }
  const ofClasses = classes instanceof Uint8Array ? listOf(decodeMsgpack(classes)).flat() : [];
  for (const inner of [...listOf(links), ...listOf(bodies), ...ofClasses]) {
    if (inner instanceof Uint8Array) yield* unpinnedIn(inner);
  }
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
