/**
 * Messages that wait for the end of the turn. Messages of the same kind are merged.
 *
 * Messages that ask for keys, or must not be handled twice, are numbered. The scheduler says which of them it
 * has handled before it reports anything that came of them (`docs/wire.md`).
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import { KeyTable } from "../../internal/collections/key_table.ts";
import {
  type CancelKeys,
  type ClientDesiresKeys,
  type ClientReleasesKeys,
  type ClientStreamMessage,
  type GraphAnnotations,
  type TaskGroupRows,
  type TaskRow,
  type UpdateGraph,
  VARIANTS_MAX,
} from "../../protocol/messages/streams/client_scheduler.ts";
import type { UpdateData } from "../../protocol/messages/types/update_data.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { HashedBody } from "../../protocol/messages/types/run_spec.ts";
import type { CoordinationMessage } from "../../protocol/messages/requests/coordination.ts";
import type { FunctionBody } from "./stimulus.ts";
import { isSameData } from "./same_data.ts";

/** Seconds within which graphs share a generation, as in Dask. */
const FIFO_TIMEOUT = 0.1;

/** Maximum number of keys in the graphs that a release passes. Larger ones are worth their own messages. */
const PASSED_MAX = 1000;
/** Options that name more workers have a graph to themselves. If it is too large, no other task fails. */
const SHARED_NAMES_MAX = 100;

/** {@linkcode UpdateGraph} while rows are added to it. */
interface GrowingGraph extends UpdateGraph {
  readonly groups: (TaskGroupRows & { readonly tasks: TaskRow[] })[];
  readonly functions: HashedBody[];
  variants?: GraphAnnotations[];
}

/** {@linkcode ClientReleasesKeys} while keys are added to it. */
interface GrowingRelease extends ClientReleasesKeys {
  readonly keys: Key[];
}

/** A message that gets a number. */
type Numbered = ClientDesiresKeys | UpdateData | CancelKeys | CoordinationMessage;

/** Messages that are not sent yet. */
export class Outbox {
  /** Number of the last numbered message. */
  last = 0;
  /** Without numbers on the wire: {@linkcode Outbox.last} at each heartbeat that has no answer yet. */
  #beats: number[] = [];
  #answered = 0;
  /** Whether a heartbeat has to follow, so that a report is not taken for one about later messages. */
  #isBeatDue = false;
  /** Number of the last graph. */
  #lastGraph = -1;
  readonly #tellsNumbers: boolean;
  #messages: ClientStreamMessage[] = [];
  /** The last message, if it is a graph. */
  #graph: GrowingGraph | undefined = undefined;
  /** The last message that is no graph, if it releases keys and may get more. */
  #release: GrowingRelease | undefined = undefined;
  /** Keys of the tasks behind that message, and of their inputs. */
  #behind: KeyTable<Key, 1> | undefined = undefined;

  /** @param tellsNumbers Whether the scheduler understands numbers; Python's does not. */
  constructor(tellsNumbers: boolean) {
    this.#tellsNumbers = tellsNumbers;
  }

  /** Whether unrelated tasks may share a graph. Dask's scheduler refuses and orders a graph as a whole. */
  get mayMixCallers(): boolean {
    return this.#tellsNumbers;
  }

  /** Number of messages. */
  get size(): number {
    return this.#messages.length;
  }

  /**
   * Adds a task, and the body of its function unless the scheduler has it. The number of its message is
   * {@linkcode Outbox.last}.
   */
  // hot: per task
  addTask(fn: FunctionBody, row: TaskRow, annotations: GraphAnnotations, hasBody: boolean): void {
    const variant = this.#makeRoomFor(annotations);
    const graph = this.#graph;
    assert(graph && graph === this.#messages.at(-1), "Tasks are added to the last message only");
    if (!hasBody) graph.functions.push([fn.hash, fn.body]);
    const group = graph.groups.at(-1);
    if (group?.function === fn.hash && group.variant === variant) group.tasks.push(row);
    else if (variant === undefined) graph.groups.push({ function: fn.hash, tasks: [row] });
    else graph.groups.push({ function: fn.hash, tasks: [row], variant });
    if (this.#release !== undefined) this.#noteBehind(row);
  }

  #noteBehind({ 0: key, 2: references }: TaskRow): void { // hot: per task
    const behind = this.#behind ??= new KeyTable();
    if (behind.size + references.length >= PASSED_MAX) return this.#endRelease();
    behind.set(key, 1);
    for (const { 0: input } of references) behind.set(input, 1);
  }

  #endRelease(): void {
    this.#release = undefined;
    this.#behind = undefined;
  }

  /** Has the next task begin a message of its own. */
  endGraph(): void {
    this.#graph = undefined;
  }

  /**
   * Adds the release of a key.
   *
   * @param isFinished Whether its task has a result. Then the release may pass tasks that don't name the key,
   * so that a loop which submits and releases in turn makes two messages.
   */
  releaseKey(key: Key, isFinished = false): void { // hot: per task
    const mayPass = this.#behind === undefined ||
      (isFinished && this.mayMixCallers && !this.#behind.has(key));
    if (this.#release === undefined || !mayPass) {
      const release: GrowingRelease = { op: "client-releases-keys", keys: [] };
      this.push(release);
      this.#release = release;
    }
    this.#release.keys.push(key);
  }

  /** Asks for keys that may be on the cluster. */
  desire(keys: readonly Key[]): void {
    this.pushNumbered({ op: "client-desires-keys", keys });
    if (this.#tellsNumbers) return;
    // Dask's scheduler says that it does not know a key only if it is asked for a report.
    for (const key of keys) this.push({ op: "report-key", key });
    this.#isBeatDue = true;
  }

  /** Adds a heartbeat. */
  beat(): void {
    this.#isBeatDue = false;
    if (!this.#tellsNumbers) this.#beats.push(this.last);
    this.push({ op: "heartbeat-client" });
  }

  /** Adds a heartbeat, so that {@linkcode Outbox.last} is answered when all messages are handled. */
  askForAnswer(): void {
    // A graph may be cut, and its number is heard with the first part. So another one follows.
    if (this.#tellsNumbers && this.last === this.#lastGraph) this.desire([]);
    this.beat();
  }

  /** Notes the answer to the oldest heartbeat. */
  beatAnswered(): void {
    this.#answered = this.#beats.shift() ?? this.#answered;
  }

  /** Number of the last message before an answered heartbeat; undefined if the scheduler tells numbers. */
  get answered(): number | undefined {
    return this.#tellsNumbers ? undefined : this.#answered;
  }

  /** Without numbers on the wire: a report that comes now was made before later messages were handled. */
  get handledAtMost(): number {
    return this.#beats[0] ?? Infinity;
  }

  /**
   * Adds a cancellation. Without numbers on the wire, the answer to a heartbeat confirms it.
   *
   * @param wanted Those of its keys that this client wanted until now.
   */
  cancel(message: CancelKeys, wanted: readonly Key[]): void {
    if (this.#tellsNumbers) return this.pushNumbered(message);
    // Dask's scheduler ends the link for a key that nobody wants, and does not release one that others want.
    this.pushNumbered(message.force ? message : { ...message, keys: wanted });
    for (const key of wanted) this.releaseKey(key);
    this.beat();
  }

  /** Drops all messages, and expects no answer to those that were sent. */
  clear(): void {
    this.take();
    this.#beats = [];
    this.#answered = this.last;
  }

  /** Adds a message with the next number. */
  pushNumbered(message: Numbered): void {
    assert(!("number" in message), "A message gets a second number");
    const number = ++this.last;
    this.push(this.#tellsNumbers ? { ...message, number } : message);
  }

  /** Adds a message that is not merged with others. */
  push(message: ClientStreamMessage): void {
    this.#graph = undefined;
    this.#endRelease();
    this.#messages.push(message);
  }

  /** Removes and returns all messages, in order. */
  take(): ClientStreamMessage[] {
    if (this.#isBeatDue) this.beat();
    const messages = this.#messages;
    assert(
      this.#graph === undefined || this.#graph === messages.at(-1),
      "Only the last graph may still grow",
    );
    this.#messages = [];
    this.#graph = undefined;
    this.#endRelease();
    return messages;
  }

  /** Makes the last message a graph with these options. Returns their variant, if they are one. */
  #makeRoomFor(annotations: GraphAnnotations): number | undefined { // hot: per task
    const graph = this.#graph;
    if (graph === undefined) return this.#beginGraph(annotations);
    if (graph.annotations === annotations) return undefined;
    const { variants = [] } = graph;
    let index = variants.indexOf(annotations); // usually it is the same object, and comparing can take long
    if (index < 0) index = variants.findIndex((variant) => isSameData(variant, annotations));
    if (index >= 0) return index;
    if (isSameData(graph.annotations, annotations)) return undefined;
    const fits = this.mayMixCallers && variants.length < VARIANTS_MAX &&
      mayShare(graph.annotations, annotations);
    return fits ? (graph.variants = variants).push(annotations) - 1 : this.#beginGraph(annotations);
  }

  #beginGraph(annotations: GraphAnnotations): undefined {
    const graph: GrowingGraph = {
      op: "update-graph",
      groups: [],
      functions: [],
      annotations,
      fifo_timeout: FIFO_TIMEOUT,
      number: this.#lastGraph = ++this.last,
    };
    this.#messages.push(graph);
    this.#graph = graph;
  }
}

/** Whether tasks with these different options can be in one graph. */
function mayShare(a: GraphAnnotations, b: GraphAnnotations): boolean {
  return a.priority === b.priority && [a, b].every(({ workers = [] }) => workers.length <= SHARED_NAMES_MAX);
}
