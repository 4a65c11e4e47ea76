/**
 * Simulated connections. Messages are encoded to bytes when written, arrive in order after random delays, and
 * are decoded again. A connection can be cut, silently dead, or slow. The messages of a multiplexed channel
 * travel on its carrier, and share that one's order and faults.
 */

import type { Channels, Comm, HandshakeInfo } from "../../comm/core/comm.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { handshakeInfo } from "../../comm/core/handshake.ts";
import { VERSION } from "../../internal/versions.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { COMPACT_FORMS } from "../../protocol/messages/streams/compact_forms.ts";
import { decodeLimits, decodeMessage, encodeMessage } from "../../protocol/framing/message.ts";
import { UNLIMITED } from "../../protocol/framing/message_limits.ts";
import { VirtualChannels } from "./virtual_channels.ts";
import { isBatch } from "./trace_format.ts";
import type { SimulatedProcess } from "./simulated_process.ts";
import type { World } from "./world.ts";

/** Bytes that a dead connection buffers before writes block. */
const BUFFER = 65_536;
/**
 * Seconds after which the kernel closes a dead connection of a simulated Python process, because Dask sets a
 * TCP timeout.
 */
const KERNEL_SECONDS = 2;
/**
 * Seconds after which the kernel closes this package's end of a dead connection to a simulated Python
 * process. Real Linux retransmits for 15 minutes before it gives up.
 */
const KERNEL_SECONDS_MOST = 20;
/** Number of unanswered keep-alive probes after which the kernel closes a connection of a Deno process. */
const PROBES = 10;

/** Bytes of the header of a channel's record. */
const RECORD_BYTES = 8;

const LIMITS = decodeLimits({ forms: COMPACT_FORMS });

/** Decides how the network delays, blocks or alters messages. */
export interface Traffic {
  /** Virtual time and randomness. */
  readonly world: World;
  /** Whether connections can be multiplexed, which the relay needs. Default: false. */
  readonly hasChannels?: boolean;
  /** Returns the seconds that a message of `bytes` bytes takes to arrive. */
  delay(from: SimulatedProcess, to: SimulatedProcess | undefined, bytes: number): number;
  /** Whether two roles are partitioned. Messages are held back meanwhile, as TCP would retransmit them. */
  isCut(from: SimulatedProcess, to: SimulatedProcess): boolean;
  /** Returns the message to deliver in place of `message`; undefined drops it. */
  alter(from: VirtualComm, message: unknown): unknown;
  /** Called when a message has arrived. */
  arrived(at: VirtualComm, message: unknown): void;
  /** Whether the peer is not notified when `comm` closes, so that its end silently goes dead. */
  losesEnd(comm: VirtualComm): boolean;
}

/** What travels on a connection. */
interface Parcel {
  /** The encoded message. Null marks the end of the connection or channel; no frames open a channel. */
  readonly frames: readonly Uint8Array[] | null;
  /** The receiving end of the channel, if the parcel belongs to one. */
  readonly channel?: VirtualComm;
}

/** A parcel in flight. */
interface InFlight extends Parcel {
  readonly at: number;
}

/** One end of a simulated connection. */
export class VirtualComm implements Comm {
  readonly localAddress: Address;
  peerAddress: Address;
  peerInfo: HandshakeInfo;
  readonly carrier: VirtualComm | undefined;
  readonly startMultiplexing?: (accept?: (channel: Comm) => void) => Channels;
  readonly peerLimits = UNLIMITED;
  /** The role that owns this end. */
  readonly role: SimulatedProcess;
  readonly #traffic: Traffic;
  /** Whether writes wait until their message has arrived. */
  readonly #isSlow: boolean;
  /** The other end. */
  #peer: VirtualComm = this;
  /** The comm to which the relay forwards this end's messages. */
  #spliced: VirtualComm | undefined;
  /** Messages in flight to this end. */
  #coming: InFlight[] = [];
  #lastAt = 0;
  /** Messages to this end that a partition holds back. */
  #held: Parcel[] = [];
  /** This end's channels, once it multiplexes or the peer has opened one. */
  #channels: VirtualChannels | undefined;
  /** Messages received but not yet read. An `Error` stands for a message that could not be decoded. */
  #inbox: unknown[] = [];
  #reader: PromiseWithResolvers<unknown> | undefined;
  #ended: CommClosed | undefined;
  /** Whether the peer has closed. Messages already received can still be read. */
  #isOver = false;
  /** Whether the connection is silently dead: nothing arrives, and neither end is notified. */
  #isMute = false;
  #isStream = false;
  #writesStream = false;
  /** Number of unanswered keep-alive probes. */
  #probes = 0;
  #queued = 0;
  #sent = 0;
  #received = 0;
  readonly #writes: Set<PromiseWithResolvers<void>> = new Set();

  private constructor(
    traffic: Traffic,
    role: SimulatedProcess,
    peer: SimulatedProcess,
    localAddress: Address,
    peerAddress: Address,
    isSlow: boolean,
    silence: number | undefined,
    carrier?: VirtualComm,
  ) {
    this.carrier = carrier;
    this.#traffic = traffic;
    this.role = role;
    this.localAddress = localAddress;
    this.peerAddress = peerAddress;
    this.peerInfo = carrier?.peerInfo ?? infoOf(
      role,
      peer,
      handshakeInfo(peerAddress, localAddress, null, {
        ...silence !== undefined && { silence },
        // A simulated scheduler can be stopped while its peers go on, like one in a process of its own.
        ...peer.kind === "scheduler" && { loop: "scheduler" },
      }),
    );
    this.#isSlow = isSlow;
    if (carrier !== undefined) return;
    role.comms.add(this);
    if (traffic.hasChannels === true) this.startMultiplexing = (accept) => this.#multiplex(accept);
  }

  /** Creates both ends of a connection: the dialling end, and the end listening at `address`. */
  static pair(
    traffic: Traffic,
    dialler: SimulatedProcess,
    from: Address,
    listener: SimulatedProcess,
    address: Address,
    isSlow: boolean,
    silence: number | undefined,
  ): readonly [VirtualComm, VirtualComm] {
    const ours = new VirtualComm(traffic, dialler, listener, from, address, isSlow, silence);
    const theirs = new VirtualComm(traffic, listener, dialler, address, from, isSlow, silence);
    ours.#peer = theirs;
    theirs.#peer = ours;
    return [ours, theirs];
  }

  get closed(): boolean {
    return this.#ended !== undefined;
  }

  get queuedBytes(): number {
    return this.#queued;
  }

  get sentBytes(): number {
    return this.#sent;
  }

  get receivedBytes(): number {
    return this.#received;
  }

  /** Whether this end has received batches, which makes it a stream rather than a request connection. */
  get isStream(): boolean {
    return this.#isStream;
  }

  /** Whether the connection is dead and this end has not noticed yet. */
  get isBroken(): boolean {
    return this.#ended === undefined && (this.#isMute || this.#peer.closed || this.#peer.role.isDead);
  }

  /** Whether this end carries channels. */
  get isCarrier(): boolean {
    return this.#channels !== undefined;
  }

  /** This end of the connection on which the messages travel. */
  get #line(): VirtualComm {
    return this.carrier ?? this;
  }

  /** The other end. */
  get other(): VirtualComm {
    return this.#peer;
  }

  /** The end that reads this end's messages, beyond the relay if there is one. */
  get farEnd(): VirtualComm {
    return this.#peer.#spliced?.other ?? this.#peer;
  }

  /** The role that owns the other end. */
  get peerRole(): SimulatedProcess {
    return this.#peer.role;
  }

  read(): Promise<unknown> {
    if (this.role.isDead) return new Promise(() => {});
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    if (this.#reader !== undefined) {
      return Promise.reject(new TypeError(`Cannot read from "${this.peerAddress}": another read is pending`));
    }
    if (this.#inbox.length > 0) {
      const message = this.#inbox.shift();
      return message instanceof Error ? Promise.reject(message) : Promise.resolve(message);
    }
    if (this.#isOver) return Promise.reject(this.#fail("was closed by the peer"));
    this.#reader = Promise.withResolvers();
    return this.#reader.promise;
  }

  write(message: unknown): Promise<void> {
    if (!this.role.isDead && this.#ended !== undefined) return Promise.reject(this.#ended);
    try {
      return this.prepare(message)();
    } catch (error) {
      return Promise.reject(error); // nothing was sent, so the connection stays open
    }
  }

  prepare(message: unknown): () => Promise<void> {
    if (this.role.isDead) return () => new Promise(() => {});
    const sent = this.role.emulation === undefined ? message : this.role.emulation.onSend(this, message);
    const altered = sent === undefined ? undefined : this.#traffic.alter(this, sent);
    if (altered === undefined) return () => Promise.resolve();
    const isOurs = this.role.emulation === undefined && this.peerRole.emulation === undefined;
    const forms = isOurs && this.#writesStream ? COMPACT_FORMS : undefined;
    const frames = encodeMessage(altered, { compression: null, forms }).map((frame) => frame.slice());
    return () => this.#ended === undefined ? this.#send(frames) : Promise.reject(this.#ended);
  }

  #send(frames: readonly Uint8Array[]): Promise<void> {
    if (this.#line.closed) return Promise.reject(this.#fail("was closed with its carrier"));
    const bytes = bytesOf(frames);
    const isMute = this.#line.#isMute;
    this.#post(frames);
    const isTaken = isMute ? this.#queued + bytes < BUFFER : !this.#isSlow;
    if (isTaken) {
      this.#sent += bytes;
      return Promise.resolve();
    }
    const written = Promise.withResolvers<void>();
    this.#writes.add(written);
    this.#queued += bytes;
    if (!isMute) this.#later(this.#peer.#line.#untilLast, () => this.#written(written, bytes));
    return written.promise;
  }

  /** Sends a parcel to the other end. */
  #post(frames: Parcel["frames"]): void {
    const line = this.#line;
    if (line.#isMute || line.closed) return;
    line.#peer.#expect(line === this ? { frames } : { frames, channel: this.#peer });
  }

  #multiplex(accept: ((channel: Comm) => void) | undefined): Channels {
    if (this.#isOver) this.#fail("was closed by the peer");
    if (this.#ended !== undefined) throw this.#ended;
    const channels = this.#ownChannels();
    channels.start(accept);
    return channels;
  }

  #ownChannels(): VirtualChannels {
    return this.#channels ??= new VirtualChannels(this, () => {
      const [ours, theirs] = [this.#newChannel(), this.#peer.#newChannel()];
      ours.#peer = theirs;
      theirs.#peer = ours;
      ours.#post([]);
      return ours;
    });
  }

  #newChannel(): VirtualComm {
    const { role, peerRole, localAddress, peerAddress } = this;
    return new VirtualComm(
      this.#traffic,
      role,
      peerRole,
      localAddress,
      peerAddress,
      this.#isSlow,
      undefined,
      this,
    );
  }

  async splice(other: Comm): Promise<void> {
    if (other instanceof VirtualComm) [this.#spliced, other.#spliced] = [other, this];
    const forward = async (from: Comm, to: Comm) => {
      for (;;) await to.write(await from.read());
    };
    await Promise.race([forward(this, other), forward(other, this)]).catch(() => {}); // either end has closed
    await Promise.all([this.close(), other.close()]);
  }

  redirect({ address, info }: { readonly address: Address; readonly info: HandshakeInfo }): Comm {
    this.peerAddress = address;
    this.peerInfo = info;
    this.#writesStream = false;
    return this;
  }

  #written(written: PromiseWithResolvers<void>, bytes: number): void {
    if (this.#line.#isMute || !this.#writes.delete(written)) return;
    this.#queued -= bytes;
    this.#sent += bytes;
    written.resolve();
  }

  /** Does nothing, because virtual time does not pass while a process is busy. */
  pause(): undefined {}

  becomeStream(): void {
    this.#writesStream = true;
  }

  close(): Promise<void> {
    if (this.#ended !== undefined || this.role.isDead) return Promise.resolve();
    this.#end("was closed by this side", Infinity);
    return Promise.resolve();
  }

  abort(reason?: CommClosed): void {
    if (this.#ended !== undefined || this.role.isDead) return;
    const onTheWay = this.#peer.#coming.length;
    this.#end("was aborted by this side", this.#traffic.world.random.below(onTheWay + 1), reason);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Breaks the connection: some of the messages in flight arrive, then both ends see it close. */
  cut(): void {
    if (this.carrier !== undefined) return this.carrier.cut();
    if (this.#ended !== undefined || this.role.isDead) return;
    this.#traffic.world.note(`${this.#name()} is cut`);
    const { random } = this.#traffic.world;
    for (const end of [this, this.#peer]) end.#expectEnd(random.below(end.#coming.length + 1));
  }

  /** Silently drops all traffic in both directions from now on. */
  goMute(): void {
    if (this.#isMute || this.#ended !== undefined) return;
    this.#traffic.world.note(`${this.#name()} is dead, and nobody is told`);
    for (const end of [this, this.#peer]) end.#becomeMute();
  }

  /** Called when this end's process has died. */
  die(isMachineGone: boolean): void {
    const peer = this.#peer;
    if (isMachineGone) peer.#becomeMute();
    else peer.#expectEnd(this.#traffic.world.random.below(peer.#coming.length + 1));
    this.#coming = [];
  }

  #becomeMute(): void {
    if (this.#isMute || this.#ended !== undefined) return;
    this.#isMute = true;
    this.#coming = [];
    if (this.role.emulation !== undefined) this.#later(KERNEL_SECONDS, () => this.#fail("timed out"));
    else if (this.peerRole.emulation !== undefined) {
      this.#later(KERNEL_SECONDS_MOST, () => this.#fail("timed out"));
    }
  }

  /** Simulates one keep-alive probe. Closes the connection after `PROBES` unanswered ones. */
  sendKeepAliveProbe(): void {
    if (this.carrier !== undefined) return this.carrier.sendKeepAliveProbe();
    const isSilent = this.#isMute || this.#traffic.isCut(this.role, this.peerRole);
    if (isSilent && ++this.#probes === PROBES) this.#fail("timed out");
  }

  /** Schedules the arrival of a parcel at this end. */
  #expect(parcel: Parcel): void {
    if (this.#isMute || this.#ended !== undefined) return;
    if (this.#traffic.isCut(this.peerRole, this.role)) {
      this.#held.push(parcel);
      return;
    }
    const { world } = this.#traffic;
    const bytes = bytesOf(parcel.frames);
    const at = Math.max(this.#lastAt, world.now + this.#traffic.delay(this.peerRole, this.role, bytes));
    this.#lastAt = at;
    this.#coming.push({ ...parcel, at });
    this.#later(at - world.now, () => this.#arrive());
  }

  /** Resends the messages that a partition held back from this end. */
  sendAgain(): void {
    const held = this.#held;
    this.#held = [];
    for (const parcel of held) this.#expect(parcel);
  }

  /** Seconds until the last message in flight to this end arrives. */
  get #untilLast(): number {
    return Math.max(this.#lastAt - this.#traffic.world.now, 0);
  }

  /** Delivers only the first `count` messages in flight, followed by the end of the connection. */
  #expectEnd(count: number): void {
    if (this.#isMute || this.#ended !== undefined || this.#isOver) return;
    const heldArrive = Math.max(count - this.#coming.length, 0);
    if (this.#held.length > heldArrive) this.#held.length = heldArrive;
    if (this.#coming.length > count) this.#coming.length = count;
    this.#expect({ frames: null });
  }

  #later(seconds: number, run: () => void): void {
    this.#traffic.world.schedule(seconds, () => {
      this.role.whenAwake(() => {
        if (this.#ended === undefined) run();
      });
    });
  }

  #arrive(): void {
    const { world } = this.#traffic;
    while ((this.#coming[0]?.at ?? Infinity) <= world.now && this.#ended === undefined) {
      const parcel = this.#coming.shift();
      if (parcel?.channel !== undefined) this.#takeFor(parcel.channel, parcel.frames);
      else if (parcel !== undefined) this.#take(parcel.frames);
    }
  }

  #takeFor(channel: VirtualComm, frames: Parcel["frames"]): void {
    this.#received += RECORD_BYTES + bytesOf(frames);
    if (frames?.length === 0) this.#ownChannels().admit(channel);
    else if (!channel.closed) channel.#take(frames);
  }

  #take(frames: readonly Uint8Array[] | null): void {
    if (frames === null) {
      this.#isOver = true;
      this.#coming = [];
      this.#line.#channels?.forget(this);
      if (this.#reader !== undefined || this.isCarrier) this.#fail("was closed by the peer");
      return;
    }
    this.#received += bytesOf(frames);
    const message = decoded(frames);
    if (isBatch(message)) this.#isStream = true;
    this.#traffic.arrived(this, message);
    const { emulation } = this.role;
    const received = emulation === undefined || message instanceof Error
      ? message
      : emulation.onReceive(this, message);
    if (received === undefined) return;
    const reader = this.#reader;
    this.#reader = undefined;
    if (reader === undefined) this.#inbox.push(received);
    else if (received instanceof Error) reader.reject(received);
    else reader.resolve(received);
  }

  /** Closes this end. The peer sees the close after the first `count` messages in flight. */
  #end(how: string, count: number, reason?: CommClosed): void {
    // First, because a retired carrier closes with its last channel.
    if (this.carrier !== undefined) this.#post(null);
    this.#fail(how, reason);
    if (this.carrier !== undefined) return;
    const peer = this.#peer;
    if (this.#traffic.losesEnd(this)) peer.#becomeMute();
    else peer.#expectEnd(count);
  }

  #fail(how: string, reason?: CommClosed): CommClosed {
    this.#ended ??= reason ?? new CommClosed(this.peerAddress, `Connection to "${this.peerAddress}" ${how}`);
    const ended = this.#ended;
    this.role.comms.delete(this);
    this.#inbox = [];
    this.#coming = [];
    this.#held = [];
    this.#reader?.reject(ended);
    this.#reader = undefined;
    for (const written of this.#writes) written.reject(ended);
    this.#writes.clear();
    this.#queued = 0;
    if (this.carrier !== undefined) this.carrier.#channels?.forget(this);
    for (const channel of this.#channels?.end(this.#isOver ? undefined : ended) ?? []) {
      if (channel instanceof VirtualComm) channel.#fail("was closed with its carrier");
    }
    return ended;
  }

  #name(): string {
    return `${this.role.name}-${this.#peer.role.name}`;
  }
}

function bytesOf(frames: Parcel["frames"]): number {
  return frames?.reduce((sum, frame) => sum + frame.byteLength, 0) ?? 0;
}

/** Decodes a message. Returns the error if decoding fails. */
function decoded(frames: readonly Uint8Array[]): unknown {
  try {
    return decodeMessage(frames, LIMITS);
  } catch (error) {
    return error;
  }
}

/**
 * Returns the handshake info that `role` receives from `peer`, without this package's extensions if either
 * emulates Python.
 */
function infoOf(role: SimulatedProcess, peer: SimulatedProcess, ours: HandshakeInfo): HandshakeInfo {
  if (role.emulation === undefined && peer.emulation === undefined) return ours;
  const { javascript: _, ...info } = ours;
  // Pretend to a worker that its scheduler runs this package, because the worker would not register
  // otherwise.
  const isOurs = role.kind === "worker" && peer.kind === "scheduler";
  return isOurs ? { ...info, javascript: { protocol: 1, version: VERSION } } : info;
}
