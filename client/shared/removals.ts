/**
 * Keeps requests behind the removal of what they name. A client deletes a variable and closes a queue on its
 * stream, where a large graph may be in front. Requests go by other links, and would overtake that.
 *
 * @module
 */

import type { DeadlineOptions } from "../../internal/deadline.ts";
import { type SharedHost, withPatience } from "./host.ts";

/** Names that are remembered. Beyond that, the next request waits whatever it names. */
const NAMES_MAX = 1000;

const byHost = new WeakMap<SharedHost, Removals>();

/** The removals of one client, numbered from 1. */
export class Removals {
  readonly #host: SharedHost;
  readonly #lastByName = new Map<string, number>();
  #count = 0;
  /** The last one whose name was forgotten. */
  #forgotten = 0;
  /** The last one that the scheduler is known to have heard. */
  #heard = 0;

  private constructor(host: SharedHost) {
    this.#host = host;
  }

  /** Returns those of a client. */
  static of(host: SharedHost): Removals {
    let removals = byHost.get(host);
    if (removals === undefined) byHost.set(host, removals = new Removals(host));
    return removals;
  }

  /** Notes a removal that was just said. */
  note(name: string): void {
    if (this.#lastByName.size === NAMES_MAX) {
      this.#lastByName.clear();
      this.#forgotten = this.#count;
    }
    this.#lastByName.set(name, ++this.#count);
  }

  /** Resolves when the scheduler has heard the removals of a name; undefined if it has already. */
  heard(name: string, options: DeadlineOptions | undefined): Promise<void> | undefined {
    if ((this.#lastByName.get(name) ?? this.#forgotten) <= this.#heard) return undefined;
    const count = this.#count;
    return this.#host.answered(withPatience(options)).then(() => {
      this.#heard = Math.max(this.#heard, count);
    });
  }
}
