/**
 * The workload of simulated programs: random graphs of known shapes, with the expected result of each task.
 */

import { createHash } from "node:crypto";
import { check } from "../../../testing/world/world.ts";
import type { FunctionBody } from "../../../client/state/stimulus.ts";
import type { GraphAnnotations } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Reference, Runtime } from "../../../protocol/messages/types/run_spec.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";
import { deserializeValue, serializeValue } from "../../../protocol/values/serialize.ts";
import type { Random } from "../../../internal/random.ts";
import { fnv1a } from "../../../internal/hash.ts";
import type { Profile } from "./profile.ts";
import type { TaskLimit } from "../../../protocol/messages/types/task_limit.ts";
import { rangeName } from "../../../protocol/messages/types/part_ranges.ts";
import { type PartRange, Parts } from "../../../protocol/values/parts.ts";

const LARGE_BYTES = 300_000;
const PADDING = "x".repeat(LARGE_BYTES);

/** Functions that tasks call; the body is not looked at. */
const FUNCTIONS: readonly FunctionBody[] = [0, 1, 2, 3].map(functionOf);

/** The function of all tasks of Python; the body is not looked at either. */
export const PYTHON_FUNCTION: FunctionBody = functionOf(4);

function functionOf(number: number): FunctionBody {
  const body = Uint8Array.of(0x91, number);
  return { hash: createHash("sha256").update(body).digest("hex") as FunctionHash, body };
}

/** An empty list in MessagePack. */
export const NO_ARGUMENTS: Uint8Array = Uint8Array.of(0x90);

/** How runs of a task end. Each run of a `random` task returns another result. */
export type Kind = "ok" | "random" | "fails" | "flaky" | "data";

/** A run of a task that has returned. */
export interface Run {
  readonly inputs: readonly number[];
  readonly value: number;
}

/** One task, the same for everybody who names it. */
export interface Definition {
  /** Name. */
  readonly key: Key;
  /** What it calls. */
  readonly hash: FunctionHash;
  /** What it takes. */
  readonly dependencies: readonly Definition[];
  /** Which workers run it. */
  readonly runtime: Runtime;
  /** How its runs end. */
  readonly kind: Kind;
  /** Virtual seconds that a run takes; `Infinity` if it never ends. */
  readonly seconds: number;
  /** Whether nothing can end it before, not even the end of its thread. */
  readonly isSynchronous: boolean;
  /** Bytes of its result. */
  readonly nbytes: number;
  /** Number of the parts of its result. Default: it is not in parts. */
  readonly parts?: number;
  /** Runs that fail before one does not, if it is flaky. */
  readonly failures: number;
  /** Names of this task and all that it depends on. */
  readonly closure: ReadonlySet<Key>;
}

/** Returns the range that a task takes of an input; undefined if it takes all of it. */
export function rangeTaken({ key }: Definition, { key: input, parts }: Definition): PartRange | undefined {
  const lot = fnv1a(`${key} ${input}`) >>> 0;
  if (parts === undefined || lot % 5 === 0) return undefined;
  const start = (lot >>> 8) % parts;
  return [start, Math.min(start + 1 + (lot >>> 16) % 2, parts)];
}

/** Returns the references of a task. Each input is the argument of its position. */
export function referencesOf(definition: Definition): Reference[] {
  return definition.dependencies.map((one, i) => {
    const range = rangeTaken(definition, one);
    return range === undefined ? [one.key, i] : [one.key, i, rangeName(range)];
  });
}

/** The body of a function. */
export function bodyOf(hash: FunctionHash): Uint8Array {
  return FUNCTIONS.find((fn) => fn.hash === hash)?.body ?? new Uint8Array();
}

/** Returns the serialized arguments of one of the tasks that share a key. `version` is below 128. */
export function versionArguments(version: number): Uint8Array {
  return Uint8Array.of(0x91, version);
}

/** Returns the version in a task's arguments, as a list of inputs; empty if they have none. */
export function versionIn(args: unknown): number[] {
  return args instanceof Uint8Array && args.length === 2 ? [...args.subarray(1)] : [];
}

/** Text of the error of a task that fails. */
export function errorTextOf(key: Key): string {
  return `boom:${key}`;
}

/** Where and how a graph is to run, if somebody minds; there are workers on so many machines. */
export function makeAnnotations(random: Random, hosts: number): GraphAnnotations {
  if (random.chance(0.6)) return {};
  if (random.chance(0.25)) return { limit: makeLimit(random), retries: random.below(3) };
  const workers = [`10.0.0.${random.below(hosts)}`];
  if (random.chance(0.5)) return { workers, allow_other_workers: random.chance(0.5) };
  return { priority: random.below(3), retries: random.below(3) };
}

/** Returns a limit. Clients share its name with different numbers. */
function makeLimit(random: Random): TaskLimit {
  const rate = { rate: [random.pick([5, 50]), 1] } as const;
  const concurrency = { concurrency: 1 + random.below(3) };
  const numbers = random.pick<Omit<TaskLimit, "name">>([rate, concurrency, { ...rate, ...concurrency }]);
  return random.chance(0.5) ? { name: "shared", ...numbers } : numbers;
}

/** Result of a task as a number that names the task and all its inputs. */
function mixValue(key: Key, inputs: readonly number[]): number {
  let hash = fnv1a(key);
  for (const input of inputs) hash = Math.imul(hash ^ input ^ (hash >>> 13), 0x85ebca6b);
  return hash >>> 0;
}

/**
 * Returns a number as a result of about `nbytes` bytes. Unless `isPlain`, half of the results are of other
 * kinds (`protocol/values/payload_kinds.ts`). The number chooses the kind, so all runs of a task agree.
 */
function packValue(value: number, nbytes: number, isPlain: boolean): Serialized {
  const padding = PADDING.slice(0, Math.max(nbytes - 8, 0));
  const words = () => new Uint32Array(Math.ceil(nbytes / 4)).fill(value);
  switch (isPlain ? undefined : value % 8) {
    case 0:
      return serializeValue([value, padding, undefined]);
    case 1:
      return serializeValue([new Date(value), padding]);
    case 2:
      return serializeValue(words());
    case 3:
      return serializeValue(new Uint8Array(words().buffer));
    default:
      return serializeValue([value, padding]);
  }
}

/** Returns a number as a result in `count` parts. Each has the number, and then its own position. */
function packParts(value: number, nbytes: number, count: number): Serialized {
  return serializeValue(
    new Parts(Array.from({ length: count }, (_, i) => {
      const words = new Uint32Array(2 + Math.ceil(nbytes / 4 / count)).fill(i).fill(value, 0, 1);
      return { frame: new Uint8Array(words.buffer), rows: 1, bytes: words.byteLength };
    })),
  );
}

/** Returns the positions of the parts in a result that {@linkcode packParts} made. */
export function positionsIn(payload: Serialized): number[] {
  return (deserializeValue(payload) as Parts).parts.map(({ frame }) =>
    unpackValue((frame as Uint8Array).subarray(4))
  );
}

/** The number in a value that `packValue` or `packParts` made; -1 if it is something else. */
export function unpackValue(value: unknown): number {
  if (value instanceof Parts) return unpackValue(value.parts[0]?.frame);
  if (value instanceof Uint32Array) return value[0] ?? -1;
  if (value instanceof Uint8Array) return unpackValue(new Uint32Array(value.slice(0, 4).buffer));
  const first: unknown = Array.isArray(value) ? value[0] : undefined;
  return typeof first === "number" || first instanceof Date ? Number(first) : -1;
}

/** The same of one that is still serialized. */
export function unpackResult(payload: Serialized | undefined): number {
  return payload === undefined ? -1 : unpackValue(deserializeValue(payload));
}

/** All tasks of a run. */
export class Catalogue {
  readonly #random: Random;
  readonly #definitions: Map<Key, Definition> = new Map();
  /** The tasks that {@linkcode Catalogue.pick} never returns. */
  readonly #private: Map<Key, Definition> = new Map();
  readonly #expected: Map<Key, number> = new Map();
  readonly #attempts: Map<Key, number> = new Map();
  /** The runs of each task that {@linkcode Catalogue.makeImpure} made. */
  readonly #runs: Map<Key, Run[]> = new Map();
  /** Whether each task that {@linkcode Catalogue.makeOnce} made has started. */
  readonly #hasStarted: Map<Key, boolean> = new Map();
  readonly #profile: Pick<Profile, "largeShare" | "breadth" | "failureShare" | "pythonShare" | "parts">;
  #count = 0;

  /** Tasks fail, and are Python's, as often as `profile` says. */
  constructor(
    random: Random,
    profile: Pick<Profile, "largeShare" | "breadth" | "failureShare" | "pythonShare" | "parts">,
  ) {
    this.#random = random;
    this.#profile = profile;
  }

  /** The task of this name. */
  get(key: Key): Definition | undefined {
    return this.#definitions.get(key) ?? this.#private.get(key);
  }

  /** Any task that was made so far, and ends. */
  pick(): Definition | undefined {
    return this.#definitions.size === 0 ? undefined : this.#random.pick([...this.#definitions.values()]);
  }

  /** What a task returns if all goes well. */
  expected(definition: Definition): number {
    const known = this.#expected.get(definition.key);
    if (known !== undefined) return known;
    const value = mixValue(definition.key, definition.dependencies.map((one) => this.expected(one)));
    this.#expected.set(definition.key, value);
    return value;
  }

  /** What a task returns whose arguments are {@linkcode versionArguments}. */
  expectedOf(key: Key, version: number): number {
    return mixValue(key, [version]);
  }

  /** Returns the result of a run with these inputs. The simulated roles of Python read only plain data. */
  resultOf({ key, kind, nbytes, parts }: Definition, inputs: readonly number[]): Serialized {
    const runs = this.#runs.get(key);
    const value = mixValue(key, kind === "random" ? [...inputs, runs?.length ?? 0] : inputs);
    runs?.push({ inputs, value });
    if (parts !== undefined) return packParts(value, nbytes, parts);
    return packValue(value, nbytes, this.#profile.pythonShare > 0);
  }

  /** Returns the runs so far of a task that {@linkcode Catalogue.makeImpure} made. */
  runsOf({ key }: Definition): readonly Run[] {
    return this.#runs.get(key) ?? [];
  }

  /** Whether {@linkcode Catalogue.makeImpure} made this task. */
  isImpure(key: Key): boolean {
    return this.#runs.has(key);
  }

  /** Whether the run that ends now fails. */
  failsNow(definition: Definition): boolean {
    if (definition.kind === "fails") return true;
    if (definition.kind !== "flaky") return false;
    const attempts = this.#attempts.get(definition.key) ?? 0;
    this.#attempts.set(definition.key, attempts + 1);
    return attempts < definition.failures;
  }

  /** Whether some task that `definition` needs, or itself, never succeeds. */
  isDoomed(definition: Definition): boolean {
    for (const key of definition.closure) if (this.get(key)?.kind === "fails") return true;
    return false;
  }

  /** A value for a client to put on workers: no other is equal to it. */
  makeData(): { readonly value: unknown; readonly nbytes: number } {
    const nbytes = this.#nbytes();
    return { value: [this.#count++, PADDING.slice(0, nbytes)], nbytes };
  }

  /** A value is on workers. */
  addData(key: Key, value: number, nbytes: number): Definition {
    const known = this.#definitions.get(key);
    if (known !== undefined) return known;
    this.#expected.set(key, value);
    const definition: Definition = {
      key,
      hash: "" as FunctionHash,
      dependencies: [],
      runtime: "deno",
      kind: "data",
      seconds: 0,
      isSynchronous: false,
      nbytes,
      failures: 0,
      closure: new Set([key]),
    };
    this.#definitions.set(key, definition);
    return definition;
  }

  /** A graph of a random shape, which may take `inputs`; every task after what it takes. */
  makeGraph(inputs: readonly Definition[]): Definition[] {
    const random = this.#random;
    const graph: Definition[] = [];
    const shape = random.below(6);
    // A map may have more tasks than there are threads, so that some are queued.
    const isWide = shape === 4 || (shape === 0 && random.chance(0.5));
    const size = (1 + random.below(9)) * (isWide ? this.#profile.breadth : 1);
    for (let i = 0; i < size; i++) graph.push(this.#add(`t${shape}`, this.#inputsOf(shape, graph, inputs)));
    return graph;
  }

  /** Returns `size` tasks without inputs. */
  makeMap(size: number): Definition[] {
    return Array.from({ length: size }, () => this.#add("map", []));
  }

  /** Returns a chain of tasks, the first of which takes `input`. */
  makeChain(input: Definition): Definition[] {
    const chain = [this.#add("chain", [input])];
    while (this.#random.chance(0.5)) chain.push(this.#add("chain", chain.slice(-1)));
    return chain;
  }

  /** Returns a task without inputs that succeeds, and that only its maker submits. Default size: random. */
  makePrivate(prefix: string, nbytes?: number): Definition {
    const made = this.#add(prefix, []);
    return this.#hide({ ...made, runtime: "deno", kind: "ok", nbytes: nbytes ?? made.nbytes });
  }

  /** Like `makePrivate`, for a task that takes about `seconds`. Nothing stops it, unless it is endless. */
  makeTimed(seconds: number, failsOnce = false): Definition {
    const outcome = failsOnce ? { kind: "flaky", failures: 1 } as const : {};
    return this.#hide({
      ...this.makePrivate("timed", 8),
      ...outcome,
      seconds,
      isSynchronous: seconds < Infinity,
    });
  }

  /** Returns a task that only its maker submits, and whose runs are recorded. Half of them are `random`. */
  makeImpure(prefix: string, inputs: readonly Definition[]): Definition {
    const made = this.#add(prefix, inputs);
    this.#runs.set(made.key, []);
    return this.#hide({ ...made, runtime: "deno", kind: this.#random.pick(["ok", "random"]) });
  }

  /** Like `makeImpure`, for a task that may fail, and must start at most once. */
  makeOnce(inputs: readonly Definition[]): Definition {
    const made = this.#add("once", inputs);
    this.#runs.set(made.key, []);
    this.#hasStarted.set(made.key, false);
    return this.#hide({ ...made, runtime: "deno" });
  }

  /** Notes that a task starts, and checks that it may. */
  noteStart(key: Key): void {
    check(this.#hasStarted.get(key) !== true, () => `"${key}" starts twice, although it may not rerun`);
    if (this.#hasStarted.has(key)) this.#hasStarted.set(key, true);
  }

  #hide(definition: Definition): Definition {
    this.#definitions.delete(definition.key);
    this.#private.set(definition.key, definition);
    return definition;
  }

  /** A task that takes nothing and ends after so many seconds, if ever. */
  makeEndless(seconds: number): Definition {
    const random = this.#random;
    const key = `endless-${this.#count++}` as Key;
    const endless: Definition = {
      key,
      hash: random.pick(FUNCTIONS).hash,
      dependencies: [],
      runtime: "deno",
      kind: "ok",
      seconds,
      isSynchronous: random.chance(0.5),
      nbytes: 8,
      failures: 0,
      closure: new Set([key]),
    };
    this.#private.set(key, endless);
    return endless;
  }

  #inputsOf(shape: number, graph: readonly Definition[], inputs: readonly Definition[]): Definition[] {
    const random = this.#random;
    const last = graph.at(-1);
    const outer = inputs.length > 0 && random.chance(0.4) ? [random.pick(inputs)] : [];
    if (last === undefined || shape === 0) return outer; // map
    if (shape === 1) return [last]; // chain
    if (shape === 2) return graph.length % 3 === 0 ? graph.slice(-3) : outer; // trees of three
    if (shape === 3) { // diamonds
      return graph.length % 4 === 3 ? graph.slice(-2) : graph.slice(-(graph.length % 4)).slice(0, 1);
    }
    if (shape === 4) return graph.slice(0, 1); // all share one
    const some: Definition[] = [...outer];
    for (const one of graph) if (random.chance(0.3)) some.push(one);
    return some;
  }

  #add(prefix: string, dependencies: readonly Definition[]): Definition {
    const kind = this.#kind();
    const random = this.#random;
    const key = `${prefix}-${this.#count++}` as Key;
    const closure = new Set<Key>([key]);
    for (const one of dependencies) for (const name of one.closure) closure.add(name);
    const definition: Definition = {
      key,
      hash: random.pick(FUNCTIONS).hash,
      dependencies: [...new Set(dependencies)],
      runtime: random.chance(this.#profile.pythonShare) ? "python" : "deno",
      kind,
      seconds: random.chance(0.6) ? 0.0002 + 0.001 * random.next() : 0.1 * random.next(),
      isSynchronous: false,
      nbytes: this.#nbytes(),
      failures: kind === "flaky" ? 1 + random.below(2) : 0,
      closure,
      ...this.#profile.parts > 0 && random.chance(this.#profile.parts) && { parts: 1 + random.below(5) },
    };
    this.#definitions.set(key, definition);
    return definition;
  }

  #nbytes(): number {
    const { largeShare } = this.#profile;
    if (largeShare > 0 && this.#random.chance(largeShare)) return LARGE_BYTES;
    return this.#random.chance(0.3) ? 1025 + this.#random.below(3000) : 8 + this.#random.below(64);
  }

  #kind(): Kind {
    if (!this.#random.chance(this.#profile.failureShare)) return "ok";
    return this.#random.chance(0.5) ? "fails" : "flaky";
  }
}
