/**
 * Carries actor calls from tasks to the worker's main thread, and the replies back. Calls are packed like
 * tasks, so large frames are shared or transferred between threads, not copied.
 */

import { processLedger } from "../../../runtime/memory/ledger.ts";
import { sum } from "../../../internal/sum.ts";
import { NONE_STARTED } from "../../../protocol/messages/requests/actor_handles.ts";
import type { ActorReplies, ActorReply } from "../../../protocol/messages/requests/actors.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Permissions } from "../../../protocol/messages/types/permissions.ts";
import {
  fromInline,
  isMarked,
  PayloadKind,
  payloadOfKind,
  toInline,
} from "../../../protocol/values/payload_kinds.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";
import type { CallActor, TaskCalls } from "../executor.ts";
import type { DroppedCalls, PackedCalls } from "./messages.ts";
import { Copied, type PackedBytes, Packer, unpackPayload } from "./batch_format.ts";

/** A packed payload: the index of its header, then the location and length of each frame. */
type Row = [header: number, ...places: number[]];

/** The JSON of a batch of calls. */
type Request = readonly [id: number, worker: Address, actor: Key, calls: readonly Row[]];

/** The JSON of one part of the reply to a batch of calls. */
type Part = readonly [id: number, hasMore: boolean, replies: readonly PackedReply[]];
type PackedReply = readonly [status: ActorReply["status"], payload: Row | null];

/** How one side of the channel sends. */
interface End<Large, Other = never> {
  /** Converts a large frame for sending. */
  readonly large: (frame: Uint8Array) => Large;
  /** Sends a message to the other side. */
  readonly post: (message: PackedCalls<Large> | Other) => void;
}

/** The tasks' side: sends actor calls, and dispatches the replies. */
export class CallSender<Large> {
  readonly #end: End<Large, DroppedCalls>;
  readonly #open = new Map<number, (part: ActorReplies) => boolean>();
  #count = 0;
  #packer: Packer<Large> | undefined = undefined;

  constructor(end: End<Large, DroppedCalls>) {
    this.#end = end;
  }

  send({ worker, actor, calls }: TaskCalls, onPart: (part: ActorReplies) => boolean): void {
    const packer = this.#packer ??= new Packer(this.#end.large);
    const request: Request = [++this.#count, worker, actor, calls.map((args) => pack(packer, args))];
    this.#open.set(this.#count, onPart);
    this.#end.post({ op: "calls", text: JSON.stringify(request), bytes: packer.take() });
  }

  /** Handles one part of a reply. */
  handle({ text, bytes }: PackedCalls): void {
    const [id, hasMore, replies] = JSON.parse(text) as Part;
    const onPart = this.#open.get(id);
    if (onPart === undefined) return; // the reply was in flight when its calls were dropped
    if (onPart({ replies: replies.map((reply) => unpackReply(bytes, reply)), hasMore })) return;
    this.#open.delete(id);
    if (hasMore) this.#end.post({ op: "calls-dropped", id });
  }
}

/** The worker's side: serves the actor calls of one thread or process. */
export class CallServer<Large> {
  readonly #end: End<Large>;
  readonly #callActor: CallActor;
  readonly #permissions: Permissions | undefined;
  /** Requests in progress, by id. */
  readonly #open = new Map<number, AbortController>();
  #isClosed = false;
  #packer: Packer<Large> | undefined = undefined;

  /** @param permissions Permissions of the calling tasks. Default: the worker's. */
  constructor(end: End<Large>, callActor: CallActor = findNone, permissions?: Permissions) {
    this.#end = end;
    this.#callActor = callActor;
    this.#permissions = permissions;
  }

  /**
   * Handles a message from the tasks' side. A message from a child process must be validated first. Even
   * then, this method may throw if the message was forged.
   */
  handle(message: PackedCalls | DroppedCalls): void {
    if (this.#isClosed) return;
    if (message.op === "calls") return this.#call(message);
    this.#open.get(message.id)?.abort();
    this.#open.delete(message.id);
  }

  #call({ text, bytes }: PackedCalls): void {
    const [id, worker, actor, rows] = JSON.parse(text) as Request;
    if (this.#open.has(id)) throw new TypeError(`Two actor requests have the id ${id}`);
    const dropped = new AbortController();
    this.#open.set(id, dropped);
    const calls = rows.map((row) => { // hot: per call
      const args = unpackPayload(bytes, row[0], row, 1, Copied.small);
      return toInline(args) ?? args;
    });
    const onPart = (part: ActorReplies) => dropped.signal.aborted || this.#answer(id, part);
    this.#callActor({ worker, actor, calls }, onPart, dropped.signal, this.#permissions);
    notePassed(bytes.buffers);
  }

  #answer(id: number, { replies, hasMore }: ActorReplies): void {
    const packer = this.#packer ??= new Packer(this.#end.large);
    const packed: PackedReply[] = [];
    replies.forEach((reply, i) => { // hot: per call
      // If a request fails as a whole, all its calls share one reply, which is packed once.
      packed.push(
        i > 0 && reply === replies[i - 1] ? packed[i - 1] as PackedReply : packReply(packer, reply),
      );
    });
    const part: Part = [id, hasMore, packed];
    const bytes = packer.take();
    notePassed(bytes.buffers);
    this.#end.post({ op: "calls", text: JSON.stringify(part), bytes });
    if (!hasMore) this.#open.delete(id);
  }

  /** Aborts all calls, because the thread or process has exited. */
  close(): void {
    this.#isClosed = true;
    for (const dropped of this.#open.values()) dropped.abort();
  }
}

const findNone: CallActor = (_request, onPart) => onPart(NONE_STARTED);

function pack<Large>(packer: Packer<Large>, value: Uint8Array | Serialized): Row { // hot: per call
  const row: Row = [0];
  row[0] = packer.payload(value instanceof Uint8Array ? payloadOf(value) : value, row);
  return row;
}

/** Wraps inline arguments in a payload. Plain data can be large, so it is not copied. */
function payloadOf(inline: Uint8Array): Serialized {
  return isMarked(inline) ? fromInline(inline) : payloadOfKind(PayloadKind.plain, inline);
}

function packReply<Large>(packer: Packer<Large>, reply: ActorReply): PackedReply { // hot: per call
  const payload = reply.status === "OK" ? reply.result : reply.exception;
  return [reply.status, payload === undefined ? null : pack(packer, payload)];
}

function unpackReply(bytes: PackedBytes, [status, row]: PackedReply): ActorReply { // hot: per call
  if (row === null) return { status: "lost" };
  const payload = unpackPayload(bytes, row[0], row, 1, Copied.shared);
  return status === "OK" ? { status, result: payload } : { status, exception: payload };
}

/** Counts a message's shared frames as dropped, as the worker keeps no reference to them. */
function notePassed(buffers: readonly unknown[]): void {
  processLedger.noteDropped(
    sum(buffers, (buffer) => buffer instanceof SharedArrayBuffer ? buffer.byteLength : 0),
  );
}
