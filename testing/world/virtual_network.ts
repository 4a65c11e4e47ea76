/**
 * The network of a simulated cluster: who listens where, and what goes wrong on the way.
 *
 * @module
 */

import { formatAddress, normalizeAddress, parseAddress } from "../../comm/core/address.ts";
import type { Comm, Listener } from "../../comm/core/comm.ts";
import { CONNECT_TIMEOUT, type ConnectOptions } from "../../comm/core/connect.ts";
import type { ListenOptions } from "../../comm/core/listen.ts";
import type { Network } from "../../comm/core/platform.ts";
import { withRetries } from "../../comm/core/retry.ts";
import { parseTimedelta } from "../../internal/units.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { Role } from "./role.ts";
import { type Traffic, VirtualComm } from "./virtual_comm.ts";

/** Ports that are given to who does not ask for one. */
const FIRST_PORT = 30_000;

/** Milliseconds until a machine has answered. */
const KNOCK_MS = 10;
/** The pause before the next try doubles up to this, as each is an event. TCP waits at least as long. */
const KNOCK_AGAIN_MS = 1000;

/** What goes wrong. */
export interface Faults extends Traffic {
  /** What becomes of a dial. */
  dial(from: Role, to: Role): "works" | "is refused" | "is not answered";
  /** Whether a new link is slow. */
  isSlow(): boolean;
}

interface Listening {
  readonly role: Role;
  readonly onComm: (comm: Comm) => void;
}

/** All links of a cluster. */
export class VirtualNetwork {
  readonly #faults: Faults;
  readonly #listeners: Map<Address, Listening> = new Map();
  /** Machines that are gone: nobody answers there. */
  readonly #gone: Set<Address> = new Set();
  /** Who runs on each machine that is there. */
  readonly #machines = new Map<string, Role>();
  #port = FIRST_PORT;

  /** A network without anybody. */
  constructor(faults: Faults) {
    this.#faults = faults;
  }

  /** What `role` is given. */
  of(role: Role): Network {
    this.#machines.set(role.host, role);
    return {
      connect: (address, options) => this.#connect(role, address, options),
      listen: (address, options) => this.#listen(role, address, options),
      probePort: (address, signal) => this.#askUntil(role, signal, () => this.#listeners.get(address)?.role),
      findMachine: (address, signal) =>
        this.#askUntil(role, signal, () => this.#machines.get(parseAddress(address).host)),
    };
  }

  /** The process of `role` ended, and with it, perhaps, its machine. */
  drop(role: Role, isMachineGone: boolean): void {
    if (isMachineGone) this.#machines.delete(role.host);
    for (const [address, listening] of this.#listeners) {
      if (listening.role !== role) continue;
      this.#listeners.delete(address);
      if (isMachineGone) this.#gone.add(address);
    }
  }

  #connect(role: Role, address: string, options: ConnectOptions = {}): Promise<Comm> {
    const peer = normalizeAddress(address);
    const { signal, tries, timeout = CONNECT_TIMEOUT, silenceTimeout } = options;
    const { clock, ids } = role.platform;
    return withRetries(peer, (given) => this.#dial(role, peer, given, silenceTimeout), {
      timeoutMs: parseTimedelta(timeout, "ms") * 1000,
      tries,
      signal,
      clock,
      random: () => ids.random(),
    });
  }

  /** Resolves when there is somebody whose answer arrives. */
  async #askUntil(role: Role, signal: AbortSignal, find: () => Role | undefined): Promise<void> {
    const { clock } = role.platform;
    for (let ms = KNOCK_MS;; ms = Math.min(2 * ms, KNOCK_AGAIN_MS)) {
      await clock.sleep(ms, signal);
      const there = find();
      if (there !== undefined && !this.#faults.isCut(role, there)) return;
    }
  }

  #dial(
    role: Role,
    address: Address,
    signal: AbortSignal,
    silence: number | undefined,
  ): Promise<Comm> {
    const { world } = this.#faults;
    const there = this.#listeners.get(address)?.role;
    const { promise, resolve, reject } = Promise.withResolvers<Comm>();
    const onAbort = () => reject(signal.reason);
    signal.addEventListener("abort", onAbort, { once: true });
    const later = (run: () => void) =>
      world.schedule(this.#faults.delay(role, there, 0), () => {
        if (!signal.aborted) role.whenAwake(run);
      });
    later(() => {
      const listening = this.#listeners.get(address);
      const what = listening === undefined
        ? this.#gone.has(address) ? "is not answered" : "is refused"
        : this.#faults.dial(role, listening.role);
      if (what === "is not answered") return;
      if (listening === undefined || what === "is refused") {
        later(() => reject(new Deno.errors.ConnectionRefused(`Nobody listens at ${address}`)));
        return;
      }
      listening.role.whenAwake(() => {
        if (signal.aborted || role.isDead) return;
        const ours = this.#open(role, address, listening, silence);
        signal.addEventListener("abort", () => ours.abort(), { once: true });
        later(() => resolve(ours));
      });
    });
    return promise.finally(() => signal.removeEventListener("abort", onAbort));
  }

  #open(role: Role, address: Address, { role: other, onComm }: Listening, silence: number | undefined): Comm {
    const from = formatAddress("tcp", role.host, this.#port++);
    const isSlow = this.#faults.isSlow();
    const [ours, theirs] = VirtualComm.pair(this.#faults, role, from, other, address, isSlow, silence);
    onComm(theirs);
    return ours;
  }

  #listen(role: Role, address: string, { onComm, signal }: ListenOptions): Promise<Listener> {
    const { scheme, host, port = 0 } = parseAddress(address);
    const at = formatAddress(scheme, host === "" ? role.host : host, port === 0 ? this.#port++ : port);
    if (this.#listeners.has(at)) {
      return Promise.reject(new Deno.errors.AddrInUse(`Cannot listen on "${at}": somebody else does`));
    }
    this.#listeners.set(at, { role, onComm });
    this.#gone.delete(at);
    role.listening.add(at);
    const close = (): Promise<void> => {
      if (role.listening.delete(at)) this.#listeners.delete(at);
      return Promise.resolve();
    };
    signal?.addEventListener("abort", () => void close(), { once: true });
    return Promise.resolve({
      listenAddress: at,
      contactAddress: at,
      close,
      [Symbol.asyncDispose]: close,
    });
  }
}
