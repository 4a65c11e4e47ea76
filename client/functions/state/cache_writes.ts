/**
 * Decides from the source whether a write only fills or empties a cache. A fill happens if the entry is
 * missing, and stores a value that depends only on the key and on constants. So a thread that starts with an
 * empty cache computes what the program does.
 */

import type { AnyNode } from "acorn";
import { writesOf } from "../../../analysis/functions/assignment_targets.ts";
import {
  childrenOf,
  isCall,
  isFunctionNode,
  keyOf,
  literalOf,
  nameOf,
  nodesIn,
} from "../../../analysis/functions/ast_helpers.ts";
import type { Binding } from "../../../analysis/functions/free_variables.ts";
import type { ModuleOutline, Site } from "../program/module_outline.ts";
import type { Access, Runner, Value } from "./abstract_heap.ts";
import type { ValueFlow } from "./value_flow.ts";

/** Functions whose result follows from no key. Reading a file to fill a cache is a task's own affair. */
const CLOCK_OR_RANDOM =
  /^(?:Math\.random|(?:Date|performance)\.now|Temporal\.Now|crypto\.(?:random|getRandom))/;

/** A write that stores a value. */
interface Store extends Site {
  /** The variable or property that is assigned, or the table that gets an entry. */
  readonly cache: AnyNode;
  /** The key of that entry. */
  readonly key: AnyNode | undefined;
  readonly value: AnyNode;
  /** Whether the write itself tests for a missing entry, as `??=` does. */
  readonly isGuarded: boolean;
}

/** Returns the first of the writes to one variable, property or table that is not that of a cache. */
export function findNonCacheWrite(
  owner: Value,
  writes: readonly Access[],
  flow: ValueFlow,
): Access | undefined {
  const others = [
    ...new Map(writes.filter((write) => !empties(write)).map((write) => [write.node, write])).values(),
  ];
  if (others.length === 0) return writes[0]; // nothing would bring the entries back
  const stores = others.flatMap((write) => storeOf(write) ?? []);
  return others.find((write) => {
    const store = stores.find(({ node }) => node === write.node);
    return store === undefined || !new Fill(store, owner.runner, flow).isValid(stores);
  });
}

function empties({ file, node }: Site): boolean {
  if (node.type === "UnaryExpression") return true; // `delete`
  if (isCall(node)) return /^(?:delete|clear)$/.test(nameOf(node.callee));
  return node.type === "AssignmentExpression" && node.operator === "=" &&
    /^(?:undefined|null|false|void 0)$/.test(file.textOf(node.right));
}

function storeOf({ file, node }: Site): Store | undefined {
  if (node.type === "AssignmentExpression" && /^(?:\?\?|\|\|)?=$/.test(node.operator)) {
    const { left, right: value } = node;
    const isEntry = left.type === "MemberExpression" && left.computed && keyOf(left) === "";
    const [cache, key] = isEntry ? [left.object, left.property] : [left];
    return { file, node, cache, key, value, isGuarded: node.operator !== "=" };
  }
  if (!isCall(node) || node.callee.type !== "MemberExpression") return undefined;
  const [method, [key, value]] = [nameOf(node.callee), node.arguments];
  if (value === undefined || !/^(?:set|getOrInsert\w*)$/.test(method)) return undefined;
  return { file, node, cache: node.callee.object, key, value, isGuarded: method !== "set" };
}

/** Whether a write sets up the object that its branch has just stored, as in `table = []; table.push(…)`. */
export function completesFill({ file, node }: Site, flow: ValueFlow): boolean {
  const target = file.textOf(isCall(node) ? node.callee : writesOf(node)[0]?.target ?? node);
  const home = functionAround({ file, node });
  return home !== undefined && nodesIn(home).some((earlier) => {
    const store = earlier.end <= node.start ? storeOf({ file, node: earlier }) : undefined;
    if (store === undefined || store.key !== undefined || store.isGuarded) return false;
    const name = file.textOf(store.cache);
    if (!target.startsWith(name) || !/^[.[]/.test(target.slice(name.length))) return false;
    // A new object in a local variable is checked with the store that follows.
    if (file.bindingOf(store.cache)?.owner !== home) {
      return new Fill(store, undefined, flow).covers(node);
    }
    const block = file.parentOf(file.parentOf(earlier) as AnyNode) as AnyNode;
    return /^(?:Array|Object|New)Expression$/.test(store.value.type) && node.end <= block.end;
  });
}

/** The checks of one store. */
class Fill {
  readonly #store: Store;
  readonly #file: ModuleOutline;
  /** Who has created the cache. The arguments of its calls are constants for this cache. */
  readonly #creator: Runner | undefined;
  readonly #flow: ValueFlow;
  readonly #name: string;
  /** The source of the key, and of the expressions that it is joined from. */
  readonly #keys = new Set<string>();
  readonly #seen = new Set<Binding>();
  /** Whether the cache may stand anywhere, because its new object is being set up. */
  #isCompleting = false;

  constructor(store: Store, creator: Runner | undefined, flow: ValueFlow) {
    [this.#store, this.#file, this.#creator, this.#flow] = [store, store.file, creator, flow];
    if (creator?.kind !== "statement") this.#creator = undefined;
    this.#name = store.file.textOf(store.cache);
    if (store.key !== undefined) this.#addKey(store.key);
  }

  #addKey(node: AnyNode): void {
    const file = this.#file;
    if (this.#keys.has(file.textOf(node))) return;
    this.#keys.add(file.textOf(node));
    const binding = file.bindingOf(node);
    const declared = binding?.isTopLevel === false ? file.referentOf(binding) : undefined;
    if (declared !== undefined && "value" in declared && declared.value) this.#addKey(declared.value);
    const isJoined = /^(?:TemplateLiteral|ArrayExpression|ObjectExpression|Property)$/.test(node.type) ||
      (node.type === "BinaryExpression" && /^[+*]$/.test(node.operator));
    if (isJoined) childrenOf(node).forEach((part) => this.#addKey(part));
    if (!isCall(node)) return;
    if (/^(?:JSON\.stringify|String)$/.test(file.textOf(node.callee))) {
      node.arguments.forEach((one) => this.#addKey(one));
    } else if (/^(?:join|toString)$/.test(nameOf(node.callee))) {
      this.#addKey(childrenOf(node.callee)[0] as AnyNode);
    }
  }

  /** Whether the store fills a cache. `all` are the stores to the same cache. */
  isValid(all: readonly Store[]): boolean {
    const { node, key, value, isGuarded } = this.#store;
    const file = this.#file;
    const guards = this.#guards();
    if (!isGuarded && guards.length === 0) return false;
    // A table of marks, such as `seen[id] = true`, records what has happened.
    if (key !== undefined && literalOf(value) !== undefined && all.length === 1) return false;
    const textOf = ({ file, key }: Store, node = key) => node && file.textOf(node);
    const rivals = all.filter((other) =>
      textOf(other) === textOf(this.#store) && textOf(other, other.value) !== file.textOf(value)
    );
    const home = functionAround(this.#store);
    if (rivals.some((other) => functionAround(other) !== home)) return false;
    const tests = rivals.length > 0 ? testsAround(this.#store, home) : [];
    return [value, ...tests].every((one) => this.#isDetermined(one, file)) &&
      guards.every((guard) => this.#hasOneOutcome(guard, node));
  }

  /** Whether a write to the stored object is in the branch of the store, and depends on as little. */
  covers(write: AnyNode): boolean {
    const guard = this.#guards().find(({ start, end }) => start <= write.start && write.end <= end);
    this.#isCompleting = true;
    return guard !== undefined &&
      [write, ...testsAround({ file: this.#file, node: write }, guard)].every((one) =>
        this.#isDetermined(one, this.#file)
      );
  }

  /** Returns the branches around the store, and the early returns before it, that test the cache. */
  #guards(): AnyNode[] {
    const found: AnyNode[] = [];
    let inner = this.#store.node;
    for (const outer of this.#file.ancestorsOf(inner)) {
      if (isFunctionNode(outer) && !isCall(this.#file.parentOf(outer))) break;
      const earlier = outer.type === "BlockStatement"
        ? outer.body.filter(({ end }) => end <= inner.start)
        : [];
      found.push(outer);
      for (const one of earlier) {
        if (nodesIn(one).some(({ type }) => /^(?:Return|Continue)/.test(type))) found.push(one);
      }
      inner = outer;
    }
    return found.filter((one) => {
      const test = one.type === "LogicalExpression" ? one.left : "test" in one ? one.test : undefined;
      return test && !/^(?:While|For)/.test(one.type) && this.#showsEntry(test, new Set());
    });
  }

  /** Whether an expression mentions the cache, or a local variable that is assigned from it. */
  #showsEntry(node: AnyNode, seen: Set<Binding>): boolean {
    return nodesIn(node).some((one) => {
      if (this.#isCache(one)) return true;
      const binding = this.#file.bindingOf(one);
      if (binding === undefined || binding.isTopLevel || seen.has(binding)) return false;
      seen.add(binding);
      return this.#sourcesOf(binding, this.#file).some((source) => this.#showsEntry(source.value, seen));
    });
  }

  #isCache(node: AnyNode): boolean {
    return node.type === this.#store.cache.type && this.#file.textOf(node) === this.#name;
  }

  /** Whether the code after a guard can't tell a hit from a miss: the guard only yields the entry. */
  #hasOneOutcome(guard: AnyNode, store: AnyNode): boolean {
    const file = this.#file;
    const stored = nodesIn(this.#store.value).map((one) => file.bindingOf(one));
    const isEntry = (node: AnyNode) =>
      this.#showsEntry(node, new Set()) ||
      (this.#store.value.type === "Identifier" && stored.includes(file.bindingOf(node))) ||
      file.textOf(node) === file.textOf(this.#store.value);
    const home = functionAround({ file, node: guard });
    const hasResult = nodesIn(home ?? guard).some((node) =>
      node.type === "ReturnStatement" && node.argument && functionAround({ file, node }) === home
    );
    return nodesIn(guard).every((node) => {
      if (node === store || functionAround({ file, node }) !== home) return true;
      if (node.type === "ContinueStatement") {
        return this.#store.key !== undefined && literalOf(this.#store.value) === undefined;
      }
      if (node.type === "ReturnStatement") return node.argument ? isEntry(node.argument) : !hasResult;
      const target = node.type === "ExpressionStatement" ? rootOf(node.expression) : undefined;
      const binding = target && file.bindingOf(target);
      const isOuterLocal = binding?.isTopLevel === false &&
        binding.identifiers.some(({ start }) => start < guard.start);
      return !isOuterLocal || isEntry(target as AnyNode) || this.#isCache(target as AnyNode);
    });
  }

  /** Whether an expression depends only on the key and on constants. */
  #isDetermined(node: AnyNode, file: ModuleOutline): boolean {
    const isHere = file === this.#file;
    if (isHere && this.#keys.has(file.textOf(node))) return true;
    if (isHere && this.#isCache(node)) return this.#isCompleting || this.#isPassedOn(node);
    if (
      isCall(node) && (CLOCK_OR_RANDOM.test(file.textOf(node.callee)) || file.textOf(node) === "new Date()")
    ) {
      return false;
    }
    if (node.type === "ThisExpression") return this.#name.startsWith("this.") || !isHere;
    const binding = file.bindingOf(node);
    if (binding === undefined) return childrenOf(node).every((child) => this.#isDetermined(child, file));
    if (binding.isTopLevel || this.#seen.has(binding)) return true;
    this.#seen.add(binding);
    return this.#isConstantParameter(binding, file) &&
      this.#sourcesOf(binding, file).every(({ value, at }) =>
        [value, ...testsAround({ file, node: at }, binding.owner, binding)].every((one) =>
          this.#isDetermined(one, file)
        )
      );
  }

  /** Whether a mention of the cache only tests it, fills it, hands it on, or gives its entry unchanged. */
  #isPassedOn(mention: AnyNode): boolean {
    let inner = mention;
    for (const outer of this.#file.ancestorsOf(mention)) {
      if (outer === this.#store.node || empties({ file: this.#file, node: outer })) return true;
      if (outer.type === "BinaryExpression") {
        return /^(?:[!=]==?|in)$/.test(outer.operator) || this.#readsOtherKey(inner);
      }
      if (isCall(outer) && outer.callee !== inner) return inner === mention || this.#readsOtherKey(inner);
      if (/^(?:Update|Array|Object|Template|Spread)/.test(outer.type)) return this.#readsOtherKey(inner);
      if (/Statement$|Declarator$|^Assignment/.test(outer.type)) return true;
      inner = outer;
    }
    return true;
  }

  /** Whether an expression reads an entry other than the one that is stored, as a recurrence does. */
  #readsOtherKey(read: AnyNode): boolean {
    const key = isCall(read)
      ? read.arguments[0]
      : read.type === "MemberExpression" && read.computed
      ? read.property
      : undefined;
    return key !== undefined && this.#store.key !== undefined &&
      this.#file.textOf(key) !== this.#file.textOf(this.#store.key);
  }

  /**
   * Returns the expressions that are assigned to a local variable, or that change its object before the
   * store.
   */
  #sourcesOf(binding: Binding, file: ModuleOutline): { readonly value: AnyNode; readonly at: AnyNode }[] {
    return binding.identifiers.flatMap((identifier) => {
      const at = file.ancestorsOf(identifier).find(({ type }) =>
        /Statement$|Declarator$|^AssignmentExp|Function|^Catch/.test(type)
      );
      const isIn = (node: AnyNode) => node.start <= identifier.start && identifier.end <= node.end;
      const around = at && file.parentOf(file.parentOf(at) as AnyNode);
      if (at?.type === "VariableDeclarator" && isIn(at.id)) {
        const value = at.init ?? (around !== undefined && "right" in around ? around.right : undefined);
        return value ? { value, at } : [];
      }
      if (at?.type === "FunctionDeclaration" && at.id === identifier) return { value: at.body, at };
      const isEarlier = file !== this.#file || identifier.start < this.#store.node.end;
      if (at?.type === "AssignmentExpression" && isIn(at.left) && isEarlier) {
        return { value: at.operator === "=" && at.left === identifier ? at.right : at, at };
      }
      if (at?.type !== "ExpressionStatement" || !isEarlier || at.expression === this.#store.node) return [];
      const isChanged = rootOf(at.expression) === identifier ||
        (isCall(at.expression) && at.expression.arguments[0] === identifier &&
          !/^console\./.test(file.textOf(at)));
      return isChanged ? { value: at.expression, at } : [];
    });
  }

  /** Whether a variable is no parameter, or one that gets the same determined argument in all calls. */
  #isConstantParameter({ owner, identifiers }: Binding, file: ModuleOutline): boolean {
    const index =
      owner?.params.findIndex((one) =>
        identifiers.some(({ start }) => one.start <= start && start < one.end)
      ) ?? -1;
    if (owner === undefined || index < 0) return identifiers[0]?.name !== "arguments";
    const call = file.parentOf(owner);
    // A callback gets its arguments from the call that it is given to.
    if (isCall(call) && call.callee !== owner && !this.#isAround(owner, call)) {
      return childrenOf(call).every((part) => part === owner || this.#isDetermined(part, file));
    }
    const calls = (this.#flow.invocations.get(owner) ?? []).filter(({ runner }) => runner !== this.#creator);
    const given = calls.map(({ file, nodes }) => nodes?.[index] && file.textOf(nodes[index]));
    return new Set(given).size <= 1 &&
      calls.every(({ file, nodes }) =>
        nodes !== undefined && (!nodes[index] || this.#isDetermined(nodes[index], file))
      );
  }

  /** Whether a callback has the test of the cache too, so that each of its calls is a lookup of its own. */
  #isAround(callback: AnyNode, call: AnyNode): boolean {
    const isInside = ({ start, end }: AnyNode) => callback.start <= start && end <= callback.end;
    const { node, isGuarded } = this.#store;
    return call !== node && isInside(node) && (isGuarded || this.#guards().every(isInside));
  }
}

/** Returns the variable at the start of an assignment's target or of a method call. */
function rootOf(node: AnyNode): AnyNode | undefined {
  if (node.type === "Identifier") return node;
  const isChain = /^(?:Member|Call|Chain|Assignment|Update|Await)Expression$/.test(node.type);
  const isPlainCall = isCall(node) && node.callee.type === "Identifier";
  return isChain && !isPlainCall ? rootOf(childrenOf(node)[0] as AnyNode) : undefined;
}

/** Returns the innermost function around a site. */
export function functionAround({ file, node }: Site): AnyNode | undefined {
  return file.ancestorsOf(node).find(isFunctionNode);
}

/**
 * Returns the expressions that decide whether and how often a site runs, within `outermost`.
 *
 * @param variable Leaves out those around all uses of this variable.
 */
function testsAround({ file, node }: Site, outermost: AnyNode | undefined, variable?: Binding): AnyNode[] {
  const ancestors = file.ancestorsOf(node);
  const inner = ancestors.slice(0, outermost === undefined ? undefined : ancestors.indexOf(outermost));
  return inner.flatMap((one): AnyNode | [] => {
    if (variable?.identifiers.every(({ start }) => one.start <= start && start < one.end)) return [];
    if (one.type === "SwitchStatement") return one.discriminant;
    if (one.type === "LogicalExpression") return one.left;
    if (one.type === "ForOfStatement" || one.type === "ForInStatement") return one.right;
    return "test" in one ? one.test ?? [] : [];
  });
}
