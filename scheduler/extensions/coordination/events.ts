/** Distributed events: named flags that clients and tasks set and wait for (`distributed/event.py`). */

import { StringMap, StringSet } from "../../../internal/collections/string_map.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import { wait } from "./request_helpers.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";

/** The events of a scheduler. An event is stored only while it is set or has waiters. */
export class Events implements Extension {
  readonly #set = new StringSet<Key>();
  readonly #waiting = new StringMap<Key, Set<number>>();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    event_wait: (m, { name, timeout }, ask) => {
      if (this.#set.has(name)) return true;
      const waiting = this.#waiting.get(name);
      if (waiting === undefined) this.#waiting.set(name, new Set([ask]));
      else waiting.add(ask);
      return wait(m, ask, timeout, () => {
        const others = this.#waiting.get(name);
        others?.delete(ask);
        if (others?.size === 0) this.#waiting.delete(name);
        return false;
      });
    },
    event_set: (m, { name }) => {
      this.#set.add(name);
      m.journal?.record("event", [name], {});
      for (const ask of this.#waiting.get(name) ?? []) m.reply(ask, true);
      this.#waiting.delete(name);
      return null;
    },
    event_clear: (m, { name }) => {
      if (this.#set.delete(name)) m.journal?.record("event", [name], null);
      return null;
    },
    event_is_set: (_m, { name }) => this.#set.has(name),
  };

  restore(_m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id: [name] } of facts.of("event")) this.#set.add(name);
  }
}
