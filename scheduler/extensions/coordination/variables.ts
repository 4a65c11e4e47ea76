/** Variables that clients and tasks share (`distributed/variable.py`). */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import { desireKeys } from "../../state/handlers/client_stimuli.ts";
import type { Extension, ExtensionHandlers, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { RequestError } from "../../state/model/extension_requests.ts";
import { IndexByClient } from "./index_by_client.ts";
import { CancelledRequests } from "./cancelled_requests.ts";
import { hold, releaseAllHeld, releaseHeld } from "./pseudo_clients.ts";
import { Arrivals, recordOf, type Stored, stored } from "./shared_values.ts";
import { wait } from "./request_helpers.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";

/** The sender of a `get` request. */
interface Reader {
  readonly client: ClientId;
  /** Token with which the client can cancel the request; undefined for Python clients, which can't. */
  readonly token: string | undefined;
}

/** A task that a client has read from a variable, but has not yet registered a Future for ("claimed"). */
interface UnclaimedRead {
  readonly name: Key;
  readonly token: string;
  readonly key: Key;
  readonly client: ClientId;
}

class Variable {
  value: Stored | null = null;
  /** Unclaimed reads, by token. */
  readonly readings: Map<string, UnclaimedRead> = new StringMap();
  /** Requests that wait for a value, by request id. */
  readonly waiting: Map<number, Reader> = new Map();
}

/** The variables of a scheduler. */
export class Variables implements Extension {
  readonly #byName = new StringMap<Key, Variable>();
  readonly #readings = new IndexByClient<UnclaimedRead>();
  readonly #arrivals = new Arrivals();
  readonly #cancelled = new CancelledRequests();
  #tokens = 0;

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    variable_set: (m, { name, key, data, timeout }, ask) => {
      if (key === null) return this.#set(m, name, stored(null, data));
      return this.#arrivals.when(m, key, { ask, seconds: timeout, go: () => this.#set(m, name, { key }) });
    },
    variable_get: (m, { name, client, timeout, token }, ask) => {
      // If the request is repeated, its client never claims what the first attempt has read.
      if (token !== undefined) this.#endRead(m, name, token);
      const variable = this.#variable(name);
      if (variable.value !== null) return this.#read(m, name, variable.value, { client, token });
      variable.waiting.set(ask, { client, token });
      return wait(m, ask, timeout, () => {
        variable.waiting.delete(ask);
        this.#dropEmpty(name, variable);
        throw new RequestError("TimeoutError", "");
      });
    },
  };

  /** Handlers of clients' messages, by operation. */
  readonly clientStream: ExtensionHandlers = {
    "variable-future-received-confirm": (m, cs, { name, key, token }) => {
      desireKeys(m, cs, [key]);
      this.#endRead(m, name, token);
    },
    "variable-get-ended": (m, _cs, { name, token }) => {
      if (!this.#endRead(m, name, token)) this.#cancelled.add(token, m.now);
    },
    "variable_delete": (m, _cs, { name }) => {
      const variable = this.#byName.get(name);
      if (variable === undefined) return;
      const old = variable.value;
      variable.value = null;
      m.journal?.record("variable", [name], null);
      this.#releaseIfUnread(m, name, variable, old !== null && "key" in old ? old.key : null);
    },
  };

  keysAppeared(m: SchedulerMachine, keys: readonly Key[]): void {
    this.#arrivals.arrived(m, keys);
  }

  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id: [name], value } of facts.of("variable")) {
      this.#variable(name).value = value;
      if ("key" in value) hold(m, "variable", name, [value.key]);
    }
    for (const { id: [name, token], value: { key, client } } of facts.of("variable-read")) {
      if (m.clients.has(client)) {
        this.#addRead({ name, token, key, client });
        hold(m, "variable", name, [key]);
      } else m.journal?.record("variable-read", [name, token], null);
    }
  }

  /** Releases the tasks that the client read but did not claim. */
  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    for (const { name, token } of this.#readings.of(cs.id)) this.#endRead(m, name, token);
  }

  /** Removes the unclaimed read that has this token. Returns whether there was such a read. */
  #endRead(m: SchedulerMachine, name: Key, token: string): boolean {
    const variable = this.#byName.get(name);
    const reading = variable?.readings.get(token);
    if (variable === undefined || reading === undefined) return false;
    variable.readings.delete(token);
    m.journal?.record("variable-read", [name, token], null);
    this.#readings.delete(reading.client, reading);
    this.#releaseIfUnread(m, name, variable, reading.key);
    return true;
  }

  #variable(name: Key): Variable {
    let variable = this.#byName.get(name);
    if (variable === undefined) this.#byName.set(name, variable = new Variable());
    return variable;
  }

  #dropEmpty(name: Key, { value, readings, waiting }: Variable): void {
    if (value === null && readings.size === 0 && waiting.size === 0) this.#byName.delete(name);
  }

  #set(m: SchedulerMachine, name: Key, value: Stored): null {
    const variable = this.#variable(name);
    const old = variable.value;
    variable.value = value;
    m.journal?.record("variable", [name], value);
    if ("key" in value) hold(m, "variable", name, [value.key]);
    if (old !== null && "key" in old) this.#releaseIfUnread(m, name, variable, old.key);
    for (const [ask, reader] of variable.waiting) m.reply(ask, this.#read(m, name, value, reader));
    variable.waiting.clear();
    return null;
  }

  #read(m: SchedulerMachine, name: Key, value: Stored, reader: Reader): unknown {
    const record = recordOf(m, value);
    if (record.type !== "Future" || this.#cancelled.take(reader.token)) return record;
    // Don't record the read if the client has left, because it would never confirm the read.
    if (reader.token !== undefined && !m.clients.has(reader.client)) return record;
    const { client, token = `${client}-${this.#tokens++}` } = reader;
    this.#endRead(m, name, token); // Remove any earlier read with this token, in case the request is a retry.
    this.#addRead({ name, token, key: record.value, client });
    m.journal?.record("variable-read", [name, token], { key: record.value, client });
    return { ...record, token };
  }

  #addRead(reading: UnclaimedRead): void {
    this.#variable(reading.name).readings.set(reading.token, reading);
    this.#readings.add(reading.client, reading);
  }

  /**
   * Releases a task that is no longer the variable's value, unless it has an unclaimed read. A deleted
   * variable is removed when its last read ends.
   */
  #releaseIfUnread(m: SchedulerMachine, name: Key, variable: Variable, key: Key | null): void {
    const { value, readings } = variable;
    if (value === null && readings.size === 0) {
      releaseAllHeld(m, "variable", name);
      return this.#dropEmpty(name, variable);
    }
    if (key === null || (value !== null && "key" in value && value.key === key)) return;
    if (readings.values().some((reading) => reading.key === key)) return;
    releaseHeld(m, "variable", name, [key]);
  }
}
