/**
 * Finds workers by the names that clients use for them.
 *
 * Names can be numbers, as in Dask's `LocalCluster`. In Python, 7 and "7" are different names, so a number is
 * stored in its canonical form (`protocol/msgpack/canonical_keys.ts`). TypeScript clients and command lines
 * have only strings, so "7" also finds the worker named 7, unless another worker is named "7".
 */

import { assert } from "../../../../internal/assert.ts";
import { StringMap } from "../../../../internal/collections/string_map.ts";
import { withoutScheme } from "../../../../protocol/messages/types/address.ts";
import { canonicalForm, MARK } from "../../../../protocol/msgpack/canonical_keys.ts";
import type { WorkerInfo, WorkerState } from "./worker_state.ts";

/** Workers by address (with and without scheme), by name and by host. A host can have many. */
export class WorkerNames extends StringMap<string, Set<WorkerState>> {
  /** Adds a worker that joins. */
  add(ws: WorkerState): void {
    ws.aliases = [...namesOf(ws)].flatMap((name) => name.startsWith(MARK) ? [name, name.slice(1)] : name);
    for (const name of namesOf(ws)) {
      const named = super.get(name);
      assert(named?.has(ws) !== true, "A worker is indexed twice under one name");
      if (named === undefined) this.set(name, new Set([ws]));
      else named.add(ws);
    }
  }

  /** Removes a worker that leaves. */
  remove(ws: WorkerState): void {
    for (const name of namesOf(ws)) {
      const named = super.get(name);
      assert(
        named?.delete(ws) === true,
        () => `Worker ${ws.address} is missing from the index of worker names under "${name}"`,
      );
      if (named.size === 0) this.delete(name);
    }
  }

  /** Returns the workers that match an address, a name or a host. */
  override get(name: string): Set<WorkerState> | undefined {
    return super.get(name) ?? super.get(MARK + name);
  }

  /** Whether any worker matches an address, a name or a host. */
  override has(name: string): boolean {
    return this.get(name) !== undefined;
  }

  /** Yields every string that matches a worker. */
  override *keys(): MapIterator<string> {
    for (const name of super.keys()) {
      yield name;
      if (name.startsWith(MARK) && !super.has(name.slice(1))) yield name.slice(1);
    }
  }

  /** Returns all workers that match one of `names`. */
  among(names: Iterable<string>): Set<WorkerState> {
    const found = new Set<WorkerState>();
    for (const name of names) for (const ws of this.get(name) ?? []) found.add(ws);
    return found;
  }

  /** Returns the worker with this name. Addresses and hosts don't match. */
  named(name: string): WorkerState | undefined {
    for (const ws of this.get(name) ?? []) if (ownName(ws) === name || ws.name === name) return ws;
    return undefined;
  }

  /** Whether a registered worker already has the name in `info`. */
  isTaken(info: WorkerInfo): boolean {
    const own = ownName({ name: info.name, info });
    const other = this.named(own);
    return other !== undefined && ownName(other) === own;
  }
}

function namesOf(ws: WorkerState): Set<string> {
  return new Set([ws.address, withoutScheme(ws.address), ownName(ws), ws.host]);
}

function ownName({ name, info }: Pick<WorkerState, "name" | "info">): string {
  return info.isNumbered === true ? canonicalForm(Number(name)) ?? name : name;
}
