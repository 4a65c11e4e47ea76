/**
 * The RPC server: reads maps with an `op` from comms, and calls handlers. Source: `Server` in
 * `distributed/core.py`. It reacts to invalid input as Dask does (`tests/vectors/rpc-behaviour.json`).
 *
 * Operation tables define the operations and their rules. The handler of a stream keeps the comm until the
 * stream ends, usually with a {@linkcode BatchedSend} and {@linkcode handleStream}.
 */

import { getLogger, type Logger } from "../../runtime/config/logging.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { CHANNEL_OPERATIONS, type ChannelsStart } from "../../protocol/messages/requests/open_channels.ts";
import { isRecord, MessageError, type RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { encodeFrames } from "../../protocol/framing/frames.ts";
import { encodeMessage } from "../../protocol/framing/message.ts";
import { errorReply } from "../../protocol/values/errors/remote_error.ts";
import { Entries, isLong, writeInSlices } from "../../protocol/framing/incremental_encoding.ts";
import {
  ADMINISTER,
  type Operation,
  type UnimplementedOperation,
} from "../../protocol/messages/types/operation_table.ts";
import { faultOf } from "./disconnect_reason.ts";
import { type AccessGuard, blockedText } from "./access_guard.ts";
import { DONT_REPLY, ReadAhead, serve, type ServedOperation, type UnservedOperation } from "./handlers.ts";
import { DEFAULT_CONNECTION_LIMITS, type FullConnectionLimits } from "../core/limits/limits.ts";
import type { Comm, Listener } from "../core/comm.ts";
import { CommClosed } from "../core/errors.ts";
import { isPython } from "../core/handshake.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { PeerConcurrencyLimit } from "./fairness/peer_concurrency_limit.ts";
import { accountOf, charged, turnOf } from "./fairness/cpu_accounting.ts";
import { Quotas } from "./fairness/quotas.ts";
import { isCancelRequest } from "./cancel_request.ts";
import { KeepAlive } from "./keep_alive.ts";
import { beatMs } from "./liveness.ts";
import type { ListenOptions } from "../core/listen.ts";
import { type Platform, systemPlatform } from "../core/injected_dependencies.ts";
import { RateLimitedLog } from "../core/rate_limited_log.ts";
import { StalledReaders } from "./fairness/stalled_readers.ts";

/**
 * Minimum size in bytes of a reply that counts against the limit `answersPerPeer`. The memory of smaller
 * replies is bounded by the limit on the number of comms.
 */
const LARGE_BYTES = 2 ** 20;

/**
 * A parsed request. It omits the fields that its operation does not read, to save memory: a request may wait
 * for long, and a stream keeps its request until the connection closes.
 */
interface ParsedRequest {
  readonly op: unknown;
  /** The operation's table entry with its handler; undefined for an unknown operation. */
  readonly row: ServedOperation | UnservedOperation | undefined;
  /** The operation, if it has a handler. */
  readonly operation: Operation | undefined;
  readonly wantsReply: boolean;
  /** Whether the peer waits for the first message of a stream, and not for a reply. */
  readonly isRegistration: boolean;
  /** Whether the peer asked to close the connection after the reply. */
  readonly isLast: boolean;
  /** The parsed request. */
  readonly parsed?: unknown;
  /** The parse error, if the request is invalid. */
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
  /**
   * Whether peers may multiplex channels, each served like a connection, over one connection. Default: false.
   */
  readonly takesChannels?: boolean | undefined;
  /** Checks which peers may use an operation. Default: all peers may. */
  readonly access?: AccessGuard | undefined;
  /**
   * Limits on connections (in total and per host), channels, concurrent large replies per peer, and the
   * milliseconds for which a peer may read nothing.
   */
  readonly limits?:
    | Partial<
      Pick<FullConnectionLimits, "links" | "linksPerHost" | "channels" | "answersPerPeer" | "stallTimeout">
    >
    | undefined;
  /**
   * Silence timeout in ms, which sets the interval of keep-alives during slow requests. Default: none are
   * sent.
   */
  readonly silenceTimeout?: number | undefined;
  /** Clock and network. Default: the real ones. */
  readonly platform?: Platform | undefined;
}

/** Serves requests on comms. It owns the comms and the running handlers. */
export class Server implements AsyncDisposable {
  readonly #name: string;
  readonly #operations: ReadonlyMap<unknown, ServedOperation | UnservedOperation>;
  readonly #blocked: ReadonlySet<string>;
  readonly #access: AccessGuard | undefined;
  readonly #quotas: Quotas;
  readonly #stalls: StalledReaders;
  readonly #slots: PeerConcurrencyLimit;
  readonly #keepAlive: KeepAlive;
  readonly #platform: Platform;
  readonly #logger: Logger;
  readonly #peers: RateLimitedLog;
  readonly #listeners: Listener[] = [];
  readonly #comms = new Set<Comm>();
  readonly #tasks: AsyncTaskGroup;
  /** Reads that were started while a request was handled; each yields the next request or the disconnect. */
  readonly #ahead = new WeakMap<Comm, Promise<unknown>>();
  #closing: Promise<void> | undefined = undefined;

  /** Creates a server that does not listen yet. */
  constructor(options: ServerOptions) {
    this.#name = options.name;
    this.#platform = options.platform ?? systemPlatform;
    const own = serve(CHANNEL_OPERATIONS, { open_channels: (_, comm) => this.#serveChannels(comm) });
    const rows = [...options.operations, ...options.takesChannels === true ? own : []];
    this.#operations = new Map(rows.map((served) => [served.operation.op, served]));
    this.#blocked = new Set(options.blockedHandlers);
    this.#access = options.access;
    const limits = { ...DEFAULT_CONNECTION_LIMITS, ...options.limits };
    this.#slots = new PeerConcurrencyLimit(limits.answersPerPeer);
    this.#quotas = new Quotas(limits);
    this.#stalls = new StalledReaders(limits.stallTimeout, (comm, bytes) => {
      this.#peers.about(
        comm.peerAddress,
        `${this.#name} dropped the connection from ${comm.peerAddress}: ${bytes} bytes are queued, and it read nothing for ` +
          `${limits.stallTimeout / 1000} s`,
      );
      comm.abort();
    }, this.#platform.clock);
    this.#keepAlive = new KeepAlive(beatMs(options.silenceTimeout), this.#platform.clock);
    this.#logger = getLogger("distributed.core");
    this.#peers = RateLimitedLog.warnings(this.#logger, this.#platform.clock);
    this.#tasks = new AsyncTaskGroup({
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
    const onComm = (comm: Comm) => void this.serve(comm);
    const listener = await this.#platform.network.listen(address, { ...options, onComm });
    if (this.#closing !== undefined) {
      await listener.close();
      throw new TypeError(`Cannot listen on "${address}": the ${this.#name} is closed`);
    }
    this.#listeners.push(listener);
    return listener;
  }

  /** Takes over a comm, and answers its requests until it ends. Resolves then, and never rejects. */
  serve(comm: Comm): Promise<void> {
    const refusal = this.#quotas.refusalOf(comm);
    if (refusal !== undefined) {
      const { peerAddress } = comm;
      this.#peers.about(peerAddress, `${this.#name} dropped a connection from ${peerAddress}: ${refusal}`);
    }
    return new Promise((resolve) => {
      if (refusal === undefined && this.#tasks.add(() => this.#handleComm(comm).finally(resolve))) return;
      comm.abort();
      resolve();
    });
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

  /** Serves the multiplexed channels of a connection until it closes. */
  async #serveChannels(comm: Comm): Promise<void> {
    if (comm.startMultiplexing === undefined || comm.carrier !== undefined) {
      throw new MessageError(
        "Cannot open channels on this comm: it is itself a channel, or an in-process comm",
      );
    }
    await comm.write({} satisfies ChannelsStart);
    const reason = await comm.startMultiplexing((channel) => void this.serve(channel)).ended;
    const fault = faultOf(reason);
    if (fault !== undefined) this.#logDropped(comm, fault.message);
  }

  /** Reads and answers one request. Returns false if the comm has to be closed. */
  async #handleOne(comm: Comm): Promise<boolean> {
    const asked = await this.#next(comm);
    if (typeof asked === "boolean") return asked;
    const { operation } = asked;
    const size = operation?.answer;
    this.#keepAlive.add(comm);
    const turn = size === "large" ? await this.#slots.enter(accountOf(comm), this.#tasks.signal) : undefined;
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
      // Disposing by hand is faster than `using`, which has a cost even if the value is undefined.
      turn?.[Symbol.dispose]();
    }
    return !(asked.isLast || operation?.closesConnection === true || size === "stream");
  }

  /** Reads the next request. If the message is not a request, returns whether the connection stays open. */
  async #next(comm: Comm): Promise<ParsedRequest | boolean> {
    try {
      const request = await this.#read(comm);
      if (isCancelRequest(request)) return true; // its request has been answered by now
      if (isRecord(request) && Object.hasOwn(request, "op")) return this.#asked(request);
    } catch (error) {
      if (error instanceof CommClosed) {
        const fault = faultOf(error);
        if (fault !== undefined) this.#logDropped(comm, fault.message);
        return false;
      }
      // Reply with an error and keep the connection: only this message's content is invalid, so the next
      // message can still be read.
      await comm.write(errorReply(error));
      return true;
    }
    this.#logDropped(comm, 'not a request with "op"');
    comm.abort();
    return false;
  }

  #logDropped({ peerAddress }: Comm, why: string): void {
    this.#peers.about(peerAddress, `${this.#name} dropped the connection from ${peerAddress}: ${why}`);
  }

  #asked(request: RawMessage): ParsedRequest {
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

  /**
   * Returns a signal that is aborted when the caller cancels its request, or when the connection or the
   * server closes. Reads ahead to notice that.
   */
  #whileOpen(comm: Comm): AbortSignal {
    const gone = new AbortController();
    const next = comm.read();
    this.#ahead.set(comm, next);
    next.then((message) => {
      if (!isCancelRequest(message)) return;
      gone.abort(Object.assign(new Error("The caller cancelled its request"), { name: "CancelledError" }));
    }, (error) => {
      if (error instanceof CommClosed) gone.abort(error);
    });
    return AbortSignal.any([this.#tasks.signal, gone.signal]);
  }

  /**
   * Waits until the peer is below its limit on concurrent large replies, then runs the handler again and
   * sends the reply. The reply from the handler's first run is discarded, so that it takes no memory during
   * the wait.
   */
  async #answerLater(asked: ParsedRequest, comm: Comm): Promise<void> {
    using _slot = await this.#slots.enter(accountOf(comm), this.#tasks.signal);
    const answer = await this.#dispatchInTurn(asked, comm);
    if (comm.closed) return;
    await (isLong(answer) ? this.#replyInSlices(comm, answer) : this.#reply(comm, answer));
  }

  /**
   * Sends the reply to a read-only query. A large reply waits while the peer is at its limit on concurrent
   * large replies; a small one never waits.
   */
  #answer(asked: ParsedRequest, comm: Comm, answer: unknown): Promise<void> { // hot: per request
    const peer = accountOf(comm);
    if (isLong(answer)) {
      const slot = this.#slots.tryEnter(peer);
      if (slot === undefined) return this.#answerLater(asked, comm);
      return this.#replyInSlices(comm, answer).finally(() => slot[Symbol.dispose]());
    }
    if (this.#slots.isFull(peer) && isLarge(answer)) return this.#answerLater(asked, comm);
    const written = this.#reply(comm, answer);
    const slot = (comm.queuedBytes ?? 0) < LARGE_BYTES ? undefined : this.#slots.tryEnter(peer);
    return slot === undefined ? written : written.finally(() => slot[Symbol.dispose]());
  }

  /**
   * Handles a request, after letting peers that have used less CPU time go first if this process is busy.
   * Returns the reply, or a promise of it.
   */
  #dispatchInTurn(asked: ParsedRequest, comm: Comm): unknown { // hot: per request
    const turn = turnOf(comm);
    return turn === undefined
      ? this.#dispatchNow(asked, comm)
      : turn.then(() => this.#dispatchNow(asked, comm));
  }

  #dispatchNow(asked: ParsedRequest, comm: Comm): unknown { // hot: per request
    if (comm.closed) return DONT_REPLY; // closed while the request waited
    return charged(comm, () => this.#dispatch(asked, comm)); // only the synchronous part is charged
  }

  /** Runs the handler, and turns errors into replies. Allocates no promise if the handler is synchronous. */
  #dispatch(asked: ParsedRequest, comm: Comm): unknown { // hot: per request
    try {
      const answer = this.#begin(asked, comm);
      return answer instanceof Promise ? answer.catch((error) => this.#failed(asked, comm, error)) : answer;
    } catch (error) {
      return this.#failed(asked, comm, error);
    }
  }

  #begin(asked: ParsedRequest, comm: Comm): unknown { // hot: per request
    const { op, row } = asked;
    if (typeof op !== "string") return this.#unknown(`a ${typeof op}`, comm);
    const refusal = this.#access?.(op, row?.operation.access ?? ADMINISTER, comm);
    if (refusal !== undefined) return this.#refuse(asked, comm, refusal);
    if (this.#blocked.has(op)) throw new Error(blockedText(op, this.#name));
    if (row?.handle === undefined) return this.#unserved(asked, comm, row);
    if (asked.failure !== undefined) throw asked.failure;
    return this.#handle(row, asked.parsed, comm);
  }

  async #refuse(asked: ParsedRequest, comm: Comm, refusal: string): Promise<unknown> {
    return await this.#refuseAndClose(asked, comm, refusal) ??
      errorReply(Object.assign(new Error(refusal), { name: "PermissionError" }));
  }

  async #unserved(asked: ParsedRequest, comm: Comm, row: UnservedOperation | undefined): Promise<unknown> {
    const what = `"${String(asked.op)}"`;
    const text = `This is a ${this.#name}, which has no handler ${what}`;
    return await this.#registrationFailed(asked, comm, text) ??
      (row === undefined ? this.#unknown(what, comm) : this.#lacking(row.operation, comm));
  }

  async #failed(asked: ParsedRequest, comm: Comm, error: unknown): Promise<unknown> {
    if (error instanceof CommClosed && comm.closed) throw error;
    // Timeouts and cancellations are not logged. The caller chose the timeout, and a cancellation only means
    // that the caller disconnected. Nor are the requests that a scheduler cuts off as it closes.
    const isExpected = error instanceof Error &&
      (error.name === "TimeoutError" || error.name === "CancelledError" ||
        (error instanceof DistributedError && error.code === "SCHEDULER_CLOSING"));
    if (!isExpected) {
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
   * Reports a failed registration to the peer, and closes the connection. A registering peer waits for the
   * first message of its stream rather than for a reply, so the error is sent in the format of that message.
   * Returns undefined if the request is not a registration.
   */
  async #registrationFailed(
    asked: ParsedRequest,
    comm: Comm,
    text: string,
  ): Promise<typeof DONT_REPLY | undefined> {
    return asked.isRegistration && !comm.closed ? await this.#refuseAndClose(asked, comm, text) : undefined;
  }

  /**
   * Writes a refusal in the format that the operation defines, then closes the connection. Returns undefined
   * if the operation has no such format; the peer then gets an error reply.
   */
  async #refuseAndClose(
    { row }: ParsedRequest,
    comm: Comm,
    text: string,
  ): Promise<typeof DONT_REPLY | undefined> {
    if (row?.operation.refusal === undefined) return undefined;
    await comm.write(row.operation.refusal(text, this.#platform.clock.time()));
    await comm.close();
    return DONT_REPLY;
  }

  /**
   * Returns the error reply for an operation of Dask that this role does not implement. A nil reply would be
   * wrong: a Python peer would treat it as success, and believe for example that it holds a lock.
   */
  #lacking({ op, instead }: UnimplementedOperation, comm: Comm): unknown {
    const text = `This ${this.#name} of @dask/distributed does not have Dask's operation "${op}"`;
    this.#peers.about(comm.peerAddress, `${text}, which ${comm.peerAddress} asked for`);
    const whole = instead === undefined ? `${text} yet` : `${text}. ${instead}`;
    return errorReply(Object.assign(new Error(whole), { name: "NotImplementedError" }));
  }

  /** Replies to an unknown operation: with nil to Python peers, as Dask does, and with an error to others. */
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
    // Send outside `charged`, so that the write does not count as the peer's CPU time: its duration includes
    // the time that the OS takes to wake the peer.
    return send();
  }

  /** Encodes a long reply in slices, yielding to the event loop in between, then sends it. */
  async #replyInSlices(comm: Comm, answer: unknown): Promise<void> {
    if (comm.queuedBytes === undefined) { // an in-process comm needs no encoding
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
        this.#keepAlive.add(comm); // Restart the keep-alives, because the next part may take a long time.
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

/** Whether a reply has multiple parts; an error reply does not. */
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
    return false; // cannot be encoded, so a small error reply is sent instead
  }
  return bytes >= LARGE_BYTES;
}
