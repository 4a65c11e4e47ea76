/**
 * An index of items, such as leases and pending requests, by client. It avoids a full scan when a client
 * leaves: every task can be a client, so thousands may leave while thousands wait.
 */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";

/** Items by client. Items without a known client share one entry. */
export class IndexByClient<Item> {
  readonly #items = new StringMap<string, Set<Item>>();
  /**
   * How often a set has become empty since the empty ones were removed. Removing each at once would be slow
   * for a client that adds and deletes one item again and again (see `StringMap`).
   */
  #emptied = 0;

  /** Adds an item. Idempotent. */
  add(client: ClientId | undefined, item: Item): void {
    const name = nameOf(client);
    this.#items.set(name, (this.#items.get(name) ?? new Set<Item>()).add(item));
  }

  /** Removes an item. Idempotent. */
  delete(client: ClientId | undefined, item: Item): void {
    const items = this.#items.get(nameOf(client));
    if (items?.delete(item) !== true || items.size > 0 || 2 * ++this.#emptied <= this.#items.size) return;
    for (const [name, { size }] of this.#items) if (size === 0) this.#items.delete(name);
    this.#emptied = 0;
  }

  /** Returns a copy of a client's items, oldest first. */
  of(client: ClientId | undefined): Item[] {
    return [...this.#items.get(nameOf(client)) ?? []];
  }
}

/** Returns a client's table key. The suffix keeps it distinct from the key for unknown clients. */
function nameOf(client: ClientId | undefined): string {
  return client === undefined ? "" : `${client}/`;
}
