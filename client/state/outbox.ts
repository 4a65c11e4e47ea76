/**
 * Buffers messages to the scheduler until the end of the event-loop turn, and merges messages of the same
 * kind.
 *
 * Messages that request keys, or must not be handled twice, get a sequence number. The scheduler acknowledges
 * a number before it sends any report that results from that message (`docs/internals/wire.md`).
 */

import { assert } from "../../internal/assert.ts";
import { StringSet } from "../../internal/collections/string_map.ts";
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
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import { PART_SIZE } from "../../protocol/messages/types/message_splitting.ts";
import type { UpdateData } from "../../protocol/messages/types/update_data.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { type HashedBody, labelIn } from "../../protocol/messages/types/run_spec.ts";
import type { CoordinationMessage } from "../../protocol/messages/requests/coordination.ts";
import type { FunctionBody } from "./stimulus.ts";
import { isSameData } from "./deep_equal.ts";

/**
 * Seconds within which the scheduler treats submitted graphs as equally old when it orders tasks, as in Dask.
 */
const FIFO_TIMEOUT = 0.1;

/**
 * A release of keys can be merged into an earlier release message, overtaking the graphs queued in between.
 * This is the maximum number of keys in those graphs. Beyond it, the release gets a new message, which costs
 * little compared with such graphs.
 */
const PASSED_MAX = 1000;
/**
 * Maximum length of a task's `workers` list for the task to share a graph message with tasks that have other
 * options. A longer list may make the message too large, which would fail the other tasks too.
 */
const SHARED_NAMES_MAX = 100;
/**
 * Maximum number of tasks with `rerun: false` in a graph, so that it is not split even if each brings a
 * function. A graph of which only some parts have arrived is sent again whole after a reconnect. That would
 * start its first tasks anew if the scheduler has forgotten them meanwhile, as in a cluster's restart.
 */
const ONCE_TASKS_MAX = PART_SIZE / 2;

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

/** A message that gets a sequence number. */
type Numbered = ClientDesiresKeys | UpdateData | CancelKeys | CoordinationMessage;

/** Messages that are not sent yet. */
export class Outbox {
  /** The last sequence number that was assigned. */
  last = 0;
  /** For Dask's scheduler: the value of {@linkcode Outbox.last} at each unanswered heartbeat. */
  #beats: number[] = [];
  #answered = 0;
  /**
   * Whether a heartbeat must be added at the next flush. With Dask's scheduler, the heartbeat's reply
   * separates the reports about earlier messages from those about later ones.
   */
  #isBeatDue = false;
  /** Sequence number of the last graph. */
  #lastGraph = -1;
  readonly #sendsAcks: boolean;
  #messages: ClientStreamMessage[] = [];
  /** The last message, if it is a graph. */
  #graph: GrowingGraph | undefined = undefined;
  /** Number of tasks with `rerun: false` in the last graph. */
  #onceTasks = 0;
  /**
   * The last messages other than graphs, if they are releases that more keys may be added to: one for the
   * results that the program has read, and one for the others.
   */
  #releases: { read?: GrowingRelease; unread?: GrowingRelease } | undefined = undefined;
  /** Keys of the tasks that are queued after the first of `#releases`, and of their inputs. */
  #behind: Set<Key> | undefined = undefined;

  /** @param sendsAcks Whether the scheduler acknowledges sequence numbers; Dask's does not. */
  constructor(sendsAcks: boolean) {
    this.#sendsAcks = sendsAcks;
  }

  /** Whether unrelated tasks may share a graph. Dask's scheduler refuses and orders a graph as a whole. */
  get mayMixCallers(): boolean {
    return this.#sendsAcks;
  }

  /** Number of messages. */
  get size(): number {
    return this.#messages.length;
  }

  /**
   * Adds a task, and the body of its function unless the scheduler has it. The sequence number of its message
   * is {@linkcode Outbox.last}.
   */
  // hot: per task
  addTask(fn: FunctionBody, row: TaskRow, annotations: GraphAnnotations, hasBody: boolean): void {
    const variant = this.#makeRoomFor(annotations);
    const graph = this.#graph;
    assert(
      graph && graph === this.#messages.at(-1),
      "A task is added to a graph that is not the last message in the outbox",
    );
    if (annotations.rerun === false && ++this.#onceTasks === ONCE_TASKS_MAX) this.endGraph();
    if (!hasBody) graph.functions.push([fn.hash, fn.body]);
    const group = graph.groups.at(-1);
    const label = fn.labels && labelIn(fn.labels, row[0]);
    if (group?.function === fn.hash && group.variant === variant && group.label === label) {
      group.tasks.push(row);
    } else {
      const fields = { ...variant !== undefined && { variant }, ...label !== undefined && { label } };
      graph.groups.push({ function: fn.hash, tasks: [row], ...fields });
    }
    if (this.#releases !== undefined) this.#noteBehind(row);
  }

  #noteBehind({ 0: key, 2: references }: TaskRow): void { // hot: per task
    const behind = this.#behind ??= new StringSet();
    if (behind.size + references.length >= PASSED_MAX) return this.#endRelease();
    behind.add(key);
    for (const { 0: input } of references) behind.add(input);
  }

  #endRelease(): void {
    this.#releases = undefined;
    this.#behind = undefined;
  }

  /** Makes the next task start a new message. */
  endGraph(): void {
    this.#graph = undefined;
  }

  /**
   * Adds the release of a key.
   *
   * @param isFinished Whether the key's task has a result. The release may then overtake tasks that don't use
   * the key, so that a loop which alternates submits and releases produces only two messages.
   * @param isRead Whether the program has read the result.
   */
  releaseKey(key: Key, isFinished = false, isRead = false): void { // hot: per task
    const mayPass = this.#behind === undefined ||
      (isFinished && this.mayMixCallers && !this.#behind.has(key));
    if (!mayPass) this.#endRelease();
    const releases = this.#releases ??= {};
    const release = isRead && this.#sendsAcks
      ? releases.read ??= this.#beginRelease({ read: true })
      : releases.unread ??= this.#beginRelease({});
    release.keys.push(key);
  }

  #beginRelease(fields: Pick<ClientReleasesKeys, "read">): GrowingRelease {
    const release: GrowingRelease = { op: "client-releases-keys", keys: [], ...fields };
    this.#graph = undefined;
    this.#messages.push(release);
    return release;
  }

  /** Requests keys that may already be on the cluster. */
  desire(keys: readonly Key[]): void {
    this.pushNumbered({ op: "client-desires-keys", keys });
    if (this.#sendsAcks) return;
    // Also send `report-key`, because Dask's scheduler reports an unknown key only in reply to that message.
    for (const key of keys) this.push({ op: "report-key", key });
    this.#isBeatDue = true;
  }

  /** Adds a heartbeat. */
  beat(): void {
    this.#isBeatDue = false;
    if (!this.#sendsAcks) this.#beats.push(this.last);
    this.push({ op: "heartbeat-client" });
  }

  /**
   * Adds a heartbeat, so that {@linkcode Outbox.last} is acknowledged once all messages are handled.
   *
   * @param needsCommit Whether the answer is a commit. A message that the scheduler refuses gets none.
   */
  askForAnswer(needsCommit = false): void {
    // A graph that is split into parts is acknowledged as soon as its first part arrives. Add a numbered
    // message after it, whose acknowledgement shows that the whole graph was handled.
    if (needsCommit || (this.#sendsAcks && this.last === this.#lastGraph)) this.desire([]);
    this.beat();
  }

  /** Records the reply to the oldest unanswered heartbeat. */
  beatAnswered(): void {
    this.#answered = this.#beats.shift() ?? this.#answered;
  }

  /**
   * Sequence number of the last message before an answered heartbeat; undefined if the scheduler sends acks.
   */
  get answered(): number | undefined {
    return this.#sendsAcks ? undefined : this.#answered;
  }

  /**
   * For Dask's scheduler: the highest sequence number that it can have handled before it sent the report that
   * is arriving now. That is the last message before the oldest unanswered heartbeat.
   */
  get handledAtMost(): number {
    return this.#beats[0] ?? Infinity;
  }

  /**
   * Adds a cancellation. With Dask's scheduler, the reply to a heartbeat confirms it.
   *
   * @param wanted The keys of `message` that this client held until now.
   */
  cancel(message: CancelKeys, wanted: readonly Key[]): void {
    if (this.#sendsAcks) return this.pushNumbered(message);
    // Cancel only the keys that this client holds, because Dask's scheduler drops the connection if asked to
    // cancel a key that no client wants. Then release them, because it does not cancel a key that other
    // clients want.
    this.pushNumbered(message.force ? message : { ...message, keys: wanted });
    for (const key of wanted) this.releaseKey(key);
    this.beat();
  }

  /** Drops all unsent messages, and stops expecting replies to the sent ones. */
  clear(): void {
    this.take();
    this.#beats = [];
    this.#answered = this.last;
  }

  /** Adds a message with the next sequence number. */
  pushNumbered(message: Numbered): void {
    assert(!("number" in message), "A message that is being numbered already has a sequence number");
    const number = ++this.last;
    this.push(this.#sendsAcks ? { ...message, number } : message);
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
      "The graph that accepts more tasks is not the last message in the outbox",
    );
    this.#messages = [];
    this.#graph = undefined;
    this.#endRelease();
    return messages;
  }

  /**
   * Ensures that the last message is a graph that can take a task with these annotations. Returns their index
   * in the graph's `variants`; undefined if they are the graph's default annotations.
   */
  #makeRoomFor(annotations: GraphAnnotations): number | undefined { // hot: per task
    const graph = this.#graph;
    if (graph === undefined) return this.#beginGraph(annotations);
    if (graph.annotations === annotations) return undefined;
    const { variants = [] } = graph;
    let index = variants.indexOf(annotations); // usually the same object; deep comparison is slow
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
    this.#onceTasks = 0;
  }
}

/** Whether tasks with these different options can be in one graph. */
function mayShare(a: GraphAnnotations, b: GraphAnnotations): boolean {
  return a.priority === b.priority && a.rerun === b.rerun &&
    [a, b].every(({ workers = [] }) => workers.length <= SHARED_NAMES_MAX);
}
