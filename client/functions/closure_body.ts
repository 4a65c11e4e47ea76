/**
 * Serializes a function together with the values of its outer variables.
 *
 * The values are part of the function's body, so a `map` sends them once, and they are part of each task's
 * key. Functions and packages among them become links to bodies of their own. Futures and actors become links
 * to one more argument of each task, so that the scheduler sees them as dependencies. A function for a single
 * task leaves its small variables to that task's arguments.
 */

import { Buffer } from "node:buffer";
import type { FunctionHash } from "../../protocol/messages/types/field_validators.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { isActor } from "../../protocol/messages/requests/actor_handles.ts";
import { useOfChain } from "../../protocol/messages/functions/input_access_mode.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { SerializationError } from "../../protocol/msgpack/serialized.ts";
import { encodeClone } from "../../protocol/values/clone/encode.ts";
import type { Link, Rejection } from "../../protocol/values/clone/format.ts";
import { classWithPrototype } from "../../protocol/values/clone/value_types.ts";
import { bodyHash, withFields } from "./common/body_hash.ts";
import { shareSite } from "./program/call_sites.ts";
import { bodyToRebuild, Capture, type Plan, planOfValue } from "./function_plans.ts";
import { FunctionSourceError, refusal } from "./common/function_refusals.ts";
import { closures, isFuture, noteErrorClass } from "./bodies/known_bodies.ts";
import { automaticName } from "./variables/own_classes.ts";
import { globalHolders } from "./variables/outer_variables.ts";
import { isSmallData, LARGE_BYTES, readPartOf } from "./variables/sent_values.ts";
import { CapturedObjects, type Known, objectsIn } from "./bodies/shared_objects.ts";
import { isInProgram } from "./variables/shadowed_names.ts";
import { rebuildingOf } from "./state/rebuild_decisions.ts";
import { joinRebuilt, rebuiltBody } from "./bodies/rebuilt_bodies.ts";
import { type AnyFunction, isClass, type NamedFunctionBody } from "./bodies/source_body.ts";
import { KEY, variableWithKey, whyNotCaptured } from "./variables/uncapturable_values.ts";
import { refuseHindered, variableOf } from "./variables/value_origins.ts";

/**
 * Number of levels of a value that {@linkcode roughSize} looks at, and of entries that it samples in each.
 */
const SAMPLED = 4;

const WITH_CODEC: Rejection = {
  why: 'a registered class can\'t use an instance that needs "decode"',
  whatToDo: "create the instance where it is used",
};

/** The bodies of the registered classes, and of the classes that those use. All functions must get these. */
let pinned: ReadonlyMap<object, NamedFunctionBody> = new Map();
/** The closure of the registered classes, if they have values. Other closures refer to its objects. */
let ofClasses: NamedFunctionBody | undefined;
/** The latest bytes for each code. Using them again saves hashing, and keeps what was derived from them. */
const latest = new WeakMap<Uint8Array, { readonly body: WeakRef<Uint8Array>; readonly hash: FunctionHash }>();

/**
 * Serializes `root` with the current contents of its values.
 *
 * @param isForOneTask See `functionBody`.
 * @throws {FunctionSourceError} If something that was captured automatically can't be sent, or a function.
 * @throws {SerializationError} If a value that was given to `closure` can't be serialized.
 */
export function closureBody(
  root: AnyFunction,
  plan: Plan,
  capture: Capture,
  isForOneTask = false,
): NamedFunctionBody {
  if (plan.captures === undefined) return plan.code;
  const links = new Links(capture, pinned, root, plan);
  const made = links.bodyOf(isForOneTask ? ONE_CALL : root, plan.code.name);
  const mustKeepAll = isForOneTask && links.hasRoot;
  if (![links.shareRebuilt(), links.shareWhole(), mustKeepAll].includes(true)) return made;
  return capture.origins?.imports.get(root) ?? closureBody(root, plan, capture, isForOneTask && !mustKeepAll);
}

/** Stands for the function without its small variables. No value may refer to that function. */
const ONE_CALL = {};

/** Returns a body with its hash. It is the latest one for this code if that is equal. */
function hashed(body: Uint8Array, code: Uint8Array = body): Pick<NamedFunctionBody, "body" | "hash"> { // hot
  const last = latest.get(code);
  const same = last?.body.deref();
  if (last && same && Buffer.compare(same, body) === 0) return { body: same, hash: last.hash };
  const hash = bodyHash(body);
  latest.set(code, { body: new WeakRef(body), hash });
  return { body, hash };
}

/**
 * Serializes the registered classes and their codecs, and makes later closures refer to these classes. If
 * they have outer variables, they are the members of one closure, so that they can use each other.
 *
 * @param entry The function of this package that was called; the call site is above it on the stack.
 */
export function registeredBodies(
  functions: readonly AnyFunction[],
  entry: AnyFunction,
  capture: Capture = new Capture(entry),
): {
  readonly bodyOf: (fn: AnyFunction) => Uint8Array;
  readonly hasValues: boolean;
  readonly objects: CapturedObjects;
} {
  capture.isOfClasses = true;
  const links = new Links(capture, new Map());
  const all = [...functions];
  links.known.made.add(all);
  const group = links.bodyOf(all, "classes");
  if (links.shareWhole()) return registeredBodies(functions, entry, capture);
  if (group.inputs !== undefined) throw wrongArgument('"encode" and "decode" can\'t use Futures or actors');
  const hasValues = links.captures.length > 0;
  const bodies = new Map(
    links.functions().map(([fn, code, index]) => {
      if (!hasValues) return [fn, code];
      const body = encodeMsgpack({ kind: "member", name: code.name, bodies: [group.body], index });
      return [fn, { hash: bodyHash(body), body, name: code.name }];
    }),
  );
  pinned = new Map(bodies.entries().filter(([fn]) => isClass(fn)));
  ofClasses = hasValues ? group : undefined;
  const statics = objectsIn(Array.from(pinned.keys(), (type) => ({ ...type })).flatMap(Object.values));
  const objects = (group.objects as CapturedObjects).with([...statics]);
  return { bodyOf: (fn) => (bodies.get(fn) as NamedFunctionBody).body, hasValues, objects };
}

/** Collects the links of one closure while its values are encoded. */
class Links {
  /** The variables of each function that has some. */
  readonly captures: Readonly<Record<string, unknown>>[] = [];
  /** Whether the values refer to the closure's own function. */
  hasRoot = false;
  /** The variables that the task gets with its arguments. */
  #variables: Record<string, unknown> | undefined = undefined;
  #objects: readonly object[] = [];
  readonly known: Known;
  readonly #links: (readonly [object: object, link: NamedFunctionBody | "future" | "actor"])[] = [];
  readonly #inputs: object[] = [];
  readonly #capture: Capture;
  readonly #pinned: ReadonlyMap<object, NamedFunctionBody>;
  readonly #root: AnyFunction | undefined;
  readonly #plan: Plan | undefined;

  /** Without `root` and its `plan`, the values are the registered classes. */
  constructor(capture: Capture, known: typeof pinned, root?: AnyFunction, plan?: Plan) {
    this.#capture = capture;
    this.#pinned = known;
    this.#root = root;
    this.#plan = plan;
    this.known = {
      isLink: (object) => capture.origins?.imports.has(object) || this.#inClasses(object) !== undefined,
      linked: new Set(),
      parts: new Map(),
      whole: capture.whole,
      made: new Set([ONE_CALL]),
    };
  }

  /** Returns each function among the values, with its body and the index of its link. */
  functions(): (readonly [AnyFunction, NamedFunctionBody, number])[] {
    return this.#links.flatMap(([fn, link], index) =>
      typeof fn === "function" && typeof link !== "string" ? [[fn as AnyFunction, link, index] as const] : []
    );
  }

  /**
   * Has workers rebuild the copied variables that rebuilt code uses too, so that a task has each only once.
   * Returns whether there are any.
   *
   * @throws {FunctionSourceError} If tasks assign to one, and the function that uses it can't be rebuilt.
   */
  shareRebuilt(): boolean { // hot: per closure
    const recipes = this.#links.flatMap(([, link]) => typeof link === "string" ? [] : link.recipe ?? []);
    const { imports, copies } = this.#capture.origins ?? {};
    if (imports === undefined || recipes.every(({ reach }) => reach.files.size === 0)) return false;
    const size = imports.size;
    for (const [fn, user, outer, value] of copies ?? []) {
      const variable = variableOf(user, outer);
      const homes = recipes.filter(({ reach }) => variable !== undefined && reach.has(variable));
      if (variable === undefined || homes.length === 0 || imports.has(value)) continue;
      if (homes.some(({ assigned }) => assigned.has(variable))) {
        imports.set(fn, bodyToRebuild(fn, variable.name, this.#capture.entry));
      } else if (Object(value) === value && !recipes.some(({ root }) => root === variable)) {
        const { recipe, hindrance } = rebuildingOf(variable);
        if (hindrance !== undefined) throw refuseHindered(user.name, hindrance);
        if (recipe !== undefined) imports.set(value, rebuiltBody(recipe));
      }
    }
    return imports.size > size;
  }

  /**
   * Marks the objects of which one variable has all and another a part, because a change through the first
   * must show in the second. Returns whether there are any.
   */
  shareWhole(): boolean { // hot: per closure
    const { parts, whole } = this.known;
    const size = whole.size;
    const sent = parts.size === 0 ? [] : [...this.#objects, ...objectsIn([this.#variables])];
    for (const object of sent) if (parts.has(object)) whole.add(object);
    return whole.size > size;
  }

  /** Encodes `value`, and returns the body of kind `closure`. */
  bodyOf(value: object, name: string): NamedFunctionBody {
    const values = this.#encode(value, name);
    const links = joinRebuilt(this.#links.map(([, link]) => link));
    links.forEach((link, i) => this.#links[i] = [this.#links[i]?.[0] as object, link]);
    const { sharing } = useOfChain(links.map((link) => ({
      sharing: (typeof link === "string" ? undefined : link.sharing) ?? "none",
      isReadOnly: false,
    })));
    const isLarge = values.reduce((sum, { length }) => sum + length, 0) >= LARGE_BYTES;
    const largest = isLarge ? largestOf(this.captures) : undefined;
    const { isAutomatic, isExplicit } = this.#capture;
    // A class may be registered after this closure is made. Its tasks must then have only one such class.
    const names = this.#links.map(([type], index) =>
      index > 0 && !this.#capture.isOfClasses && typeof type === "function" && isClass(type as AnyFunction) &&
        !this.#pinned.has(type) && automaticName(type as AnyFunction) || null
    );
    const body = encodeMsgpack({
      kind: "closure",
      name,
      links: links.map((link) => typeof link === "string" ? link : link.body),
      values,
      names: names.some(Boolean) ? names : undefined,
      shares: sharing === "none" ? undefined : sharing,
      automatic: isAutomatic && !isExplicit || undefined,
      largest,
    });
    const inputs = this.#inputs.length > 0 ? this.#inputs : undefined;
    const code = this.#plan?.code;
    const functions = this.#links.flatMap(([object, link]) =>
      typeof link === "string" ? [] : [
        object === ONE_CALL ? this.#root : typeof object === "function" ? object as AnyFunction : link.text,
      ]
    );
    const objects = new CapturedObjects(
      this.#objects,
      functions.map((fn) => typeof fn === "function" ? closures.get(fn)?.fn ?? fn : fn),
      this.known,
      inputs,
    );
    const { hash, body: bytes } = hashed(body, code?.body);
    const variables = this.#variables;
    return {
      hash,
      body: bytes,
      name,
      labels: code?.labels,
      code,
      inputs,
      objects,
      variables,
      isAutomatic,
      largest,
    };
  }

  #encode(value: object, name: string): Uint8Array[] {
    try {
      const { body, buffers } = encodeClone(value, "closure", {
        linkOf: (object) => this.#linkOf(object),
        onObjects: (objects) => this.#objects = objects,
      });
      const { isAutomatic, isExplicit } = this.#capture;
      const key = isAutomatic && !isExplicit ? variableWithKey(body, this.captures) : undefined;
      if (key !== undefined) throw new SerializationError(`"${key}": ${KEY.why}; ${KEY.whatToDo}`, key);
      return [body, ...buffers];
    } catch (error) {
      const [variable = ""] = /(?<=^closure\.)[^.[]+/.exec((error as SerializationError).path ?? "") ?? [];
      const ofVariable = this.#capture.origins?.hindrances.get(variable);
      const hindrance = this.#capture.hindrance ?? (ofVariable?.reason === "local" ? undefined : ofVariable);
      if (hindrance !== undefined) throw refuseHindered(name, hindrance, error);
      throw this.#capture.isAutomatic && error instanceof SerializationError
        ? refuseValue(error, name)
        : error;
    }
  }

  #linkOf(object: object): Link | Rejection | undefined { // hot: per object
    if (object === ONE_CALL) return this.#addWithValues(object, this.#plan as Plan);
    this.hasRoot ||= object === this.#root;
    const capture = this.#capture;
    const imported = capture.origins?.imports.get(object);
    if (imported !== undefined) return this.#add(object, imported);
    if (typeof object === "function") return this.#addFunction(object as AnyFunction);
    const kind = isFuture(object) ? "future" : isActor(object) ? "actor" : undefined;
    if (kind !== undefined) {
      this.#inputs.push(object);
      return this.#add(object, kind);
    }
    const number = this.#inClasses(object);
    if (ofClasses !== undefined && number !== undefined) {
      const body = encodeMsgpack({
        kind: "member",
        name: "classes",
        bodies: [ofClasses.body],
        object: number,
      });
      return this.#add(object, { hash: bodyHash(body), body, name: "classes", text: "() => {}" });
    }
    const rejection = capture.isAutomatic ? whyNotCaptured(object) : undefined;
    if (rejection !== undefined) return rejection;
    // The classes are not complete while their own values are decoded.
    return capture.isOfClasses && classWithPrototype(Object.getPrototypeOf(object))?.codec
      ? WITH_CODEC
      : undefined;
  }

  #inClasses(object: object): number | undefined {
    return this.#capture.isOfClasses ? undefined : ofClasses?.objects?.numberOf(object);
  }

  #addFunction(fn: AnyFunction): Link | Rejection {
    const known = fn === this.#root ? undefined : this.#pinned.get(fn);
    if (known !== undefined) return this.#add(fn, known);
    let plan: Plan;
    try {
      plan = fn === this.#root ? this.#plan as Plan : planOfValue(fn, this.#capture);
    } catch (error) {
      // The path from the user's variable says more than what is wrong deep inside a package.
      const isForeign = this.#capture.isAutomatic && this.#root && isInProgram(this.#root) &&
        !isInProgram(fn);
      const hindrance = this.#capture.origins?.hindrances.get(fn);
      const isBetter = isForeign ? hindrance?.reason !== "local" : hindrance?.reason === "task changes";
      if (isBetter) this.#capture.hindrance ??= hindrance;
      if (error instanceof FunctionSourceError && isForeign) return OF_PACKAGE;
      throw error;
    }
    const { code, captures } = plan;
    noteErrorClass(fn);
    // A closure whose values were read earlier brings its own inputs.
    for (const input of code.inputs ?? []) this.#inputs.push(input);
    if (captures === undefined) {
      return this.#add(fn, isClass(fn) && !code.recipe ? this.#distinct(code) : code);
    }
    return this.#addWithValues(fn, plan);
  }

  #addWithValues(fn: object, { code, captures = {} }: Plan): Link { // hot: per function
    const sent: [string, unknown][] = [];
    const ofTask: typeof sent = [];
    const holders: string[] = [];
    for (const [name, whole] of Object.entries(captures)) {
      const value = readPartOf(whole, code.uses?.reads.get(name), this.known);
      const isHolder = globalHolders.has(whole as object);
      if (isHolder) holders.push(name);
      (fn === ONE_CALL && !isHolder && isSmallData(value, this.known) ? ofTask : sent).push([name, value]);
    }
    if (holders.length > 0) sent.push(["this", holders]); // no variable has this name
    if (ofTask.length > 0) this.#variables = Object.fromEntries(ofTask);
    const variables = Object.fromEntries(sent);
    this.captures.push(variables);
    this.known.made.add(variables);
    return { index: this.#add(fn, code).index, captures: variables };
  }

  /** Workers make one class for each hash, so two classes with the same source need different bodies. */
  #distinct(code: NamedFunctionBody): NamedFunctionBody {
    const taken = [...this.#pinned.values(), ...this.functions().map(([, body]) => body)];
    let made = code;
    for (let copy = 1; taken.some(({ hash }) => hash === made.hash); copy++) {
      made = withFields(code, { copy });
    }
    shareSite(made.hash, code.hash);
    return made;
  }

  #add(object: object, link: NamedFunctionBody | "future" | "actor"): Link {
    this.known.linked.add(object);
    return { index: this.#links.push([object, link]) - 1 };
  }
}

const OF_PACKAGE: Rejection = {
  why: "that is a function of a package or of the runtime, which can't be copied",
  whatToDo: "create the value inside the function",
};

/**
 * Returns the error for a captured value. The keys of Maps are left out of its path, because they are data.
 */
function refuseValue({ path = "", message }: SerializationError, name: string): FunctionSourceError {
  const shown = path.replace(/^closure\.?/, "").replace(/\.get\("(?:[^"\\]|\\.)*"\)/g, ".get(…)");
  const reason = message.slice(message.indexOf('": ') + 3).replace(
    /(an instance of "(.*?)" would lose its class.*?); .*/s,
    "$1; create it inside the function, or call registerClass($2) if that is a class of your own",
  );
  const [variable] = /^[^.[]+/.exec(shown) ?? [];
  return refusal(
    `Cannot send function "${name}" to a worker${
      shown === "" ? "" : `, because it uses "${shown}"`
    }: ${reason}`,
    variable === undefined ? undefined : { name: variable, line: 0, text: "" },
  );
}

function largestOf(captures: readonly Readonly<Record<string, unknown>>[]): string | undefined {
  const sizes = captures.flatMap(Object.entries).map(([name, value]) => ({ name, size: roughSize(value) }));
  return sizes.sort((a, b) => b.size - a.size)[0]?.name;
}

/** Estimates the bytes of a value from a few of its entries. */
function roughSize(value: unknown, depth = SAMPLED): number {
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null || depth === 0) return 8;
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return value.byteLength;
  const all = value instanceof Map || value instanceof Set || Array.isArray(value)
    ? value
    : Object.values(value);
  const sizes = Array.from(Iterator.from<unknown>(all).take(SAMPLED), (entry) => roughSize(entry, depth - 1));
  const count = Array.isArray(all) ? all.length : all.size;
  return sizes.reduce((sum, size) => sum + size * count / sizes.length, 8);
}
