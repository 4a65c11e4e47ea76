/**
 * Limits on the number of comms that a server has open.
 *
 * @module
 */

import { addressHost } from "../../comm/address.ts";
import type { Comm } from "../../comm/comm.ts";
import { hostGroup } from "../../comm/limits/admission.ts";
import { type FullLinkLimits, settingOf } from "../../comm/limits/limits.ts";

/**
 * Maximum number of links of clients of one host that may only observe. Each can hold most of a megabyte with
 * a message that it does not finish.
 */
const OBSERVERS_PER_HOST = 256;

type Limits = Pick<FullLinkLimits, "links" | "linksPerHost" | "channels">;

/** Counts comms. Channels take no sockets, and are counted apart: however many, they keep no link out. */
export class Quotas {
  readonly #limits: Limits;
  readonly #linksOfHost = new Map<string, number>();
  #links = 0;
  #channels = 0;

  /** Has counted none yet. */
  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** Returns why there is no room for a comm; undefined if there is. */
  refusalOf(comm: Comm): string | undefined {
    const { links, linksPerHost, channels } = this.#limits;
    if (comm.carrier !== undefined) {
      return this.#channels < channels
        ? undefined
        : `${channels} channels are open (${settingOf("channels")})`;
    }
    const most = isObserver(comm) ? Math.min(linksPerHost, OBSERVERS_PER_HOST) : linksPerHost;
    const ofHost = this.#linksOfHost.get(quotaNameOf(comm)) ?? 0;
    if (this.#links < links && ofHost < most) return undefined;
    return `${this.#links} are open, ${ofHost} of them from its host`;
  }

  /** Counts a comm, until the result is disposed of. */
  count(comm: Comm): Disposable {
    const host = comm.carrier === undefined ? quotaNameOf(comm) : undefined;
    this.#add(host, 1);
    return { [Symbol.dispose]: () => this.#add(host, -1) };
  }

  /** `host` is undefined for a channel. */
  #add(host: string | undefined, step: number): void {
    if (host === undefined) {
      this.#channels += step;
      return;
    }
    this.#links += step;
    const ofHost = (this.#linksOfHost.get(host) ?? 0) + step;
    if (ofHost > 0) this.#linksOfHost.set(host, ofHost);
    else this.#linksOfHost.delete(host);
  }
}

function isObserver(comm: Comm): boolean {
  return comm.tls?.peer.grant?.access === "observe";
}

/** Returns the name under which the links of a host are counted; those of observers are apart. */
function quotaNameOf(comm: Comm): string {
  const host = hostGroup(addressHost(comm.peerAddress));
  return isObserver(comm) ? `${host} (observers)` : host;
}
