/**
 * In-process comms (`inproc://`). Source: `distributed/comm/inproc.py`.
 *
 * Nothing is serialized, yet the ends stay isolated: containers (arrays, maps, sets) are copied on write, so
 * neither end sees the other's later changes to a message. Bytes and payloads (`Uint8Array`, `Serialized`,
 * `Pickled`) are passed by reference; as on every comm, neither side may modify them. A message arrives as it
 * would from a socket: a `Float` becomes a number, and a value that cannot be encoded is rejected.
 */

import process from "node:process";
import { classNameOf } from "../../internal/short_names.ts";
import { pauseIfBusy } from "../../internal/async/event_loop_yield.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { UNLIMITED } from "../../protocol/framing/message_limits.ts";
import { DEPTH_MAX } from "../../protocol/msgpack/encode.ts";
import { MsgpackError } from "../../protocol/msgpack/error.ts";
import { EnumMember, Float, Pickled, Serialized } from "../../protocol/msgpack/serialized.ts";
import type { Comm, HandshakeInfo, Listener } from "./comm.ts";
import { CommClosed } from "./errors.ts";
import { handshakeInfo } from "./handshake.ts";

/** Number of unread messages at which writers start to wait. */
const INBOX_MAX = 64;

const listeners = new Map<string, (comm: Comm) => void>();
let addresses = 0;

function newAddress(): Address {
  return `inproc://127.0.0.1/${process.pid}/${++addresses}` as Address;
}

/**
 * Connects to a listener in this process. The listener receives its end of the comm synchronously.
 *
 * @throws {CommClosed} If nothing listens at `address`.
 */
export function connectInproc(address: Address): Comm {
  const onComm = listeners.get(address);
  if (onComm === undefined) {
    throw new CommClosed(address, `Cannot connect to "${address}": nothing listens there in this process`);
  }
  const here = newAddress();
  const ours = new InprocComm(here, address);
  const theirs = new InprocComm(address, here);
  ours.peer = theirs;
  theirs.peer = ours;
  onComm(theirs);
  return ours;
}

/**
 * Listens at `address`, or at a newly generated address if `address` is just `inproc://`.
 *
 * @throws {TypeError} If the address is in use.
 */
export function listenInproc(address: Address, onComm: (comm: Comm) => void): Listener {
  const own = address === "inproc://" ? newAddress() : address;
  if (listeners.has(own)) throw new TypeError(`Cannot listen on "${own}": the address is in use`);
  listeners.set(own, onComm);
  const close = (): Promise<void> => {
    if (listeners.get(own) === onComm) listeners.delete(own);
    return Promise.resolve();
  };
  return { listenAddress: own, contactAddress: own, close, [Symbol.asyncDispose]: close };
}

class InprocComm implements Comm {
  readonly localAddress: Address;
  readonly peerAddress: Address;
  readonly peerInfo: HandshakeInfo;
  readonly peerLimits = UNLIMITED;
  peer: InprocComm | undefined = undefined;
  /** Messages from the peer that have not been read yet. */
  #inbox: unknown[] = [];
  #reader: PromiseWithResolvers<unknown> | undefined = undefined;
  /** Resolves when the inbox has room again, so that the peer may continue to write. */
  #room: PromiseWithResolvers<void> | undefined = undefined;
  /** Set once this end is closed; reads and writes reject with this error. */
  #ended: CommClosed | undefined = undefined;
  /** Set once the peer has closed its end. Messages in the inbox can still be read. */
  #peerEnded: CommClosed | undefined = undefined;

  constructor(localAddress: Address, peerAddress: Address) {
    this.localAddress = localAddress;
    this.peerAddress = peerAddress;
    this.peerInfo = handshakeInfo(peerAddress, localAddress, null);
  }

  get closed(): boolean {
    return this.#ended !== undefined;
  }

  read(): Promise<unknown> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    if (this.#reader !== undefined) {
      const message = `Cannot read from "${this.peerAddress}": another read is pending`;
      return Promise.reject(new TypeError(message));
    }
    if (this.#inbox.length > 0) {
      const message = this.#inbox.shift();
      if (this.#inbox.length < INBOX_MAX) this.#giveRoom();
      return Promise.resolve(message);
    }
    if (this.#peerEnded !== undefined) {
      this.#ended = this.#peerEnded;
      return Promise.reject(this.#ended);
    }
    this.#reader = Promise.withResolvers();
    return this.#reader.promise;
  }

  write(message: unknown): Promise<void> { // hot: per message
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    try {
      return this.#send(copyMessage(message, 0));
    } catch (error) {
      return Promise.reject(error); // the message cannot be copied; the comm stays open
    }
  }

  prepare(message: unknown): () => Promise<void> {
    const copy = copyMessage(message, 0);
    return () => this.#send(copy);
  }

  async #send(copy: unknown): Promise<void> {
    if (this.#ended !== undefined) throw this.#ended;
    const { peer } = this;
    if (peer === undefined || this.#peerEnded !== undefined) {
      throw this.#peerEnded ?? this.#closedBy("this side");
    }
    const room = peer.#receive(copy);
    if (room !== undefined) await room;
  }

  /**
   * Delivers a message from the peer. If the inbox is full, returns a promise that resolves when it has room.
   */
  #receive(message: unknown): Promise<void> | undefined {
    const reader = this.#reader;
    if (reader !== undefined) {
      this.#reader = undefined;
      reader.resolve(message);
      return undefined;
    }
    this.#inbox.push(message);
    if (this.#inbox.length < INBOX_MAX) return undefined;
    this.#room ??= Promise.withResolvers();
    return this.#room.promise;
  }

  #giveRoom(): void {
    this.#room?.resolve();
    this.#room = undefined;
  }

  pause(): Promise<void> | undefined {
    return pauseIfBusy("go on");
  }

  becomeStream(): void {}

  close(): Promise<void> {
    // All written messages are already in the peer's inbox, so there is nothing to flush.
    this.#end("closed");
    return Promise.resolve();
  }

  abort(): void {
    this.#end("aborted");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #end(how: string): void {
    if (this.#ended !== undefined) return;
    this.#ended = new CommClosed(
      this.peerAddress,
      `Connection to "${this.peerAddress}" was ${how} by this side`,
    );
    this.#inbox = [];
    this.#reader?.reject(this.#ended);
    this.#reader = undefined;
    const { peer } = this;
    if (peer === undefined) return;
    peer.#peerGone(how === "aborted" ? this.#ended : undefined);
    this.#room?.reject(peer.#peerEnded);
    this.#room = undefined;
  }

  /**
   * Handles the peer closing its end.
   *
   * @param aborted If the peer aborted, the error for its pending writes. After a graceful close they
   * resolve, because their messages are in our inbox.
   */
  #peerGone(aborted: CommClosed | undefined): void {
    if (this.#peerEnded !== undefined) return;
    this.#peerEnded = this.#closedBy("the peer");
    if (aborted !== undefined) this.#room?.reject(aborted);
    this.#giveRoom();
    if (this.#reader === undefined) return;
    this.#ended = this.#peerEnded;
    this.#reader.reject(this.#ended);
    this.#reader = undefined;
  }

  #closedBy(who: string): CommClosed {
    return new CommClosed(this.peerAddress, `Connection to "${this.peerAddress}" was closed by ${who}`);
  }
}

/**
 * Copies a message as if it had been encoded and decoded for a socket: containers are copied, leaves are
 * shared, and values that cannot be encoded throw.
 */
function copyMessage(value: unknown, depth: number): unknown {
  switch (typeof value) {
    case "string":
    case "number":
    case "boolean":
    case "bigint":
      return value;
    case "undefined":
      return null;
    case "object":
      return value === null ? null : copyObject(value, depth + 1);
    default:
      return refuse(`a ${typeof value}`);
  }
}

function copyObject(value: object, depth: number): unknown {
  if (depth > DEPTH_MAX) {
    throw new MsgpackError(`Cannot send a message: its values are nested deeper than ${DEPTH_MAX} levels`);
  }
  if (Array.isArray(value)) {
    const copy = new Array<unknown>(value.length);
    for (let i = 0; i < value.length; i++) copy[i] = copyMessage(value[i], depth);
    return copy;
  }
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) {
    return copyRecord(value as Record<string, unknown>, depth);
  }
  if (value instanceof Uint8Array || value instanceof Serialized) return value;
  if (value instanceof Float) return value.value;
  if (value instanceof Map) return copyMap(value, depth);
  if (value instanceof Set) {
    const copy = new Set<unknown>();
    for (const item of value) copy.add(copyMessage(item, depth));
    return copy;
  }
  if (value instanceof Pickled || value instanceof EnumMember) return value;
  return refuse(`an instance of "${classNameOf(value)}"`);
}

function copyRecord(value: Record<string, unknown>, depth: number): Record<string, unknown> {
  const copy: Record<string, unknown> = {};
  for (const key in value) {
    const item = value[key];
    if (item !== undefined) setField(copy, key, copyMessage(item, depth));
  }
  return copy;
}

/** Copies a `Map`. If all keys are strings, the copy is a plain object, as after decoding MessagePack. */
function copyMap(value: ReadonlyMap<unknown, unknown>, depth: number): unknown {
  const copy = new Map<unknown, unknown>();
  const record: Record<string, unknown> = {};
  let keysAreStrings = true;
  for (const [key, item] of value) {
    const own = copyMessage(item, depth);
    copy.set(copyMessage(key, depth), own);
    if (typeof key === "string") setField(record, key, own);
    else keysAreStrings = false;
  }
  return keysAreStrings ? record : copy;
}

function setField(record: Record<string, unknown>, key: string, value: unknown): void {
  if (key !== "__proto__") record[key] = value;
  else Object.defineProperty(record, key, { value, enumerable: true, writable: true, configurable: true });
}

function refuse(what: string): never {
  throw new MsgpackError(`Cannot send a message: ${what} can't be encoded as MessagePack`);
}
