/** The simulated network: listeners, dialling, and the faults that affect them. */

import { formatAddress, normalizeAddress, parseAddress } from "../../comm/core/address.ts";
import type { Comm, Listener } from "../../comm/core/comm.ts";
import { CONNECT_TIMEOUT, type ConnectOptions } from "../../comm/core/connect.ts";
import type { ListenOptions } from "../../comm/core/listen.ts";
import type { Network } from "../../comm/core/injected_dependencies.ts";
import { withRetries } from "../../comm/core/retry.ts";
import { parseTimedelta } from "../../internal/units.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { SimulatedProcess } from "./simulated_process.ts";
import { type Traffic, VirtualComm } from "./virtual_comm.ts";

/** The first ephemeral port. */
const FIRST_PORT = 30_000;

/** Milliseconds until a machine answers a TCP probe. */
const RETRY_FIRST_MS = 10;
/**
 * Maximum milliseconds between TCP probes. The interval doubles up to this limit, which saves simulation
 * events. Real TCP waits at least as long.
 */
const RETRY_MAX_MS = 1000;

/** Seconds until TCP repeats an unanswered connection request. The interval doubles each time. */
const SYN_AGAIN_SECONDS = 1;

/** Decides which network faults occur. */
export interface Faults extends Traffic {
  /** Returns the outcome of a connection attempt. */
  dial(from: SimulatedProcess, to: SimulatedProcess): "works" | "is refused" | "is not answered";
  /** Whether a new connection is slow. */
  isSlow(): boolean;
}

interface Listening {
  readonly role: SimulatedProcess;
  readonly onComm: (comm: Comm) => void;
}

/** The network of one simulated cluster. */
export class VirtualNetwork {
  readonly #faults: Faults;
  readonly #listeners: Map<Address, Listening> = new Map();
  /** Addresses on machines that are gone, where connection attempts get no answer, with their last role. */
  readonly #gone: Map<Address, SimulatedProcess> = new Map();
  /** The role on each live machine, by host. */
  readonly #machines = new Map<string, SimulatedProcess>();
  #port = FIRST_PORT;

  /** Creates an empty network. */
  constructor(faults: Faults) {
    this.#faults = faults;
  }

  /** Returns the `Network` that `role` uses. */
  of(role: SimulatedProcess): Network {
    this.#machines.set(role.host, role);
    return {
      connect: (address, options) => this.#connect(role, address, options),
      listen: (address, options) => this.#listen(role, address, options),
      probePort: (address, signal) => this.#askUntil(role, signal, () => this.#listeners.get(address)?.role),
      probeMachine: (address, signal) =>
        this.#askUntil(role, signal, () => this.#machines.get(parseAddress(address).host)),
    };
  }

  /** Removes the listeners of a dead role, and its machine too if `isMachineGone`. */
  drop(role: SimulatedProcess, isMachineGone: boolean): void {
    if (isMachineGone) this.#machines.delete(role.host);
    for (const [address, listening] of this.#listeners) {
      if (listening.role !== role) continue;
      this.#listeners.delete(address);
      if (isMachineGone) this.#gone.set(address, role);
    }
  }

  #connect(role: SimulatedProcess, address: string, options: ConnectOptions = {}): Promise<Comm> {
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

  /** Probes until `find` returns a role that is reachable from `role`. */
  async #askUntil(
    role: SimulatedProcess,
    signal: AbortSignal,
    find: () => SimulatedProcess | undefined,
  ): Promise<void> {
    const { clock } = role.platform;
    for (let ms = RETRY_FIRST_MS;; ms = Math.min(2 * ms, RETRY_MAX_MS)) {
      await clock.sleep(ms, signal);
      const there = find();
      if (there !== undefined && !this.#faults.isCut(role, there)) return;
    }
  }

  #dial(
    role: SimulatedProcess,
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
    const request = (againSeconds: number): void => {
      // Only a scheduler comes back at its address as the same peer, so other requests are not repeated.
      if (this.#gone.get(address)?.kind === "scheduler") {
        world.schedule(againSeconds, () => {
          if (!signal.aborted) role.whenAwake(() => request(2 * againSeconds));
        });
        return;
      }
      const listening = this.#listeners.get(address);
      const what = listening === undefined
        ? this.#gone.has(address) ? "is not answered" : "is refused"
        : this.#faults.dial(role, listening.role);
      if (what === "is not answered") return;
      if (listening === undefined || what === "is refused") {
        later(() =>
          reject(new Deno.errors.ConnectionRefused(`Connection refused: nothing is listening at ${address}`))
        );
        return;
      }
      listening.role.whenAwake(() => {
        if (signal.aborted || role.isDead) return;
        const ours = this.#open(role, address, listening, silence);
        signal.addEventListener("abort", () => ours.abort(), { once: true });
        later(() => resolve(ours));
      });
    };
    later(() => request(SYN_AGAIN_SECONDS));
    return promise.finally(() => signal.removeEventListener("abort", onAbort));
  }

  #open(
    role: SimulatedProcess,
    address: Address,
    { role: other, onComm }: Listening,
    silence: number | undefined,
  ): Comm {
    const from = formatAddress("tcp", role.host, this.#port++);
    const isSlow = this.#faults.isSlow();
    const [ours, theirs] = VirtualComm.pair(this.#faults, role, from, other, address, isSlow, silence);
    onComm(theirs);
    return ours;
  }

  #listen(role: SimulatedProcess, address: string, { onComm, signal }: ListenOptions): Promise<Listener> {
    const { scheme, host, port = 0 } = parseAddress(address);
    const at = formatAddress(scheme, host === "" ? role.host : host, port === 0 ? this.#port++ : port);
    if (this.#listeners.has(at)) {
      return Promise.reject(
        new Deno.errors.AddrInUse(`Cannot listen on "${at}": the address is already in use`),
      );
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
