/** Counts the messages in test clusters, and sets their latency. */

import { sum } from "../../internal/sum.ts";
import { NetworkConditions } from "../../testing/network_conditions.ts";
import type { SimulatedProcess } from "../../testing/world/simulated_process.ts";

type Kind = SimulatedProcess["kind"];

/** Watches the links of all test clusters while it exists. */
export class Traffic implements Disposable {
  readonly #original = NetworkConditions.prototype.delay;
  readonly #sent: { readonly from: Kind; readonly to: Kind | undefined; readonly nbytes: number }[] = [];

  /** @param seconds Time that a message takes. Default: what the cluster's own conditions say. */
  constructor(seconds?: (from: SimulatedProcess, to: SimulatedProcess | undefined) => number) {
    const [original, sent] = [this.#original, this.#sent];
    NetworkConditions.prototype.delay = function (from, to, nbytes) {
      sent.push({ from: from.kind, to: to?.kind, nbytes });
      return seconds?.(from, to) ?? original.call(this, from, to, nbytes);
    };
  }

  /** Returns the bytes that roles of one kind sent: to those of another, or to all. */
  bytes(from: Kind, to?: Kind): number {
    const sent = this.#sent.filter((each) => each.from === from && (to === undefined || each.to === to));
    return sum(sent, ({ nbytes }) => nbytes);
  }

  /** Returns the number of writes of roles of one kind. */
  writes(from: Kind): number {
    return this.#sent.filter((each) => each.from === from).length;
  }

  /** Returns the bytes that went between roles of two kinds, either way. */
  between(one: Kind, other: Kind): number {
    return this.bytes(one, other) + this.bytes(other, one);
  }

  [Symbol.dispose](): void {
    NetworkConditions.prototype.delay = this.#original;
  }
}
