/** Submits tasks: functions and arguments in, Futures out. */

import { FUNCTION } from "../../internal/options/validators.ts";
import { checkArgument, checkOptions } from "../../runtime/options/options.ts";
import { DistributedError, messageOf, wrongArgument } from "../../internal/errors.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { GraphAnnotations, TaskRow } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { CachedCall } from "../../protocol/messages/functions/cached_tasks.ts";
import type { Reference, TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import { NO_PYTHON_IN_SANDBOX } from "../../protocol/messages/types/sandbox.ts";
import { SerializationError } from "../../protocol/msgpack/serialized.ts";
import { type CachedTask, cachedTask } from "../cache/cached_tasks.ts";
import { contentKeyOf, pureNotStated, warnNotCached } from "./content_keys.ts";
import { absoluteFolder } from "../cache/location.ts";
import { extractFutures, type Refusal } from "./arguments.ts";
import {
  argumentsFor,
  checkBesideClasses,
  functionBody,
  type NamedFunctionBody,
} from "../functions/function_source.ts";
import { placeholderFor } from "../functions/bodies/known_bodies.ts";
import { classCount } from "../functions/registered_classes.ts";
import type { PythonFunctionBody } from "../functions/python_function.ts";
import { type Future, keyOfFuture, ownerOf, stateOf, whyUnusable } from "../futures/future.ts";
import { ALONE, newSiblings } from "../futures/unawaited_tasks.ts";
import { Cancellation, inheritedSignal, noteInputs } from "./cancellation.ts";
import { argumentsToSend } from "../connection/inproc_payload_copies.ts";
import type { SharedTasks } from "./shared_tasks.ts";
import type { LargeArguments } from "./large_arguments.ts";
import { MapStream, type UnreadMap } from "../streams/map_stream.ts";
import { pack, type PackedArguments, repack, sizeOf } from "./packed_arguments.ts";
import { pickleCall, pickleOf, pythonTask, resultAt } from "../python/python_task.ts";
import {
  BoundedResultStream,
  MAP_STREAM_OPTIONS,
  type MapStreamOptions,
  type ResultStream,
} from "../streams/result_stream.ts";
import type { SubmitSpans } from "./tracing.ts";
import type { KeyState, Siblings } from "../state/key_state.ts";
import type { FunctionBody } from "../state/stimulus.ts";
import { annotationsOf, checkTaskOptions, type TaskOptions, withSignal } from "../options/task_options.ts";
import { KEY_PREFIX, keyOf, scopedToken, taskToken } from "./tokenize.ts";
import { UploadBackpressure } from "../streams/upload_backpressure.ts";
import { checkIterables, zip } from "../streams/zip.ts";
import type { Lifecycle } from "../connection/lifecycle.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";
import type { TaskRegistry } from "../futures/task_registry.ts";
import type { UnsharedFolders } from "../cache/unshared_folders.ts";
import { type MessageLimits, MessageTooLarge } from "../../protocol/framing/message_limits.ts";

const NO_ARGUMENTS = new Uint8Array(0);
/** Shared by all tasks without options, so that the outbox can compare annotations by identity. */
const NO_ANNOTATIONS: GraphAnnotations = {};
const NO_STATES: readonly KeyState[] = [];

/** A function that is sent to workers. */
type TaskFunction = (...args: never[]) => unknown;

/** A serialized task, ready to be sent. */
interface PreparedTask {
  readonly row: TaskRow;
  /** Size of the arguments in bytes. */
  readonly nbytes: number;
  /** This client's states of the task's inputs. */
  readonly inputs: readonly KeyState[];
  readonly contentKey: Key | undefined;
  readonly definition: string | undefined;
  /** The function that is sent in place of the task's own, if the task uses a cache or needs more classes. */
  readonly wrapper?: FunctionBody;
}

/** The arguments of a task, with placeholders for its inputs. */
export interface LinkedArguments {
  readonly args: PackedArguments;
  /** The key and path of each input in `args`. */
  readonly references: readonly Reference[];
  /** This client's states of the inputs. Futures of other clients are not included. */
  readonly inputs: readonly KeyState[];
}

/** What a submitter needs from its client. */
export interface SubmitHost {
  /** Clock, and the source of random keys. */
  readonly platform: Pick<Platform, "clock" | "ids">;
  readonly lifecycle: Pick<Lifecycle, "checkOpen" | "checkAcceptsTasks" | "own" | "defer">;
  readonly scheduler: Pick<SchedulerClient, "address" | "limits" | "isPython" | "acknowledged">;
  readonly unreadMaps: Set<UnreadMap>;
  readonly tasks: Pick<TaskRegistry, "get" | "submit" | "desire" | "future" | "release" | "watch" | "abort">;
  /** Whether payloads must be copied, because the cluster runs in this process. */
  readonly sharesMemory: boolean;
  readonly largeArguments: LargeArguments;
  readonly sharedTasks: SharedTasks;
  /** Undefined if tracing is off. */
  readonly spans?: Pick<SubmitSpans, "mark"> | undefined;
  readonly cacheFolders: Pick<UnsharedFolders, "add">;
}

/** Submits tasks with one set of options. */
export class TaskSubmitter {
  #host: SubmitHost;
  #key: string | undefined;
  /** Undefined if the options do not state it. */
  readonly pure: boolean | undefined;
  /** Absolute path or URL of the cache, if results are stored. */
  #cache: string | undefined;
  /** The annotations that a call loses if it shares an earlier task; undefined if there are none. */
  #options: GraphAnnotations | undefined;
  #annotations: GraphAnnotations;
  /** The annotations of a task whose whole key the user chose. */
  #namedAnnotations: GraphAnnotations | undefined;
  /** The permissions as JSON, which are part of a pure task's token; empty for the worker's. */
  #permissionsText: string;
  #cancellation: Cancellation | undefined;
  #refusal: Refusal;

  /**
   * @param isActor Whether the tasks create actors.
   * @throws {TypeError} If an option is unknown or has an invalid value.
   */
  constructor(host: SubmitHost, options: TaskOptions, isActor = false) {
    checkTaskOptions(options);
    this.#host = host;
    this.#refusal = refusalBy(host);
    this.#key = options.key;
    this.pure = options.pure;
    this.#cache = options.cache ? absoluteFolder(options.cache) : undefined;
    if (this.#cache !== undefined) host.cacheFolders.add(this.#cache);
    const annotations: GraphAnnotations = { ...annotationsOf(options), ...isActor && { actor: true } };
    const names = Object.keys(annotations);
    this.#options = names.some((name) => name !== "pure") ? annotations : undefined;
    this.#annotations = names.length > 0 ? annotations : NO_ANNOTATIONS;
    this.#permissionsText = JSON.stringify(this.#annotations.permissions) ?? "";
    this.#cancellation = options.signal && new Cancellation(host.tasks, options.signal);
  }

  /** Submits `fn(...args)`; see `Client.submit`. */
  submit(fn: TaskFunction, args: readonly unknown[]): Future<unknown> {
    checkArgument("Client.submit", "fn", fn, FUNCTION);
    let body = this.#bodyOf(fn, true);
    // A pure task has the same key as in a map, unless each call would then send large values.
    if (this.pure && body.variables !== undefined && body.largest === undefined) body = this.#bodyOf(fn);
    const classes = classCount();
    const linked = this.#linked(body, args);
    if (classCount() > classes) return this.submit(fn, args); // the body lacks the classes of the arguments
    return this.#send(body, this.#prepare(body, linked, false), ALONE);
  }

  /**
   * Submits a task of a graph. The caller must wrap the state in a Future, or release it.
   *
   * @param token The key suffix if the task is impure. With a token, the `key` option is a prefix, as for
   * `map`; without one, it is the whole key.
   * @param cached How the task uses the graph's cache, if it does.
   */
  // hot: per task
  submitPart(
    fn: TaskFunction,
    args: LinkedArguments,
    token: string | undefined,
    cached?: CachedTask,
  ): KeyState {
    this.#checkOpen();
    const body = this.#bodyOf(fn);
    const isMapped = token !== undefined;
    const task = cached === undefined
      ? this.#prepare(body, args, isMapped, token)
      : this.#prepareCached(body, args, isMapped, cached);
    return this.#register(body, task);
  }

  /**
   * Creates another reference to the key of `state`. The caller must wrap it in a Future, or release it.
   *
   * @param inputs States whose signals may also cancel the new reference.
   */
  desireAgain(state: KeyState, inputs: readonly KeyState[] = NO_STATES): KeyState {
    const inherited = inheritedSignal(inputs);
    const again = this.#host.tasks.desire(state.key, this.#cancellation?.signal ?? inherited);
    again.contentKey = state.contentKey;
    again.isPureUnstated = state.isPureUnstated;
    this.#obeySignals(again, inputs, inherited);
    return again;
  }

  /** Submits the call of a function to Python workers; see `Client.python`. */
  submitPython(fn: PythonFunctionBody, given: readonly unknown[]): Future<unknown> {
    this.#checkOpen();
    if (this.#annotations.timeout !== undefined) {
      throw wrongArgument(
        'The option "timeout" is not supported for a Python function: Python can\'t stop a running thread. Let ' +
          "the function check the time itself",
      );
    }
    if (this.#annotations.permissions?.inherited) throw wrongArgument(NO_PYTHON_IN_SANDBOX);
    if (this.#annotations.permissions !== undefined) {
      throw wrongArgument(
        'The option "permissions" is not supported for a Python function: it always has all permissions of its worker',
      );
    }
    if (this.#cache !== undefined) {
      throw wrongArgument(
        'The option "cache" is not supported for a Python function: call it through with({ cache: false })',
      );
    }
    let count = 0;
    const { args, references, futures } = extractFutures(given, this.#refusal, () => resultAt(count++));
    const call = pickleCall(fn, args);
    this.#host.largeArguments.note(fn, call.byteLength);
    const named = this.#chosenKey(false);
    const token = this.pure || named !== undefined
      ? taskToken(fn.hash, call, references)
      : this.#host.platform.ids.token();
    const key = named ?? keyOf(fn.name, token);
    const spec = pythonTask(key, call, futures.map(keyOfFuture));
    checkTaskSize(key, pickleOf(spec).byteLength, NO_ARGUMENTS, references, this.#host.scheduler.limits);
    const inputs = ownStates(this.#host, futures);
    const row: TaskRow = [key, spec, references];
    const definition = named === undefined ? undefined : token;
    return this.#send(fn, { row, nbytes: call.byteLength, inputs, contentKey: undefined, definition }, ALONE);
  }

  /** Submits a task for each row of arguments; see `Client.map`. */
  map(fn: TaskFunction, iterables: readonly unknown[]): Future<unknown>[] | MapStream<unknown> {
    checkArgument("Client.map", "fn", fn, FUNCTION);
    if (this.#key !== undefined) checkArgument("Client.map", "key", this.#key, KEY_PREFIX);
    const body = this.#bodyOf(fn);
    const siblings = newSiblings();
    if (checkIterables("Client.map", iterables)) {
      const sources = iterables as readonly (Iterable<unknown> | AsyncIterable<unknown>)[];
      const backpressure = new UploadBackpressure(this.#host.scheduler);
      const prepare = this.#elementsOf(placeholderFor(body), body, backpressure);
      const submit = (args: readonly unknown[]) => this.#send(body, prepare(args), siblings);
      return new MapStream(this.#host, sources, submit, backpressure, this.#cancellation?.signal);
    }
    // Serialize all rows before sending the first, so that no task runs if one of them fails.
    return zip(iterables as readonly Iterable<unknown>[], this.#elementsOf(fn, body))
      .map((row) => this.#send(body, row, siblings));
  }

  /** Submits a task for each element of a source, as results are read; see `Client.mapStream`. */
  mapStream(fn: TaskFunction, source: unknown, options: MapStreamOptions): ResultStream<unknown> {
    checkArgument("Client.mapStream", "fn", fn, FUNCTION);
    if (this.#key !== undefined) checkArgument("Client.mapStream", "key", this.#key, KEY_PREFIX);
    checkOptions("Client.mapStream", options, MAP_STREAM_OPTIONS);
    checkIterables("Client.mapStream", [source]);
    const body = this.#bodyOf(fn);
    const backpressure = new UploadBackpressure(this.#host.scheduler);
    const prepare = this.#elementsOf(placeholderFor(body), body, backpressure);
    // The stream owns its tasks, and cancels them when the loop is left.
    const submit = (element: unknown) => this.#send(body, prepare([element]), undefined);
    const all = withSignal({ ...options }, this.#cancellation?.signal);
    return new BoundedResultStream(
      this.#host,
      source as Iterable<unknown> | AsyncIterable<unknown>,
      submit,
      backpressure,
      all,
    );
  }

  #checkOpen(): void { // hot: per task
    this.#host.lifecycle.checkAcceptsTasks();
    this.#cancellation?.signal.throwIfAborted();
  }

  /** Serializes the function of tasks, and refuses it if their options have `cache` without `pure`. */
  #bodyOf(fn: TaskFunction, isForOneTask = false): NamedFunctionBody { // hot: per task
    const body = functionBody(fn, this.#host.lifecycle.defer, isForOneTask);
    if (this.#cache !== undefined && this.pure === undefined) throw pureNotStated(`"${body.name}"`);
    return body;
  }

  /**
   * Returns a function that prepares the task for each successive element. Its errors include the element's
   * index.
   *
   * @param fn Is serialized again if an element has a new class. A stream must not read its variables then.
   */
  #elementsOf(
    fn: TaskFunction,
    body: NamedFunctionBody,
    backpressure?: UploadBackpressure,
  ): (args: readonly unknown[]) => PreparedTask {
    let [index, current, classes] = [0, body, classCount()];
    return (args) => { // hot: per task
      try {
        let linked = this.#linked(current, args);
        if (classCount() > classes) { // the body lacks the classes of this element
          current = this.#bodyOf(fn);
          [linked, classes] = [this.#linked(current, args), classCount()];
        }
        const prepared = this.#prepare(current, linked, true, undefined, index);
        backpressure?.note(prepared.nbytes);
        index++;
        return current === body ? prepared : { wrapper: current, ...prepared };
      } catch (error) {
        const message = `Element ${index} (from 0): ${messageOf(error)}`;
        if (error instanceof SerializationError) {
          throw new SerializationError(message, error.path, { cause: error.cause });
        }
        if (error instanceof TypeError && error instanceof DistributedError) throw wrongArgument(message);
        throw error;
      }
    };
  }

  #linked(fn: NamedFunctionBody, given: readonly unknown[]): LinkedArguments { // hot: per task
    this.#checkOpen(); // first, because "client is closed" is a better error than "Future is unusable"
    const { args, references, futures } = extractFutures(argumentsFor(fn, given), this.#refusal);
    const classes = classCount();
    const packed = pack(args);
    if (classCount() === classes) checkBesideClasses(fn, given); // otherwise the caller starts again
    return { args: packed, references, inputs: ownStates(this.#host, futures) };
  }

  // hot: per task
  #prepare(
    fn: NamedFunctionBody,
    linked: LinkedArguments,
    isMapped: boolean,
    impureToken?: string,
    index?: number,
  ): PreparedTask {
    const { args, references, inputs } = linked;
    const { payload } = args;
    const nbytes = sizeOf(args);
    this.#host.largeArguments.note(fn, nbytes);
    const named = this.#chosenKey(isMapped);
    const name = named === undefined ? this.#key ?? fn.name : fn.name;
    const permissions = this.#permissionsText;
    const key = named ?? keyOf(
      name,
      this.pure
        ? taskToken(fn.hash, payload, references, permissions)
        : impureToken ?? this.#host.platform.ids.token(),
    );
    let contentKey: Key | undefined;
    if (this.pure && !args.hasActor && (named === undefined || this.#cache !== undefined)) {
      const call = { fn, name, args: payload, references, inputs, permissions };
      contentKey = contentKeyOf(call, named === undefined ? key : undefined);
    }
    if (this.#cache !== undefined && this.pure) {
      const unstated = inputs.find(isPureUnstated);
      if (unstated !== undefined) throw pureNotStated(`"${fn.name}"`, unstated.key);
      if (contentKey === undefined) warnNotCached(fn);
      else return this.#prepareCached(fn, linked, isMapped, cachedTask(this.#cache, fn, contentKey), index);
    }
    checkTaskSize(key, fn.body.byteLength, payload, references, this.#host.scheduler.limits);
    const row = rowOf(
      key,
      argumentsToSend(payload, this.#host.sharesMemory, args.mayAlias),
      references,
      index,
    );
    const definition = named === undefined ? undefined : taskToken(fn.hash, payload, references);
    return { row, nbytes, inputs, contentKey, definition };
  }

  /** Returns the whole key of a task, if the user chose it. */
  #chosenKey(isMapped: boolean): Key | undefined { // hot: per task
    return this.#key === undefined || isMapped ? undefined : keyOf(this.#key);
  }

  /** Prepares a task that uses a cache. Its wrapper takes one more argument. */
  #prepareCached(
    fn: NamedFunctionBody,
    { args, references, inputs }: LinkedArguments,
    isMapped: boolean,
    cached: CachedTask,
    index?: number,
  ): PreparedTask {
    const { wrapper, contentKey, scope } = cached;
    const places = cached.isInGraph ? references.map(([, ...path]) => path) : [];
    const packed = repack(args, (own) => [...own, [cached.fn, cached.row, places] satisfies CachedCall]);
    const named = this.#chosenKey(isMapped);
    // A shared task keeps its options and its inputs, also those of a program that was just interrupted. So
    // only calls that agree in both share a task; the others still share the entry.
    const identity = JSON.stringify([scope, fn.hash, this.#annotations, references.map(([key]) => key)]);
    const key = named ?? keyOf(this.#key ?? fn.name, scopedToken(contentKey, identity));
    checkTaskSize(key, wrapper.body.byteLength, packed.payload, references, this.#host.scheduler.limits);
    return {
      row: rowOf(
        key,
        argumentsToSend(packed.payload, this.#host.sharesMemory, packed.mayAlias),
        references,
        index,
      ),
      nbytes: sizeOf(packed),
      inputs,
      // Dependents can't rely on a chosen key, because its task may be that of a caller that is not pure.
      contentKey: named === undefined ? contentKey : undefined,
      definition: named === undefined ? undefined : taskToken(fn.hash, args.payload, references),
      wrapper,
    };
  }

  // hot: per task
  #send(fn: NamedFunctionBody, task: PreparedTask, siblings: Siblings | undefined): Future<unknown> {
    return this.#host.tasks.future(this.#register(fn, task), siblings);
  }

  #register(fn: NamedFunctionBody, task: PreparedTask): KeyState { // hot: per task
    const { row, inputs, wrapper = fn } = task;
    // A call that may not rerun must not share a task that may.
    const definition = task.definition && `${task.definition}${this.#annotations.rerun ?? ""}`;
    const { sharedTasks } = this.#host;
    const mayShare = this.pure || definition !== undefined;
    const before = mayShare ? this.#host.tasks.get(row[0]) : undefined;
    let own = this.#annotations;
    if (definition !== undefined) {
      sharedTasks.claimKey(row[0], definition, before, this.#host.scheduler.isPython);
      own = this.#namedAnnotations ??= { ...own, named: true };
    }
    const annotations = this.#host.spans?.mark(fn.name, own) ?? own;
    const inherited = inheritedSignal(inputs);
    const state = this.#host.tasks.submit(
      wrapper,
      row,
      annotations,
      inputs,
      this.#cancellation?.signal ?? inherited,
    );
    if (row.length === 4 && state.mapIndex < 0) state.mapIndex = row[3] as number;
    state.contentKey = task.contentKey;
    state.isPureUnstated = this.pure === undefined || (this.pure && inputs.some(isPureUnstated));
    state.definition = definition;
    if (mayShare) sharedTasks.checkOptions(state, before, fn, this.#options);
    this.#obeySignals(state, inputs, inherited);
    return state;
  }

  /** Ties a task to this submitter's signal, and to the signals of its inputs. */
  // hot: per task
  #obeySignals(state: KeyState, inputs: readonly KeyState[], inherited: AbortSignal | undefined): void {
    if (inherited !== undefined) noteInputs(state, inputs, inherited);
    this.#cancellation?.add(state);
  }
}

// hot: per task
function rowOf(
  key: Key,
  args: TaskArguments,
  references: readonly Reference[],
  index: number | undefined,
): TaskRow {
  return index === undefined ? [key, args, references] : [key, args, references, index];
}

function isPureUnstated(state: KeyState): boolean {
  return state.isPureUnstated;
}

/** Returns the states of the Futures that belong to `host`. */
export function ownStates(host: SubmitHost, futures: readonly Future<unknown>[]): readonly KeyState[] {
  if (futures.length === 0) return NO_STATES; // hot: per task
  return futures.filter((future) => ownerOf(future) === host.tasks as object).map(stateOf);
}

/**
 * Returns a function that says why a Future can't be an argument of a task of `host`, or undefined if it can.
 */
export function refusalBy(host: { readonly scheduler: { readonly address: Address } }): Refusal {
  return (future) => whyUnusable(future, host.scheduler.address);
}

/**
 * Checks that a task fits into one message, because only graphs can be split. A task that exceeds the limit
 * only together with its key and options passes this check, and is cancelled when it is sent.
 *
 * @param bytes Size of the function's body.
 * @throws {MessageTooLarge} With the size, the limit, and what to do instead.
 */
function checkTaskSize(
  key: Key,
  bytes: number,
  args: TaskArguments,
  references: readonly Reference[],
  limits: MessageLimits,
): void { // hot: per task
  const isPlain = args instanceof Uint8Array;
  const size = Math.max(isPlain ? args.byteLength : args.nbytes, bytes);
  if (size > limits.bytes) throw tooLarge(key, "bytes", size, limits.bytes);
  if (!isPlain && args.frames.length + 2 > limits.frames) {
    throw tooLarge(key, "frames", args.frames.length + 2, limits.frames);
  }
  if (references.length === 0) return;
  let values = 0;
  for (let i = 0; i < references.length; i++) values += 1 + (references[i] as Reference).length;
  if (values > limits.values / 2) throw tooLarge(key, "values", 2 * values, limits.values);
}

function tooLarge(key: Key, what: keyof MessageLimits, has: number, most: number): MessageTooLarge {
  return new MessageTooLarge(
    `Cannot submit "${key}": it has ${has} ${what}, and the scheduler accepts at most ${most} in one message. Scatter ` +
      `large arguments and pass their Futures, let the task read a file, or pass smaller pieces`,
  );
}
