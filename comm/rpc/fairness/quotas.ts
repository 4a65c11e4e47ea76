/** Limits on the number of comms that a server has open. */

import { addressHost } from "../../core/address.ts";
import type { Comm } from "../../core/comm.ts";
import { hostGroup } from "../../core/limits/admission.ts";
import { type FullConnectionLimits, settingOf } from "../../core/limits/limits.ts";

/**
 * Maximum number of connections from read-only clients on one host. Each can tie up almost 1 MB with an
 * unfinished message.
 */
const OBSERVERS_PER_HOST = 256;

type Limits = Pick<FullConnectionLimits, "links" | "linksPerHost" | "channels">;

/**
 * Counts open comms. Channels use no sockets and have their own quota, so they never crowd out connections.
 */
export class Quotas {
  readonly #limits: Limits;
  readonly #connections = new Tally();
  readonly #channels = new Tally();

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** Returns which quota a new comm would exceed; undefined if it fits. */
  refusalOf(comm: Comm): string | undefined {
    const { links, linksPerHost, channels } = this.#limits;
    const host = quotaNameOf(comm);
    if (comm.carrier !== undefined) {
      const refusal = this.#channels.refusal(host, channels, Math.floor(channels / 2));
      return refusal && `too many channels: ${refusal} (${settingOf("channels")})`;
    }
    const most = isObserver(comm) ? Math.min(linksPerHost, OBSERVERS_PER_HOST) : linksPerHost;
    const refusal = this.#connections.refusal(host, links, most);
    if (most < linksPerHost) return refusal; // the limit for observers is not configurable
    return refusal && `${refusal} (${settingOf("linksPerHost")} and .links)`;
  }

  /** Counts a comm, until the result is disposed of. */
  count(comm: Comm): Disposable {
    const [tally, host] = [
      comm.carrier === undefined ? this.#connections : this.#channels,
      quotaNameOf(comm),
    ];
    tally.add(host, 1);
    return { [Symbol.dispose]: () => tally.add(host, -1) };
  }
}

/** Number of comms of one kind, in total and by host. */
class Tally {
  #all = 0;
  readonly #byHost = new Map<string, number>();

  refusal(host: string, most: number, mostOfHost: number): string | undefined {
    const ofHost = this.#byHost.get(host) ?? 0;
    if (this.#all < most && ofHost < mostOfHost) return undefined;
    return `${this.#all} are open, ${ofHost} of them from its host`;
  }

  add(host: string, step: number): void {
    this.#all += step;
    const ofHost = (this.#byHost.get(host) ?? 0) + step;
    if (ofHost > 0) this.#byHost.set(host, ofHost);
    else this.#byHost.delete(host);
  }
}

function isObserver(comm: Comm): boolean {
  // Not a token: many workers behind one NAT may wait for their certificates at once.
  const grant = comm.tls?.peer.grant;
  return grant?.role === "client" && grant.access === "observe";
}

/** Returns the key under which a comm is counted: its host, with read-only clients counted separately. */
function quotaNameOf(comm: Comm): string {
  const host = hostGroup(addressHost(comm.peerAddress));
  return isObserver(comm) ? `${host} (observers)` : host;
}
