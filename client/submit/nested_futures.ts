/**
 * Finds and replaces Futures in nested data. Nothing here is recursive, because data can be nested deeper
 * than the call stack allows.
 */

import { wrongArgument } from "../../internal/errors.ts";
import { isFloatList } from "../../internal/v8/float_arrays.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import { hiddenNames, hide, isIndex, isPlainPrototype } from "../../protocol/msgpack/plain_data.ts";
import { type Future, isFuture } from "../futures/future.ts";

/** Index in an array, name of a property, or index of an entry in a Map. */
export type PathStep = string | number;

/** Returns the replacement of a Future. */
export type Replace = (future: Future<unknown>, path: readonly PathStep[]) => unknown;

/** Whether a value is of the kind that is replaced. */
type IsHandle<Handle extends object> = (value: unknown) => value is Handle;

/** Options of {@linkcode replaceFutures}. */
export interface ReplaceOptions {
  /** Whether Futures in Sets are replaced; if not, they are refused. Default: true. */
  readonly sets?: boolean;
  /** Name of the whole value in messages. Default: `"value"`. */
  readonly root?: string;
  /** Whether `replace` needs paths; if not, it may get empty ones. Default: true. */
  readonly paths?: boolean;
}

/** Options for callers that don't need paths. Building paths takes quadratic time in a linked list. */
export const WITHOUT_PATHS: ReplaceOptions = { paths: false };

/**
 * Returns `value` with every Future replaced by the result of `replace`, in order. Futures can be in arrays,
 * plain objects, Sets and values of Maps, at any depth; other objects are opaque. Only containers with
 * Futures inside are copied. Shared and cyclic references are preserved in the copy, and their Futures are
 * replaced once.
 *
 * @throws {TypeError} If a Future is a property of an opaque object or a key of a Map, or if `value` contains
 * a promise; the message has the path.
 * @throws {MessageTooLarge} If paths are needed, and their total length exceeds the limit.
 */
export function replaceFutures(value: unknown, replace: Replace, options: ReplaceOptions = {}): unknown {
  return replaceHandles(value, isFuture, replace, options);
}

/** Like {@linkcode replaceFutures}, for any kind of handle, such as delayed tasks. */
export function replaceHandles<Handle extends object>(
  value: unknown,
  isHandle: IsHandle<Handle>,
  replace: (handle: Handle, path: readonly PathStep[]) => unknown,
  options: ReplaceOptions = {},
): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (isHandle(value)) return replace(value, []);
  // hot: arguments, and lists of Futures
  if (Array.isArray(value) && value.every((item) => isFlat(item, isHandle))) {
    return value.some(isHandle) ? value.map((item, i) => isHandle(item) ? replace(item, [i]) : item) : value;
  }
  return hasHandles(value, isHandle) ? new Walk(isHandle, replace, options).from(value) : value;
}

/** Formats a path, such as `value.rows[0]`. */
export function pathText(root: string, path: readonly PathStep[]): string {
  let text = root;
  for (const step of path) text += typeof step === "number" ? `[${step}]` : `.${step}`;
  return text;
}

/** Whether a value has nothing inside that could be a handle. */
function isFlat(value: unknown, isHandle: IsHandle<object>): boolean {
  return typeof value !== "object" || value === null || isHandle(value);
}

/** The children of a container, which can be Futures or contain some. */
interface Parts {
  /** Values, in order. */
  readonly values: readonly unknown[];
  /** The property names, if the container is an object. */
  readonly names?: readonly string[];
  /** The keys, if the container is a Map. */
  readonly keys?: readonly unknown[];
}

const NO_PARTS: Parts = { values: [] };
/**
 * Arrays longer than this are checked for holes before they are traversed, because visiting every index of a
 * large sparse array could take too long.
 */
const DENSE_MAX = 65_536;
/**
 * Maximum total number of steps in the paths to all handles in one value. In a linked list the total can
 * reach billions. The limit equals the default of `distributed.comm.limits.message-values`, and applies even
 * if a connection allows more.
 */
const STEPS_MAX = 10_000_000;

/** Returns the children of a container; undefined if the object is opaque. */
function partsOf(object: object): Parts | undefined {
  if (Array.isArray(object)) {
    if (isFloatList(object)) return NO_PARTS;
    const isDense = object.length <= DENSE_MAX || Object.values(object).length >= object.length;
    return isDense ? { values: object } : propertiesOf(object);
  }
  if (isPlainPrototype(Object.getPrototypeOf(object) as object | null)) return propertiesOf(object);
  if (object instanceof Map) return { values: [...object.values()], keys: [...object.keys()] };
  if (object instanceof Set) return { values: [...object] };
  return ArrayBuffer.isView(object) ? NO_PARTS : undefined;
}

function propertiesOf(object: object): Parts {
  const names = Object.keys(object);
  return { names, values: names.map((name) => (object as Readonly<Record<string, unknown>>)[name]) };
}

/** Whether `value` contains a handle, or anything that {@linkcode Walk} refuses. Most data has neither. */
function hasHandles(value: object, isHandle: IsHandle<object>): boolean { // hot: per task with data
  const seen = new Set([value]);
  for (const object of seen) {
    const parts = partsOf(object);
    if (parts?.keys?.some(isHandle) === true) return true;
    const { values } = parts ?? propertiesOf(object);
    for (let i = 0; i < values.length; i++) {
      const inside = values[i];
      if (typeof inside !== "object" || inside === null) continue;
      if (inside instanceof Promise || isHandle(inside)) return true;
      if (parts !== undefined) seen.add(inside);
    }
  }
  return false;
}

/**
 * A container (array, object, Map or Set) in the traversed value, and the first position where it was found.
 */
interface Node {
  readonly container: object;
  readonly parts: Parts;
  readonly parent: Node | undefined;
  readonly index: number;
  /** Number of enclosing containers. */
  readonly depth: number;
  /** Whether the container is a Set, or inside one. */
  readonly isInSet: boolean;
  /** Number of children visited so far. */
  visited: number;
  /** Replacements, each with its index. */
  readonly replaced: { readonly index: number; readonly value: unknown }[];
  /** Child containers, each with its index. */
  readonly inside: (readonly [number, Node])[];
}

/**
 * Replaces handles in two passes: the first finds them, the second copies the containers that lead to them.
 */
class Walk<Handle extends object> {
  readonly #isHandle: IsHandle<Handle>;
  readonly #replace: (handle: Handle, path: readonly PathStep[]) => unknown;
  readonly #takesSets: boolean;
  readonly #root: string;
  readonly #needsPaths: boolean;
  readonly #nodes = new Map<object, Node>();
  #steps = 0;

  constructor(
    isHandle: IsHandle<Handle>,
    replace: (handle: Handle, path: readonly PathStep[]) => unknown,
    { sets = true, root = "value", paths = true }: ReplaceOptions,
  ) {
    this.#isHandle = isHandle;
    this.#replace = replace;
    this.#takesSets = sets;
    this.#root = root;
    this.#needsPaths = paths;
  }

  from(value: object): unknown {
    const first = this.#enter(value, undefined, 0);
    let node = first;
    while (node !== undefined) { // depth first, so that Futures are replaced in order
      const index = node.visited++;
      if (index >= node.parts.values.length) node = node.parent;
      else node = this.#visit(node.parts.values[index], node, index) ?? node;
    }
    const copies = this.#copies();
    return (first && copies.get(first)) ?? value;
  }

  /** Visits a child of a container. Returns its node if it is a container that was not visited yet. */
  #visit(part: unknown, parent: Node, index: number): Node | undefined {
    if (typeof part !== "object" || part === null) return undefined;
    if (this.#isHandle(part)) {
      if (!this.#takesSets && parent.isInSet) throw this.#misplaced(part, pathTo(parent, index), "in a Set");
      const value = this.#replace(part, this.#needsPaths ? this.#pathOfHandle(parent, index) : []);
      parent.replaced.push({ index, value });
      return undefined;
    }
    const known = this.#nodes.get(part);
    const node = known ?? this.#enter(part, parent, index);
    if (node !== undefined) parent.inside.push([index, node]);
    return known === undefined ? node : undefined;
  }

  #pathOfHandle(parent: Node, index: number): PathStep[] {
    this.#steps += parent.depth + 1;
    if (this.#steps <= STEPS_MAX) return pathTo(parent, index);
    throw new MessageTooLarge(
      `Cannot send "${this.#root}": it contains too many Futures, or they are nested too deeply (the paths to them ` +
        `have over ${STEPS_MAX} steps in total). Pass the Futures in a flat array instead of inside linked objects`,
    );
  }

  #enter(container: object, parent: Node | undefined, index: number): Node | undefined {
    const parts = partsOf(container);
    const path = () => parent === undefined ? [] : pathTo(parent, index);
    if (parts === undefined) {
      this.#checkOpaque(container, path);
      return undefined;
    }
    parts.keys?.forEach((key, i) => {
      if (this.#isHandle(key)) throw this.#misplaced(key, [...path(), i], "a key of a Map");
    });
    const depth = parent === undefined ? 0 : parent.depth + 1;
    const isInSet = parent?.isInSet === true || container instanceof Set;
    const node = { container, parts, parent, index, depth, isInSet, visited: 0, replaced: [], inside: [] };
    this.#nodes.set(container, node);
    return node;
  }

  /** Checks the direct properties of an opaque object for handles, which would not be replaced. */
  #checkOpaque(object: object, path: () => readonly PathStep[]): void {
    if (object instanceof Promise) {
      throw wrongArgument(`There is a promise at "${pathText(this.#root, path())}": await it first`);
    }
    for (const [name, inside] of Object.entries(object)) {
      if (this.#isHandle(inside)) {
        throw this.#misplaced(inside, [...path(), name], "in an instance of a class");
      }
    }
  }

  #misplaced(handle: object, path: readonly PathStep[], where: string): TypeError {
    const what = isFuture(handle) ? `Future "${handle.key}"` : handle.constructor.name;
    return wrongArgument(
      `Cannot substitute the result of the ${what} at "${
        pathText(this.#root, path)
      }", because it is ${where}: ` +
        `Futures may only be in arrays, plain objects, and values of Maps`,
    );
  }

  /** Copies the containers that lead to a Future. */
  #copies(): Map<Node, object> {
    const parents = new Map<Node, Node[]>();
    const changed = new Set<Node>();
    for (const node of this.#nodes.values()) {
      if (node.replaced.length > 0) changed.add(node);
      for (const [, inner] of node.inside) {
        const others = parents.get(inner);
        if (others === undefined) parents.set(inner, [node]);
        else others.push(node);
      }
    }
    for (const node of changed) for (const parent of parents.get(node) ?? []) changed.add(parent);
    const copies = new Map(Array.from(changed, (node) => [node, copyOf(node.container)]));
    for (const [node, copy] of copies) {
      for (const [index, inner] of node.inside) {
        const inside = copies.get(inner);
        if (inside !== undefined) node.replaced.push({ index, value: inside });
      }
      replaceParts(copy, node);
    }
    return copies;
  }
}

function pathTo(node: Node, index: number): PathStep[] {
  const path = new Array<PathStep>(node.depth + 1);
  path[node.depth] = stepOf(node, index);
  for (let at = node; at.parent !== undefined; at = at.parent) {
    path[at.parent.depth] = stepOf(at.parent, at.index);
  }
  return path;
}

/**
 * Returns the path step for a child. Elements of a sparse array are listed by name, but get a numeric step.
 */
function stepOf({ container, parts }: Node, index: number): PathStep {
  const name = parts.names?.[index];
  if (name === undefined) return index;
  return Array.isArray(container) && isIndex(name) ? Number(name) : name;
}

/** Returns a shallow copy of the same class. */
function copyOf(container: object): object {
  const prototype = Object.getPrototypeOf(container) as object | null;
  if (Array.isArray(container)) {
    const copy = container.slice(); // keeps holes, but drops named properties
    // Fast path: listing the keys of a long array is slow.
    if (!container.includes(undefined) && Object.values(container).length === container.length) return copy;
    const names = Object.keys(container);
    return names.length > 0 && !(String(names.at(-1)) in copy) ? Object.assign(copy, container) : copy;
  }
  if (container instanceof Map) return Object.setPrototypeOf(new Map(container), prototype);
  if (container instanceof Set) return Object.setPrototypeOf(new Set(container), prototype);
  const copy = { ...container };
  for (const name of hiddenNames(container)) hide(copy, name, Reflect.get(container, name));
  return prototype === Object.prototype ? copy : Object.setPrototypeOf(copy, prototype);
}

function replaceParts(copy: object, { parts: { values, names, keys }, replaced }: Node): void {
  if (copy instanceof Set) {
    copy.clear();
    const members = [...values];
    for (const { index, value } of replaced) members[index] = value;
    for (const member of members) copy.add(member);
    return;
  }
  for (const { index, value } of replaced) {
    if (copy instanceof Map) copy.set(keys?.[index], value);
    else if (names === undefined) (copy as unknown[])[index] = value;
    else Object.defineProperty(copy, names[index] as string, { value }); // a name can be "__proto__"
  }
}
