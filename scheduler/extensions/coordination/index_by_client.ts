/**
 * An index of items, such as leases and pending requests, by client. It avoids a full scan when a client
 * leaves: every task can be a client, so thousands may leave while thousands wait.
 */

import { KeyTable } from "../../../internal/collections/string_hash_table.ts";
import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";

/** Items by client. Items without a known client share one entry. */
export class IndexByClient<Item> {
  /**
   * A `KeyTable` is used because a `Map` slows down when the same key is deleted and inserted again and
   * again.
   */
  readonly #items = new KeyTable<string, Set<Item>>();

  /** Adds an item. Idempotent. */
  add(client: ClientId | undefined, item: Item): void {
    const name = nameOf(client);
    this.#items.set(name, (this.#items.get(name) ?? new Set<Item>()).add(item));
  }

  /** Removes an item. Idempotent. */
  delete(client: ClientId | undefined, item: Item): void {
    const name = nameOf(client);
    const items = this.#items.get(name);
    if (items?.delete(item) === true && items.size === 0) this.#items.delete(name);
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
