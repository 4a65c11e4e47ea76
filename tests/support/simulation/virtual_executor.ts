/**
 * An executor whose tasks take virtual time. It keeps the contract of `worker/executor/executor.ts`, and
 * checks that its worker does: a body before the first task that names it, and a key at most once.
 */

import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { encodeError } from "../../../protocol/values/errors/remote_error.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";
import type {
  ExecutionOutcome,
  ExecutionRequest,
  Executor,
  StopReason,
  Threads,
} from "../../../worker/executor/executor.ts";
import { placeCarried } from "../../../worker/executor/substitute_dependencies.ts";
import type { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import {
  type Catalogue,
  type Definition,
  errorTextOf,
  unpackResult,
  unpackValue,
  versionIn,
} from "./workload.ts";
import { check, type World } from "../../../testing/world/world.ts";
import type { JournalPromises } from "./journal_checks.ts";

/** What a {@linkcode VirtualExecutor} is made with. */
export interface VirtualExecutorOptions {
  /** Whose it is. */
  readonly role: SimulatedProcess;
  /** Tasks at once. */
  readonly nthreads: number;
  /** How many times slower than others. */
  readonly slowness: number;
  /** Takes outcomes, several at a time. */
  readonly onOutcomes: (batch: readonly ExecutionOutcome[]) => void;
  /** Told when threads were lost, or won back. */
  readonly onThreads: ((threads: Threads) => void) | undefined;
  /** Told of each task that starts or ends. */
  readonly journal: Pick<JournalPromises, "checkStart" | "noteEnd"> | undefined;
}

interface Ended {
  readonly request: ExecutionRequest;
  /** When it ran; nothing if it was taken back. */
  readonly ran: { readonly start: number; readonly stop: number } | undefined;
}

/** The threads of one worker. */
export class VirtualExecutor implements Executor {
  readonly nthreads: number;
  readonly #world: World;
  readonly #catalogue: Catalogue;
  readonly #options: VirtualExecutorOptions;
  readonly #functions: Set<FunctionHash> = new Set();
  #queue: ExecutionRequest[] = [];
  readonly #running: Map<Key, ExecutionRequest> = new Map();
  /** When they began. */
  readonly #begins: Map<Key, number> = new Map();
  /** Running tasks that were told to end: what they return does not count. */
  readonly #interrupted: Set<ExecutionRequest> = new Set();
  /** Runs of abandoned tasks that can't be ended, and when those were cancelled. */
  readonly #lost: Map<ExecutionRequest, number> = new Map();
  #ended: Ended[] = [];
  #isClosed = false;

  /** Idle threads. */
  constructor(world: World, catalogue: Catalogue, options: VirtualExecutorOptions) {
    this.nthreads = options.nthreads;
    this.#world = world;
    this.#catalogue = catalogue;
    this.#options = options;
  }

  /** Bodies that are here. */
  get functions(): ReadonlySet<FunctionHash> {
    return this.#functions;
  }

  /** Tasks that were handed over and have not ended. */
  get count(): number {
    return this.#queue.length + this.#running.size + this.#ended.length;
  }

  /** Threads that run tasks: those that were lost do not. */
  get threads(): number {
    return Math.max(this.nthreads - this.#lost.size, 1);
  }

  /** Whether its worker closed it. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  functionBody(): undefined {
    return undefined; // nothing really runs
  }

  addFunction(hash: FunctionHash, _body: Uint8Array): void {
    this.#functions.add(hash);
  }

  removeFunctions(hashes: readonly FunctionHash[]): void {
    for (const hash of hashes) {
      check(this.#functions.delete(hash), () => `${this.#name} is to drop ${hash}, which is not here`);
    }
  }

  collectGarbage(): void {} // nothing really runs

  execute(batch: readonly ExecutionRequest[]): void {
    for (const request of batch) {
      const { key, functionHash } = request;
      const isHere = this.#running.has(key) || this.#queue.some((one) => one.key === key) ||
        this.#ended.some((one) => one.request.key === key);
      check(!isHere, () => `${this.#name} runs "${key}" twice at a time`);
      check(
        this.#options.role.emulation !== undefined || this.#functions.has(functionHash),
        () => `${this.#name} is to run "${key}" and was not given function ${functionHash}`,
      );
      this.#queue.push(request);
    }
    this.#later(this.#world.delay(0.0001), () => this.#begin());
  }

  withdraw(keys: readonly Key[]): void {
    for (const key of keys) {
      const index = this.#queue.findIndex((request) => request.key === key);
      const [request] = index < 0 ? [] : this.#queue.splice(index, 1);
      if (request !== undefined) this.#give({ request, ran: undefined });
    }
  }

  runningFor(key: Key): number | undefined {
    const begin = this.#running.has(key) ? this.#begins.get(key) : undefined;
    return begin === undefined ? undefined : this.#time() - begin;
  }

  interrupt(key: Key, reason: StopReason): void {
    check(reason === "cancelled", () => `${this.#name} has no tasks with a time-out`);
    const request = this.#running.get(key);
    if (request === undefined) this.withdraw([key]);
    else this.#interrupted.add(request);
  }

  abandon(key: Key, seconds: number): void {
    const request = this.#running.get(key);
    if (request === undefined) return;
    const isSynchronous = this.#catalogue.get(key)?.isSynchronous === true;
    const since = this.#time() - seconds;
    this.#later(isSynchronous ? 0.5 : this.#world.delay(0.001), () => {
      if (this.#running.get(key) !== request) return; // it has ended
      this.#running.delete(key);
      if (isSynchronous) this.#lost.set(request, since);
      this.#give({ request, ran: undefined });
      this.#tellThreads();
    });
  }

  #time(): number {
    return this.#options.role.platform.clock.time();
  }

  #tellThreads(): void {
    const lost = new Map(Array.from(this.#lost, ([{ key }, since]) => [key, this.#time() - since]));
    // A worker that loses more cores than it has threads ends; that it ends is simulated for other reasons.
    const lostCount = Math.min(lost.size, this.nthreads);
    this.#options.onThreads?.({ nthreads: this.threads, lost, lostCount });
    this.#begin();
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#queue = [];
    this.#running.clear();
    this.#ended = [];
    return Promise.resolve();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  get #name(): string {
    return this.#options.role.name;
  }

  #later(seconds: number, run: () => void): void {
    this.#world.schedule(seconds, () => {
      if (!this.#isClosed && !this.#options.role.isDead) run();
    });
  }

  #begin(): void {
    while (this.#running.size < this.threads) {
      const request = this.#queue.shift();
      if (request === undefined) return;
      this.#running.set(request.key, request);
      const definition = this.#catalogue.get(request.key);
      const seconds = (definition?.seconds ?? 0) * this.#options.slowness * (0.5 + this.#world.random.next());
      this.#options.journal?.checkStart(request.key, seconds);
      const start = this.#time();
      this.#begins.set(request.key, start);
      if (seconds < Infinity) this.#later(seconds, () => this.#end(request, start));
    }
  }

  #end(request: ExecutionRequest, start: number): void {
    if (this.#lost.delete(request)) return this.#tellThreads();
    if (this.#running.get(request.key) !== request) return; // it was abandoned
    this.#running.delete(request.key);
    const isStopped = this.#interrupted.delete(request);
    const ran = isStopped ? undefined : { start, stop: this.#time() };
    this.#give({ request, ran });
    this.#begin();
  }

  #give(ended: Ended): void {
    this.#ended.push(ended);
    if (this.#ended.length === 1) this.#later(this.#world.delay(0.0005), () => this.#flush());
  }

  #flush(): void {
    const batch = this.#ended.map((ended) => this.#outcomeOf(ended));
    this.#ended = [];
    if (batch.length > 0) this.#options.onOutcomes(batch);
  }

  #outcomeOf({ request, ran }: Ended): ExecutionOutcome {
    const { key, runId } = request;
    if (ran === undefined) return { kind: "withdrawn", key, runId };
    const definition = this.#catalogue.get(key);
    check(definition !== undefined, () => `${this.#name} runs "${key}", which nobody submitted`);
    this.#options.journal?.noteEnd(key);
    const common = { key, runId, ...ran, thread: 1 };
    if (!this.#catalogue.failsNow(definition)) {
      const inputs = [...inputsOf(definition, request), ...versionIn(request.args)];
      const result = this.#catalogue.resultOf(definition, inputs);
      return { kind: "success", ...common, result, typename: "Array" };
    }
    const error = errorOf(key);
    return { kind: "failure", ...common, error, exceptionText: errorTextOf(key), tracebackText: "" };
  }
}

/** Each input is the argument of its position. */
function inputsOf(
  { dependencies }: Definition,
  { dependencies: given, carried }: ExecutionRequest,
): number[] {
  const args = dependencies.map((): unknown => null);
  if (carried !== undefined) placeCarried(args, carried);
  return dependencies.map((one, i) =>
    args[i] === null ? unpackResult(given.find(([name]) => name === one.key)?.[1]) : unpackValue(args[i])
  );
}

function errorOf(key: Key): Serialized {
  const error = new Error(errorTextOf(key));
  error.stack = "";
  return encodeError(error);
}
