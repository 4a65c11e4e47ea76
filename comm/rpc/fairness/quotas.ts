/**
 * Limits on the number of comms that a server has open.
 *
 * @module
 */

import { addressHost } from "../../core/address.ts";
import type { Comm } from "../../core/comm.ts";
import { hostGroup } from "../../core/limits/admission.ts";
import { type FullLinkLimits, settingOf } from "../../core/limits/limits.ts";

/**
 * Maximum number of links of clients of one host that may only observe. Each can hold most of a megabyte with
 * a message that it does not finish.
 */
const OBSERVERS_PER_HOST = 256;

type Limits = Pick<FullLinkLimits, "links" | "linksPerHost" | "channels">;

/** Counts comms. Channels take no sockets, and are counted apart: however many, they keep no link out. */
export class Quotas {
  readonly #limits: Limits;
  readonly #links = new Tally();
  readonly #channels = new Tally();

  /** Has counted none yet. */
  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** Returns why there is no room for a comm; undefined if there is. */
  refusalOf(comm: Comm): string | undefined {
    const { links, linksPerHost, channels } = this.#limits;
    const host = quotaNameOf(comm);
    if (comm.carrier !== undefined) {
      const refusal = this.#channels.refusal(host, channels, Math.floor(channels / 2));
      return refusal && `of channels, ${refusal} (${settingOf("channels")})`;
    }
    const most = isObserver(comm) ? Math.min(linksPerHost, OBSERVERS_PER_HOST) : linksPerHost;
    const refusal = this.#links.refusal(host, links, most);
    if (most < linksPerHost) return refusal; // no setting gives observers more
    return refusal && `${refusal} (${settingOf("linksPerHost")} and .links)`;
  }

  /** Counts a comm, until the result is disposed of. */
  count(comm: Comm): Disposable {
    const [tally, host] = [comm.carrier === undefined ? this.#links : this.#channels, quotaNameOf(comm)];
    tally.add(host, 1);
    return { [Symbol.dispose]: () => tally.add(host, -1) };
  }
}

/** Comms of one kind, in all and by host. */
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
  return comm.tls?.peer.grant?.access === "observe";
}

/** Returns the name under which the comms of a host are counted; those of observers are apart. */
function quotaNameOf(comm: Comm): string {
  const host = hostGroup(addressHost(comm.peerAddress));
  return isObserver(comm) ? `${host} (observers)` : host;
}
