/**
 * Finds the public names that one version of a package has and a later version lacks.
 *
 * The TypeScript compiler resolves both versions, so it makes no difference which file declares a name, or
 * whether a member is inherited or comes from a mapped type. The comparison covers exports, members, nested
 * fields of parameters and results, and string literals. It does not check that types are assignable.
 *
 * @module
 */

import ts from "typescript";

/** Paths of a version's exported modules, by their names in the export map. */
export type Entries = ReadonlyMap<string, string>;

/** The types that can occur at one place of the API, in the earlier version and in the later one. */
interface Place {
  /** Such as `Client.connect(1).timeout`: the option `timeout` in the parameter with index 1. */
  readonly path: string;
  readonly before: readonly ts.Type[];
  readonly after: readonly ts.Type[];
  /** Number of steps from the export. */
  readonly depth: number;
}

/** The most steps that are followed from an export, because generic types can expand without end. */
const MAX_DEPTH = 8;

/**
 * Returns what `before` has and `after` lacks, sorted, in lines such as `./worker: Worker.close`.
 * A type that occurs at several places is reported at the first of them only.
 */
export function removedNames(before: Entries, after: Entries): string[] {
  const program = ts.createProgram([...before.values(), ...after.values()], {
    allowImportingTsExtensions: true,
    lib: ["lib.esnext.d.ts", "lib.webworker.d.ts"], // a type that contains an unknown `URL` would be `any`
    module: ts.ModuleKind.ESNext,
    moduleResolution: ts.ModuleResolutionKind.Bundler,
    noEmit: true,
    strict: true,
    target: ts.ScriptTarget.ESNext,
    types: [],
  });
  const comparison = new Comparison(program);
  for (const [entry, file] of before) comparison.addEntry(entry, file, after.get(entry));
  return comparison.finish();
}

/** Walks the types of both versions side by side, breadth first. */
class Comparison {
  readonly #program: ts.Program;
  readonly #checker: ts.TypeChecker;
  readonly #removed: string[] = [];
  readonly #queue: Place[] = [];
  readonly #visited = new Set<string>();
  readonly #ids = new Map<ts.Type, number>();

  constructor(program: ts.Program) {
    this.#program = program;
    this.#checker = program.getTypeChecker();
  }

  /** Compares the names that an entry exports, and queues their types. */
  addEntry(entry: string, fileBefore: string, fileAfter: string | undefined): void {
    if (fileAfter === undefined) return void this.#removed.push(entry);
    const checker = this.#checker;
    const exportsAfter = this.#exportsOf(fileAfter);
    const meanings = [
      [ts.SymbolFlags.Type, (symbol: ts.Symbol) => checker.getDeclaredTypeOfSymbol(symbol)],
      [ts.SymbolFlags.Value, (symbol: ts.Symbol) => checker.getTypeOfSymbol(symbol)],
    ] as const;
    for (const [name, before] of this.#exportsOf(fileBefore)) {
      const path = `${entry}: ${name}`;
      const after = exportsAfter.get(name);
      for (const [meaning, typeOf] of meanings) {
        if ((before.meanings & meaning) === 0) continue;
        if (after === undefined || (after.meanings & meaning) === 0) this.#removed.push(path);
        else {this.#queue.push({
            path,
            before: [typeOf(before.symbol)],
            after: [typeOf(after.symbol)],
            depth: 0,
          });}
      }
    }
  }

  /** Compares all queued types, and returns the removed names. */
  finish(): string[] {
    for (const place of this.#queue) this.#compare(place); // the loop also sees places that it adds
    return [...new Set(this.#removed)].sort();
  }

  #exportsOf(file: string): Map<string, { symbol: ts.Symbol; meanings: ts.SymbolFlags }> {
    const checker = this.#checker;
    const source = this.#program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`Cannot read the exports of ${file}: it is not a module`);
    // The module's type has only the exports that exist at run time, so it omits `export type { Class }`.
    const values = checker.getTypeOfSymbol(module);
    return new Map(
      checker.getExportsOfModule(module).map((exported) => {
        const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
        const isValue = checker.getPropertyOfType(values, exported.name) !== undefined;
        const meanings = symbol.flags & (isValue ? ~0 : ~ts.SymbolFlags.Value);
        return [exported.name, { symbol, meanings }];
      }),
    );
  }

  #compare(place: Place): void {
    const checker = this.#checker;
    const { path, depth } = place;
    const [before, after] = [this.#alternatives(place.before), this.#alternatives(place.after)];
    const key = `${this.#keyOf(before)}/${this.#keyOf(after)}`;
    if (depth > MAX_DEPTH || this.#visited.has(key)) return;
    this.#visited.add(key);

    /** Queues the types that `select` finds, or reports that only the earlier version has any. */
    const descend = (step: string, select: (type: ts.Type) => readonly ts.Type[]): void => {
      const [was, is] = [before, after].map((types) => types.filter(isObject).flatMap(select));
      if (was === undefined || was.length === 0) return;
      if (is === undefined || is.length === 0) this.#removed.push(path + step);
      else this.#queue.push({ path: path + step, before: was, after: is, depth: depth + 1 });
    };

    const takesAnyString = after.some((type) => type.flags & ts.TypeFlags.String);
    for (const type of before) {
      if (type.isStringLiteral() && !takesAnyString && !after.includes(type)) {
        this.#removed.push(`${path} = "${type.value}"`);
      }
    }
    const members = before.filter(isObject).flatMap((type) => checker.getPropertiesOfType(type));
    for (const name of new Set(members.filter((member) => this.#isOurs(member)).map(nameOf))) {
      descend(`.${name}`, (type) =>
        checker.getPropertiesOfType(type)
          .filter((member) => nameOf(member) === name && isPublic(member))
          .map((member) => checker.getTypeOfSymbol(member)));
    }
    descend("[key]", (type) => checker.getIndexInfosOfType(type).map((index) => index.type));
    descend("()", (type) => signaturesOf(type).map((signature) => signature.getReturnType()));
    const arity = Math.max(0, ...before.flatMap(signaturesOf).map(({ parameters }) => parameters.length));
    for (let i = 0; i < arity; i++) {
      descend(`(${i})`, (type) =>
        signaturesOf(type).flatMap(({ parameters }) => parameters.slice(i, i + 1))
          .map((parameter) => checker.getTypeOfSymbol(parameter)));
    }
  }

  /** Splits unions and intersections, and unwraps built-in containers such as `Promise<T>` and `T[]`. */
  #alternatives(types: readonly ts.Type[]): ts.Type[] {
    const pending = new Set(types);
    const found: ts.Type[] = [];
    for (const type of pending) {
      const parts = this.#partsOf(type);
      if (parts === undefined) found.push(type);
      for (const part of parts ?? this.#iteratorsOf(type)) pending.add(part);
    }
    return found;
  }

  /** An own iterable type may replace a built-in one, so its items count as those of a container do. */
  #iteratorsOf(type: ts.Type): ts.Type[] {
    return this.#checker.getPropertiesOfType(type)
      .filter((member) => isObject(type) && ["[iterator]", "[asyncIterator]"].includes(nameOf(member)))
      .flatMap((member) => signaturesOf(this.#checker.getTypeOfSymbol(member)))
      .map((signature) => signature.getReturnType());
  }

  #partsOf(type: ts.Type): readonly ts.Type[] | undefined {
    const checker = this.#checker;
    if (type.isUnionOrIntersection()) return type.types;
    if (type.flags & ts.TypeFlags.Instantiable) {
      const constraint = checker.getBaseConstraintOfType(type);
      return constraint === undefined || constraint === type ? [] : [constraint];
    }
    const isBuiltIn = checker.isTupleType(type) ||
      (type.isClassOrInterface() || isReference(type)) && !this.#isOurs(type.symbol);
    if (!isBuiltIn) return undefined;
    return isReference(type) ? checker.getTypeArguments(type) : [];
  }

  /** Whether a symbol is not built in. A member that a mapped type has renamed has no declaration. */
  #isOurs({ declarations = [] }: ts.Symbol): boolean {
    return !declarations.some((node) => this.#program.isSourceFileDefaultLibrary(node.getSourceFile()));
  }

  #keyOf(types: readonly ts.Type[]): string {
    for (const type of types) if (!this.#ids.has(type)) this.#ids.set(type, this.#ids.size);
    return types.map((type) => this.#ids.get(type)).join();
  }
}

function isObject(type: ts.Type): type is ts.ObjectType {
  return (type.flags & ts.TypeFlags.Object) !== 0;
}

function isReference(type: ts.Type): type is ts.TypeReference {
  return isObject(type) && (type.objectFlags & ts.ObjectFlags.Reference) !== 0;
}

/** The compiler appends a serial number to the name of a symbol key, as in `__@dispose@42`. */
function nameOf(member: ts.Symbol): string {
  return member.name.replace(/^__@(\w+)@\d+$/, "[$1]");
}

function isPublic({ name, declarations = [] }: ts.Symbol): boolean {
  return !name.startsWith("#") && name !== "__brand" && declarations.every(isPublicDeclaration);
}

function isPublicDeclaration(node: ts.Declaration): boolean {
  return (ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier) === 0 &&
    !ts.getJSDocTags(node).some((tag) => tag.tagName.text === "internal");
}

function signaturesOf(type: ts.Type): ts.Signature[] {
  return [...type.getCallSignatures(), ...type.getConstructSignatures()]
    .filter(({ declaration }) => declaration === undefined || isPublicDeclaration(declaration));
}
