/**
 * Finds what a client has or waits for. Each task can be a client, so thousands leave while as many wait.
 *
 * @module
 */

import type { ClientId } from "../../../messages/common.ts";

/** Items by their client. Those whose client is not known are kept together. */
export class ByClient<Item> {
  readonly #items = new Map<string, Set<Item>>();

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

/** It is no number, which peers could choose so that they collide (`internal/text_map.ts`). */
function nameOf(client: ClientId | undefined): string {
  return client === undefined ? "" : `${client}/`;
}
