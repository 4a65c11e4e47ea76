/**
 * Answers requests: reads maps with an `op` from comms, and calls handlers. Source: `Server` in
 * `distributed/core.py`. It reacts to invalid input as Dask does (`tests/vectors/rpc-behaviour.json`).
 *
 * The rows that it gets define the operations and their rules. The handler of a stream keeps the comm until
 * the end, usually with a {@linkcode BatchedSend} and {@linkcode handleStream}.
 *
 * @module
 */

import { getLogger, type Logger } from "../../runtime/config/logging.ts";
import { Scope } from "../../internal/async/scope.ts";
import { CHANNEL_OPERATIONS, type ChannelsStart } from "../../protocol/messages/requests/channels.ts";
import { isRecord, MessageError, type RawMessage } from "../../protocol/messages/types/common.ts";
import { encodeFrames } from "../../protocol/framing/frames.ts";
import { encodeMessage } from "../../protocol/framing/message.ts";
import { errorReply } from "../../protocol/values/remote_error.ts";
import { Entries, isLong, writeInSlices } from "../../protocol/framing/slices.ts";
import {
  ADMINISTER,
  type LackingOperation,
  type Operation,
} from "../../protocol/messages/types/operations.ts";
import { faultOf } from "./breaks.ts";
import type { AccessGuard } from "./guard.ts";
import { DONT_REPLY, ReadAhead, serve, type ServedOperation, type UnservedOperation } from "./handlers.ts";
import { DEFAULT_LINK_LIMITS, type FullLinkLimits } from "../core/limits/limits.ts";
import type { Comm, Listener } from "../core/comm.ts";
import { CommClosed } from "../core/errors.ts";
import { isPython } from "../core/handshake.ts";
import { messageOf } from "../../internal/errors.ts";
import { Lanes } from "./fairness/lanes.ts";
import { charged, payerOf, turnOf } from "./fairness/payer.ts";
import { Quotas } from "./fairness/quotas.ts";
import { KeepAlive } from "./keep_alive.ts";
import { beatMs } from "./liveness.ts";
import type { ListenOptions } from "../core/listen.ts";
import { type Platform, systemPlatform } from "../core/platform.ts";
import { PeerLog } from "../core/peer_log.ts";
import { StallWatch } from "./fairness/stalled.ts";

/** Smaller answers are not counted: the number of links and channels limits their total size. */
const LARGE_BYTES = 2 ** 20;

/**
 * A request: what its operation reads, and nothing else that the peer wrote beside that. It may wait long,
 * and a stream keeps it until the link ends.
 */
interface Asked {
  readonly op: unknown;
  /** Row of the operation, with its handler; undefined for an unknown operation. */
  readonly row: ServedOperation | UnservedOperation | undefined;
  /** The operation, if it has a handler. */
  readonly operation: Operation | undefined;
  readonly wantsReply: boolean;
  /** Whether the peer waits for the first message of a stream, and not for a reply. */
  readonly isRegistration: boolean;
  /** Whether the link ends with the answer. */
  readonly isLast: boolean;
  /** The parsed request. */
  readonly parsed?: unknown;
  /** Why it could not be parsed. */
  readonly failure?: unknown;
}

/** Options of a {@linkcode Server}. */
export interface ServerOptions {
  /** Name of the role, for the log and for errors, such as `"Scheduler"`. */
  readonly name: string;
  /** Operations with their handlers, from {@linkcode serve}. */
  readonly operations: readonly (ServedOperation | UnservedOperation)[];
  /** Operations that are refused although they have a handler (`distributed.scheduler.blocked-handlers`). */
  readonly blockedHandlers?: readonly string[] | undefined;
  /** Whether peers may open channels on their links, each of which is served like a link. Default: no. */
  readonly takesChannels?: boolean | undefined;
  /** Checks which peers may use an operation. Default: all peers may. */
  readonly access?: AccessGuard | undefined;
  /**
   * Maximum number of links in total and per host, of channels, of large answers at once to one peer, and of
   * milliseconds for which a peer may read nothing.
   */
  readonly limits?:
    | Partial<Pick<FullLinkLimits, "links" | "linksPerHost" | "channels" | "answersPerPeer" | "stallTimeout">>
    | undefined;
  /** As in the options of links: callers are told of requests that take long. Default: they are not. */
  readonly silenceTimeout?: number | undefined;
  /** Clock and network. Default: the real ones. */
  readonly platform?: Platform | undefined;
}

/** Serves comms. It owns the comms, and all work for them. */
export class Server implements AsyncDisposable {
  readonly #name: string;
  readonly #operations: ReadonlyMap<unknown, ServedOperation | UnservedOperation>;
  readonly #blocked: ReadonlySet<string>;
  readonly #access: AccessGuard | undefined;
  readonly #quotas: Quotas;
  readonly #stalls: StallWatch;
  readonly #lanes: Lanes;
  readonly #keepAlive: KeepAlive;
  readonly #platform: Platform;
  readonly #logger: Logger;
  readonly #peers: PeerLog;
  readonly #listeners: Listener[] = [];
  readonly #comms = new Set<Comm>();
  readonly #tasks: Scope;
  /** Messages that were read ahead while a request waited: the next request, or the end of the link. */
  readonly #ahead = new WeakMap<Comm, Promise<unknown>>();
  #closing: Promise<void> | undefined = undefined;

  /** Creates a server that does not listen yet. */
  constructor(options: ServerOptions) {
    this.#name = options.name;
    this.#platform = options.platform ?? systemPlatform;
    const own = serve(CHANNEL_OPERATIONS, { open_channels: (_, comm) => this.#carry(comm) });
    const rows = [...options.operations, ...options.takesChannels === true ? own : []];
    this.#operations = new Map(rows.map((served) => [served.operation.op, served]));
    this.#blocked = new Set(options.blockedHandlers);
    this.#access = options.access;
    const limits = { ...DEFAULT_LINK_LIMITS, ...options.limits };
    this.#lanes = new Lanes(limits.answersPerPeer);
    this.#quotas = new Quotas(limits);
    this.#stalls = new StallWatch(limits.stallTimeout, (comm, bytes) => {
      this.#peers.about(
        comm.peerAddress,
        `${this.#name} dropped the connection from ${comm.peerAddress}: ${bytes} bytes wait, of which it took none for ` +
          `${limits.stallTimeout / 1000} s`,
      );
      comm.abort();
    }, this.#platform.clock);
    this.#keepAlive = new KeepAlive(beatMs(options.silenceTimeout), this.#platform.clock);
    this.#logger = getLogger("distributed.core");
    this.#peers = PeerLog.warnings(this.#logger, this.#platform.clock);
    this.#tasks = new Scope({
      onError: (error) => this.#logger.error(`${this.#name}: a connection failed: ${messageOf(error)}`),
    });
  }

  /** Returns the open comms. */
  comms(): ReadonlySet<Comm> {
    return this.#comms;
  }

  /** Listens, and serves accepted comms. The listener is closed with the server, or earlier by the caller. */
  async listen(address: string, options: Omit<ListenOptions, "onComm"> = {}): Promise<Listener> {
    this.#tasks.signal.throwIfAborted();
    const onComm = (comm: Comm) => this.serve(comm);
    const listener = await this.#platform.network.listen(address, { ...options, onComm });
    if (this.#closing !== undefined) {
      await listener.close();
      throw new TypeError(`Cannot listen on "${address}": the ${this.#name} is closed`);
    }
    this.#listeners.push(listener);
    return listener;
  }

  /** Takes over a comm, and answers its requests until it ends. */
  serve(comm: Comm): void {
    const refusal = this.#quotas.refusalOf(comm);
    if (refusal !== undefined) {
      const { peerAddress } = comm;
      this.#peers.about(peerAddress, `${this.#name} dropped a connection from ${peerAddress}: ${refusal}`);
      comm.abort();
      return;
    }
    if (!this.#tasks.add(() => this.#handleComm(comm))) comm.abort();
  }

  async #handleComm(comm: Comm): Promise<void> {
    using _counted = this.#quotas.count(comm);
    this.#comms.add(comm);
    this.#stalls.add(comm);
    try {
      while (await this.#handleOne(comm)) this.#keepAlive.delete(comm);
      await comm.close();
    } catch (error) {
      comm.abort();
      if (!(error instanceof CommClosed)) throw error;
    } finally {
      this.#comms.delete(comm);
      this.#stalls.delete(comm);
      this.#keepAlive.delete(comm);
    }
  }

  /** Serves the channels of a link until it ends. */
  async #carry(comm: Comm): Promise<void> {
    if (comm.becomeCarrier === undefined || comm.carrier !== undefined) {
      throw new MessageError(
        "This comm can't carry channels: it is one itself, or no link between processes",
      );
    }
    await comm.write({} satisfies ChannelsStart);
    const reason = await comm.becomeCarrier((channel) => this.serve(channel)).ended;
    const fault = faultOf(reason);
    if (fault !== undefined) this.#tellDropped(comm, fault.message);
  }

  /** Reads and answers one request. Returns false if the comm has to be closed. */
  async #handleOne(comm: Comm): Promise<boolean> {
    const asked = await this.#next(comm);
    if (typeof asked === "boolean") return asked;
    const { operation } = asked;
    const size = operation?.answer;
    this.#keepAlive.add(comm);
    const turn = size === "large" ? await this.#lanes.enter(payerOf(comm), this.#tasks.signal) : undefined;
    try {
      const handled = this.#dispatchInTurn(asked, comm);
      const result = handled instanceof Promise ? await handled : handled;
      if (comm.closed) return false;
      if (result instanceof ReadAhead) {
        this.#ahead.set(comm, Promise.resolve(result.message));
      } else if (asked.wantsReply && result !== DONT_REPLY) {
        if (size === "question") await this.#answer(asked, comm, result);
        else if (size === "parts" && isIterable(result)) await this.#replyInParts(comm, result);
        else await this.#reply(comm, result);
      }
    } finally {
      turn?.[Symbol.dispose](); // `using` takes longer, also where there is nothing to dispose of
    }
    return !(asked.isLast || operation?.endsLink === true || size === "stream");
  }

  /** Reads a request. If there is none, returns whether the link stays open. */
  async #next(comm: Comm): Promise<Asked | boolean> {
    try {
      const request = await this.#read(comm);
      if (isRecord(request) && Object.hasOwn(request, "op")) return this.#asked(request);
    } catch (error) {
      if (error instanceof CommClosed) {
        const fault = faultOf(error);
        if (fault !== undefined) this.#tellDropped(comm, fault.message);
        return false;
      }
      // The frame was complete but its content is invalid; the next message can still be read.
      await comm.write(errorReply(error));
      return true;
    }
    this.#tellDropped(comm, 'not a request with "op"');
    comm.abort();
    return false;
  }

  #tellDropped({ peerAddress }: Comm, why: string): void {
    this.#peers.about(peerAddress, `${this.#name} dropped the connection from ${peerAddress}: ${why}`);
  }

  #asked(request: RawMessage): Asked {
    const { op, reply, close } = request as { readonly [field in "op" | "reply" | "close"]?: unknown };
    const row = this.#operations.get(op);
    const operation = row?.handle === undefined ? undefined : row.operation;
    let parsed: unknown;
    let failure: unknown;
    try {
      parsed = operation?.request(request);
    } catch (error) {
      failure = error;
    }
    return {
      op,
      row,
      operation,
      parsed,
      failure,
      wantsReply: !Object.hasOwn(request, "reply") || Boolean(reply),
      isRegistration: reply === false,
      isLast: Boolean(close),
    };
  }

  #read(comm: Comm): Promise<unknown> {
    const ahead = this.#ahead.get(comm);
    if (ahead === undefined) return comm.read();
    this.#ahead.delete(comm);
    return ahead;
  }

  /** A signal that is aborted when the link or the server ends. The link is read on, to notice that. */
  #whileOpen(comm: Comm): AbortSignal {
    const gone = new AbortController();
    const next = comm.read();
    this.#ahead.set(comm, next);
    next.catch((error) => {
      if (error instanceof CommClosed) gone.abort(error);
    });
    return AbortSignal.any([this.#tasks.signal, gone.signal]);
  }

  /** Waits for the request's turn without keeping the answer, then calls the handler again. */
  async #answerLater(asked: Asked, comm: Comm): Promise<void> {
    using _lane = await this.#lanes.enter(payerOf(comm), this.#tasks.signal);
    const answer = await this.#dispatchInTurn(asked, comm);
    if (comm.closed) return;
    await (isLong(answer) ? this.#replyInSlices(comm, answer) : this.#reply(comm, answer));
  }

  /** Small answers never wait. */
  #answer(asked: Asked, comm: Comm, answer: unknown): Promise<void> { // hot: per request
    const peer = payerOf(comm);
    if (isLong(answer)) {
      const lane = this.#lanes.tryEnter(peer);
      if (lane === undefined) return this.#answerLater(asked, comm);
      return this.#replyInSlices(comm, answer).finally(() => lane[Symbol.dispose]());
    }
    if (this.#lanes.isFull(peer) && isLarge(answer)) return this.#answerLater(asked, comm);
    const written = this.#reply(comm, answer);
    const lane = (comm.queuedBytes ?? 0) < LARGE_BYTES ? undefined : this.#lanes.tryEnter(peer);
    return lane === undefined ? written : written.finally(() => lane[Symbol.dispose]());
  }

  /** Handles a request when it is the turn of its peer. Returns the answer, or a promise of it. */
  #dispatchInTurn(asked: Asked, comm: Comm): unknown { // hot: per request
    const turn = turnOf(comm);
    return turn === undefined
      ? this.#dispatchNow(asked, comm)
      : turn.then(() => this.#dispatchNow(asked, comm));
  }

  #dispatchNow(asked: Asked, comm: Comm): unknown { // hot: per request
    if (comm.closed) return DONT_REPLY; // while the request waited
    return charged(comm, () => this.#dispatch(asked, comm)); // until it first waits for something
  }

  /** Most answers are there at once, and need no promise. */
  #dispatch(asked: Asked, comm: Comm): unknown { // hot: per request
    try {
      const answer = this.#begin(asked, comm);
      return answer instanceof Promise ? answer.catch((error) => this.#failed(asked, comm, error)) : answer;
    } catch (error) {
      return this.#failed(asked, comm, error);
    }
  }

  #begin(asked: Asked, comm: Comm): unknown { // hot: per request
    const { op, row } = asked;
    if (typeof op !== "string") return this.#unknown(`a ${typeof op}`, comm);
    const refusal = this.#access?.(op, row?.operation.access ?? ADMINISTER, comm);
    if (refusal !== undefined) return this.#refuse(asked, comm, refusal);
    if (this.#blocked.has(op)) throw new Error(blockedText(op, this.#name));
    if (row?.handle === undefined) return this.#unserved(asked, comm, row);
    if (asked.failure !== undefined) throw asked.failure;
    return this.#handle(row, asked.parsed, comm);
  }

  async #refuse(asked: Asked, comm: Comm, refusal: string): Promise<unknown> {
    return await this.#hangUp(asked, comm, refusal) ??
      errorReply(Object.assign(new Error(refusal), { name: "PermissionError" }));
  }

  async #unserved(asked: Asked, comm: Comm, row: UnservedOperation | undefined): Promise<unknown> {
    const what = `"${String(asked.op)}"`;
    const text = `This is a ${this.#name}, which has no handler ${what}`;
    return await this.#registrationFailed(asked, comm, text) ??
      (row === undefined ? this.#unknown(what, comm) : this.#lacking(row.operation, comm));
  }

  async #failed(asked: Asked, comm: Comm, error: unknown): Promise<unknown> {
    if (error instanceof CommClosed && comm.closed) throw error;
    // The caller set that limit itself, or has left.
    if (!(error instanceof Error) || (error.name !== "TimeoutError" && error.name !== "CancelledError")) {
      this.#peers.about(
        comm.peerAddress,
        `${this.#name} failed to handle "${String(asked.op)}" of ${comm.peerAddress}: ${messageOf(error)}`,
      );
    }
    return await this.#registrationFailed(asked, comm, messageOf(error)) ?? errorReply(error);
  }

  #handle({ operation, handle }: ServedOperation, parsed: unknown, comm: Comm): unknown { // hot: per request
    const isStream = operation.answer === "stream";
    if (isStream) comm.becomeStream();
    const signal = operation.mayWait === true ? this.#whileOpen(comm) : this.#tasks.signal;
    const answer = handle(parsed, comm, signal);
    return isStream ? this.#endStream(comm, answer) : answer;
  }

  async #endStream(comm: Comm, handled: unknown): Promise<unknown> {
    await handled;
    await comm.close();
    return DONT_REPLY;
  }

  /**
   * Reports a failed registration. A peer that registers gets no error reply, because it waits for the first
   * message of its stream; so the failure has the form of that message. Returns undefined for any other
   * request.
   */
  async #registrationFailed(
    asked: Asked,
    comm: Comm,
    text: string,
  ): Promise<typeof DONT_REPLY | undefined> {
    return asked.isRegistration && !comm.closed ? await this.#hangUp(asked, comm, text) : undefined;
  }

  /**
   * Writes the refusal in the form that the peer expects, then closes the link. Returns undefined if there is
   * no such form; then the peer gets an error reply.
   */
  async #hangUp({ row }: Asked, comm: Comm, text: string): Promise<typeof DONT_REPLY | undefined> {
    if (row?.operation.refusal === undefined) return undefined;
    await comm.write(row.operation.refusal(text, this.#platform.clock.time()));
    await comm.close();
    return DONT_REPLY;
  }

  /**
   * Answers an operation of Dask that this role lacks. Python takes nil for success, so that a lock would not
   * lock.
   */
  #lacking({ op, instead }: LackingOperation, comm: Comm): unknown {
    const text = `This ${this.#name} of @dask/distributed does not have Dask's operation "${op}"`;
    this.#peers.about(comm.peerAddress, `${text}, which ${comm.peerAddress} asked for`);
    const whole = instead === undefined ? `${text} yet` : `${text}. ${instead}`;
    return errorReply(Object.assign(new Error(whole), { name: "NotImplementedError" }));
  }

  /** Dask answers nil, which its peers understand; peers of this package get an error. */
  #unknown(what: string, comm: Comm): unknown {
    this.#peers.about(
      comm.peerAddress,
      `${this.#name} has no handler ${what}, which ${comm.peerAddress} asked for`,
    );
    if (isPython(comm.peerInfo)) return null;
    return errorReply(new Error(`Unknown operation ${what} for a ${this.#name}`));
  }

  #reply(comm: Comm, result: unknown): Promise<void> { // hot: per request
    let send: () => Promise<void>;
    try {
      send = charged(comm, () => comm.prepare(result ?? null));
    } catch (error) {
      return comm.write(errorReply(error));
    }
    return send(); // not charged: for the system, this is also the time to wake the peer
  }

  /** Writes a long answer, with pauses in which others have their turn. */
  async #replyInSlices(comm: Comm, answer: unknown): Promise<void> {
    if (comm.queuedBytes === undefined) { // it becomes no bytes
      return await this.#reply(comm, answer instanceof Entries ? answer.whole() : answer);
    }
    let written: unknown;
    try {
      const writing = writeInSlices(answer);
      let step = writing.next();
      while (step.done !== true) {
        await comm.pause();
        if (comm.closed) return;
        step = writing.next();
      }
      written = step.value;
    } catch (error) {
      written = errorReply(error);
    }
    await this.#reply(comm, written);
  }

  async #replyInParts(comm: Comm, parts: AsyncIterable<unknown>): Promise<void> {
    try {
      for await (const part of parts) {
        await this.#reply(comm, part);
        this.#keepAlive.add(comm); // the next one may take long
      }
    } catch (error) {
      if (error instanceof CommClosed) throw error;
      await this.#reply(comm, errorReply(error));
    }
  }

  /**
   * Stops listening, aborts all comms, and waits until all work for them has ended. Idempotent. A handler
   * that closes its own server must not await this.
   */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener.close()));
    this.#tasks.abort();
    this.#keepAlive.close();
    for (const comm of this.#comms) comm.abort();
    await this.#tasks.close();
  }

  /** Same as {@linkcode close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/** Whether an answer comes in parts; an error reply does not. */
function isIterable(answer: unknown): answer is AsyncIterable<unknown> {
  return typeof answer === "object" && answer !== null && Symbol.asyncIterator in answer;
}

function isLarge(answer: unknown): boolean {
  let bytes = 0;
  try {
    for (const { byteLength } of encodeFrames(encodeMessage(answer, { compression: null }))) {
      bytes += byteLength;
    }
  } catch {
    return false; // error replies are not confirmed
  }
  return bytes >= LARGE_BYTES;
}

/** Error in Dask's words. */
function blockedText(op: string, name: string): string {
  return `The '${op}' handler has been explicitly disallowed in ${name}, possibly due to security concerns.`;
}
