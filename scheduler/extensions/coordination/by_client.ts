/**
 * Finds what a client has or waits for. Each task can be a client, so thousands leave while as many wait.
 *
 * @module
 */

import { KeyTable } from "../../../internal/collections/key_table.ts";
import type { ClientId } from "../../../protocol/messages/types/common.ts";

/** Items by their client. Those whose client is not known are kept together. */
export class ByClient<Item> {
  /** In a `Map`, a client that is taken out and put in again would lengthen its chain each time. */
  readonly #items = new KeyTable<string, Set<Item>>();

  /** Notes an item. Idempotent. */
  add(client: ClientId | undefined, item: Item): void {
    const name = nameOf(client);
    this.#items.set(name, (this.#items.get(name) ?? new Set<Item>()).add(item));
  }

  /** Forgets an item. Idempotent. */
  delete(client: ClientId | undefined, item: Item): void {
    const name = nameOf(client);
    const items = this.#items.get(name);
    if (items?.delete(item) === true && items.size === 0) this.#items.delete(name);
  }

  /** Returns the items that a client has now, the oldest first. */
  of(client: ClientId | undefined): Item[] {
    return [...this.#items.get(nameOf(client)) ?? []];
  }
}

/** No client can have the name of those that are not known. */
function nameOf(client: ClientId | undefined): string {
  return client === undefined ? "" : `${client}/`;
}
